//! Buffers the newest messages in memory, within a time and a size limit. A *snapshot* writes the buffer to the bag on
//! request. The buffer is a queue of segments, each with the messages of one flush.
//!
//! A message's *log time* is its time in the bag, by the wall clock or `/clock`. If that clock is set back, a new
//! *episode* begins, which needs files of its own.

use super::clock::wall_time;
use super::options::Snapshots;
use crate::file::chunk::Chunk;
use std::collections::VecDeque;
use std::time::Duration;

/// If the log time advances by this much more than the recorder's own time, the wall clock was set forward.
const CLOCK_STEP: Duration = Duration::from_secs(1);

/// The messages of one flush.
pub(super) struct Segment {
    pub(super) chunk: Chunk,
    pub(super) start: SegmentStart,
    episode: u64,
    /// The log time of the last message.
    last: u64,
    /// When the recorder took the last message, on a monotonic clock.
    taken: Duration,
    /// The time by which segments age. It advances with the log time, but ignores resets and forward jumps of the
    /// clock.
    age_mark: Duration,
}

/// When a segment began.
#[derive(Clone, Copy)]
pub(super) struct SegmentStart {
    /// The segment's sequence number within the recording.
    pub(super) number: u64,
    pub(super) logged: u64,
    pub(super) wall_time: u64,
}

pub(super) struct SnapshotBuffer {
    limits: Snapshots,
    uses_sim_time: bool,
    segments: VecDeque<Segment>,
    bytes: u64,
    next_number: u64,
    /// The number of the first segment after the last snapshot.
    unwritten: u64,
    /// The most recently dropped segment was dropped for size, although the time limit would have kept it.
    is_cut_short: bool,
}

impl SnapshotBuffer {
    pub(super) fn new(limits: Snapshots, uses_sim_time: bool) -> SnapshotBuffer {
        SnapshotBuffer {
            limits,
            uses_sim_time,
            segments: VecDeque::new(),
            bytes: 0,
            next_number: 0,
            unwritten: 0,
            is_cut_short: false,
        }
    }

    /// Adds a chunk, and drops the oldest chunks beyond the time or size limit. Returns an empty chunk for reuse.
    pub(super) fn push(&mut self, chunk: Chunk, episode: u64, taken: Duration) -> Chunk {
        let (first, last, _) = chunk.summary();
        // Add the log time since the previous segment, or the recorder's own time if the clock has jumped forward.
        let age_mark = self.segments.back().map_or(Duration::ZERO, |before| {
            let from = if before.episode == episode { before.last } else { first };
            let logged = Duration::from_nanos(last.saturating_sub(from));
            let elapsed = taken - before.taken;
            before.age_mark + if logged > elapsed + CLOCK_STEP { elapsed } else { logged }
        });
        let wall_time = if self.uses_sim_time { wall_time() } else { first };
        let start = SegmentStart { number: self.next_number, logged: first, wall_time };
        self.next_number += 1;
        self.bytes += chunk.size() as u64;
        self.segments.push_back(Segment { chunk, start, episode, last, taken, age_mark });
        let mut free = Chunk::default();
        while self.segments.len() > 1 {
            let is_too_old = age_mark - self.segments[0].age_mark > self.limits.span;
            if !is_too_old && self.bytes <= self.limits.bytes {
                break;
            }
            self.is_cut_short = !is_too_old && self.limits.span != Duration::MAX;
            free = self.segments.pop_front().map(|oldest| oldest.chunk).unwrap_or_default();
            self.bytes -= free.size() as u64;
        }
        free.clear();
        free
    }

    pub(super) fn first_number(&self) -> u64 {
        self.next_number - self.segments.len() as u64
    }

    /// The number of the segment that the pending messages will form.
    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    /// Marks all segments as written by a snapshot. Returns whether the previous snapshot had some of them, too.
    pub(super) fn mark_written(&mut self) -> bool {
        let overlaps = self.first_number() < self.unwritten;
        self.unwritten = self.next_number;
        overlaps
    }

    pub(super) fn episodes(&mut self) -> impl Iterator<Item = &mut [Segment]> {
        self.segments.make_contiguous().chunk_by_mut(|one, next| one.episode == next.episode)
    }

    /// Whether the size limit makes a snapshot shorter than the user has asked for.
    pub(super) fn is_cut_short(&self) -> bool {
        self.is_cut_short
    }

    pub(super) fn messages(&self) -> u64 {
        self.segments.iter().map(|segment| segment.chunk.len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::chunk::Stamp;

    /// How many messages a buffer of 10 s keeps. Each has the seconds of its log time, and of the time it was taken.
    fn kept(messages: &[(u64, u64)]) -> u64 {
        let mut buffer = SnapshotBuffer::new(Snapshots { span: Duration::from_secs(10), bytes: u64::MAX }, false);
        for &(logged, taken) in messages {
            let mut chunk = Chunk::default();
            let received = logged * 1_000_000_000;
            chunk.add_copy(Stamp { channel: 1, sequence: 0, received, published: received, sender: None }, &[0]);
            buffer.push(chunk, 0, Duration::from_secs(taken));
        }
        buffer.messages()
    }

    #[test]
    fn neither_a_stalled_recorder_nor_a_step_of_the_wall_clock_shortens_a_snapshot() {
        assert_eq!(kept(&[(0, 0), (6, 6), (12, 12)]), 2);
        assert_eq!(kept(&[(0, 0), (1, 1), (2, 100)]), 3);
        assert_eq!(kept(&[(0, 0), (1, 1), (100, 2)]), 3);
    }
}
