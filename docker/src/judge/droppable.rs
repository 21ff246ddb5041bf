//! Finds the samples that a publisher may have dropped: those of the one phase in which the test fills the memory.

use crate::note::{Event, Record, Span, without_cut_record};
use std::collections::{HashMap, HashSet};

/// What a reader logs when ended writers were dropped before it had read them.
pub const BEYOND_BUDGET: &str = "because too many of their senders had ended";

/// A topic, and a process that publishes it.
pub type Flow = (String, u64);

/// The numbers of the samples of each flow that may be missing.
#[derive(Default)]
pub struct Droppable(HashMap<Flow, HashSet<u64>>);

impl Droppable {
    /// Reads the records of all containers. The readers had all earlier samples before the memory was filled.
    pub fn sent_during<'a>(phase: Span, lines: impl Iterator<Item = &'a str>) -> Droppable {
        let mut droppable = Droppable::default();
        for line in lines.map(without_cut_record) {
            if let Ok(Record { life, what: Event::Sent { topic, number, during } }) = serde_json::from_str(line)
                && phase.begin <= during.end
                && during.begin < phase.end
            {
                droppable.0.entry((topic, life)).or_default().insert(number);
            }
        }
        droppable
    }

    pub fn has(&self, flow: &Flow, number: u64) -> bool {
        self.0.get(flow).is_some_and(|numbers| numbers.contains(&number))
    }
}
