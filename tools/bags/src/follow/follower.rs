//! Reads an MCAP file while it is being written.

use super::growth::{Growth, PollCounts};
use super::messages::{MessageParser, ParseStep};
use crate::error::{Error, Result, at};
use crate::file::format::{self, Storage};
use crate::file::index::Index;
use mcap::{McapError, Message};
use shoal_rmw::{Outcome, is_interrupted};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const POLL_PERIOD: Duration = Duration::from_millis(10);

/// A file is read in pieces of this size, so that a corrupted length cannot cause a large allocation.
const BUFFER_SIZE: usize = 1 << 20;

/// What a follower finds next.
#[derive(Debug)]
pub enum Next {
    /// A message, with its topic, type and times.
    Message(Message<'static>),
    /// Why there is no message:
    /// - [`Outcome::EndOfStream`]: the file is closed, and all was read.
    /// - [`Outcome::TimedOut`]: no message arrived in time. The writer may still add more.
    /// - [`Outcome::Interrupted`]: the process was interrupted.
    /// - [`Outcome::Broken`]: the writer is gone, and has not closed the file. All whole messages were read.
    Nothing(Outcome),
}

/// Reads an MCAP file while it is written, the way a subscription reads a topic.
///
/// An incomplete record at the end counts as not yet written while the writer is alive. A [`Recorder`](crate::Recorder)
/// shows that it is alive by locking the file. Files of other writers end only with their footer.
pub struct McapFollower {
    path: PathBuf,
    growth: Growth,
    reader: MessageParser,
    /// How many bytes of the file have been passed to `reader`.
    read: u64,
    messages: u64,
}

impl McapFollower {
    /// Begins with the first message of the file.
    ///
    /// # Errors
    /// The file cannot be opened, or is not an MCAP file.
    pub fn open(path: &Path) -> Result<McapFollower> {
        let file = File::open(path).map_err(at("open", path))?;
        let found = file.metadata().map_err(at("read", path))?;
        if found.is_dir() {
            return Err(Error::Folder { path: path.to_owned() });
        }
        // A file shorter than the magic bytes is accepted, because they may still be written.
        if found.len() >= mcap::MAGIC.len() as u64 && format::of(path, &file)?.0 != Storage::Mcap {
            return Err(Error::Foreign { path: path.to_owned(), what: "not an MCAP file, so it cannot be followed" });
        }
        let growth = Growth::new(path, file).map_err(at("read", path))?;
        Ok(McapFollower { path: path.to_owned(), growth, reader: MessageParser::new(), read: 0, messages: 0 })
    }

    /// Returns the next message, waiting at most `budget` (`None`: no limit). A pending interruption is reported before
    /// any message.
    ///
    /// # Errors
    /// The file cannot be read, is not an MCAP file, or is damaged.
    pub fn next(&mut self, budget: Option<Duration>) -> Result<Next> {
        wait_for(budget, || self.try_next())
    }

    /// Like [`next`](Self::next), but does not wait and ignores interruptions.
    ///
    /// # Errors
    /// The file cannot be read, is not an MCAP file, or is damaged.
    pub fn try_next(&mut self) -> Result<Next> {
        loop {
            if let Some(message) = self.read_message()? {
                self.messages += 1;
                return Ok(Next::Message(message));
            }
            if self.growth.is_closed && self.read == self.growth.whole {
                return Ok(Next::Nothing(Outcome::EndOfStream));
            }
            // Check the lock before polling. If the writer has ended, the poll then sees everything that it wrote.
            let is_deserted = self.growth.is_deserted().map_err(at("ask for the lock of", &self.path))?;
            if self.growth.poll().map_err(at("read", &self.path))? {
                continue;
            }
            return Ok(Next::Nothing(if is_deserted { Outcome::Broken } else { Outcome::TimedOut }));
        }
    }

    /// The next message from the complete records found so far.
    fn read_message(&mut self) -> Result<Option<Message<'static>>> {
        let damaged = |source| Error::Damaged { path: self.path.clone(), source };
        while let Some(event) = self.reader.next().map_err(damaged)? {
            let wanted = match event {
                ParseStep::Message(message) => return Ok(Some(message)),
                ParseStep::Read(wanted) => wanted,
            };
            if self.read == self.growth.whole {
                // In a closed file, needing more bytes means that a record's length is corrupted.
                let is_wrong = self.growth.is_closed;
                return if is_wrong { Err(damaged(std::io::Error::other(McapError::UnexpectedEof))) } else { Ok(None) };
            }
            let into = self.reader.reader.insert(wanted.min(BUFFER_SIZE));
            let read = self.growth.read(self.read, into).map_err(at("read", &self.path))?;
            if read == 0 && self.read == self.growth.whole {
                return Ok(None);
            }
            if read == 0 {
                return Err(Error::Shrunk { path: self.path.clone() });
            }
            self.reader.reader.notify_read(read);
            self.read += read as u64;
        }
        // The parser has reached the end of the MCAP data.
        self.growth.close(self.read).map_err(at("read", &self.path))?;
        self.read = self.growth.whole;
        Ok(None)
    }

    /// How many messages were read.
    pub fn messages(&self) -> u64 {
        self.messages
    }

    /// Whether the last message read is at the start of a file that repeats latched messages there.
    pub(super) fn may_have_repeated(&self) -> bool {
        self.messages <= self.reader.repeated.into()
    }

    /// Whether the file names the publisher of the last message read, as it does on latched topics.
    pub(super) fn had_sender(&self) -> bool {
        self.reader.had_sender
    }

    pub(crate) fn into_topics(self) -> Index {
        self.reader.topics
    }

    /// How often the follower has polled the file, and with which results.
    pub fn polls(&self) -> PollCounts {
        self.growth.polls
    }

    /// Whether the writer locks the file while it is alive. If not, the follower cannot detect that the writer died.
    pub fn knows_its_writer(&self) -> bool {
        self.growth.is_locked_by_writer == Some(true)
    }
}

/// Polls `next` until it returns something other than a timeout, at most for `budget`. An interruption ends the wait.
pub(super) fn wait_for(budget: Option<Duration>, mut next: impl FnMut() -> Result<Next>) -> Result<Next> {
    let end = budget.and_then(|budget| Instant::now().checked_add(budget));
    while !is_interrupted() {
        let next = next()?;
        let left = end.map_or(POLL_PERIOD, |end| end.saturating_duration_since(Instant::now()));
        if left.is_zero() || !matches!(next, Next::Nothing(Outcome::TimedOut)) {
            return Ok(next);
        }
        std::thread::sleep(left.min(POLL_PERIOD));
    }
    Ok(Next::Nothing(Outcome::Interrupted))
}
