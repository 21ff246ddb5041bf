//! Finds the operations whose order in the failing run differs from that in the undisturbed run, in which no seed
//! delays anything. For example, a talker now publishes before the listener has subscribed.
//!
//! A [`Point`] names the same operation in both runs: `who` is the node or program, and `what` is often a topic.
//! An [`Event`] is a point with its time in one run, after any delay.

use crate::error::Error;
use crate::folders::OPERATIONS_FILE;
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::Operation;
use crate::trial::Trial;
use std::collections::{BTreeSet, HashMap};

/// Every node has these, and hardly any test depends on them.
const NOISE: [&str; 2] = ["/rosout", "/parameter_events"];

/// Maps an operation to its group (a topic, service or node), if any. Only operations of one group are compared.
type Group = fn(&Event) -> Option<&str>;

fn of_sending(Event { point, .. }: &Event) -> Option<&str> {
    matches!(point.operation, Operation::Publish | Operation::Call).then_some(&point.what)
}

fn of_listening(Event { point, is_latched, .. }: &Event) -> Option<&str> {
    (matches!(point.operation, Operation::Subscribe | Operation::Serve) && !is_latched).then_some(&point.what)
}

/// Selects the takes of messages, requests and responses, which are the operations that have a `sender`.
fn of_callback(Event { point, .. }: &Event) -> Option<&str> {
    point.operation.sender().map(|_| &*point.who)
}

fn of_node(Event { point, .. }: &Event) -> Option<&str> {
    Some(&point.who)
}

/// Describes the one pair of operations whose order has changed. With several pairs it is unknown which one causes the
/// failure, so the text is empty. Messages and calls are compared first, and other operations only if those kept their
/// order.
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

/// Finds the pairs `(a, b)` of one group in which `a` comes after `b` in the `usual` run, but before or without `b` in
/// the `failing` one. `early` selects the `a`, and `late` the `b`. Each `b` is listed once, with its first `a`.
fn reorderings<'a>(failing: &'a [Event], usual: &'a [Event], early: Group, late: Group) -> Vec<(&'a Event, &'a Point)> {
    let positions: HashMap<_, _> = usual.iter().enumerate().map(|(index, event)| (&event.point, index)).collect();
    // The candidates for `b` that the failing run has not reached yet, by group and by position in the usual run.
    let mut not_yet_seen: BTreeSet<_> =
        usual.iter().enumerate().filter_map(|(index, it)| Some((late(it)?, index))).collect();
    let mut pairs = Vec::new();
    for event in failing {
        let Some(&position) = positions.get(&event.point) else { continue };
        if let Some(group) = late(event) {
            not_yet_seen.remove(&(group, position));
        }
        let Some(group) = early(event) else { continue };
        while let Some(&(_, overtaken)) = not_yet_seen.range((group, 0)..(group, position)).next() {
            not_yet_seen.remove(&(group, overtaken));
            pairs.push((event, &usual[overtaken].point));
        }
    }
    pairs
}
