//! Says in the terms of ROS what a delay has changed, by comparing the failing run with an undisturbed one.

use super::reduce::SHORTEST;
use super::sources::Sources;
use super::symbols::Line;
use crate::options::Delay;
use crate::outcome::Elapsed;
use crate::point::{Event, Hold, Point};
use crate::protocol::Action;
use crate::symptom::pattern_of;
use crate::times::rounded;
use shoal_rmw::action_names;
use std::collections::{BTreeMap, BTreeSet};

/// Each kind of finding has at most so many lines.
const MAX_OF_A_KIND: usize = 2;
/// Every node has these, and hardly any test depends on them.
pub const NOISE: [&str; 2] = ["/rosout", "/parameter_events"];

pub fn condition(Delay { pattern, hold }: &Delay, sources: &Sources) -> String {
    let (thread, line) = sources.find(pattern).unzip();
    let thread = thread.map_or("a thread".into(), |number| format!("thread {number}"));
    let action = pattern.describe();
    match (pattern.action, hold) {
        (Action::At, _) => {
            let place = line.flatten().map_or(pattern.what.clone(), Line::short);
            let time = if *hold == Hold::Switch { String::new() } else { format!(" for {}", rounded(hold.length())) };
            format!("{thread} of {} is preempted{time} at {place}", pattern.who)
        }
        (_, Hold::Switch) => format!("other threads run before {action}"),
        (_, Hold::Stall(time)) => {
            // A comma keeps a number at the end of the sentence apart from the time.
            let comma = if action.ends_with(|last: char| last.is_ascii_digit()) { "," } else { "" };
            format!("{action}{comma} {} late", rounded(*time))
        }
    }
}

/// The first and the last lines of an output that the `usual` one does not have, and those of its `symptom`.
pub fn new_lines(output: &str, usual: &str, symptom: &[String]) -> String {
    const HALF: usize = 4;
    let known: BTreeSet<String> = usual.lines().map(pattern_of).collect();
    let is_new = |line: &&str| !line.trim().is_empty() && !known.contains(&pattern_of(line));
    let all: Vec<&str> = output.lines().filter(is_new).collect();
    let mut lines: Vec<&str> = Vec::new();
    for (index, line) in all.iter().enumerate() {
        let is_symptom =
            |line: &&str| symptom.iter().any(|part| line.contains(part.split(" (at ").next().unwrap_or(part)));
        // The values of a failed assertion follow it.
        let is_near_symptom = all[index.saturating_sub(HALF)..=index].iter().any(is_symptom);
        let is_shown = index < HALF || index + HALF >= all.len() || (is_near_symptom && lines.len() < 4 * HALF);
        if is_shown {
            lines.push(line);
        } else if lines.last() != Some(&"...") {
            lines.push("...");
        }
    }
    let heading = if lines.is_empty() { "" } else { ". New in it:" };
    lines.iter().fold(heading.into(), |text, line| text + "\n    " + line)
}

/// The events of a run, by the action, the topic or service, and the node.
struct History<'a>(BTreeMap<(Action, &'a str, &'a str), Vec<&'a Event>>);

impl<'a> History<'a> {
    fn of(events: &'a [Event]) -> Self {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for event in events.iter().filter(|event| !NOISE.contains(&&*event.point.what)) {
            groups.entry((event.point.action, &*event.point.what, &*event.point.who)).or_default().push(event);
        }
        Self(groups)
    }

    fn get(&self, action: Action, what: &'a str, who: &'a str) -> &[&'a Event] {
        self.0.get(&(action, what, who)).map_or(&[], Vec::as_slice)
    }

    /// The events of all nodes on one topic or service, in the order of time.
    fn on(&self, action: Action, what: &'a str) -> Vec<&'a Event> {
        let groups =
            self.0.range((action, what, "")..).take_while(|((found, name, _), _)| (*found, *name) == (action, what));
        let mut events: Vec<&Event> = groups.flat_map(|(_, events)| events.iter().copied()).collect();
        events.sort_by_key(|event| event.time);
        events
    }

    /// The first event of each group with this action, in the order of time.
    fn firsts(&self, action: Action) -> Vec<&'a Event> {
        let mut firsts: Vec<&Event> =
            self.0.iter().filter(|(key, _)| key.0 == action).map(|(_, events)| events[0]).collect();
        firsts.sort_by_key(|event| event.time);
        firsts
    }

    /// The node that has first sent what an event takes.
    fn first_sender(&self, taken: &'a Event) -> Option<&'a str> {
        Some(&self.on(taken.point.action.sender()?, &taken.point.what).first()?.point.who)
    }

    /// What was sent before a node had the subscription or service that `created` makes in the other run.
    fn sent_before(&self, created: &'a Event, sending: Action) -> Vec<&'a Event> {
        let Point { action, what, who, .. } = &created.point;
        let since = self.get(*action, what, who).first().map_or(u64::MAX, |event| event.time);
        self.on(sending, what).into_iter().take_while(|event| event.time < since).collect()
    }

    /// The call of a client that took longest until its callback: the call, and how long. `None` is for ever.
    fn slowest_call(&self, what: &'a str, who: &'a str) -> Option<(&'a Event, Option<u64>)> {
        let responses = self.get(Action::Receive, what, who);
        let calls = self.get(Action::Call, what, who).iter().enumerate();
        let times = calls
            .map(|(index, call)| (*call, responses.get(index).map(|response| response.time.saturating_sub(call.time))));
        times.rev().max_by_key(|(_, time)| time.unwrap_or(u64::MAX))
    }
}

/// The differences that are likely to matter, as sentences. `has_overtaker` if the stacks show another thread at work.
pub fn findings(mut failing: Vec<Event>, end: u64, mut passing: Vec<Event>, has_overtaker: bool) -> Vec<String> {
    failing.sort_by_key(|event| event.time);
    passing.sort_by_key(|event| event.time);
    let (failing, passing) = (&failing[..], &passing[..]);
    let happened = &failing[..failing.partition_point(|event| event.time <= end)];
    let [bad, good] = [happened, passing].map(History::of);
    let kinds = [
        sent_too_early(&bad, &good, Action::Subscribe, Action::Publish),
        sent_too_early(&bad, &good, Action::Serve, Action::Call),
        slow_calls(&bad, &good, failing),
        reordered_topics(&bad, &good),
        dropped_messages(&bad, &good),
    ];
    let mut findings: Vec<String> = kinds.into_iter().flat_map(|lines| lines.into_iter().take(MAX_OF_A_KIND)).collect();
    if findings.is_empty() {
        findings = never_received(&bad, &good, failing);
        findings.truncate(MAX_OF_A_KIND);
    }
    if findings.is_empty() {
        findings = overtaking_threads(failing);
    }
    if findings.is_empty() && !has_overtaker {
        findings.extend(failing.iter().filter(|event| event.delay > 0).map(|event| {
            let [from, to] = [event.time - event.delay, event.time].map(Elapsed);
            let late =
                if event.point.action == Action::At { "the thread goes on".into() } else { event.point.describe() };
            format!("{late} at {to} instead of {from}. No message is lost or reordered, so look for a timeout")
        }));
    }
    findings
}

fn sent_too_early(bad: &History, good: &History, creating: Action, sending: Action) -> Vec<String> {
    let mut lines = Vec::new();
    for created in good.firsts(creating).into_iter().filter(|created| !created.is_latched) {
        let Point { what, who, .. } = &created.point;
        let early = bad.sent_before(created, sending);
        let Some(first) = early.get(good.sent_before(created, sending).len()) else { continue };
        let (verb, noun) =
            if sending == Action::Publish { ("published on", "subscription") } else { ("called", "server") };
        let times = if early.len() > 1 { format!(" ({} times in all)", early.len()) } else { String::new() };
        let later = bad.get(creating, what, who).first();
        let later =
            later.map_or("The run ended before that".into(), |event| format!("That came at {}", Elapsed(event.time)));
        lines.push((
            first.time,
            format!(
                "{} {verb} {what} at {}{times}, when {who} had no {noun} for it yet. {later}",
                first.point.who,
                Elapsed(first.time)
            ),
        ));
    }
    lines.sort();
    lines.into_iter().map(|(_, line)| line).collect()
}

fn slow_calls(bad: &History, good: &History, failing: &[Event]) -> Vec<String> {
    // A call is slow if it takes a good part of a delay longer than all calls of the other run.
    let shortest = failing.iter().map(|event| event.delay).filter(|delay| *delay > 0).min();
    let threshold = shortest.unwrap_or(SHORTEST) / 2;
    let mut lines = Vec::new();
    for first in bad.firsts(Action::Call) {
        let Point { what, who, .. } = &first.point;
        let (Some((call, time)), Some((_, Some(usual)))) = (bad.slowest_call(what, who), good.slowest_call(what, who))
        else {
            continue;
        };
        let result = match time {
            Some(time) if time > usual + threshold => format!("had the response only after {}", rounded(time)),
            Some(_) => continue,
            None => "never took the response".into(),
        };
        lines.push(format!(
            "{who} called {what} at {}, and {result}. Without the delay, such a call takes at most {}",
            Elapsed(call.time),
            rounded(usual)
        ));
    }
    lines
}

/// A node has got its first message of one topic before that of another, which otherwise comes first.
fn reordered_topics(bad: &History, good: &History) -> Vec<String> {
    let usual = [good.firsts(Action::Take), good.firsts(Action::Handle)].concat();
    let mut lines = Vec::new();
    let mut named = BTreeSet::new();
    for taken in bad.firsts(Action::Take) {
        let Point { what, who, .. } = &taken.point;
        let Some(usual_time) = good.get(Action::Take, what, who).first().map(|event| event.time) else { continue };
        // The order of an action's status and feedback only follows from how its goal has ended.
        let is_earlier = |event: &&&Event| event.time < usual_time && !action_names::is_of_action(&event.point.what);
        for earlier in usual.iter().filter(|event| event.point.who == *who).filter(is_earlier) {
            let other = &earlier.point.what;
            let late = bad.get(earlier.point.action, other, who).first();
            if late.is_some_and(|late| late.time < taken.time) || !named.insert((who, other)) {
                continue;
            }
            let source = good.first_sender(earlier).map(|sender| format!(" from {sender}"));
            lines.push(format!(
                "{who} got {what} at {}, before any {other}. Without the delay, {other} comes first{}",
                Elapsed(taken.time),
                source.unwrap_or_default()
            ));
        }
    }
    lines
}

/// A node has skipped messages between its first and its last, which it otherwise does not.
fn dropped_messages(bad: &History, good: &History) -> Vec<String> {
    fn skipped<'a>(history: &History<'a>, what: &'a str, who: &'a str) -> Option<usize> {
        let taken = history.get(Action::Take, what, who);
        let sent = history.on(Action::Publish, what);
        let sent_until = |event: &Event| Some(sent.partition_point(|sent| Some(sent.time) <= event.sent_at));
        (sent_until(taken.last()?)? + 1).checked_sub(sent_until(taken.first()?)? + taken.len())
    }
    let line = |first: &Event| {
        let Point { what, who, .. } = &first.point;
        let count = skipped(bad, what, who).filter(|count| Some(*count) > skipped(good, what, who))?;
        Some(format!("{who} lost {count} messages of {what}, because its queue was full"))
    };
    bad.firsts(Action::Take).into_iter().filter_map(line).collect()
}

/// A node has got nothing from a delayed node, on a topic on which it otherwise does.
fn never_received(bad: &History, good: &History, failing: &[Event]) -> Vec<String> {
    let is_delayed = |node: &&str| failing.iter().any(|event| event.delay > 0 && event.point.who == *node);
    let line = |usual: &Event| {
        let Point { what, who, .. } = &usual.point;
        let sender = good.first_sender(usual).filter(is_delayed)?;
        bad.get(Action::Take, what, who).is_empty().then(|| {
            format!(
                "{who} got no {what} before the end. Without the delay, the first comes from {sender} at {}",
                Elapsed(usual.time)
            )
        })
    };
    good.firsts(Action::Take).into_iter().filter_map(line).collect()
}

/// What the other threads of a process have done while one of its threads was delayed.
fn overtaking_threads(failing: &[Event]) -> Vec<String> {
    let line = |delayed: &Event| {
        let during = delayed.time - delayed.delay..delayed.time;
        let is_overtaking = |event: &&Event| {
            event.process == delayed.process
                && event.thread != delayed.thread
                && during.contains(&event.time)
                && event.point.action != Action::At
                && !NOISE.contains(&&*event.point.what)
                // The threads of ROS 2 itself start while the first node is created.
                && (event.point.action != Action::Run || delayed.point.action != Action::Start)
        };
        let other = failing.iter().filter(is_overtaking).min_by_key(|event| event.point.action == Action::Run)?;
        Some(format!(
            "{} only at {}. Another thread of the process overtook it: at {}, {}",
            delayed.point.describe(),
            Elapsed(delayed.time),
            Elapsed(other.time),
            other.point.describe()
        ))
    };
    failing.iter().filter(|event| event.delay > 0 && event.point.action != Action::At).filter_map(line).collect()
}
