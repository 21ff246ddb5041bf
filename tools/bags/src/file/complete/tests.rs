//! Writes a file with the real writer, and reads every state in which a kill could have left it.

use super::PAGE;
use crate::file::chunk::{Chunk, Stamp};
use crate::file::writer::{Compression, McapWriter};
use crate::topic::Topic;
use mcap::Summary;
use mcap::read::LinearReader;
use mcap::records::Record;
use shoal_test_support::{TempDir, sized};
use std::cell::RefCell;

pub(super) enum Change {
    Write(usize, Vec<u8>),
    Truncate(usize),
}

thread_local! {
    static CHANGES: RefCell<Vec<Change>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn record_change(change: Change) {
    CHANGES.with_borrow_mut(|changes| changes.push(change));
}

struct Recording {
    writer: McapWriter,
    _folder: TempDir,
}

impl Recording {
    fn new() -> Recording {
        let folder = TempDir::on_disk();
        let writer = McapWriter::create(&folder.join("a.mcap"), Compression::None, &[], Default::default(), true);
        Recording { writer: writer.expect("a new file"), _folder: folder }
    }

    /// Writes a chunk with one message for each of these channels.
    fn flush(&mut self, channels: std::ops::Range<u16>, sequence: u32, size: usize) {
        let mut chunk = Chunk::default();
        for channel in channels {
            let (name, type_name) = (format!("/t{channel}"), "test/msg/T".into());
            let topic = Topic { name, type_name, type_hash: String::new(), profiles: "[]".into(), definition: None };
            self.writer.describe(channel, &topic).expect("it is written");
            let stamp = Stamp { channel, sequence, received: sequence.into(), published: 0, sender: None };
            chunk.add_copy(stamp, &vec![7; size]);
        }
        self.writer.write(&mut chunk).and_then(|()| self.writer.commit()).expect("it is written");
    }
}

/// Applies the changes since the last call to `file`, and calls `check` wherever a kill could end them.
fn replay(file: &mut Vec<u8>, check: impl Fn(&[u8])) {
    for change in CHANGES.take() {
        let (mut at, bytes) = match change {
            Change::Write(at, bytes) => (at, bytes),
            Change::Truncate(length) => {
                file.truncate(length);
                check(file);
                continue;
            }
        };
        let mut left = &bytes[..];
        while !left.is_empty() {
            let (page, rest) = left.split_at(left.len().min(PAGE as usize - at % PAGE as usize));
            file.resize(file.len().max(at + page.len()), 0);
            file[at..at + page.len()].copy_from_slice(page);
            at += page.len();
            left = rest;
            check(file);
        }
    }
}

/// How many chunks a reader finds that scans the file up to the first footer.
fn scanned(file: &[u8]) -> usize {
    let mut chunks = 0;
    for record in LinearReader::new(file).expect("the magic bytes") {
        match record.expect("a whole record") {
            Record::Chunk { .. } => chunks += 1,
            Record::Footer(_) => return chunks,
            _ => {}
        }
    }
    panic!("no footer after {chunks} chunks");
}

/// How many messages a reader finds that starts at the end of the file, and uses the chunk indexes.
fn indexed(file: &[u8]) -> usize {
    let summary = Summary::read(file).expect("a whole summary").expect("a summary");
    let messages = summary.chunk_indexes.iter().flat_map(|chunk| summary.stream_chunk(file, chunk).expect("a chunk"));
    messages.collect::<Result<Vec<_>, _>>().expect("whole messages").len()
}

#[test]
fn a_kill_at_any_page_of_any_write_leaves_all_earlier_flushes_readable() {
    for size in [0, 13, 29, 31, 500] {
        let mut recording = Recording::new();
        let mut file = Vec::new();
        replay(&mut file, |_| {});
        let flushes = sized(55, 150);
        for done in 0..flushes {
            // New topics move the summary, twice in a row.
            let channel = if done % 50 < 2 { 1 + done as u16 } else { 1 };
            recording.flush(channel..channel + 1, done as u32, size + done % 7);
            replay(&mut file, |file| {
                let found = [scanned(file), indexed(file)];
                assert!(found.iter().all(|count| (done..=done + 1).contains(count)), "{found:?} after {done} flushes");
            });
            assert_eq!([scanned(&file), indexed(&file)], [done + 1; 2]);
        }
        let path = recording.writer.path().to_owned();
        recording.writer.finish().expect("it is closed");
        replay(&mut file, |file| assert_eq!([scanned(file), indexed(file)], [flushes; 2]));
        assert!(file == std::fs::read(path).expect("the file"), "the test has missed a write");
    }
}

#[test]
fn a_file_costs_little_more_than_its_size_however_long_it_grows() {
    for flushes in [100, 2000] {
        let mut recording = Recording::new();
        for number in 0..flushes {
            let first = 1 + 20 * (number % 5) as u16;
            recording.flush(first..first + 20, number, 300);
        }
        let size = recording.writer.finish().expect("it is closed").bytes as usize;
        let length = |change: Change| match change {
            Change::Write(_, bytes) => bytes.len(),
            Change::Truncate(_) => 0,
        };
        let written: usize = CHANGES.take().into_iter().map(length).sum();
        assert!(written < size * 3 / 2, "{written} bytes were written for a file of {size}");
    }
}
