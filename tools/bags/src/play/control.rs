//! The state that the player's threads share: the queue of prefetched messages, and the user's requests.
//!
//! The prefetching thread pushes items, and the publishing thread pops them. Here a *step* is a request to play one
//! message during a pause.

use crate::file::sender::Sender;
use crate::read::topics::Topic;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Instant;

/// The most bytes in the prefetch queue. A single larger message is still accepted when the queue is empty.
const MAX_PREFETCH_BYTES: usize = 128 << 20;

/// The slowest and the fastest rate.
pub(super) const RATES: RangeInclusive<f64> = 0.001..=1000.0;

/// A step count that means: play the rest of the bag.
pub(super) const ALL_STEPS: u64 = u64::MAX;

/// Controls a player from any thread.
#[derive(Clone)]
pub struct Control(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// Wakes the publishing thread: an item or a request has arrived.
    changed: Condvar,
    /// Wakes the prefetching thread: the queue has room, the user seeks, or the player has ended.
    room: Condvar,
    /// Wakes callers of `confirm`: the player has handled the requests, or has ended.
    applied: Condvar,
}

#[derive(Default)]
struct State {
    items: VecDeque<Item>,
    bytes: usize,
    /// The most messages that are read ahead.
    capacity: usize,
    requests: PlayRequests,
    /// How many messages were played during pauses.
    stepped: u64,
    /// The log time at which the prefetching thread has to continue, after a seek.
    seek: Option<u64>,
    /// A request has arrived that the publishing thread has not seen yet.
    is_new: bool,
    is_over: bool,
}

pub(super) enum Item {
    /// A topic that later messages may refer to. Topics are numbered in the order of these items, from 0.
    Topic(Box<Topic>),
    /// Playback begins at this log time, at the start or in a loop. `None`: at the first message.
    Begin(Option<u64>),
    /// Playback continues at this log time, after a seek or in the next episode of the recording.
    Jump(u64),
    Message {
        topic: usize,
        sender: Option<Sender>,
        time: u64,
        data: Vec<u8>,
    },
    /// Playback continues until this log time, although no message follows.
    Until(u64),
    /// A warning for the user. No message is missing because of it.
    Warning(String),
    /// A warning that messages are missing or damaged.
    Damage(String),
    End,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PlayRequests {
    pub(super) stop: bool,
    pub(super) paused: bool,
    pub(super) rate: f64,
    /// How many more messages to play during this pause.
    pub(super) steps: u64,
    /// The user has requested a seek, so the player must drop its pending message. Cleared when it is read.
    pub(super) has_seeked: bool,
}

impl Control {
    /// `capacity` is the capacity of the prefetch queue, in messages.
    pub(super) fn new(capacity: usize, paused: bool, rate: f64) -> Control {
        let state = Mutex::new(State {
            capacity,
            requests: PlayRequests { paused, rate, ..PlayRequests::default() },
            ..State::default()
        });
        Control(Arc::new(Shared { state, changed: Condvar::new(), room: Condvar::new(), applied: Condvar::new() }))
    }

    /// Ends the playback.
    pub fn stop(&self) {
        self.request(|requests| requests.stop = true);
    }

    /// Pauses or resumes.
    pub fn toggle_pause(&self) {
        self.request(|requests| requests.paused = !requests.paused);
    }

    /// Plays the next message during a pause.
    pub fn step(&self) {
        self.request(|requests| requests.steps = requests.steps.saturating_add(1));
    }

    /// Multiplies the playback rate by `times`.
    pub fn change_rate(&self, times: f64) {
        self.request(|requests| requests.rate = (requests.rate * times).clamp(*RATES.start(), *RATES.end()));
    }

    pub(super) fn request(&self, change: impl FnOnce(&mut PlayRequests)) {
        let mut state = self.state();
        change(&mut state.requests);
        if !state.requests.paused {
            state.requests.steps = 0;
        }
        state.is_new = true;
        self.0.changed.notify_all();
        self.0.applied.notify_all();
    }

    /// Waits until the player has seen all requests and played all requested steps. Returns the requests, and how many
    /// messages were played during pauses so far.
    pub(super) fn confirm(&self) -> (PlayRequests, u64) {
        let is_pending = |state: &mut State| !state.is_over && (state.is_new || state.requests.steps > 0);
        let mut state = self.state();
        self.0.applied.wait_while(&mut state, is_pending);
        (state.requests, state.stepped)
    }

    /// Continues playback at another log time. Prefetched messages are dropped.
    pub(super) fn seek(&self, time: u64) {
        let mut state = self.state();
        state.items.retain(Item::survives_a_seek);
        state.bytes = 0;
        state.seek = Some(time);
        state.requests.has_seeked = true;
        state.is_new = true;
        self.0.room.notify_all();
        self.0.changed.notify_all();
    }

    /// Waits until the user seeks. `None`: the player has ended.
    pub(super) fn next_seek(&self) -> Option<u64> {
        let mut state = self.state();
        self.0.room.wait_while(&mut state, |state| !state.is_over && state.seek.is_none());
        let time = state.seek.take()?;
        (!state.is_over).then_some(time)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state().requests.stop
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// The current requests. Calling this tells `confirm` that the player has seen them.
    pub(super) fn requests(&self) -> PlayRequests {
        let mut state = self.state();
        let requests = state.requests;
        state.requests.has_seeked = false;
        if std::mem::take(&mut state.is_new) {
            self.0.applied.notify_all();
        }
        requests
    }

    pub(super) fn record_step(&self) {
        let mut state = self.state();
        state.stepped += 1;
        if state.requests.steps != ALL_STEPS {
            state.requests.steps = state.requests.steps.saturating_sub(1);
        }
        self.0.applied.notify_all();
    }

    /// Queues an item, waiting for room. Returns false if the player has ended, or a seek has made the item obsolete.
    pub(super) fn push(&self, item: Item) -> bool {
        let (size, survives) = (item.size(), item.survives_a_seek());
        let is_cancelled = |state: &State| state.is_over || (state.seek.is_some() && !survives);
        let is_full = |state: &mut State| {
            let has_room = state.items.len() < state.capacity && state.bytes + size <= MAX_PREFETCH_BYTES;
            !is_cancelled(state) && !state.items.is_empty() && !has_room
        };
        let mut state = self.state();
        self.0.room.wait_while(&mut state, is_full);
        if is_cancelled(&state) {
            return false;
        }
        state.bytes += size;
        state.items.push_back(item);
        if state.items.len() == 1 {
            self.0.changed.notify_all();
        }
        true
    }

    /// Takes the oldest item. `None`: the queue is empty.
    pub(super) fn pop(&self) -> Option<Item> {
        let mut state = self.state();
        let item = state.items.pop_front()?;
        state.bytes -= item.size();
        // Wake the prefetching thread only when the queue is half empty, so that it reads in batches.
        if state.items.len() <= state.capacity / 2 && state.bytes <= MAX_PREFETCH_BYTES / 2 {
            self.0.room.notify_all();
        }
        Some(item)
    }

    /// Waits until a request arrives or `until` has passed. With `for_item`, a queued item ends the wait, too.
    pub(super) fn wait(&self, until: Option<Instant>, for_item: bool) {
        let is_idle = |state: &mut State| !(state.is_new || (for_item && !state.items.is_empty()));
        match until {
            Some(until) => {
                self.0.changed.wait_while_until(&mut self.state(), is_idle, until);
            }
            None => self.0.changed.wait_while(&mut self.state(), is_idle),
        }
    }

    /// Marks the player as ended, which stops the prefetching thread.
    pub(super) fn close(&self) {
        let mut state = self.state();
        state.is_over = true;
        state.items.clear();
        self.0.room.notify_all();
        self.0.applied.notify_all();
    }
}

impl Item {
    fn survives_a_seek(&self) -> bool {
        matches!(self, Item::Topic(_) | Item::Warning(_) | Item::Damage(_))
    }

    fn size(&self) -> usize {
        match self {
            Item::Message { data, .. } => data.len(),
            _ => 0,
        }
    }
}
