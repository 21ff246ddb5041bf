//! Finds the actions whose order in the failing run differs from that in the runs without the failure.

use crate::error::Error;
use crate::outcome::Elapsed;
use crate::plan::ACTIONS_FILE;
use crate::point::{Event, Point};
use crate::protocol::Action;
use crate::trial::Trial;
use std::collections::{BTreeSet, HashMap, HashSet};

const MAX_LISTED: usize = 5;
/// Every node has these, and hardly any test depends on them.
const NOISE: [&str; 2] = ["/rosout", "/parameter_events"];

/// The order of two actions is compared if they belong to the same group, which is a topic, a service or a node.
type Group = fn(&Event) -> Option<&str>;

fn of_sending(Event { point, .. }: &Event) -> Option<&str> {
    matches!(point.action, Action::Publish | Action::Call).then_some(&point.what)
}

fn of_listening(Event { point, is_latched, .. }: &Event) -> Option<&str> {
    (matches!(point.action, Action::Subscribe | Action::Serve) && !is_latched).then_some(&point.what)
}

fn of_callback(Event { point, .. }: &Event) -> Option<&str> {
    point.action.sender().map(|_| &*point.who)
}

fn of_node(Event { point, .. }: &Event) -> Option<&str> {
    Some(&point.who)
}

/// A heading and a line for each pair. `others` are the runs without the failure, and the first of them is undisturbed.
pub fn describe(failure: &Trial, others: &[&Trial]) -> Result<String, Error> {
    let failing = actions_of(failure)?;
    let actions = others.iter().copied().map(actions_of).collect::<Result<Vec<_>, _>>()?;
    let orders = Vec::from_iter(actions.iter().map(|events| positions(events)));
    let unique = |early, late| {
        let mut pairs = overtakings(&failing, &actions[0], early, late);
        pairs.retain(|(first, second)| !orders.iter().any(|order| is_before(order, &first.point, second)));
        pairs
    };
    let mut pairs = [unique(of_sending, of_listening), unique(of_callback, of_callback)].concat();
    if pairs.is_empty() {
        pairs = unique(of_node, of_node);
    }
    if pairs.is_empty() {
        // An order that is needed for the failure may not be enough for it, and then occurs in some other runs too.
        return if others.len() > 1 { describe(failure, &others[..1]) } else { Ok(String::new()) };
    }
    let mut known = HashSet::new();
    pairs.retain(|(first, second)| known.insert((first.point.each(), second.each())));
    let runs = if others.len() > 1 { format!("{} runs", others.len()) } else { "the undisturbed run".into() };
    let mut text = format!("\n  in another order than in {runs} without the failure ({} in all):", pairs.len());
    for (first, second) in pairs.iter().take(MAX_LISTED) {
        let later = failing.iter().find(|event| event.point == **second);
        let later = later.map_or("the run ends first".into(), |event| format!("at {}", Elapsed(event.time)));
        let [early, late] = [&first.point, second].map(Point::describe);
        text += &format!("\n    {early} at {}, before {late} ({later})", Elapsed(first.time));
    }
    Ok(text)
}

fn actions_of(trial: &Trial) -> Result<Vec<Event>, Error> {
    let mut events: Vec<Event> = trial.read(ACTIONS_FILE)?;
    events.retain(|event| !NOISE.contains(&&*event.point.what));
    Ok(events)
}

fn positions(events: &[Event]) -> HashMap<&Point, usize> {
    events.iter().enumerate().map(|(index, event)| (&event.point, index)).collect()
}

/// Also true if only the first one happens.
fn is_before(positions: &HashMap<&Point, usize>, first: &Point, second: &Point) -> bool {
    positions.get(first).is_some_and(|first| positions.get(second).is_none_or(|second| first < second))
}

/// Each action of the group `late` that is overtaken, after the first action of the group `early` that overtakes it.
fn overtakings<'a>(failing: &'a [Event], usual: &'a [Event], early: Group, late: Group) -> Vec<(&'a Event, &'a Point)> {
    let positions = positions(usual);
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
