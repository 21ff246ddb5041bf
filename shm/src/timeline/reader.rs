//! Reads the timeline of another context. The reader stores nothing, so the context cannot notice it.
//!
//! A timeline is a file with one *lane* for each thread: a ring of the thread's newest waits, takes and sends.

use super::event::{Event, Stall};
use super::lane::{Lane, WORDS};
use super::writer::{LANE_BYTES, MAX_LANES};
use crate::futex::Deadline;
use crate::segment::{ContextFile, DomainDir, View};

/// Follows the timeline of one context.
#[derive(Default)]
pub struct TimelineReader {
    view: Option<View>,
    /// For each lane, the number of its next event.
    next: Vec<u64>,
}

/// The events of a thread since the last read.
#[derive(Debug)]
pub struct NewEvents {
    /// The number of the thread's lane.
    pub lane: usize,
    /// The id of the thread that has the lane, in the PID namespace of its process.
    pub thread: u32,
    /// Whether events before these were overwritten unread.
    pub follows_gap: bool,
    /// The oldest first.
    pub events: Vec<Event>,
    /// The thread's last stall (a long gap between two events), however long ago that was.
    pub stall: Option<Stall>,
}

impl TimelineReader {
    /// Maps the file of the context with this id, with the lanes that it has now.
    pub fn open(&mut self, dir: &DomainDir, context: u64) {
        self.view = View::open(dir, &ContextFile::Timeline.name(context)).ok();
        let lanes = self.view.as_ref().map_or(0, |view| view.len() / LANE_BYTES);
        self.next.resize(lanes.min(MAX_LANES), 0);
    }

    /// The new events of each thread that has any.
    pub fn read(&mut self) -> Vec<NewEvents> {
        let mut found = Vec::new();
        for (index, next) in self.next.iter_mut().enumerate() {
            let words = self.view.as_ref().and_then(|view| view.words(index * LANE_BYTES, WORDS)?.try_into().ok());
            let Some(lane) = words.map(Lane) else { continue };
            let (first, words) = lane.read(*next);
            if words.is_empty() {
                continue;
            }
            let stall = lane.stall();
            let now = Deadline::now().nanos();
            let stall = Stall::of_word(stall, now);
            let events = words.iter().filter_map(|word| Event::of_word(*word, now)).collect();
            found.push(NewEvents { lane: index, thread: lane.thread(), follows_gap: first != *next, events, stall });
            *next = first + words.len() as u64;
        }
        found
    }
}
