//! `shoal diff`: compares two bags, and shows the first field that differs on each topic.
//!
//! The n-th message of a topic in one bag is compared with the n-th message of that topic in the other bag, counted in
//! the order of their log times. The order between topics does not count, because a recorder does not keep it exactly.

mod fields;
mod topic;

use crate::format::{count, plain, plain_json};
use crate::problem::Problem;
use crate::ros2_bag::no_effect;
use fields::{Comparison, IgnoredField};
use serde_json::json;
use shoal_capture::{full_topic, info, Feed, Message, Next};
use shoal_rmw::Outcome;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use topic::{Difference, Rules, TopicDiff};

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
    /// Do not compare this field, such as header.stamp, /odom:twist, or '*.stamp' for any depth. May be repeated
    #[arg(long, value_name = "[TOPIC:]FIELD")]
    ignore: Vec<IgnoredField>,
    /// Floats that differ by at most this much count as equal
    #[arg(long, value_name = "NUMBER", default_value = "0", value_parser = tolerance)]
    tolerance: f64,
    /// Compare the log times, too
    #[arg(long)]
    times: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

fn tolerance(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number: &f64| number.is_finite() && *number >= 0.0);
    number.ok_or_else(|| format!("'{text}' is not a tolerance; give a number such as 1e-9"))
}

impl Options {
    fn selects(&self, topic: &str) -> bool {
        let is_in = |names: &[String]| names.iter().any(|name| full_topic(name) == topic);
        (self.topics.is_empty() || is_in(&self.topics)) && !is_in(&self.exclude_topics)
    }
}

pub fn run(options: &Options) -> Result<(), Problem> {
    let rules = Rules { fields: Comparison::new(&options.ignore, options.tolerance), times: options.times };
    let topics = compare(options, &rules)?;
    let mut differences: Vec<_> =
        topics.iter().filter_map(|(name, topic)| Some((name.as_str(), topic.difference.as_ref()?))).collect();
    differences.sort_by_key(|(_, difference)| difference.log_time);
    let equal: u64 = topics.values().map(|topic| topic.equal).sum();
    let lines = match options.json {
        true => vec![as_json(&differences, topics.len(), equal)],
        false => as_text(options, &differences, topics.len(), equal),
    };
    lines.iter().try_for_each(|line| writeln!(std::io::stdout(), "{}", plain(line))).or_else(|error| {
        // `shoal diff A B | head` must not turn a difference into success.
        (error.kind() == std::io::ErrorKind::BrokenPipe).then_some(()).ok_or(error)
    })?;
    for field in rules.fields.unused() {
        eprintln!("--ignore {} had no effect: no compared message has that field", plain(&field.argument));
    }
    if rules.fields.has_unused_tolerance() {
        no_effect("--tolerance", "no float was compared, and integers have to be equal");
    }
    differences.is_empty().then_some(()).ok_or(Problem::BagsDiffer)
}

fn compare(options: &Options, rules: &Rules) -> Result<BTreeMap<String, TopicDiff>, Problem> {
    let mut bags = [BagInput::open(&options.a)?, BagInput::open(&options.b)?];
    for name in options.exclude_topics.iter().map(|name| full_topic(name)) {
        if bags.iter().all(|bag| !bag.totals.contains_key(&name)) {
            no_effect(&format!("excluding {name}"), "neither bag has that topic");
        }
    }
    let mut topics: BTreeMap<String, TopicDiff> = BTreeMap::new();
    // Reading the bag that is behind keeps few messages waiting for their counterparts.
    while let Some(side) = (0..2).filter(|side| !bags[*side].has_ended).min_by_key(|side| bags[*side].paired) {
        let Some(message) = bags[side].next()? else { continue };
        let name = full_topic(&message.channel.topic);
        if options.selects(&name) {
            let other_total = bags[1 - side].totals.get(&name).copied().unwrap_or(0);
            let topic = topics.entry(name).or_default();
            bags[side].paired += u64::from(topic.counts[side] < other_total);
            topic.add(side, message, other_total, rules);
        }
    }
    topics.values_mut().for_each(TopicDiff::finish);
    let unpaired = topics.iter().find(|(_, topic)| topic.difference.is_none() && topic.counts != [topic.equal; 2]);
    let missing = options.topics.iter().find(|name| !topics.contains_key(&full_topic(name)));
    Err(Problem::Usage(match (unpaired, missing) {
        (Some((name, _)), _) => {
            format!("a bag has more messages of {name} than its index counts; run `shoal validate`")
        }
        (_, Some(name)) => format!("no message of {name} was compared; `shoal info` lists the topics of a bag"),
        _ if topics.is_empty() => "there is no message to compare; `shoal info` lists the topics of a bag".into(),
        _ => return Ok(topics),
    }))
}

/// One of the two bags.
struct BagInput<'a> {
    path: &'a Path,
    feed: Feed,
    /// How many messages each topic has, according to the index of the bag.
    totals: BTreeMap<String, u64>,
    /// How many messages were read that have a counterpart in the other bag.
    paired: u64,
    has_ended: bool,
}

impl BagInput<'_> {
    fn open(path: &Path) -> Result<BagInput<'_>, Problem> {
        let info = info(path)?;
        if info.has_open_file {
            return Err(not_closed(path));
        }
        let mut totals = BTreeMap::new();
        for topic in info.topics {
            *totals.entry(full_topic(&topic.name)).or_default() += topic.messages;
        }
        Ok(BagInput { path, feed: Feed::in_time_order(path)?, totals, paired: 0, has_ended: false })
    }

    fn next(&mut self) -> Result<Option<Message<'static>>, Problem> {
        match self.feed.try_next()? {
            Next::Message(message) => Ok(Some(message)),
            Next::Nothing(Outcome::EndOfStream) => {
                self.has_ended = true;
                Ok(None)
            }
            Next::Nothing(_) => Err(not_closed(self.path)),
        }
    }
}

fn not_closed(bag: &Path) -> Problem {
    let advice = "stop its recorder, or run `shoal repair` if the recorder was killed";
    Problem::Usage(format!("{} is not closed; {advice}", bag.display()))
}

fn as_text(options: &Options, differences: &[(&str, &Difference)], topics: usize, equal: u64) -> Vec<String> {
    let mut lines = Vec::new();
    for (topic, Difference { message, log_time, field, values }) in differences {
        let (seconds, nanoseconds) = (log_time / 1_000_000_000, log_time % 1_000_000_000);
        lines.push(format!("{topic}, message {message} at {seconds}.{nanoseconds:09}: {field}"));
        lines.push(format!("  < {}: {}", options.a.display(), values[0]));
        lines.push(format!("  > {}: {}", options.b.display(), values[1]));
    }
    lines.push(match differences.len() {
        0 => format!("equal: {} on {}", count(equal as usize, "message"), count(topics, "topic")),
        differing => format!("different: {differing} of {}", count(topics, "topic")),
    });
    lines
}

fn as_json(differences: &[(&str, &Difference)], topics: usize, equal: u64) -> String {
    let objects = differences.iter().map(|(topic, Difference { message, log_time, field, values: [a, b] })| {
        json!({"topic": topic, "message": message, "log_time": log_time, "field": field, "a": a, "b": b})
    });
    let objects: Vec<_> = objects.collect();
    plain_json(&json!({"equal": objects.is_empty(), "topics": topics, "equal_messages": equal, "differences": objects}))
}
