//! Passes the recorder's messages to the bag, and decides when they are flushed and when a file is full.
//!
//! In snapshot mode, flushed messages go to a buffer in memory, which is written only on request. A *black box* writes
//! short files and removes the oldest, so that the bag always covers the last seconds (its *span*).
//!
//! Each file begins by repeating the latched messages; the messages after those are *new*. A *round* is one iteration
//! of the recorder's loop. An *episode* lasts until the clock is set back, and has files of its own.

use super::control::Answer;
use super::disk::Disk;
use super::options::RecordOptions;
use super::report::{Event, OnEvent};
use super::snapshot::{SegmentStart, SnapshotBuffer};
use crate::error::{Result, at};
use crate::file::bag::BagWriter;
use crate::file::chunk::Chunk;
use crate::file::closed::Retention;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::statfs::{MSDOS_SUPER_MAGIC, statfs};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A chunk is written once it has this many bytes. Readers load a whole chunk at once.
const TARGET_CHUNK_BYTES: usize = 1 << 20;

/// The recorder flushes this long before the flush interval ends. Both the recorder and `shoal tail` poll, and the
/// margin lets `shoal tail` get each message within the interval.
const FLUSH_MARGIN: Duration = Duration::from_millis(40);

/// A chunk with this many bytes is written even in the middle of a round.
const MAX_CHUNK_BYTES: u64 = 32 << 20;

/// A file counts as full when it is this close to the system's size limit. The margin is for the last messages and the
/// summary.
const HEADROOM: u64 = 256 << 20;

/// A black box splits its span into `FILES_PER_SPAN` files, each with at most 1/`FILES_PER_SIZE` of its bytes. The open
/// file is budgeted twice, because it has free space before its summary.
const FILES_PER_SPAN: u32 = 4;
const FILES_PER_SIZE: u64 = 8;

/// A black box may begin a file for a single new message if the repeated data has at most this many bytes.
const SMALL_OVERHEAD: u64 = 64 << 10;

/// The messages of a recording on their way to its files.
pub(super) struct Output {
    pub(super) bag: BagWriter,
    /// Messages that are not in a file yet.
    pub(super) chunk: Chunk,
    pub(super) disk: Disk,
    flush_interval: Duration,
    flushed: Instant,
    max_size: u64,
    max_duration: Duration,
    /// The system's limit on the size of a file.
    max_file_size: u64,
    /// The size of the open file before its first new message: its header and the repeated latched messages.
    initial_size: u64,
    /// How many messages of the open file do not count as new: the repeated latched ones, and rosbag2's split events.
    pub(super) idle_messages: u64,
    /// The open file of a black box has messages of a topic that has had no publisher for the whole span.
    pub(super) has_ended_topic: bool,
    /// When the open file got its first new message.
    first_message: Option<Duration>,
    /// The time of the episode's newest message, by the clock that measures the duration of files.
    newest_message: Option<Duration>,
    /// With this buffer, messages are written only when a snapshot is requested.
    pub(super) snapshots: Option<SnapshotBuffer>,
    /// The number of the last file that repeats messages of the previous snapshot, or 0.
    overlapping_file: usize,
    /// The size limit has taken seconds from a snapshot that was written.
    has_short_snapshot: bool,
    /// The episode of the pending messages.
    episode: u64,
}

impl Output {
    pub(super) fn create(folder: &Path, options: &RecordOptions) -> Result<Output> {
        let mut bag = BagWriter::create(folder, options.compression)?;
        bag.set_custom_data(options.custom_data.clone().into_iter().collect())?;
        bag.closed.retention = options.max_files.map(|files| Retention { files, age: Duration::MAX, bytes: u64::MAX });
        let mut max_size = options.max_size.unwrap_or(u64::MAX);
        let mut max_duration = options.max_duration.unwrap_or(Duration::MAX);
        if let Some(black_box) = &options.black_box {
            max_size = black_box.bytes / FILES_PER_SIZE;
            max_duration = black_box.span / FILES_PER_SPAN;
            let bytes = black_box.bytes - 2 * max_size;
            bag.closed.retention = Some(Retention { files: usize::MAX, age: black_box.span, bytes });
            bag.is_always_complete = true;
        }
        Ok(Output {
            bag,
            max_file_size: max_file_size(folder),
            chunk: Chunk::default(),
            disk: Disk::new(folder)?,
            flush_interval: options.flush_interval - FLUSH_MARGIN.min(options.flush_interval / 2),
            flushed: Instant::now(),
            max_size,
            max_duration,
            initial_size: 0,
            idle_messages: 0,
            has_ended_topic: false,
            first_message: None,
            newest_message: None,
            snapshots: options.snapshots.map(|limits| SnapshotBuffer::new(limits, options.uses_sim_time)),
            overlapping_file: 0,
            has_short_snapshot: false,
            episode: 0,
        })
    }

    /// Flushes the pending messages, because later messages have log times of the next episode.
    pub(super) fn begin_episode(&mut self) -> Result<()> {
        self.flush()?;
        self.episode += 1;
        self.newest_message = None;
        Ok(())
    }

    /// Call this for each new message. Closed files age by the time between messages, so none expires during silence.
    pub(super) fn on_message(&mut self, time: Duration) {
        let newest = self.newest_message.get_or_insert(time);
        self.bag.closed.recorded += time.saturating_sub(*newest);
        *newest = time.max(*newest);
    }

    /// Takes the files that somebody has removed from the black box out of its list, and warns of each.
    pub(super) fn forget_missing_files(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        for path in self.bag.forget_missing()? {
            on_event(Event::Warning(format!("{} is gone, so the black box lacks its messages", path.display())));
        }
        Ok(())
    }

    /// The numbers of the files that the bag has.
    pub(super) fn files(&self) -> Range<usize> {
        self.bag.closed.removed..self.bag.files_begun()
    }

    /// Whether a message of this channel is in the bag, or pending.
    pub(super) fn has_messages_of(&self, channel: u16) -> bool {
        self.bag.has_messages_of(channel) || self.chunk.has_messages_of(channel)
    }

    /// Whether the open file has more than the repeated latched messages, or will have after the next flush.
    pub(super) fn has_new_messages(&self) -> bool {
        self.bag.size_of_file() != self.initial_size || !self.chunk.is_empty()
    }

    /// Flushes the pending messages to the open file, and begins another file that starts with `latched`.
    pub(super) fn begin_file(&mut self, latched: &mut Chunk) -> Result<PathBuf> {
        self.flush()?;
        let path = self.bag.begin_file(latched)?;
        self.initial_size = self.bag.size_of_file();
        self.idle_messages = latched.len() as u64;
        self.has_ended_topic = false;
        self.first_message = None;
        Ok(path)
    }

    pub(super) fn is_due(&self) -> bool {
        self.chunk.size() >= TARGET_CHUNK_BYTES || self.time_to_flush().is_zero()
    }

    /// Whether the pending messages have to be written before the current round ends.
    pub(super) fn is_overdue(&self) -> bool {
        self.chunk.size() as u64 >= MAX_CHUNK_BYTES.min(self.headroom() / 4)
    }

    fn headroom(&self) -> u64 {
        HEADROOM.min(self.max_file_size / 2)
    }

    /// The size, including the index, at which a file has to end because of the system's limit.
    fn size_limit(&self) -> u64 {
        self.max_file_size - self.headroom()
    }

    pub(super) fn time_to_flush(&self) -> Duration {
        self.flush_interval.saturating_sub(self.flushed.elapsed())
    }

    /// Whether the open file has reached a size or duration limit. Call this after each round, because the duration
    /// starts at the first call that finds a new message.
    ///
    /// A file without new messages is never full. Otherwise an idle or paused recorder would write file after file, and
    /// `max_files` would remove the files that have messages. Split events do not count as new, or two recorders would
    /// trigger each other's splits.
    pub(super) fn is_full(&mut self, now: Duration) -> bool {
        let size = self.bag.size_of_file();
        if self.snapshots.is_some() || !self.has_new_messages() {
            return false;
        }
        let is_at_limit = size + self.bag.size_of_index() >= self.size_limit();
        if self.bag.messages_of_file() + self.chunk.len() as u64 <= self.idle_messages {
            return is_at_limit;
        }
        // Repeated latched messages fill at most half of a file, even if they alone exceed `max_size`.
        let is_large = size >= self.max_size.max(2 * self.initial_size);
        let is_old = now.saturating_sub(*self.first_message.get_or_insert(now)) >= self.max_duration;
        // Each file repeats the latched messages and the topic descriptions. A black box runs for years, so it keeps a
        // file open until the new messages outweigh that overhead. Copies of a large map would also displace recent
        // messages.
        let overhead = self.initial_size + self.bag.cost_of_descriptions();
        // Only a black box has `is_always_complete` set.
        let is_mostly_repeated = self.bag.is_always_complete && overhead > SMALL_OVERHEAD + (size - self.initial_size);
        // Short-lived topics add overhead faster than messages. Without `has_ended_topic`, the file would never end.
        is_at_limit || is_large || (is_old && (!is_mostly_repeated || self.has_ended_topic))
    }

    /// Writes the messages to the file, or keeps them for a snapshot.
    pub(super) fn flush(&mut self) -> Result<()> {
        self.flush_all_but(&(0..0))
    }

    /// Like [`flush`](Self::flush), but messages whose log time is within `late` wait for the next flush.
    pub(super) fn flush_all_but(&mut self, late: &Range<u64>) -> Result<()> {
        self.flushed = Instant::now();
        if self.chunk.is_empty() {
            return Ok(());
        }
        match &mut self.snapshots {
            Some(buffer) => {
                self.chunk = buffer.push(std::mem::take(&mut self.chunk), self.episode, self.bag.closed.recorded)
            }
            None => self.chunk.write_all_but(late, |chunk| self.bag.write(chunk))?,
        }
        Ok(())
    }

    /// Sends `answers` once everything written so far is on disk. Recording continues meanwhile.
    pub(super) fn sync(&mut self, answers: Vec<Answer>) -> Result<()> {
        self.bag.make_durable()?;
        self.disk.sync(&self.bag, answers)
    }

    /// Flushes, and protects the coming files from removal. Call this before [`write_snapshot`](Self::write_snapshot).
    pub(super) fn prepare_snapshot(&mut self) -> Result<()> {
        self.flush()?;
        self.bag.closed.protected_from = Some(self.bag.files_begun());
        if self.snapshots.as_mut().is_some_and(SnapshotBuffer::mark_written) {
            self.overlapping_file = self.bag.files_begun();
        }
        self.has_short_snapshot |= self.snapshots.as_ref().is_some_and(SnapshotBuffer::is_cut_short);
        Ok(())
    }

    /// Whether the size limit has made a snapshot or the black box shorter than the user has asked for.
    pub(super) fn is_cut_short(&self) -> bool {
        self.has_short_snapshot || self.bag.closed.is_cut_short()
    }

    /// Whether the bag has two snapshots with the same messages.
    pub(super) fn has_overlap(&self) -> bool {
        self.bag.closed.removed < self.overlapping_file
    }

    /// Writes the buffered messages to a new file for each episode, or to several if the system limits their size. A
    /// segment has the messages of one flush. `latched_at` returns the latched messages with which a file begins: those
    /// at the start of the file's first segment, or the current ones (argument `None`) if the buffer is empty.
    pub(super) fn write_snapshot(
        &mut self,
        on_event: OnEvent<'_>,
        latched_at: impl Fn(Option<SegmentStart>) -> Chunk,
    ) -> Result<()> {
        let size_limit = self.size_limit();
        let Some(buffer) = &mut self.snapshots else { return Ok(()) };
        if buffer.is_cut_short() {
            on_event(Event::Warning("the snapshot has fewer seconds than asked for; raise its size limit".into()));
        }
        let mut episodes: Vec<_> = buffer.episodes().collect();
        if episodes.is_empty() {
            episodes.push(&mut []);
        }
        for segments in episodes {
            let mut latched = latched_at(segments.first().map(|segment| segment.start));
            let mut path = self.bag.begin_file(&mut latched)?;
            let mut messages = latched.len() as u64;
            for (index, segment) in segments.iter_mut().enumerate() {
                if index > 0 && self.bag.size_of_file() + self.bag.size_of_index() >= size_limit {
                    latched = latched_at(Some(segment.start));
                    let next = self.bag.begin_file(&mut latched)?;
                    on_event(Event::Snapshot(path, messages));
                    path = next;
                    messages = latched.len() as u64;
                }
                self.bag.write(&mut segment.chunk)?;
                messages += segment.chunk.len() as u64;
            }
            self.bag.close_file()?;
            on_event(Event::Snapshot(path, messages));
        }
        Ok(())
    }

    /// The number of messages that were written or are buffered.
    pub(super) fn messages(&self) -> u64 {
        let kept = self.snapshots.as_ref().map_or(0, SnapshotBuffer::messages);
        self.bag.totals().1 + kept + self.chunk.len() as u64
    }
}

pub(super) fn free_space(folder: &Path) -> Result<u64> {
    let disk =
        nix::sys::statvfs::statvfs(folder).map_err(|errno| at("ask for the free space of", folder)(errno.into()))?;
    Ok(disk.blocks_available().saturating_mul(disk.fragment_size()))
}

/// The largest file that the file system and the limits of this process allow.
fn max_file_size(folder: &Path) -> u64 {
    let is_fat = statfs(folder).is_ok_and(|found| found.filesystem_type() == MSDOS_SUPER_MAGIC);
    let limit = getrlimit(Resource::RLIMIT_FSIZE).map_or(u64::MAX, |(soft, _)| soft);
    limit.min(if is_fat { u32::MAX.into() } else { u64::MAX })
}
