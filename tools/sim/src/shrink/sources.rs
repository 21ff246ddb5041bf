//! Shows where each thread was held, what the other threads have run meanwhile, and where they wait in a hang.

use super::symbols::{Line, Symbols};
use crate::outcome::Elapsed;
use crate::point::Point;
use crate::protocol::Action;
use crate::stack::{Occasion, Stack};
use std::collections::{BTreeMap, HashSet};

const MAX_FRAMES: usize = 6;
const LINES_BEFORE: u32 = 3;
const LINES_AFTER: u32 = 7;
const MAX_OTHER_THREADS: usize = 3;
/// Of another thread, in the files of the held one, and in those that the output names.
const MAX_RELATED_LINES: usize = 7;
/// For a thread that runs in none of those files.
const MAX_UNRELATED_LINES: usize = 3;
const MAX_WAITS: usize = 10;

pub struct Sources {
    pub text: String,
    /// The point of each hold, with its thread and its line.
    holds: Vec<(Point, u32, Option<Line>)>,
    /// Whether the lines of another thread explain a hold.
    pub has_overtaker: bool,
}

impl Sources {
    /// The thread and the line of the first hold that a pattern includes.
    pub fn find(&self, pattern: &Point) -> Option<(u32, Option<&Line>)> {
        let (_, thread, line) = self.holds.iter().find(|(point, ..)| pattern.includes(point))?;
        Some((*thread, line.as_ref()))
    }
}

/// Describes the last `count` holds of a run, which has printed `output`.
pub fn describe(stacks: &[Stack], count: usize, output: &str) -> Sources {
    let mut parts: Vec<&[Stack]> = stacks.chunk_by(|_, next| matches!(next.occasion, Occasion::Meanwhile)).collect();
    parts.retain(|part| matches!(part[0].occasion, Occasion::Held(_)));
    parts.drain(..parts.len().saturating_sub(count));
    let mut symbols = Symbols::default();
    let mut sources = Sources { text: String::new(), holds: Vec::new(), has_overtaker: false };
    for part in parts {
        let [held @ Stack { occasion: Occasion::Held(event), .. }, others @ ..] = part else { continue };
        let mut lines = own_lines(&mut symbols, held);
        if lines.is_empty() && event.point.action == Action::At {
            lines = symbols.lines_without(&held.frames, Line::is_of_simulation);
        }
        let innermost = lines.iter().find(|line| line.number > 0).or(lines.first());
        sources.holds.push((event.point.clone(), held.thread, innermost.cloned()));
        let heading =
            format!("thread {} of {} is held at {}", held.thread, event.point.who, Elapsed(event.time - event.delay));
        if lines.is_empty() {
            sources.text += &format!("\n  {heading}");
        }
        sources.text += &listed(&format!("{heading}, in:"), &shortened(&lines));
        sources.text.extend(innermost.map(context));

        let mut by_thread = BTreeMap::<(u32, u32), (&Stack, Vec<Vec<Line>>)>::new();
        for other in others.iter().filter(|other| (other.process, other.thread) != (held.process, held.thread)) {
            let (latest, stacks) = by_thread.entry((other.process, other.thread)).or_insert((other, Vec::new()));
            *latest = other;
            stacks.push(own_lines(&mut symbols, other));
        }
        let excerpts = by_thread.values().map(|(other, stacks)| (Excerpt::of(stacks, &lines, output), other));
        let mut excerpts = Vec::from_iter(excerpts.filter(|(excerpt, _)| !excerpt.lines.is_empty()));
        excerpts.sort_by_key(|(excerpt, other)| (other.process != held.process, excerpt.distance));
        for (excerpt, Stack { process, thread, who, .. }) in excerpts.into_iter().take(MAX_OTHER_THREADS) {
            let another = if *process != held.process && *who == held.who { "another " } else { "" };
            let heading = format!("meanwhile thread {thread} of {another}{who} runs, in this order:");
            sources.text += &listed(&heading, &excerpt.lines);
            sources.has_overtaker |= *process == held.process || event.point.action == Action::At;
        }
    }
    sources
}

/// Where the threads wait at the end of a run. Threads with the same stack are named together.
pub fn describe_hang(stacks: &[Stack]) -> String {
    let mut symbols = Symbols::default();
    let mut waits: Vec<(&str, Vec<Line>, Vec<String>)> = Vec::new();
    for stack in stacks.iter().filter(|stack| matches!(stack.occasion, Occasion::Hang)) {
        let lines = own_lines(&mut symbols, stack);
        if lines.is_empty() {
            continue;
        }
        match waits.iter_mut().find(|(who, known, _)| *who == stack.who && *known == lines) {
            Some((.., threads)) => threads.push(stack.thread.to_string()),
            None => waits.push((&stack.who, lines, vec![stack.thread.to_string()])),
        }
    }
    waits.sort_by_key(|(_, lines, _)| lines.iter().all(|line| line.number == 0));
    let describe = |(who, lines, threads): &(&str, Vec<Line>, Vec<String>)| {
        let heading = match &threads[..] {
            [only] => format!("in the end, thread {only} of {who} waits in:"),
            _ => format!("in the end, threads {} of {who} wait in:", threads.join(", ")),
        };
        listed(&heading, &shortened(lines))
    };
    let mut text: String = waits.iter().take(MAX_WAITS).map(describe).collect();
    let without_answer = stacks.iter().filter(|stack| matches!(stack.occasion, Occasion::HangWithoutAnswer)).count();
    if without_answer > 0 {
        text += &format!("\n  threads that did not answer the signal that asks for their stack: {without_answer}");
    }
    let not_asked = stacks.iter().filter(|stack| matches!(stack.occasion, Occasion::HangBeyondLimit)).count();
    let not_listed: usize = waits.iter().skip(MAX_WAITS).map(|(.., threads)| threads.len()).sum();
    if not_asked + not_listed > 0 {
        text += &format!("\n  further threads, which do not fit into this report: {}", not_asked + not_listed);
    }
    text
}

/// The stack without the system. Beside source lines, only the innermost function without one is worth a line.
fn own_lines(symbols: &mut Symbols, stack: &Stack) -> Vec<Line> {
    let mut lines = symbols.lines_without(&stack.frames, Line::is_of_system);
    lines.dedup();
    if lines.iter().any(|line| line.number > 0) {
        let callers = lines.split_off(1);
        lines.extend(callers.into_iter().filter(|line| line.number > 0));
    }
    lines
}

/// The innermost frames, and the outermost one, which tells what the thread is for.
fn shortened(lines: &[Line]) -> Vec<Line> {
    let mut lines = lines.to_vec();
    if lines.len() > MAX_FRAMES {
        lines.drain(MAX_FRAMES - 1..lines.len() - 1);
    }
    lines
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

/// A few of the lines that a thread has run.
struct Excerpt {
    lines: Vec<Line>,
    /// The index of the innermost frame of the held thread in whose file this thread has run.
    distance: usize,
}

impl Excerpt {
    /// Two threads that race usually meet in one file. So this prefers the files of the `held` stack, from the innermost
    /// on. It adds the lines of the test, whose file the `output` names. Otherwise it shows where the thread has ended up.
    fn of(stacks: &[Vec<Line>], held: &[Line], output: &str) -> Self {
        let distance_of = |line: &Line| held.iter().position(|frame| frame.number > 0 && frame.file == line.file);
        let mut related = visits(stacks, |line| distance_of(line).is_some());
        related.reverse();
        related.sort_by_key(|(_, line)| distance_of(line));
        let distance = related.first().and_then(|(_, line)| distance_of(line)).unwrap_or(held.len());
        related.truncate(MAX_RELATED_LINES);

        let files: HashSet<&str> = stacks.iter().flatten().map(Line::file_name).collect();
        let tests: HashSet<&str> =
            files.into_iter().filter(|file| file.contains("test") && output.contains(file)).collect();
        let mut known = HashSet::new();
        let of_test = innermost(stacks, |line| line.number > 0 && tests.contains(line.file_name()));
        related.extend(of_test.filter(|(_, line)| known.insert(*line)).take(MAX_RELATED_LINES));

        if related.is_empty() {
            related = visits(stacks, |_| true);
            related.drain(..related.len().saturating_sub(MAX_UNRELATED_LINES));
        }
        related.sort_by_key(|(index, _)| *index);
        known.clear();
        let lines = related.into_iter().filter(|(_, line)| known.insert(*line)).map(|(_, line)| line.clone()).collect();
        Self { lines, distance }
    }
}

/// The innermost wanted line of each stack, with the index of the stack.
fn innermost(stacks: &[Vec<Line>], is_wanted: impl Fn(&Line) -> bool) -> impl Iterator<Item = (usize, &Line)> {
    stacks
        .iter()
        .enumerate()
        .filter_map(move |(index, stack)| Some((index, stack.iter().find(|line| is_wanted(line))?)))
}

/// Like [`innermost`], without repetitions. Of the lines in one function, the last shows which way the thread has taken.
fn visits(stacks: &[Vec<Line>], is_wanted: impl Fn(&Line) -> bool) -> Vec<(usize, &Line)> {
    let all = Vec::from_iter(innermost(stacks, is_wanted));
    let in_functions = all.chunk_by(|(_, a), (_, b)| (&a.file, &a.function) == (&b.file, &b.function));
    let mut known = HashSet::new();
    in_functions.filter_map(<[_]>::last).copied().filter(|(_, line)| known.insert(*line)).collect()
}
