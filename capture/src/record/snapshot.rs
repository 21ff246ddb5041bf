//! The buffer of the newest messages, from which snapshots are written.

use super::clock::wall_time;
use super::options::Snapshots;
use crate::file::chunk::Chunk;
use std::collections::VecDeque;
use std::time::Duration;

/// The messages of one flush.
pub(super) struct Segment {
    pub(super) chunk: Chunk,
    pub(super) start: SegmentStart,
    episode: u64,
    /// The time from the first message of the recording to the last one of the segment. Setting the wall clock does
    /// not change it.
    recorded: Duration,
}

/// When a segment began.
#[derive(Clone, Copy)]
pub(super) struct SegmentStart {
    /// Counts the segments of the recording.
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
    /// Two snapshots have a segment in common.
    pub(super) has_overlapped: bool,
    /// The size limit has removed the last segment that left, although the time limit would have kept it.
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
            has_overlapped: false,
            is_cut_short: false,
        }
    }

    /// Adds a chunk, and drops the oldest chunks beyond the time or size limit. Returns an empty chunk for reuse.
    pub(super) fn push(&mut self, chunk: Chunk, episode: u64, recorded: Duration) -> Chunk {
        let (first, _, _) = chunk.summary();
        let wall_time = if self.uses_sim_time { wall_time() } else { first };
        let start = SegmentStart { number: self.next_number, logged: first, wall_time };
        self.next_number += 1;
        self.bytes += chunk.size() as u64;
        self.segments.push_back(Segment { chunk, start, episode, recorded });
        let mut free = Chunk::default();
        while self.segments.len() > 1 {
            let is_too_old = recorded - self.segments[0].recorded > self.limits.span;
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

    /// The number of the oldest segment.
    pub(super) fn first_number(&self) -> u64 {
        self.next_number - self.segments.len() as u64
    }

    /// The number of the segment that the pending messages will form.
    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    /// Notes that a snapshot has all segments of the buffer.
    pub(super) fn mark_written(&mut self) {
        self.has_overlapped |= self.first_number() < self.unwritten;
        self.unwritten = self.next_number;
    }

    /// The segments of each episode.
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
