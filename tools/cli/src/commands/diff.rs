//! `shoal diff`: compares two bags, and shows the first field that differs on each topic.

use crate::format::{Shortening, count, plain, plain_json};
use crate::frames::warn;
use crate::problem::Problem;
use crate::ros2_compat::option_warnings;
use serde_json::{Value, json};
use shoal_bags::{Deviation, DiffOptions, DiffReport, Difference, FieldPattern, Remap, Tolerance, TopicReport, diff};
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

#[derive(clap::Args)]
#[command(after_help = "The status is 0 if the bags are equal, 1 if they differ, and 2 after an error.")]
pub struct Options {
    /// The first bag: a folder, an MCAP or SQLite file, or a journal
    a: PathBuf,
    /// The second bag
    b: PathBuf,
    /// Compare only these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    topics: Vec<String>,
    /// Leave out these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    exclude_topics: Vec<String>,
    /// Compare a topic of the first bag with another topic of the second bag, as in /pose:=/pose_new. The other two
    /// topics with these names are left out, so both bags may be the same one
    #[arg(long, short = 'm', value_name = "FIRST:=SECOND", num_args = 1.., value_parser = Remap::new)]
    remap: Vec<Remap>,
    /// Do not compare this field, such as header.stamp, /odom:twist, or '*.stamp' for any depth. Write no indices:
    /// poses.header applies to all elements. May be repeated
    #[arg(long, value_name = "[TOPIC:]FIELD")]
    ignore: Vec<FieldPattern>,
    /// Floats that differ by at most this much count as equal. With a field as for --ignore, as in pose.position=0.01:
    /// all floats, integers and times (in seconds) in that field. The innermost field with a tolerance counts. Where a
    /// tolerance applies, a unit quaternion equals its negative, which is the same rotation. May be repeated
    #[arg(long, value_name = "[[TOPIC:]FIELD=]NUMBER")]
    tolerance: Vec<Tolerance>,
    /// Compare the log times, too
    #[arg(long)]
    times: bool,
    /// For each topic, list the counts and the largest deviation of each field, also within the tolerances
    #[arg(long)]
    deviations: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub fn run(options: &Options) -> Result<(), Problem> {
    let report = diff(&DiffOptions {
        bags: [options.a.clone(), options.b.clone()],
        topics: options.topics.clone(),
        excluded: options.exclude_topics.clone(),
        remaps: options.remap.clone(),
        ignored: options.ignore.clone(),
        tolerances: options.tolerance.clone(),
        times: options.times,
        show: |value| Shortening::NONE.inline(value),
    })?;
    let lines = if options.json { vec![plain_json(&as_json(&report))] } else { as_text(options, &report) };
    let written = lines.iter().try_for_each(|line| writeln!(std::io::stdout(), "{}", plain(line)));
    // `shoal diff A B | head` must not turn a difference into success.
    if let Some(error) = written.err().filter(|error| error.kind() != ErrorKind::BrokenPipe) {
        return Err(error.into());
    }
    for note in &report.notes {
        warn(note);
    }
    if differences(&report).is_empty() { Ok(()) } else { Err(Problem::BagsDiffer) }
}

/// The first difference of each topic, the earliest first.
fn differences(report: &DiffReport) -> Vec<(&str, &TopicReport, &Difference)> {
    let topics = report.topics.iter();
    let mut all: Vec<_> =
        topics.filter_map(|(name, topic)| Some((name.as_str(), topic, topic.difference.as_ref()?))).collect();
    all.sort_by_key(|(_, _, difference)| difference.log_time);
    all
}

/// How many messages come before the first difference of their topic.
fn equal_messages(report: &DiffReport) -> u64 {
    let equal = |topic: &TopicReport| topic.difference.as_ref().map_or(topic.pairs(), |first| first.message - 1);
    report.topics.values().map(equal).sum()
}

fn label(name: &str, topic: &TopicReport) -> String {
    if name == topic.second_name { name.to_owned() } else { format!("{name} against {}", topic.second_name) }
}

fn as_text(options: &Options, report: &DiffReport) -> Vec<String> {
    let mut lines = Vec::new();
    let differences = differences(report);
    for (name, topic, Difference { message, log_time, field, values }) in &differences {
        let (seconds, nanoseconds) = (log_time / 1_000_000_000, log_time % 1_000_000_000);
        lines.push(format!("{}, message {message} at {seconds}.{nanoseconds:09}: {field}", label(name, topic)));
        lines.push(format!("  < {}: {}", options.a.display(), values[0]));
        lines.push(format!("  > {}: {}", options.b.display(), values[1]));
        let has_more = topic.differing > 1 || (topic.differing == 1 && topic.counts[0] != topic.counts[1]);
        if has_more && !options.deviations {
            lines.push(format!("  {}", counts(topic)));
            lines.extend(topic.deviations.get(&without_indices(field)).map(deviation));
        }
    }
    if options.deviations {
        for (name, topic) in &report.topics {
            lines.push(format!("{}: {}", label(name, topic), counts(topic)));
            lines.extend(topic.deviations.values().map(deviation));
        }
    }
    let topics = count(report.topics.len(), "topic");
    let mut verdict = match differences.len() {
        0 => format!("equal: {} on {topics}", count(equal_messages(report) as usize, "message")),
        differing => format!("different: {differing} of {topics}"),
    };
    if !report.empty_topics.is_empty() {
        verdict += &format!("; neither bag has a message of {}", report.empty_topics.join(", "));
    }
    lines.push(verdict);
    lines
}

fn without_indices(field: &str) -> String {
    field.split('.').map(|name| name.split('[').next().unwrap_or(name)).collect::<Vec<_>>().join(".")
}

fn counts(topic: &TopicReport) -> String {
    let [first, second] = topic.counts;
    let differ = if topic.differing == 1 { "differs" } else { "differ" };
    format!("{first} and {second} messages; {} of {} {differ}", topic.differing, count(topic.pairs() as usize, "pair"))
}

fn deviation(deviation: &Deviation) -> String {
    let Deviation { amount, tolerance, message, path, values: [a, b] } = deviation;
    let rounded: f64 = format!("{amount:.3e}").parse().unwrap_or(*amount);
    let verdict = if amount <= tolerance { ", within the tolerance" } else { "" };
    format!("  largest deviation of {path}: {rounded:?} in message {message} ({a} and {b}){verdict}")
}

fn as_json(report: &DiffReport) -> Value {
    let differences = differences(report).into_iter().map(|(topic, _, difference)| {
        let Difference { message, log_time, field, values: [a, b] } = difference;
        json!({"topic": topic, "message": message, "log_time": log_time, "field": field, "a": a, "b": b})
    });
    let differences: Vec<_> = differences.collect();
    let mut warnings = option_warnings();
    warnings.extend_from_slice(&report.notes);
    json!({
        "equal": differences.is_empty(), "topics": report.topics.len(), "equal_messages": equal_messages(report),
        "differences": differences,
        "compared": report.topics.iter().map(|(name, topic)| topic_json(name, topic)).collect::<Vec<_>>(),
        "empty_topics": report.empty_topics, "warnings": warnings,
    })
}

fn topic_json(name: &str, topic: &TopicReport) -> Value {
    let deviations = topic.deviations.iter().map(|(field, deviation)| {
        let Deviation { amount, tolerance, message, path, values: [a, b] } = deviation;
        json!({"field": field, "largest": amount, "tolerance": tolerance, "message": message, "path": path, "a": a, "b": b})
    });
    json!({
        "topic": name, "topic_b": topic.second_name, "messages_a": topic.counts[0], "messages_b": topic.counts[1],
        "differing": topic.differing, "deviations": deviations.collect::<Vec<_>>(),
    })
}
