//! Reads the messages of an MCAP file, and reports which messages are missing.

use super::lookback::Lookback;
use super::message::{Message, Messages, ReadProblem, Survey};
use super::order::Order;
use super::outline::Outline;
use super::source::{OpenMcap, chunk_header};
use super::topics::{Channels, FileChannels, Topics};
use crate::error::{Result, at};
use crate::file::frame::Frame;
use crate::file::items::{Items, check_size};
use mcap::records::op;
use std::sync::Arc;

pub(super) struct McapFile {
    source: Arc<OpenMcap>,
    known: FileChannels,
    outline: Outline,
    order: Order,
    returned: u64,
}

impl McapFile {
    /// Locates the selected messages.
    pub(super) fn open(source: &Arc<OpenMcap>, topics: &mut Topics, mut known: FileChannels) -> Result<McapFile> {
        let outline = Outline::read(source, &mut Channels { known: &mut known, topics });
        let mut outline = outline.map_err(at("read", &source.path))?;
        let order = Order::new(source.clone(), &mut outline);
        Ok(McapFile { source: source.clone(), known, outline, order, returned: 0 })
    }

    /// Fails if the file has a message or a compressed chunk that is too large.
    pub(super) fn survey(&self) -> Result<Survey> {
        for start in &self.outline.long_records {
            check_long_record(&self.source, *start).map_err(at("read", &self.source.path))?;
        }
        Ok(Survey { times: self.outline.times, is_described: self.outline.is_described, messages: self.outline.count })
    }

    pub(super) fn look_back(mut self, topics: &mut Topics, lookback: &mut Lookback) {
        lookback.search(&self.source, &self.outline, &Channels { known: &mut self.known, topics });
    }

    /// Reports missing messages and a missing footer. Called after the last message.
    fn finish(&self, problems: &mut Vec<ReadProblem>) {
        let path = self.source.path.display();
        let count = if self.outline.has_skipped_chunks { None } else { self.outline.count };
        if let Some(missing @ 1..) = count.and_then(|count| count.checked_sub(self.order.seen)) {
            problems.push(ReadProblem::Damage(format!("{path}: {missing} messages are missing")));
        }
        if self.outline.is_closed {
            return;
        }
        let why = if self.source.is_growing() {
            "is still being written: only the messages that it had when playback started are played"
        } else {
            "was not closed by its recorder: only its complete messages are played"
        };
        let short_copy = self.known.listing.counts.short_copy(&self.source.path, self.order.seen);
        problems.push(ReadProblem::Unclosed(short_copy.unwrap_or_else(|| format!("{path} {why}"))));
    }
}

impl Messages for McapFile {
    fn next(&mut self, topics: &mut Topics, problems: &mut Vec<ReadProblem>) -> Option<Message> {
        let next = self.order.next(&mut Channels { known: &mut self.known, topics });
        let path = &self.source.path;
        let found = self.order.problems.drain(..);
        problems.extend(found.map(|what| ReadProblem::Damage(format!("{}: {what}", path.display()))));
        match next {
            Ok(Some(mut message)) => {
                // A file begins with repeated latched messages of earlier files. `shoal record` writes them to the
                // first chunk, but other tools may spread them over several chunks.
                let (first_chunk, repeated) = self.outline.repeated;
                let (chunk, number) = message.place;
                let is_in_first_chunk = chunk == first_chunk && number < repeated;
                message.may_be_repeated = is_in_first_chunk || self.returned < repeated.into();
                self.returned += 1;
                return Some(message);
            }
            Ok(None) => {}
            Err(error) => problems.push(ReadProblem::Damage(at("read", path)(error).to_string())),
        }
        self.finish(problems);
        None
    }
}

/// Checks the real size of the chunk or message at offset `start`. A size that is merely corrupted is no error here,
/// because reading skips that record as damage.
fn check_long_record(source: &OpenMcap, start: u64) -> std::io::Result<()> {
    let Some(frame) = source.frame(start)? else { return Ok(()) };
    if frame.opcode == op::MESSAGE {
        return check_size(frame.length());
    }
    let Some((header, mut offset)) = chunk_header(source, &frame)? else { return Ok(()) };
    if header.compression.is_empty() {
        // Such a chunk is read message by message.
        while let Some(inner) = Frame::read(&source.file, offset, frame.end)? {
            check_size(inner.length())?;
            offset = inner.end;
        }
    } else if let Ok(mut items) = Items::new(&header.compression, source.part(offset, frame.end), 0) {
        while let Ok(Some(_)) = items.next(|_| false) {
            check_size(items.position())?;
        }
    }
    Ok(())
}
