//! Checks what has crossed between the two hosts.
//!
//! Here a sample needs time to arrive, and a reader may miss the first samples of a new publisher. From then on it has
//! to receive each one, once and in order, for as long as the publisher lives. A sample that was sent while
//! memory was short may be missing, if the reader has counted it as lost.
//!
//! A bridge that falls behind by more ended processes than their budget allows loses their last samples, and logs that.
//! The reader then has to count those samples too, but none that it has received.

use super::droppable::{Droppable, Flow};
use crate::note::{Event, Record};
use std::collections::{BTreeMap, BTreeSet};

/// What a bridge logs when ended publishers were dropped before it had read them.
const BEYOND_BUDGET: &str = "too many of their publishers have ended";

/// The number of the last sample of each flow.
pub type Sent = BTreeMap<Flow, u64>;

/// Finds in records what the nodes of these names have sent.
pub fn sent_by(nodes: &[String], records: &str) -> Sent {
    let last = |note: Record| match note.what {
        Event::Sent { topic, number, .. } => Some(((topic, note.life), number)),
        _ => None,
    };
    let mut sent: Sent = records.lines().filter_map(|line| serde_json::from_str(line).ok()).filter_map(last).collect();
    sent.retain(|(_, life), _| {
        let end = format!("{life:016x}");
        nodes.iter().any(|name| name.ends_with(&end))
    });
    sent
}

/// The last samples of flows. A publisher that is killed may have sent one more than it has recorded.
#[derive(Clone, Debug, Default)]
pub struct LastSamples {
    pub certain: Sent,
    pub possible: Sent,
}

impl LastSamples {
    /// Selects the flows whose last samples a bridge has lost, according to the `output` of its container.
    pub fn beyond_budget(&self, output: &str) -> LastSamples {
        let warnings = Vec::from_iter(output.lines().filter(|line| line.contains(BEYOND_BUDGET)));
        let mut flows = self.clone();
        for sent in [&mut flows.certain, &mut flows.possible] {
            sent.retain(|(topic, _), _| warnings.iter().any(|line| line.contains(&format!("{topic:?}"))));
        }
        flows
    }
}

/// What a reader logs when it counts samples as lost. The warning excuses nothing: the records and the count decide.
const WARNING: &str = "because a bridge could not pass them on";

/// What the node next to a bridge has received from the other host.
#[derive(Default)]
pub struct Crossing {
    topics: BTreeSet<String>,
    last: BTreeMap<Flow, u64>,
    /// How many samples of each topic are missing.
    dropped: BTreeMap<String, u64>,
    /// The names of the nodes in the last graph that this node saw.
    pub graph: Vec<String>,
    pub samples: usize,
    pub faults: Vec<String>,
}

impl Crossing {
    /// Parses the output of the node's container. The output may also contain warnings of the bridge, for example that
    /// memory is full.
    pub fn of(records: &str) -> Crossing {
        Crossing::allowing(records, &Droppable::default(), &LastSamples::default())
    }

    /// Like [`of`](Self::of), but the `droppable` samples may be missing, and so may the last samples of the flows
    /// that are [beyond the budget](LastSamples::beyond_budget).
    pub fn allowing(records: &str, droppable: &Droppable, beyond_budget: &LastSamples) -> Crossing {
        let mut crossing = Crossing::default();
        let mut lost = BTreeMap::new();
        for line in records.lines().filter(|line| !line.starts_with("shoal bridge: ") && !line.contains(WARNING)) {
            match serde_json::from_str(line).map(|note: Record| note.what) {
                Ok(Event::Joined { topic, .. }) => {
                    crossing.topics.insert(topic);
                }
                Ok(Event::Got { topic, from, number }) => crossing.got((topic, from), number, droppable),
                Ok(Event::Lost { topic, total }) => {
                    lost.insert(topic, total);
                }
                Ok(Event::Graph { nodes, .. }) => crossing.graph = nodes,
                Ok(Event::Torn { .. } | Event::Remains { .. }) | Err(_) => {
                    crossing.faults.push(format!("wrote {line}"))
                }
                Ok(_) => {}
            }
        }
        for topic in &crossing.topics {
            let dropped = crossing.dropped.get(topic).copied().unwrap_or(0);
            let least = dropped + crossing.missing_at_ends(topic, &beyond_budget.certain);
            let most = dropped + crossing.missing_at_ends(topic, &beyond_budget.possible);
            let lost = lost.get(topic).copied().unwrap_or(0);
            let fault = format!("on {topic} has missed {least} to {most}, but counted {lost} as lost");
            if lost < least || lost > most {
                crossing.faults.push(fault);
            }
        }
        crossing
    }

    /// How many samples of a topic were `sent` after the last ones that have arrived.
    fn missing_at_ends(&self, topic: &str, sent: &Sent) -> u64 {
        let flows = sent.iter().filter(|(flow, _)| flow.0 == topic);
        flows.map(|(flow, last)| last.saturating_sub(self.last.get(flow).copied().unwrap_or(0))).sum()
    }

    fn got(&mut self, flow: Flow, number: u64, droppable: &Droppable) {
        self.samples += 1;
        let Some(before) = self.last.insert(flow.clone(), number) else { return };
        if before < number && (before + 1..number).all(|missing| droppable.has(&flow, missing)) {
            *self.dropped.entry(flow.0).or_default() += number - before - 1;
        } else {
            self.faults.push(format!("got {number} after {before} on {} from {:016x}", flow.0, flow.1));
        }
    }

    /// Names a sample that the node should receive, and has not received yet.
    pub fn lacks(&self, sent: &Sent) -> Option<String> {
        if let Some(topic) = self.topics.iter().find(|topic| !sent.keys().any(|flow| flow.0 == **topic)) {
            return Some(format!("has no publisher of {topic}"));
        }
        let mut read = sent.iter().filter(|(flow, _)| self.topics.contains(&flow.0));
        let (flow, number) = read.find(|(flow, number)| self.last.get(*flow) < Some(*number))?;
        Some(format!("lacks {number} on {} from {:016x}; its last is {:?}", flow.0, flow.1, self.last.get(flow)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::note::Span;

    fn received(numbers: &[u64]) -> Crossing {
        Crossing::of(&records(numbers))
    }

    fn records(numbers: &[u64]) -> String {
        let joined = Event::Joined { topic: "/a".into(), history: 0, during: Span { begin: 0, end: 0 } };
        let got = numbers.iter().map(|&number| Event::Got { topic: "/a".into(), from: 7, number });
        let line = |what| serde_json::to_string(&Record { life: 1, what }).expect("plain data") + "\n";
        [joined].into_iter().chain(got).map(line).collect()
    }

    #[test]
    fn a_gap_a_copy_and_a_missing_end_are_noticed() {
        let sent = Sent::from([(("/a".into(), 7), 5)]);
        let is_right =
            |numbers: &[u64]| received(numbers).faults.is_empty() && received(numbers).lacks(&sent).is_none();
        assert!(is_right(&[3, 4, 5]) && is_right(&[4, 5, 6]));
        for wrong in [&[3, 5][..], &[4, 4, 5], &[4, 3, 5], &[3, 4], &[]] {
            assert!(!is_right(wrong), "{wrong:?}");
        }
    }

    #[test]
    fn the_last_samples_have_to_be_counted_exactly_if_they_are_missing_and_the_bridge_has_logged_their_loss() {
        let sent = Sent::from([(("/a".into(), 7), 5), (("/a".into(), 8), 1)]);
        let sent = LastSamples { certain: sent.clone(), possible: sent };
        for (logged, numbers, total, is_right) in [
            ("/a", &[2, 3][..], 2, false),
            ("/a", &[2, 3], 3, true),
            ("/a", &[2, 3], 4, false),
            ("/a", &[4, 5], 1, true),
            ("/a", &[4, 5], 2, false),
            ("/a", &[2, 4], 3, false),
            ("/ab", &[2, 3], 1, false),
        ] {
            let count = Record { life: 1, what: Event::Lost { topic: "/a".into(), total } };
            let mut records = records(numbers) + &serde_json::to_string(&count).expect("plain data");
            records += &format!("\n[WARN] a subscription of /a has lost messages, {WARNING}");
            let output = format!("shoal bridge: {logged:?}: lost messages (at least 1 so far): {BEYOND_BUDGET}");
            let crossing = Crossing::allowing(&records, &Droppable::default(), &sent.beyond_budget(&output));
            let faults = crossing.faults;
            assert_eq!(faults.is_empty(), is_right, "{logged}, {numbers:?}, {total} lost: {faults:?}");
        }
    }
}
