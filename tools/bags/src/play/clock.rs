//! `/clock`: the time of the bag, for nodes with `use_sim_time`.

use super::options::ClockOptions;
use super::publishers::PlayedTopic;
use crate::topic::types;
use shoal_message::{CdrWriter, Scalar};
use shoal_rmw::{CDR_LITTLE_ENDIAN, Node, Qos, Result};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) const TOPIC: &str = "/clock";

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
        let ty = types::clock();
        let qos = Qos { depth: 1, ..Qos::default() };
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
            self.publish(time);
        }
        while next <= now {
            next += interval;
        }
        self.period = Some((interval, next));
        Some(next)
    }

    /// Publishes the time of the bag, in nanoseconds.
    pub(super) fn publish(&mut self, time: u64) {
        let (seconds, rest) = (time / 1_000_000_000, time % 1_000_000_000);
        let mut writer = CdrWriter::default();
        // The message has 32-bit seconds, so a time after 2038 is clamped.
        writer.bits(Scalar::Int32, seconds.min(i32::MAX as u64));
        writer.bits(Scalar::Uint32, rest);
        let message = [&CDR_LITTLE_ENDIAN[..], &writer.into_body()].concat();
        self.offer.send(None, &message, &|| false);
    }
}
