//! `/clock`: the time of the bag, for nodes with `use_sim_time`.

use super::options::ClockOptions;
use super::publishers::PlayedTopic;
use crate::topic::types;
use shoal_rmw::{Node, Qos, Result, CDR_LITTLE_ENDIAN};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) const TOPIC: &str = "/clock";

/// Publishes the bag's time on `/clock`.
pub(super) struct Clock {
    pub(super) offer: PlayedTopic,
    /// The period of `/clock`, and when its next message is due. `None`: `/clock` is published before bag messages.
    period: Option<(Duration, Instant)>,
}

impl ClockOptions {
    /// Whether the time is published before each message of this topic.
    pub(super) fn follows(&self, topic: &str) -> bool {
        match self {
            ClockOptions::Rate(_) => false,
            ClockOptions::BeforeAll => true,
            ClockOptions::Before(topics) => topics.iter().any(|known| known == topic),
        }
    }
}

impl Clock {
    pub(super) fn new(node: &Arc<Node>, options: &ClockOptions) -> Result<Clock> {
        let (ty, qos) = (types::clock(), Qos { depth: 1, ..Qos::default() });
        let period = match options {
            ClockOptions::Rate(rate) => Some((Duration::from_secs_f64(1.0 / rate), Instant::now())),
            _ => None,
        };
        Ok(Clock { offer: PlayedTopic::new(node, TOPIC.into(), &ty.name, ty.hash, qos)?, period })
    }

    /// The time between two periodic messages. `None`: `/clock` is published before bag messages.
    pub(super) fn period(&self) -> Option<Duration> {
        self.period.map(|(period, _)| period)
    }

    /// Publishes `time` if the next periodic message is due. Returns when the following one is due.
    pub(super) fn tick(&mut self, time: u64, now: Instant) -> Option<Instant> {
        let (interval, mut next) = self.period?;
        if next <= now {
            self.tell(time);
        }
        while next <= now {
            next += interval;
        }
        self.period = Some((interval, next));
        Some(next)
    }

    /// Publishes the time of the bag, in nanoseconds.
    pub(super) fn tell(&mut self, time: u64) {
        let (seconds, rest) = (time / 1_000_000_000, time % 1_000_000_000);
        let mut message = CDR_LITTLE_ENDIAN.to_vec();
        // The message has 32-bit seconds, so a time after 2038 is clamped.
        message.extend_from_slice(&i32::try_from(seconds).unwrap_or(i32::MAX).to_le_bytes());
        message.extend_from_slice(&(rest as u32).to_le_bytes());
        self.offer.send(None, &message, &|| false);
    }
}
