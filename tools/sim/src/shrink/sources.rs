//! Formats the recorded stacks for the report of `--shrink`: where each thread was held (switched or delayed), what the
//! other threads ran meanwhile, and where the threads wait in a hang. Each [`Stack`] has the name of its process
//! (`who`), and says for which of these three purposes it was recorded (its [`Occasion`]).

use super::symbols::{Line, Symbols};
use crate::options::Delay;
use crate::outcome::Elapsed;
use crate::point::{Hold, Point};
use crate::protocol::Operation;
use crate::supervisor::{Occasion, Stack};
use crate::times::format_rounded;
use std::collections::{BTreeMap, HashSet};

const MAX_FRAMES: usize = 6;
const LINES_BEFORE: u32 = 3;
const LINES_AFTER: u32 = 7;
const MAX_OTHER_THREADS: usize = 3;
const MAX_LINES_OF_OTHER_THREAD: usize = 7;

/// The part of the report that shows where threads were held.
pub struct StackReport {
    pub text: String,
    /// For each hold: its preemption point, the number of the held thread, and the line at which it was held.
    holds: Vec<(Point, u32, Option<Line>)>,
}

impl StackReport {
    /// Describes a delay option in words, with the source line at which it held a thread if that is known.
    pub fn describe_delay(&self, Delay { pattern, hold }: &Delay) -> String {
        let held = self.holds.iter().find(|(point, ..)| pattern.includes(point));
        let time =
            if *hold == Hold::Switch { String::new() } else { format!(" for {}", format_rounded(hold.length())) };
        match (pattern.operation, held) {
            (Operation::At, Some((_, thread, Some(line)))) => {
                format!("thread {thread} of {} is preempted{time} at {}", pattern.who, line.short())
            }
            _ if *hold == Hold::Switch => format!("other threads run before {}", pattern.describe()),
            _ => format!("{} after a delay of {}", pattern.describe(), format_rounded(hold.length())),
        }
    }
}

/// Describes the last `count` holds of a run.
pub fn describe(stacks: &[Stack], count: usize) -> StackReport {
    // Each part is the stack of a held thread, followed by the stacks of the threads that ran meanwhile.
    let mut parts: Vec<&[Stack]> = stacks.chunk_by(|_, next| matches!(next.occasion, Occasion::Meanwhile)).collect();
    parts.retain(|part| matches!(part[0].occasion, Occasion::Held(_)));
    parts.drain(..parts.len().saturating_sub(count));
    let mut symbols = Symbols::default();
    let mut report = StackReport { text: String::new(), holds: Vec::new() };
    for part in parts {
        let [held @ Stack { occasion: Occasion::Held(event), .. }, others @ ..] = part else { continue };
        let mut lines = own_lines(&mut symbols, held);
        if lines.is_empty() && event.point.operation == Operation::At {
            lines = symbols.lines_without(&held.frames, Line::is_simulator_code);
        }
        let innermost = lines.iter().find(|line| line.has_source_line()).or(lines.first());
        report.holds.push((event.point.clone(), held.thread, innermost.cloned()));
        let time = Elapsed(event.time - event.delay);
        report.text +=
            &listed(&format!("thread {} of {} is held at {time}:", held.thread, event.point.who), &shortened(&lines));
        report.text.extend(innermost.map(context));
        report.text += &describe_other_threads(&mut symbols, held, &lines, others);
    }
    report
}

/// The stacks that one thread has recorded while another thread was held.
struct OtherThread<'a> {
    latest: &'a Stack,
    stacks: Vec<Vec<Line>>,
}

/// Lists what the most relevant other threads ran during one hold. Threads of the held thread's process come first.
fn describe_other_threads(symbols: &mut Symbols, held: &Stack, held_lines: &[Line], others: &[Stack]) -> String {
    let mut threads = BTreeMap::new();
    for other in others.iter().filter(|other| (other.process, other.thread) != (held.process, held.thread)) {
        let id = (other.process, other.thread);
        let thread = threads.entry(id).or_insert(OtherThread { latest: other, stacks: Vec::new() });
        thread.latest = other;
        thread.stacks.push(own_lines(symbols, other));
    }
    let excerpts = threads.values().map(|thread| (Excerpt::of(&thread.stacks, held_lines), thread.latest));
    let mut excerpts = Vec::from_iter(excerpts.filter(|(excerpt, _)| !excerpt.lines.is_empty()));
    excerpts.sort_by_key(|(excerpt, other)| (other.process != held.process, excerpt.distance));
    let mut text = String::new();
    for (excerpt, Stack { process, thread, who, .. }) in excerpts.into_iter().take(MAX_OTHER_THREADS) {
        let another = if *process != held.process && *who == held.who { "another " } else { "" };
        text += &listed(&format!("meanwhile thread {thread} of {another}{who} runs, in this order:"), &excerpt.lines);
    }
    text
}

/// Where the threads wait at the end of a run. Threads with the same stack are named together.
pub fn describe_hang(stacks: &[Stack]) -> String {
    let mut symbols = Symbols::default();
    // For each distinct stack: the name of the process, the lines, and the numbers of the threads.
    let mut waits: Vec<(&str, Vec<Line>, Vec<String>)> = Vec::new();
    for stack in stacks.iter().filter(|stack| matches!(stack.occasion, Occasion::Hang)) {
        let lines = own_lines(&mut symbols, stack);
        if lines.is_empty() && !stack.frames.is_empty() {
            continue;
        }
        match waits.iter_mut().find(|(who, known, _)| *who == stack.who && *known == lines) {
            Some((.., threads)) => threads.push(stack.thread.to_string()),
            None => waits.push((&stack.who, lines, vec![stack.thread.to_string()])),
        }
    }
    waits.sort_by_key(|(_, lines, _)| !lines.iter().any(Line::has_source_line));
    let describe = |(who, lines, threads): &(&str, Vec<Line>, Vec<String>)| match &threads[..] {
        _ if lines.is_empty() => format!("\n  no stack was shown by these threads of {who}: {}", threads.join(", ")),
        [only] => listed(&format!("in the end, thread {only} of {who} waits in:"), &shortened(lines)),
        _ => listed(&format!("in the end, threads {} of {who} wait in:", threads.join(", ")), &shortened(lines)),
    };
    waits.iter().map(describe).collect()
}

/// The stack without system code. If any frame has a source line, callers without one are dropped.
fn own_lines(symbols: &mut Symbols, stack: &Stack) -> Vec<Line> {
    let mut lines = symbols.lines_without(&stack.frames, Line::is_system_code);
    lines.dedup();
    if lines.iter().any(Line::has_source_line) {
        let callers = lines.split_off(1);
        lines.extend(callers.into_iter().filter(Line::has_source_line));
    }
    lines
}

/// The innermost frames, and the outermost one, which shows what the thread is for.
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
    lines.iter().fold(format!("\n  {heading}"), |text, line| format!("{text}\n    {line}"))
}

/// A few of the lines that a thread has run.
struct Excerpt {
    lines: Vec<Line>,
    /// Which frame of the held thread is in the same file as `lines`, where 0 is the innermost. Lower is more relevant.
    distance: usize,
}

impl Excerpt {
    /// Two threads that race usually meet in one file. So this searches the `held` stack, from the inside out, for a
    /// file that also occurs in `stacks`, and takes the last lines run there. Without such a file, any file counts.
    fn of(stacks: &[Vec<Line>], held: &[Line]) -> Self {
        let in_file = |frame: &Line| visits(stacks, |line| frame.has_source_line() && line.file == frame.file);
        let related = held.iter().map(in_file).enumerate().find(|(_, lines)| !lines.is_empty());
        let (distance, mut lines) = related.unwrap_or_else(|| (held.len(), visits(stacks, |_| true)));
        lines.drain(..lines.len().saturating_sub(MAX_LINES_OF_OTHER_THREAD));
        Self { lines, distance }
    }
}

/// The innermost wanted line of each stack, without repetitions. Of consecutive lines in one function only the last is
/// kept, which shows the branch that the thread took.
fn visits(stacks: &[Vec<Line>], is_wanted: impl Fn(&Line) -> bool) -> Vec<Line> {
    let all = Vec::from_iter(stacks.iter().filter_map(|stack| stack.iter().find(|line| is_wanted(line))));
    let in_functions = all.chunk_by(|a, b| (&a.file, &a.function) == (&b.file, &b.function));
    let mut known = HashSet::new();
    in_functions.filter_map(<[_]>::last).copied().filter(|line| known.insert(*line)).cloned().collect()
}
