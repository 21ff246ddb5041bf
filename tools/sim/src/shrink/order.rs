//! Finds the operations whose order in the failing run differs from that in the undisturbed run.

use crate::error::Error;
use crate::folders::OPERATIONS_FILE;
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::Operation;
use crate::trial::Trial;
use std::collections::{BTreeSet, HashMap};

/// Every node has these, and hardly any test depends on them.
const NOISE: [&str; 2] = ["/rosout", "/parameter_events"];

/// The order of two operations is compared if they belong to the same group, which is a topic, a service or a node.
type Group = fn(&Event) -> Option<&str>;

fn of_sending(Event { point, .. }: &Event) -> Option<&str> {
    matches!(point.operation, Operation::Publish | Operation::Call).then_some(&point.what)
}

fn of_listening(Event { point, is_latched, .. }: &Event) -> Option<&str> {
    (matches!(point.operation, Operation::Subscribe | Operation::Serve) && !is_latched).then_some(&point.what)
}

fn of_callback(Event { point, .. }: &Event) -> Option<&str> {
    point.operation.sender().map(|_| &*point.who)
}

fn of_node(Event { point, .. }: &Event) -> Option<&str> {
    Some(&point.who)
}

/// Names the pair of operations whose order has changed. If several pairs have, nothing shows which of them the failure
/// needs, so the text is empty. A node's other operations count only if its messages and calls keep their order.
pub fn describe(failure: &Trial, undisturbed: &Trial) -> Result<String, Error> {
    let (failing, usual) = (operations_of(failure)?, operations_of(undisturbed)?);
    let changed = |early, late| reorderings(&failing, &usual, early, late);
    let mut pairs = [changed(of_sending, of_listening), changed(of_callback, of_callback)].concat();
    if pairs.is_empty() {
        pairs = changed(of_node, of_node);
    }
    let [(first, second)] = pairs[..] else { return Ok(String::new()) };
    let later = failing.iter().find(|event| event.point == *second);
    let later = later.map_or("the run ends first".into(), |event| format!("at {}", Elapsed(event.time)));
    let [early, late] = [&first.point, second].map(Point::describe);
    let time = Elapsed(first.time);
    Ok(format!("\n  in another order than in the undisturbed run:\n    {early} at {time}, before {late} ({later})"))
}

fn operations_of(trial: &Trial) -> Result<Vec<Event>, Error> {
    let mut events: Vec<Event> = trial.read(OPERATIONS_FILE)?;
    events.retain(|event| !NOISE.contains(&&*event.point.what));
    Ok(events)
}

/// Pairs each overtaken operation of the group `late` with the first one of the group `early` that overtakes it.
fn reorderings<'a>(failing: &'a [Event], usual: &'a [Event], early: Group, late: Group) -> Vec<(&'a Event, &'a Point)> {
    let positions: HashMap<_, _> = usual.iter().enumerate().map(|(index, event)| (&event.point, index)).collect();
    let mut due: BTreeSet<_> = usual.iter().enumerate().filter_map(|(index, it)| Some((late(it)?, index))).collect();
    let mut pairs = Vec::new();
    for event in failing {
        let Some(&position) = positions.get(&event.point) else { continue };
        if let Some(group) = late(event) {
            due.remove(&(group, position));
        }
        let Some(group) = early(event) else { continue };
        while let Some(&(_, overtaken)) = due.range((group, 0)..(group, position)).next() {
            due.remove(&(group, overtaken));
            pairs.push((event, &usual[overtaken].point));
        }
    }
    pairs
}
