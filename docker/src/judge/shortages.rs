//! Finds the samples that a publisher may have dropped: those that were unread while memory was short.
//!
//! The test makes memory short on purpose. On a slow machine, the queues of readers that lag do so at other times too.
//! So the times come from the free space that the nodes have measured.

use crate::note::{without_cut_record, Event, Record};
use std::collections::HashMap;

/// Memory counts as short if less than this percentage is free. A queue of small messages may be as long as the free
/// space beyond one half, so until then the largest samples of the test are kept for more than a minute.
const SHORT: u64 = 60;

/// A topic, and a process that publishes it.
pub type Flow = (String, u64);

#[derive(Default)]
pub struct Shortages {
    /// The times at which a node has found memory short, in ascending order.
    times: Vec<u64>,
    /// When each sample of a flow was sent, by its number.
    sent: HashMap<Flow, HashMap<u64, u64>>,
}

impl Shortages {
    /// Reads the records of all containers.
    pub fn of<'a>(lines: impl Iterator<Item = &'a str>) -> Shortages {
        let mut shortages = Shortages::default();
        for line in lines.map(without_cut_record) {
            if let Ok(Record { life, what: Event::Sent { topic, number, during, free } }) = serde_json::from_str(line) {
                shortages.sent.entry((topic, life)).or_default().insert(number, during.begin);
                if free < SHORT {
                    shortages.times.push(during.begin);
                }
            }
        }
        shortages.times.sort_unstable();
        shortages
    }

    /// Whether memory was short after a sample was sent, and before a reader `noticed` that it is missing.
    pub fn may_drop(&self, flow: &Flow, number: u64, noticed: u64) -> bool {
        let Some(sent) = self.sent.get(flow).and_then(|times| times.get(&number)) else { return false };
        let next = self.times.partition_point(|time| time < sent);
        self.times.get(next).is_some_and(|time| *time <= noticed)
    }
}
