//! The times to which an undisturbed run is held, so that it fails like a seed.

use crate::point::{Event, Point};
use crate::protocol::Action;
use std::collections::{HashMap, HashSet};

/// The events of the failing run. What has happened only in the `usual` run has to wait for the `end` of the failing one.
///
/// What a program does before it has its first node is left out. Many nodes have a program of the same name, and the
/// start of the node includes those delays.
pub fn of(failing: &[Event], end: u64, usual: &[Event]) -> Vec<Event> {
    let mut programs_of_nodes = HashSet::new();
    for events in [failing, usual] {
        let with_nodes: HashSet<u32> =
            events.iter().filter(|event| event.point.is_of_node()).map(|event| event.process).collect();
        let early = events.iter().filter(|event| !event.point.is_of_node() && with_nodes.contains(&event.process));
        programs_of_nodes.extend(early.map(|event| &event.point.who));
    }
    let passed: HashSet<&Point> = failing.iter().map(|event| &event.point).collect();
    let missed =
        usual.iter().filter(|event| !passed.contains(&event.point)).map(|event| Event { time: end, ..event.clone() });
    failing.iter().cloned().chain(missed).filter(|event| !programs_of_nodes.contains(&event.point.who)).collect()
}

/// Moves each message, request and response to the time at which it was first taken. A stall inside the sender's call,
/// or of the receiver before it takes, then becomes a delay of the sender. A request or response that was never
/// taken moves to the `end`.
pub fn sent_on_arrival(events: &[Event], end: u64) -> Vec<Event> {
    let mut senders: HashMap<(Action, &str), Vec<usize>> = HashMap::new();
    let mut arrivals = HashMap::new();
    for (index, event) in events.iter().enumerate() {
        let Point { action, what, .. } = &event.point;
        if matches!(action, Action::Publish | Action::Call | Action::Respond) {
            senders.entry((*action, what)).or_default().push(index);
        }
        let earlier = action.sender().and_then(|sending| senders.get(&(sending, what)));
        let sender = earlier.into_iter().flatten().rev().find(|sender| Some(events[**sender].time) <= event.sent_at);
        if let Some(sender) = sender {
            arrivals.entry(*sender).or_insert(event.time);
        }
    }
    let moved = |(index, event): (usize, &Event)| {
        let is_of_call = matches!(event.point.action, Action::Call | Action::Respond);
        let time = arrivals.get(&index).copied().unwrap_or(if is_of_call { end } else { event.time });
        Event { time, ..event.clone() }
    };
    events.iter().enumerate().map(moved).collect()
}
