//! Shows where each thread was held, and what the other threads have run meanwhile.

use super::symbols::{Line, Symbols};
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::Action;
use crate::stack::Stack;
use std::collections::{BTreeMap, HashSet};

const MAX_FRAMES: usize = 5;
const LINES_BEFORE: u32 = 3;
const LINES_AFTER: u32 = 7;
const MAX_OTHER_LINES: usize = 10;
/// For a thread that runs in none of the files of the held one.
const MAX_UNRELATED_LINES: usize = 3;
const MAX_OTHER_THREADS: usize = 3;

pub struct Sources {
    pub text: String,
    /// The point of each hold, with its thread and its line.
    holds: Vec<(Point, u32, Option<Line>)>,
    /// Whether another thread of the process has run during a hold.
    pub has_overtaker: bool,
}

impl Sources {
    /// The thread and the line of the first hold that a pattern includes.
    pub fn find(&self, pattern: &Point) -> Option<(u32, Option<&Line>)> {
        let (_, thread, line) = self.holds.iter().find(|(point, ..)| pattern.includes(point))?;
        Some((*thread, line.as_ref()))
    }
}

/// Describes the last `count` holds.
pub fn describe(stacks: &[Stack], count: usize) -> Sources {
    let mut parts: Vec<&[Stack]> = stacks.chunk_by(|_, next| next.held_before.is_none()).collect();
    parts.drain(..parts.len().saturating_sub(count));
    let mut symbols = Symbols::default();
    let mut sources = Sources { text: String::new(), holds: Vec::new(), has_overtaker: false };
    for part in parts {
        let [held @ Stack { held_before: Some(event), .. }, others @ ..] = part else { continue };
        let mut lines = symbols.lines_without(&held.frames, Line::is_of_system);
        if lines.is_empty() && event.point.action == Action::At {
            lines = symbols.lines_without(&held.frames, Line::is_of_simulation);
        }
        lines.dedup();
        lines.truncate(MAX_FRAMES);
        sources.holds.push((event.point.clone(), held.thread, lines.first().cloned()));
        sources.text += &listed(&heading(held.thread, event), &lines);
        sources.text.extend(lines.first().map(context));

        let mut by_thread = BTreeMap::<(u32, u32), (&Stack, Vec<Vec<Line>>)>::new();
        for other in others.iter().filter(|other| (other.process, other.thread) != (held.process, held.thread)) {
            let (latest, stacks) = by_thread.entry((other.process, other.thread)).or_insert((other, Vec::new()));
            *latest = other;
            stacks.push(symbols.lines_without(&other.frames, Line::is_of_system));
        }
        let mut excerpts = Vec::from_iter(by_thread.values().map(|(other, stacks)| (excerpt(stacks, &lines), other)));
        excerpts.retain(|(excerpt, _)| !excerpt.lines.is_empty());
        excerpts.sort_by_key(|(excerpt, other)| (other.process != held.process, excerpt.distance));
        for (excerpt, Stack { process, thread, who, .. }) in excerpts.into_iter().take(MAX_OTHER_THREADS) {
            sources.text +=
                &listed(&format!("meanwhile thread {thread} of {who} runs, in this order:"), &excerpt.lines);
            sources.has_overtaker |= *process == held.process;
        }
    }
    sources
}

fn heading(thread: u32, Event { point, time, delay, .. }: &Event) -> String {
    format!("thread {thread} of {} is held at {}, in:", point.who, Elapsed(time - delay))
}

/// The code around a line. It shows what the thread has just done, and what it has not done yet.
fn context(line: &Line) -> String {
    let code = line.code(line.number.saturating_sub(LINES_BEFORE)..=line.number + LINES_AFTER);
    let row = |(number, code): &(u32, String)| {
        format!("\n    {} {number:>5} {code}", if *number == line.number { '>' } else { '|' }).trim_end().to_owned()
    };
    code.iter().map(row).collect()
}

fn listed(heading: &str, lines: &[Line]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    lines.iter().fold(format!("\n  {heading}"), |text, line| format!("{text}\n    {line}"))
}

struct Excerpt {
    lines: Vec<Line>,
    /// The index of the innermost frame of the held thread in whose file this thread has run.
    distance: usize,
}

/// Two threads that race usually meet in one file. So this prefers the lines in the files of the `held` stack, from the
/// innermost on. Otherwise it shows where the thread has ended up.
fn excerpt(stacks: &[Vec<Line>], held: &[Line]) -> Excerpt {
    let distance_of = |line: &Line| held.iter().position(|frame| frame.file == line.file);
    let mut visits: Vec<&Line> = Vec::new();
    for line in
        stacks.iter().filter_map(|stack| stack.iter().find(|line| distance_of(line).is_some()).or(stack.first()))
    {
        // Of the lines in one function, the last one shows which way the thread has taken.
        if visits.last().is_some_and(|last| (&last.file, &last.function) == (&line.file, &line.function)) {
            visits.pop();
        }
        visits.push(line);
    }
    let mut known = HashSet::new();
    let passed: Vec<&Line> = visits.into_iter().filter(|line| known.insert(*line)).collect();
    let mut related: Vec<&Line> = passed.iter().copied().filter(|line| distance_of(line).is_some()).collect();
    related.reverse();
    related.sort_by_key(|line| distance_of(line));
    related.truncate(MAX_OTHER_LINES);
    let distance = related.first().and_then(|line| distance_of(line)).unwrap_or(held.len());
    let last = &passed[passed.len().saturating_sub(if related.is_empty() { MAX_UNRELATED_LINES } else { 0 })..];
    let lines = passed.iter().filter(|line| related.contains(line) || last.contains(line));
    Excerpt { lines: lines.map(|line| (*line).clone()).collect(), distance }
}
