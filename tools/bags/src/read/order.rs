//! Sorts the messages of one MCAP file by log time. Messages with equal times keep the order of the file.
//!
//! The file is divided into byte ranges, each of which is already in time order. Ranges that overlap in time are
//! merged, and each open range has one chunk in memory.

use super::batch::Batch;
use super::message::Message;
use super::outline::{Outline, Range};
use super::source::OpenMcap;
use super::topics::Channels;
use crate::check::frame::checksum;
use std::collections::VecDeque;
use std::io::{Error, Result};
use std::sync::Arc;

/// The most message bytes that all open ranges hold together. Beyond this, some messages are returned out of order.
const MAX_OPEN_BYTES: usize = 256 << 20;

const MAX_RANGES: usize = 1024;

struct OpenRange {
    range: Range,
    /// The buffered messages of the range. Never empty.
    messages: VecDeque<Message>,
    size: usize,
}

pub(super) struct Order {
    source: Arc<OpenMcap>,
    /// The ranges that are not open yet, sorted by the time of their first message.
    closed: VecDeque<Range>,
    open: Vec<OpenRange>,
    pub(super) problems: Vec<String>,
    /// How many messages were read, including those of topics that are not selected.
    pub(super) seen: u64,
    /// Messages may be out of order, which was reported.
    has_warned: bool,
    has_single_messages: bool,
    /// The length and the checksum of the data section, until they have been checked.
    data_checksum: Option<(u64, u32)>,
}

impl Order {
    /// Takes the ranges out of `outline`.
    pub(super) fn new(source: Arc<OpenMcap>, outline: &mut Outline) -> Order {
        let mut ranges = std::mem::take(&mut outline.ranges);
        ranges.sort_by_key(|range| (range.first, range.from));
        Order {
            source,
            closed: ranges.into(),
            open: Vec::new(),
            problems: Vec::new(),
            seen: 0,
            has_warned: false,
            has_single_messages: outline.has_single_messages,
            data_checksum: outline.data_checksum,
        }
    }

    /// The next message. `None`: all messages have been read.
    pub(super) fn next(&mut self, channels: &mut Channels<'_>) -> Result<Option<Message>> {
        loop {
            let key = |open: &OpenRange| open.messages.front().map(|message| (message.time, message.place));
            let soonest = (0..self.open.len()).min_by_key(|at| key(&self.open[*at]));
            let time = soonest.and_then(|at| self.open[at].messages.front()).map(|message| message.time);
            let size: usize = self.open.iter().map(|open| open.size).sum();
            let has_room = self.open.is_empty() || (size < MAX_OPEN_BYTES && self.open.len() < MAX_RANGES);
            let is_due = |range: &&Range| has_room && time.is_none_or(|time| range.first <= time);
            let is_overtaken = !has_room && self.closed.front().is_some_and(|range| Some(range.first) < time);
            if is_overtaken && !self.has_warned {
                self.has_warned = true;
                self.problems.push("too many chunks overlap in time, so messages are out of order".into());
            }
            if let Some(range) = self.closed.front().filter(is_due).copied() {
                self.closed.pop_front();
                self.read(range, channels)?;
                continue;
            }
            let Some(at) = soonest else { return Ok(None) };
            let message = self.open[at].messages.pop_front();
            if self.open[at].messages.is_empty() {
                let OpenRange { range, .. } = self.open.swap_remove(at);
                self.read(range, channels)?;
            }
            return Ok(message);
        }
    }

    /// Reads the whole file once, for messages that have no checksum of their own.
    fn check_data_section(&mut self) -> Result<()> {
        match self.data_checksum.take() {
            Some((length, crc)) if checksum(&self.source.file, 0, length)? != crc => Err(Error::other(
                "the checksum of the whole file is wrong, so any message may be altered; after `shoal repair` they \
                 are read",
            )),
            _ => Ok(()),
        }
    }

    /// Reads the next messages of a range, if it has more.
    fn read(&mut self, mut range: Range, channels: &mut Channels<'_>) -> Result<()> {
        while range.from < range.to {
            let Batch { messages, next, problems, seen, is_unchecked, .. } =
                Batch::read(&self.source, range.from, range.to, channels)?;
            if is_unchecked || self.has_single_messages {
                self.check_data_section()?;
            }
            self.problems.extend(problems);
            self.seen += seen;
            range.from = next;
            if !messages.is_empty() {
                let size = messages.iter().map(|message| message.data.len()).sum();
                self.open.push(OpenRange { range, messages: messages.into(), size });
                break;
            }
        }
        Ok(())
    }
}
