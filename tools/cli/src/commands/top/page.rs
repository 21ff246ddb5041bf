//! Builds the lines of `top`: a summary, the problems, the table and, in a terminal, the key help.

use super::meter::Growth;
use super::rows::{Rows, rows};
use super::screen::{Line, Tone};
use super::view::{Table, View};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::SimTime;
use crate::diagnosis::traffic::{Traffic, bridges};
use crate::format::{bytes, count, fit, folded, rate, width_of};
use std::collections::HashMap;

/// The lines for a domain without nodes.
pub fn nobody(sentences: &[String], width: usize) -> Vec<Line> {
    sentences.iter().flat_map(|text| folded(text, "", width)).map(|text| Line::new(text, Tone::Plain)).collect()
}

/// All lines, for a pipe or a file.
pub fn printout(traffic: &Traffic, view: &View, width: usize) -> Vec<Line> {
    let no_growth = HashMap::new();
    let mut lines = summary(traffic, width);
    lines.extend(problems(traffic, &no_growth, width, usize::MAX));
    let Rows { heading, lines: rows, hidden } = rows(traffic, view, &no_growth, width);
    lines.extend(hidden_columns(&hidden, width));
    lines.push(Line::new("", Tone::Plain));
    lines.push(Line::new(heading, Tone::Heading));
    lines.extend(rows.into_iter().map(|(text, tone)| Line::new(text, tone)));
    lines
}

/// The lines that fit a screen of this many columns and rows.
pub fn screen(
    traffic: &Traffic,
    view: &mut View,
    growing: &HashMap<u64, Growth>,
    (width, height): (usize, usize),
) -> Vec<Line> {
    let mut lines = summary(traffic, width);
    lines.extend(problems(traffic, growing, width, height / 4));
    let Rows { heading, lines: rows, hidden } = rows(traffic, view, growing, width);
    lines.extend(hidden_columns(&hidden, width));
    lines.push(Line::new("", Tone::Plain));
    lines.push(Line::new(heading, Tone::Heading));
    let room = height.saturating_sub(lines.len() + 1);
    view.scroll = view.scroll.min(rows.len().saturating_sub(room));
    let hidden_rows = rows.len().saturating_sub(room);
    lines.extend(rows.into_iter().skip(view.scroll).take(room).map(|(text, tone)| Line::new(text, tone)));
    lines.truncate(height.saturating_sub(1));
    lines.resize(height.saturating_sub(1), Line::new("", Tone::Plain));
    lines.push(key_help(view, hidden_rows, width));
    lines
}

fn hidden_columns(headings: &[&str], width: usize) -> Option<Line> {
    let text = format!("a wider terminal shows {}", headings.join(", "));
    (!headings.is_empty()).then(|| Line::new(fit(&text, width), Tone::Faint))
}

fn summary(traffic: &Traffic, width: usize) -> Vec<Line> {
    let messages: f64 = traffic.topics.iter().map(|topic| topic.per_second()).sum();
    let text = format!(
        "domain {}: {}, {}, {} messages/s, {} of shared memory",
        traffic.domain,
        count(traffic.nodes, "node"),
        count(traffic.topics.iter().filter(|topic| !is_builtin(&topic.name)).count(), "topic"),
        rate(messages),
        bytes(traffic.memory)
    );
    let bridges = traffic.bridges.iter().map(|status| Line::new(fit(&bridges::summary(status), width), Tone::Plain));
    let mut lines = vec![Line::new(fit(&text, width), Tone::Heading)];
    lines.extend(traffic.sim_time.map(|time| Line::new(fit(&sim_time(time), width), Tone::Plain)));
    for note in &traffic.replay {
        lines.extend(folded(&note.what, "", width).into_iter().map(|text| Line::new(text, Tone::Plain)));
    }
    lines.extend(bridges);
    lines
}

fn sim_time(time: SimTime) -> String {
    let speed = match time.factor {
        None => String::new(),
        Some(0.0) => ", standing still".to_owned(),
        Some(factor) => format!(", real-time factor {factor:.2}; rates are per real second"),
    };
    format!("simulated time {:.1} s{speed}", time.now as f64 / 1e9)
}

/// The lines above the table: at most `max_lines` findings, drops of bridges, and warnings of growing memory.
fn problems(traffic: &Traffic, growing: &HashMap<u64, Growth>, width: usize, max_lines: usize) -> Vec<Line> {
    let longest = (width / 2).max(10);
    let findings = traffic.findings.iter().map(|finding| (finding.summary().to_owned(), Tone::Bad));
    let grows = traffic.contexts.iter().filter_map(|process| {
        let growth = growing.get(&process.id)?;
        let who = process.nodes.first().map_or_else(|| format!("process {}", process.pid), |node| fit(node, longest));
        let (bytes, seconds) = (bytes(growth.bytes), growth.time.as_secs());
        Some((format!("the memory of {who} grows: {bytes} more in {seconds} s"), Tone::Warning))
    });
    let drops = traffic.bridges.iter().flat_map(bridges::drops).map(|text| (text, Tone::Warning));
    let all: Vec<(String, Tone)> = findings.chain(drops).chain(grows).collect();
    // If not all entries fit, the last line counts the entries that are left out.
    let shown = if all.len() <= max_lines { all.len() } else { max_lines.saturating_sub(1) };
    let more = all.len() - shown;
    let mut lines: Vec<Line> = Vec::new();
    for (text, tone) in all.into_iter().take(shown) {
        lines.extend(folded(&text, "  ", width).into_iter().map(|text| Line::new(text, tone)));
    }
    if more > 0 {
        lines.push(Line::new(fit(&format!("  and {more} more"), width), Tone::Bad));
    }
    if let Some(finding) = traffic.findings.iter().take(shown).next() {
        let node = match &finding.nodes[..] {
            [node] if finding.cause.is_slowness() => node,
            _ => "",
        };
        let hint = format!("  to learn more: shoal why {} {node}", finding.name.as_deref().unwrap_or_default());
        lines.push(Line::new(fit(hint.trim_end(), width), Tone::Faint));
    }
    lines
}

fn key_help(view: &View, hidden: usize, width: usize) -> Line {
    if view.is_typing {
        return Line::new(
            fit(&format!("show only: {}_   enter: keep   esc: show all", view.filter), width),
            Tone::Heading,
        );
    }
    let other = if view.table == Table::Topics { "nodes" } else { "topics" };
    let filter = if view.filter.is_empty() { "filter".to_owned() } else { format!("only '{}'", view.filter) };
    let more = (hidden > 0).then(|| format!("↑↓ {hidden} more"));
    let all = if view.all { "less" } else { "all" };
    let sort = format!("s sort: {}", view.sort.word());
    let keys = ["q quit".to_owned()].into_iter().chain(more);
    let keys = keys.chain([format!("tab {other}"), sort, format!("/ {filter}"), format!("a {all}")]);
    // In a narrow terminal, leave out the last keys.
    let append_if_room = |line: String, key: String| {
        if line.is_empty() {
            key
        } else if width_of(&line) + 3 + width_of(&key) <= width {
            format!("{line}   {key}")
        } else {
            line
        }
    };
    Line::new(fit(&keys.fold(String::new(), append_if_room), width), Tone::Faint)
}
