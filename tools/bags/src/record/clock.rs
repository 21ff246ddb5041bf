//! The log time of a message: the wall clock, or simulated time.
//!
//! With simulated time, a message gets the time that `/clock` had when the message was sent. So the log time does not
//! depend on when the recorder takes the message.
//!
//! Either clock may be set back. That begins a new episode. Readers sort the messages of a file by their log times, so
//! each episode needs files of its own.

use crate::topic::types;
use shoal_rmw::tools::Start;
use shoal_rmw::{Gid, Node, Qos, Reliability, Result, Subscription, SubscriptionOptions};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

pub(super) const TOPIC: &str = "/clock";

/// How many `/clock` messages are remembered. A message that is older than all of them gets the oldest remembered time.
const MAX_TICKS: usize = 1 << 16;

const MAX_PUBLISHERS: usize = 16;

/// A publisher of `/clock` that is behind another one takes over when the other one has been silent this long, in ns.
const TAKEOVER_NS: u64 = 1_000_000_000;

/// The smallest backward jump of the wall clock that begins an episode, in ns.
const MIN_STEP_NS: u64 = 1_000_000;

/// A log time, and the episode to which it belongs.
#[derive(Clone, Copy)]
pub(super) struct LogTime {
    pub(super) episode: u64,
    pub(super) nanos: u64,
}

/// A message of `/clock`.
struct Tick {
    /// The wall-clock time of its receipt.
    received: u64,
    publisher: Gid,
    time: LogTime,
}

/// Gives messages their log times.
pub(super) struct LogClock {
    /// The subscription to `/clock`. `None`: log times come from the wall clock.
    pub(super) subscription: Option<Arc<Subscription>>,
    /// In a lock-step run, each message is taken in the step in which it was sent, so it gets the newest tick's time.
    pub(super) is_in_lock_step: bool,
    /// Several publishers of `/clock` disagree, and the ticks of those that are behind were ignored.
    pub(super) has_rivals: bool,
    ticks: VecDeque<Tick>,
    publishers: VecDeque<Gid>,
    /// The episode that is being written.
    episode: u64,
    newest_episode: u64,
    created: Instant,
    /// A lower bound on the wall-clock time of `created`, as of the last check. It drops if the wall clock is set back.
    created_at: u64,
    /// The wall-clock times of the last two updates.
    updated: u64,
    updated_before: u64,
}

impl LogClock {
    pub(super) fn new(node: &Arc<Node>, is_simulated: bool) -> Result<LogClock> {
        let qos = Qos { depth: MAX_TICKS as u32, reliability: Reliability::BestEffort, ..Qos::default() };
        let options = SubscriptionOptions::default();
        let subscribe = || Subscription::starting(node, TOPIC, types::clock(), qos, options, Start::Latched);
        Ok(LogClock {
            subscription: is_simulated.then(subscribe).transpose()?,
            is_in_lock_step: false,
            has_rivals: false,
            ticks: VecDeque::new(),
            publishers: VecDeque::new(),
            episode: 0,
            newest_episode: 0,
            created: Instant::now(),
            created_at: 0,
            updated: 0,
            updated_before: 0,
        })
    }

    /// Takes the pending `/clock` messages, and notices if a clock was set back.
    pub(super) fn update(&mut self) -> Result<()> {
        self.updated_before = std::mem::replace(&mut self.updated, wall_time());
        self.check_wall_clock();
        let Some(subscription) = self.subscription.clone() else { return Ok(()) };
        let mut message = Vec::new();
        for _ in 0..MAX_TICKS {
            message.clear();
            let Some(info) = subscription.take_serialized(&mut message)? else { break };
            if let Some(nanos) = time_in(&message) {
                self.add_tick(u64::try_from(info.received_timestamp).unwrap_or(0), info.gid, nanos);
            }
        }
        self.ticks.drain(..self.ticks.len().saturating_sub(MAX_TICKS));
        Ok(())
    }

    /// Detects a backward jump of the wall clock, by comparing it with the monotonic clock. The two monotonic readings
    /// bracket the wall-clock reading, so that a preemption does not look like a jump.
    fn check_wall_clock(&mut self) {
        let before = nanos(self.created.elapsed());
        let wall = wall_time();
        let after = nanos(self.created.elapsed());
        let step = self.created_at.saturating_sub(wall.saturating_sub(before));
        self.created_at = wall.saturating_sub(after);
        if step < MIN_STEP_NS {
            return;
        }
        if self.subscription.is_none() {
            self.newest_episode += 1;
        }
        for tick in &mut self.ticks {
            tick.received = tick.received.saturating_sub(step);
        }
    }

    fn add_tick(&mut self, received: u64, publisher: Gid, nanos: u64) {
        let is_known = self.publishers.contains(&publisher);
        if !is_known {
            self.publishers.truncate(MAX_PUBLISHERS);
            self.publishers.push_front(publisher);
        }
        if let Some(last) = self.ticks.back().filter(|last| nanos < last.time.nanos) {
            // Two simulators that run at the same time would otherwise begin an episode with every other tick.
            if is_known && publisher != last.publisher && received.saturating_sub(last.received) < TAKEOVER_NS {
                self.has_rivals = true;
                return;
            }
            self.newest_episode += 1;
        }
        self.ticks.push_back(Tick { received, publisher, time: LogTime { episode: self.newest_episode, nanos } });
    }

    /// The log time of a message that was just taken, and was received at this wall-clock time. `None`: `/clock` had not
    /// been published yet.
    pub(super) fn stamp(&mut self, received: u64) -> Result<Option<LogTime>> {
        if self.subscription.is_none() {
            // A receive time this old may mean that the wall clock was set back since the last check.
            if received < self.updated_before {
                self.check_wall_clock();
            }
            return Ok(Some(LogTime { episode: self.newest_episode, nanos: received }));
        }
        if received > self.updated && !self.is_in_lock_step {
            self.update()?;
        }
        let earlier = self.ticks.partition_point(|tick| self.is_in_lock_step || tick.received <= received);
        // A message from before all remembered ticks has no time, unless earlier ticks existed and were dropped.
        let has_forgotten_ticks = self.episode > 0 || self.ticks.len() == MAX_TICKS;
        if earlier == 0 && !has_forgotten_ticks {
            return Ok(None);
        }
        Ok(self.ticks.get(earlier.saturating_sub(1)).map(|tick| tick.time))
    }

    /// The newest log time of the episode that is being written.
    pub(super) fn now(&self) -> Option<u64> {
        if self.subscription.is_none() {
            return Some(wall_time());
        }
        let count = self.ticks.partition_point(|tick| tick.time.episode <= self.episode);
        self.ticks.get(count.saturating_sub(1)).map(|tick| tick.time.nanos)
    }

    pub(super) fn episode(&self) -> u64 {
        self.episode
    }

    /// The episode that the clock is in.
    pub(super) fn newest_episode(&self) -> u64 {
        self.newest_episode
    }

    /// Ends the episode that is being written. Returns the log time at which the next one begins.
    pub(super) fn begin_episode(&mut self) -> u64 {
        self.episode += 1;
        self.ticks.drain(..self.ticks.partition_point(|tick| tick.time.episode < self.episode));
        self.first().unwrap_or_else(wall_time)
    }

    /// The time by which the duration of a file is measured: simulated time if it is used, and otherwise monotonic
    /// time.
    pub(super) fn for_durations(&self) -> Duration {
        self.for_durations_at(self.now().unwrap_or(0))
    }

    /// Like [`for_durations`](Self::for_durations), for a message that was just taken.
    pub(super) fn for_durations_at(&self, log_time: u64) -> Duration {
        match self.subscription {
            Some(_) => Duration::from_nanos(log_time),
            None => self.created.elapsed(),
        }
    }

    /// The oldest remembered simulated time.
    pub(super) fn first(&self) -> Option<u64> {
        self.ticks.front().map(|tick| tick.time.nanos)
    }
}

/// Decodes a `/clock` message into nanoseconds.
fn time_in(message: &[u8]) -> Option<u64> {
    let [_, order, _, _, s0, s1, s2, s3, n0, n1, n2, n3, ..] = *message else { return None };
    let number = if order & 1 == 1 { u32::from_le_bytes } else { u32::from_be_bytes };
    let seconds = u64::try_from(number([s0, s1, s2, s3]) as i32).unwrap_or(0);
    Some(seconds * 1_000_000_000 + u64::from(number([n0, n1, n2, n3])))
}

pub(super) fn wall_time() -> u64 {
    nanos(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default())
}

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
