//! Formats the results as a table and as JSON.

use std::fmt::Write;

use serde_json::Value;
use shoal_bench_harness::target::{Target, short};

use crate::executors::{RECORDER_CPU, ROBOT_CPU, SLEEPING_CPU};
use crate::figures::{BASELINE, CPU, DELIVERED, Figures, LATENCY, MEMORY, TAIL, WALL_TIME};
use crate::headline::ROWS;
use crate::work::{Row, Work};

/// The table of the headline rows: the median and the range of the rounds, and the first RMW's ratio to each median.
pub fn headline(figures: &Figures, names: &[String]) -> String {
    let mut text = String::new();
    let Some(first) = names.first() else { return text };
    for (row, traffic) in ROWS.iter().filter(|(row, _)| !figures.names(row).is_empty()) {
        let (second, title) = if traffic.topics > 1 { (TAIL, "its p99.9") } else { (CPU, "CPU time per message") };
        let _ = match traffic.rate {
            Some(_) => writeln!(text, "{row:22} {:40} {title}, µs", "one-way latency, µs"),
            None => writeln!(text, "{row:22} round-trip latency, µs"),
        };
        for who in names.iter().map(String::as_str).chain([BASELINE]) {
            let Some(latency) = cell(figures, row, [first, who], LATENCY) else { continue };
            let second = cell(figures, row, [first, who], second).unwrap_or_default();
            let delivered = figures.rounds(row, who, DELIVERED).iter().copied().fold(1.0, f64::min);
            let losses = if delivered < 1.0 { format!("{:.1} % delivered", 100.0 * delivered) } else { String::new() };
            let name = if who == BASELINE { "baseline" } else { who };
            let line = format!("  {name:20} {latency:40} {second:40} {losses}");
            let _ = writeln!(text, "{}", line.trim_end());
        }
    }
    text
}

fn cell(figures: &Figures, row: &str, [first, who]: [&str; 2], figure: &str) -> Option<String> {
    let median = figures.median(row, who, figure)?;
    let value = with_range(figures, row, who, figure)?;
    match figures.median(row, first, figure) {
        Some(own) if who != first => Some(format!("{value:24} {first} {}×", short(own / median))),
        _ => Some(value),
    }
}

/// The median and the range of the rounds.
pub fn with_range(figures: &Figures, row: &str, who: &str, figure: &str) -> Option<String> {
    let rounds = figures.rounds(row, who, figure).iter().copied();
    let (min, max) = (rounds.clone().reduce(f64::min)?, rounds.reduce(f64::max)?);
    Some(format!("{} ({} to {})", short(figures.median(row, who, figure)?), short(min), short(max)))
}

/// The table of the rows with executors: a column for each RMW, with the median and the range of the rounds.
pub fn executors(figures: &Figures, rows: &[Row], names: &[String]) -> String {
    let rows: Vec<&Row> = rows.iter().filter(|row| row.work.has_executors()).collect();
    let took_part = |row: &Row, who| figures.has(&row.name, who) || figures.did_not_start(&row.name, who);
    let names: Vec<&String> = names.iter().filter(|who| rows.iter().any(|row| took_part(row, who))).collect();
    let mut lines = Vec::new();
    let mut add = |row: &str, what: &str, cell: &dyn Fn(&str) -> Option<String>| {
        let cells: Vec<_> = names.iter().map(|who| cell(who)).collect();
        if cells.iter().any(Option::is_some) {
            let cells: String = cells.iter().map(|cell| format!("{:24}", cell.as_deref().unwrap_or(""))).collect();
            lines.push(format!("{row:17}{what:28}{cells}").trim_end().to_owned() + "\n");
        }
    };
    add("", "", &|who| Some(who.to_owned()));
    for Row { name, work } in &rows {
        for (figure, what) in shown_figures(*work) {
            add(name, what, &|who| with_range(figures, name, who, figure));
        }
        add(name, "in the last round tried", &|who| figures.did_not_start(name, who).then(|| "did not start".into()));
        add(name, "lost in the worst round, %", &|who| {
            let delivered = figures.rounds(name, who, DELIVERED).iter().copied().fold(1.0, f64::min);
            (delivered < 1.0).then(|| short(100.0 * (1.0 - delivered)))
        });
    }
    lines.concat()
}

/// The figures of a row with executors that the tables show, each with its title.
pub fn shown_figures(work: Work) -> &'static [(&'static str, &'static str)] {
    match work {
        Work::Robot | Work::NodeRobot(_) => {
            &[(ROBOT_CPU, "CPU time, % of a core"), (LATENCY, "from scan to command, µs")]
        }
        Work::NodeImages { .. } => &[(LATENCY, "one-way latency, µs"), (CPU, "CPU time per message, µs")],
        Work::NodeStartUp(_) => &[(WALL_TIME, "until all have matched, s"), (MEMORY, "memory of all, MiB")],
        Work::NodeRing(..) => &[
            (WALL_TIME, "until all have matched, s"),
            (LATENCY, "one-way latency, µs"),
            (CPU, "CPU time per message, µs"),
            (MEMORY, "memory of all, MiB"),
        ],
        Work::NodeAutoware => &[
            (WALL_TIME, "until all have matched, s"),
            (ROBOT_CPU, "CPU time, % of a core"),
            (RECORDER_CPU, "the recorder's part of it"),
        ],
        Work::IdleWait(_) => &[(LATENCY, "one wait, µs")],
        _ => &[(CPU, "CPU time per message, µs"), (SLEEPING_CPU, "the same without polling")],
    }
}

/// The table of the targets.
pub fn targets(targets: &[Target]) -> String {
    let mut text: String = targets.iter().filter_map(Target::line).map(|line| line + "\n").collect();
    if targets.iter().any(Target::is_below_baseline) {
        text += "BASELINE: not achievable here. A program that does only the unavoidable part of this work, measured in \
                 the same run, does not meet it either.\n";
    }
    text
}

/// The table of the other rows: the value of the first RMW, its ratio to each other RMW, then the values of the others.
pub fn table(figures: &Figures, rows: &[Row], names: &[String]) -> String {
    let mut text = String::new();
    let has_own_table = |work: Work| matches!(work, Work::Headline(_)) || work.has_executors();
    let rows: Vec<&Row> = rows.iter().filter(|row| !has_own_table(row.work)).collect();
    let Some((first, others)) = names.split_first() else { return text };
    let others: Vec<&String> = others.iter().filter(|who| rows.iter().any(|row| figures.has(&row.name, who))).collect();
    let names: Vec<&str> = [first].iter().chain(&others).map(|name| name.as_str()).collect();
    if !rows.is_empty() {
        let _ = writeln!(text, "The ratios of {first} to the others | the values of {}", names.join(", "));
    }
    for row in rows {
        for figure in figures.names(&row.name) {
            let own = figures.median(&row.name, first, &figure);
            let _ = write!(text, "{:20} {figure:28}", row.name);
            for other in &others {
                let ratio = own.zip(figures.median(&row.name, other, &figure)).map(|(own, its)| own / its);
                let _ = write!(text, " {:>10}", ratio.map_or("-".into(), |ratio| format!("{}×", short(ratio))));
            }
            let _ = write!(text, "  |");
            for name in &names {
                let value = figures.median(&row.name, name, &figure);
                let _ = write!(text, " {:>12}", value.map_or("-".into(), short));
            }
            let _ = writeln!(text);
        }
        for baseline in figures.baselines(&row.name) {
            let Some(value) = figures.median(&row.name, BASELINE, &baseline) else { continue };
            let _ = write!(text, "{:20} baseline {baseline:19} {}", row.name, short(value));
            let own = figures.median(&row.name, first, &baseline).map(|own| own / value);
            let _ = writeln!(text, "{}", own.map_or(String::new(), |own| format!("; {first} {}×", short(own))));
        }
    }
    for (row, who, why) in figures.failures() {
        let _ = writeln!(text, "{row} {who}: {} rounds failed, the last: {}", why.len(), why[why.len() - 1]);
    }
    text
}

/// The targets as JSON.
pub fn targets_json(targets: &[Target]) -> Value {
    targets.iter().map(Target::json).collect()
}
