//! `shoal top`: shows the traffic of each topic and node, and the problems that `doctor` finds between the nodes.
//!
//! In a terminal, `top` refreshes until the user presses `q`. Otherwise it prints one table. Start at the main loop in
//! `live`: it measures with `meter`, builds the lines with `page`, and draws them on the `screen`.

mod live;
mod meter;
mod metrics;
mod page;
mod rows;
mod screen;
mod view;

use crate::diagnosis::answer::Subject;
use crate::diagnosis::finding::Finding;
use crate::diagnosis::traffic::{Traffic, json};
use crate::format::plain_json;
use crate::place;
use crate::problem::Problem;
use crate::seconds;
use crate::waiting::Awaited;
use meter::{Meter, Reading};
use serde_json::{Value, json};
use shoal_bags::full_topic;
use std::io::{IsTerminal, Write};
use std::path::PathBuf;
use std::time::Duration;
use view::{Sort, Table, View};

#[derive(clap::Args)]
#[command(after_help = "Keys: tab switches between topics and nodes, s changes the order, / filters, a is --all, the \
    arrows and page keys scroll, and q quits.")]
pub struct Options {
    /// The same as --filter
    #[arg(value_name = "TEXT", conflicts_with_all = ["filter", "json"])]
    name: Option<String>,
    /// Seconds between two measurements
    #[arg(long, short, default_value = "1", value_parser = seconds::interval)]
    interval: Duration,
    /// Print one measurement and end
    #[arg(long)]
    once: bool,
    /// Print a line of JSON for each measurement. It has everything, so --filter, --nodes, --sort and --all have no
    /// effect
    #[arg(long)]
    json: bool,
    /// Print the counters once in the text format of Prometheus. With FILE, replace that file after each measurement
    #[arg(long, value_name = "FILE", conflicts_with_all = ["json", "name", "filter"])]
    prometheus: Option<Option<PathBuf>>,
    /// Show nodes instead of topics
    #[arg(long)]
    nodes: bool,
    /// The order of the rows
    #[arg(long, value_enum, default_value_t)]
    sort: Sort,
    /// Show only topics and nodes with this text in a name
    #[arg(long, value_name = "TEXT", default_value = "")]
    filter: String,
    /// Show also idle services, and the idle topics that every node has
    #[arg(long)]
    all: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let view = View {
        table: if options.nodes { Table::Nodes } else { Table::Topics },
        sort: options.sort,
        filter: options.name.as_ref().unwrap_or(&options.filter).clone(),
        all: options.all,
        ..View::default()
    };
    if let Some(file) = &options.prometheus {
        place.warn_of_isolated_nodes()?;
        return metrics::run(place, file.as_deref(), options.interval, options.once);
    }
    if options.json {
        place.warn_of_isolated_nodes()?;
        return stream(place, options);
    }
    let is_terminal = std::io::stdout().is_terminal();
    if is_terminal && !options.once && screen::can_move_cursor() {
        return live::run(place, view, options.interval);
    }
    let mut meter = Meter::new(place)?;
    let page = loop {
        match meter.measure()? {
            Reading::Traffic(traffic) => {
                place.warn_of_isolated_nodes()?;
                if !view.filter.is_empty() && !has_name_with(&traffic, &view.filter) {
                    let awaited = Awaited::Names(Subject::Any, vec![full_topic(&view.filter)]);
                    awaited.explain(&place.location()?, place.domain());
                }
                break page::printout(&traffic, &view, crate::format::width());
            }
            Reading::NoDomain(sentences) => break page::nobody(&sentences, crate::format::width()),
            Reading::First => meter.monitor.poll_for(options.interval),
        }
    };
    let mut out = std::io::stdout().lock();
    for line in page {
        writeln!(out, "{}", if is_terminal { line.coloured() } else { line.text })?;
    }
    Ok(())
}

fn has_name_with(traffic: &Traffic, text: &str) -> bool {
    let topics = traffic.topics.iter().chain(&traffic.services).map(|topic| &topic.name);
    let nodes = traffic.contexts.iter().flat_map(|context| &context.nodes);
    topics.chain(nodes).any(|name| name.to_lowercase().contains(&text.to_lowercase()))
}

/// Prints a line of JSON for each measurement, until the output is closed.
fn stream(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let mut meter = Meter::new(place)?;
    loop {
        let value = match meter.measure()? {
            Reading::Traffic(traffic) => Some(facts(&traffic)),
            Reading::NoDomain(_) => Some(crate::json::nobody(place.domain())),
            Reading::First => None,
        };
        if let Some(value) = value {
            writeln!(std::io::stdout().lock(), "{}", plain_json(&crate::json::with_time(value)))?;
            if options.once {
                return Ok(());
            }
        }
        meter.monitor.poll_for(options.interval);
    }
}

fn facts(traffic: &Traffic) -> Value {
    let processes = traffic.contexts.iter().map(|p| {
        json!({
            "context": format!("{:016x}", p.id), "pid": p.pid, "bytes": p.memory, "doorbells_per_second": p.wake_ups,
            "asleep": p.is_asleep, "endpoints": p.endpoints, "nodes": p.nodes, "bytes_grown": p.grown,
            "cpu_percent": p.cpu_percent, "threads": json::threads(&p.threads),
        })
    });
    let mut all = json::traffic(traffic);
    all["bytes"] = traffic.memory.into();
    all["nodes"] = traffic.nodes.into();
    all["contexts"] = processes.collect();
    all["bridges"] = json!(traffic.bridges);
    all["sim_time_ns"] = traffic.sim_time.map(|time| time.now).into();
    all["real_time_factor"] = traffic.sim_time.and_then(|time| time.factor).into();
    all["replay"] = traffic.replay.iter().map(Finding::json).collect();
    all
}
