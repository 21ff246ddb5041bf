//! `shoal info`: the start, duration, size and topics of a bag, from its indexes.

use crate::format::{Side, Table, bytes, count, number, plain, plain_json};
use crate::problem::Problem;
use crate::ros2_compat::StorageId;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use shoal_bags::{Info, info};
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub struct Options {
    /// Folders of bags, MCAP or SQLite files, or journals
    #[arg(required = true)]
    bag: Vec<PathBuf>,
    /// Print only the names of the topics
    #[arg(long, short, conflicts_with_all = ["json", "verbose"])]
    topic_name: bool,
    /// List each file with its size, too
    #[arg(long, short)]
    verbose: bool,
    /// The order of the topics
    #[arg(long, value_enum, default_value_t)]
    sort: Order,
    /// As in `ros2 bag`. The format is always detected from each file
    #[arg(long, short, value_enum)]
    storage: Option<StorageId>,
    /// Print a line of JSON for each bag
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Default, clap::ValueEnum)]
enum Order {
    #[default]
    Name,
    Type,
    Count,
}

pub fn run(options: &Options) -> Result<(), Problem> {
    let (mut out, mut faults) = (std::io::stdout().lock(), 0);
    for path in &options.bag {
        let mut info = info(path)?;
        if let Some(storage) = options.storage {
            storage.compare_with(path);
        }
        match options.sort {
            Order::Name => {}
            Order::Type => info.topics.sort_by(|one, other| one.type_name.cmp(&other.type_name)),
            Order::Count => info.topics.sort_by_key(|topic| topic.messages),
        }
        let lines = match (options.json, options.topic_name) {
            (true, _) => vec![plain_json(&as_json(path, &info))],
            (_, true) => info.topics.iter().map(|topic| topic.name.clone()).collect(),
            _ => [facts(path, &info, options.verbose), vec![String::new()], topics(&info)].concat(),
        };
        for line in &lines {
            writeln!(out, "{}", plain(line))?;
        }
        for note in info.notes.iter().chain(&info.faults) {
            eprintln!("{}", plain(note));
        }
        faults += info.faults.len();
    }
    match faults {
        0 => Ok(()),
        _ => Err(Problem::NotWhole(count(faults, "file"))),
    }
}

fn size(info: &Info) -> u64 {
    info.files.iter().map(|(_, bytes)| bytes).sum()
}

/// In nanoseconds.
fn duration(info: &Info) -> u64 {
    info.times.map_or(0, |(first, last)| last.saturating_sub(first))
}

fn format_time(time: u64) -> String {
    let local = Timestamp::from_nanosecond(time.into()).unwrap_or_default().to_zoned_datetime(TimeZone::system());
    format!("{} ({}.{:09})", local.strftime("%Y-%m-%d %H:%M:%S%.3f %Z"), time / 1_000_000_000, time % 1_000_000_000)
}

fn facts(path: &Path, info: &Info, lists_files: bool) -> Vec<String> {
    let files = if lists_files { &info.files[..] } else { &[] };
    let files = files.iter().map(|(file, size)| ("file", Some(format!("{}, {}", file.display(), bytes(*size)))));
    let lost = info.losses.dropped.values().fold(0, |sum: u64, count| sum.saturating_add(*count));
    let failed = info.losses.failed.iter().map(|(topic, reason)| ("not recorded", Some(format!("{topic}: {reason}"))));
    let facts = [
        ("bag", Some(path.display().to_string())),
        ("saved", info.saved_because.as_ref().map(|reason| format!("because {reason}"))),
        ("storage", Some(info.storage.clone())),
        ("compression", info.compression.clone()),
        ("ROS", info.distribution.clone()),
        ("start", info.times.map(|(first, _)| format_time(first))),
        ("end", info.times.map(|(_, last)| format_time(last))),
        ("duration", Some(format!("{:.3} s", duration(info) as f64 / 1e9))),
        ("messages", Some(info.messages().to_string())),
        ("lost", (lost > 0).then(|| format!("{} while recording", count(lost as usize, "message")))),
        ("size", Some(format!("{} in {}", bytes(size(info)), count(info.files.len(), "file")))),
    ];
    facts
        .into_iter()
        .chain(failed)
        .chain(files)
        .filter_map(|(name, value)| Some(format!("{name:12} {}", value?)))
        .collect()
}

/// The table of topics. Names are never shortened, so that users can copy them.
fn topics(info: &Info) -> Vec<String> {
    let has_losses = !info.losses.dropped.is_empty();
    let mut columns =
        vec![("TOPIC", Side::Left), ("TYPE", Side::Left), ("MESSAGES", Side::Right), ("RATE", Side::Right)];
    columns.extend(has_losses.then_some(("LOST", Side::Right)));
    let mut table = Table::new(&columns, 0);
    for topic in &info.topics {
        let rate = info.rate(topic).map_or("-".into(), |rate| {
            if rate < 0.1 { format!("{rate:.3} Hz") } else { format!("{} Hz", number(rate)) }
        });
        let mut row = vec![topic.name.clone(), topic.type_name.clone(), topic.messages.to_string(), rate];
        row.extend(has_losses.then(|| info.losses.dropped.get(&topic.name).unwrap_or(&0).to_string()));
        table.row(row);
    }
    // A topic whose messages were all lost is missing from the files, so it needs a row of its own.
    for (name, lost) in &info.losses.dropped {
        if info.topics.iter().all(|topic| topic.name != *name) {
            table.row(vec![name.clone(), "-".into(), "0".into(), "-".into(), lost.to_string()]);
        }
    }
    table.lines(usize::MAX)
}

fn as_json(path: &Path, info: &Info) -> Value {
    let files = info.files.iter().map(|(file, bytes)| json!({"file": file.to_string_lossy(), "bytes": bytes}));
    let topics = info.topics.iter().map(|topic| {
        json!({
            "name": topic.name,
            "type": topic.type_name,
            "encoding": topic.encoding,
            "messages": topic.messages,
            "per_second": info.rate(topic),
        })
    });
    json!({
        "bag": path.to_string_lossy(),
        "saved_because": info.saved_because,
        "storage": info.storage,
        "compression": info.compression,
        "distribution": info.distribution,
        "start_ns": info.times.map(|(first, _)| first),
        "duration_ns": duration(info),
        "messages": info.messages(),
        "bytes": size(info),
        "files": files.collect::<Vec<_>>(),
        "topics": topics.collect::<Vec<_>>(),
        "faults": info.faults,
        "notes": info.notes,
        "dropped": info.losses.dropped,
        "not_recorded": info.losses.failed,
    })
}
