//! Reading one file of a journal, from its first message to its last. Each message is stored as a record: a fixed-size
//! head, then the body.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use crate::journal::format::{ALIGNMENT, HEAD_BYTES, Header, MAX_HEADER_BYTES, RecordHead, Unusable};

/// How many bytes are read at once, unless a record is longer.
const READ_AHEAD: usize = 64 << 10;

/// An open journal file, and the offset of its next record.
pub(crate) struct FileReader {
    file: File,
    pub(crate) header: Header,
    next: u64,
    /// The length of the file when it was last checked. The file may have grown since.
    length: u64,
    /// The bytes that were read last, and where they begin in the file.
    buffer: Vec<u8>,
    buffer_at: u64,
}

/// The head of a message, and its offset in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) head: RecordHead,
    at: u64,
}

impl FileReader {
    /// # Errors
    /// The outer error is an I/O error. The inner error says why the file's header is unusable.
    pub(crate) fn new(file: File) -> io::Result<Result<FileReader, Unusable>> {
        let mut start = vec![0; MAX_HEADER_BYTES];
        let read = read_at(&file, &mut start, 0)?;
        start.truncate(read);
        Ok(Header::parse(&start).map(|(header, next)| FileReader {
            file,
            header,
            next,
            length: 0,
            buffer: Vec::new(),
            buffer_at: 0,
        }))
    }

    /// The next record whose head is valid and whose body is complete. `None` if the file has no further such record
    /// yet.
    ///
    /// An invalid head means that the file is damaged, or that its writer died while writing. The search then continues
    /// at the next possible offset.
    pub(crate) fn next(&mut self) -> io::Result<Option<Record>> {
        let mut at = self.next;
        while self.has_length(at + HEAD_BYTES as u64)? {
            let journal = self.header.journal;
            let head = self.bytes(at, HEAD_BYTES)?.and_then(|bytes| RecordHead::parse(bytes, journal, at));
            if let Some(head) = head
                && self.has_length(at + HEAD_BYTES as u64 + u64::from(head.size))?
            {
                self.next = head.next(at);
                return Ok(Some(Record { head, at }));
            }
            at += ALIGNMENT;
        }
        Ok(None)
    }

    fn has_length(&mut self, end: u64) -> io::Result<bool> {
        if self.length < end {
            self.length = self.file.metadata()?.len();
        }
        Ok(self.length >= end)
    }

    /// The body of a record. `None` if its checksum is wrong.
    pub(crate) fn body(&mut self, record: &Record) -> io::Result<Option<&[u8]>> {
        let checksum = record.head.body_checksum;
        let body = self.bytes(record.at + HEAD_BYTES as u64, record.head.size as usize)?;
        Ok(body.filter(|body| crc32fast::hash(body) == checksum))
    }

    /// The number of the last intact message. `None` if the file has no intact message.
    pub(crate) fn last(&mut self) -> io::Result<Option<u64>> {
        let mut last = None;
        while let Some(record) = self.next()? {
            if self.body(&record)?.is_some() {
                last = Some(record.head.number);
            }
        }
        Ok(last)
    }

    /// `length` bytes of the file from offset `at`. `None` if the file ends before that.
    fn bytes(&mut self, at: u64, length: usize) -> io::Result<Option<&[u8]>> {
        let is_buffered = at >= self.buffer_at && at + length as u64 <= self.buffer_at + self.buffer.len() as u64;
        if !is_buffered {
            self.buffer.resize(length.max(READ_AHEAD), 0);
            let read = read_at(&self.file, &mut self.buffer, at)?;
            self.buffer.truncate(read);
            self.buffer_at = at;
        }
        let from = (at - self.buffer_at) as usize;
        Ok(self.buffer.get(from..from + length))
    }
}

/// Reads until the buffer is full or the file ends.
fn read_at(file: &File, buffer: &mut [u8], at: u64) -> io::Result<usize> {
    let mut done = 0;
    while done < buffer.len() {
        match file.read_at(&mut buffer[done..], at + done as u64) {
            Ok(0) => break,
            Ok(read) => done += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(done)
}
