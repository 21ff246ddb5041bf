//! The benchmark, `cargo xtask bench`: compares RMWs. Each does the same work through its C API, in separate processes.
//! The RMWs take turns within each round. What counts are ratios between medians of the same run.

mod child;
mod clock;
mod control;
mod error;
mod figures;
mod histogram;
mod job;
mod plot;
mod report;
mod role;
mod system;
mod targets;
mod work;

use std::path::{Path, PathBuf};

use clap::{Parser, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use shoal_test_support::TempDir;

use error::{io, Error, Result};
use figures::{Figures, BASELINE};
use work::{Pace, Row, Runner, Work};

#[derive(Parser)]
#[command(about = "Compare the speed of RMWs")]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run the measurements
    Run(Choice),
    /// Run one process of a measurement
    #[command(hide = true)]
    Role { name: String, job: String },
}

#[derive(clap::Args)]
struct Choice {
    /// The library of an RMW; repeat the option for each RMW, and begin with the one to test
    #[arg(long = "rmw", required = true)]
    rmws: Vec<PathBuf>,
    /// Measure only rows whose name contains one of these words, separated by commas
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// The number of rounds. In each round, every RMW does every row in turn
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Measure for a shorter time
    #[arg(long)]
    quick: bool,
    /// The Python interpreter for nodes with rclpy
    #[arg(long, default_value = "python3")]
    python: PathBuf,
    /// The folder for results.json, table.txt and the plots
    #[arg(long)]
    out: PathBuf,
}

fn main() -> std::process::ExitCode {
    let outcome = match Cli::parse().task {
        Task::Run(choice) => run(&choice),
        Task::Role { name, job } => play(&name, &job),
    };
    match outcome {
        Ok(()) => std::process::ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            std::process::ExitCode::FAILURE
        }
    }
}

fn play(name: &str, job: &str) -> Result<()> {
    let job = serde_json::from_str(job).map_err(|e| Error::Other(format!("{job}: {e}")))?;
    role::Role::find(name)?.run(&job)
}

/// The short name of an RMW, from its file name: `librmw_fastrtps_cpp.so` is "fastrtps".
fn short_name(path: &Path) -> String {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    stem.trim_start_matches("lib").trim_start_matches("rmw_").trim_end_matches("_cpp").to_owned()
}

fn run(choice: &Choice) -> Result<()> {
    let rows = work::chosen(&choice.only)?;
    let names: Vec<String> = choice.rmws.iter().map(|path| short_name(path)).collect();
    let folder = TempDir::in_shared_memory();
    // With its own `SHOAL_DIR`, the benchmark discovers no other nodes on this machine.
    std::env::set_var("SHOAL_DIR", folder.path());
    let pace = if choice.quick { Pace { seconds: 0.5, idle: 10.0 } } else { Pace { seconds: 2.0, idle: 60.0 } };
    let domain = shoal_rmw::domain_id(&std::env::var("ROS_DOMAIN_ID").unwrap_or_default());
    let domain = domain.map_err(|e| Error::Other(e.to_string()))?;
    let runner = Runner { pace, domain, dir: folder.path().into(), python: choice.python.clone() };
    let figures = measure(choice, &rows, &names, &runner);
    report(choice, &rows, &names, &figures)
}

fn measure(choice: &Choice, rows: &[Row], names: &[String], runner: &Runner) -> Figures {
    let mut figures = Figures::default();
    let progress = ProgressBar::new((choice.rounds * rows.len() * names.len()) as u64);
    if let Ok(style) = ProgressStyle::with_template("{elapsed_precise} {bar:30} {pos}/{len} {msg} (left: {eta})") {
        progress.set_style(style);
    }
    for round in 0..choice.rounds {
        for row in rows {
            if progress.is_hidden() {
                eprintln!("round {} of {}: {}", round + 1, choice.rounds, row.name);
            }
            for turn in 0..names.len() {
                // Each round starts with a different RMW, so that no RMW always gets warmer caches.
                let who = (round + turn) % names.len();
                progress.set_message(format!("round {} {} {}", round + 1, row.name, names[who]));
                if is_worth_doing(row.work, &names[who], round) {
                    note(&mut figures, row, &names[who], runner.run(row.work, &choice.rmws[who]));
                }
                progress.inc(1);
            }
            note(&mut figures, row, BASELINE, runner.baselines(row.work, &choice.rmws[0]));
        }
    }
    progress.finish_and_clear();
    figures
}

/// Whether to measure this work on the RMW `who` in this round. Only rmw_shoal has zero-copy images, and only rmw_shoal
/// can loan the benchmark's types, which have only an introspection type support. Idle processes are measured in the
/// first round only.
fn is_worth_doing(work: Work, who: &str, round: usize) -> bool {
    match work {
        Work::Loan(_) | Work::ImageTrip { .. } => who.starts_with("shoal"),
        Work::Images { in_place: true, .. } | Work::ImageFan { in_place: true } | Work::Held { in_place: true } => {
            who.starts_with("shoal")
        }
        Work::Idle => round == 0,
        _ => true,
    }
}

fn note(figures: &mut Figures, row: &Row, who: &str, outcome: Result<Vec<work::Figure>>) {
    match outcome {
        Ok(found) => {
            for (figure, value) in &found {
                figures.add(&row.name, who, figure, *value);
            }
        }
        Err(why) => figures.fail(&row.name, who, why.to_string()),
    }
}

/// The rows and figures in the plot of ratios.
const COMPARED: [(&str, &str); 9] = [
    ("stream-64-keep-last", "source cpu per message"),
    ("fan-out-8", "source cpu per message"),
    ("fan-out-8", "sink p50"),
    ("fan-in-32", "sink cpu per message"),
    ("late-join", "p50"),
    ("service", "p50"),
    ("bring-up-50", "wall s"),
    ("bring-up-50", "cpu s"),
    ("bring-up-50", "pss MiB"),
];

fn report(choice: &Choice, rows: &[Row], names: &[String], figures: &Figures) -> Result<()> {
    let out = &choice.out;
    std::fs::create_dir_all(out).map_err(io(format!("make {}", out.display())))?;
    let targets = targets::check(figures);
    let text = format!("{}\n{}", report::targets(&targets), report::table(figures, rows, names));
    let all = json!({ "rmws": names, "rounds": choice.rounds, "bars": report::targets_json(&targets),
        "figures": figures.to_json() });
    let write = |name: &str, text: &str| {
        let path = out.join(name);
        std::fs::write(&path, text).map_err(io(format!("write {}", path.display())))
    };
    write("results.json", &format!("{all:#}"))?;
    write("table.txt", &text)?;
    plot::round_trips(&out.join("rtt.svg"), figures, "rtt", names)?;
    plot::round_trips(&out.join("loan.svg"), figures, "loan", names)?;
    plot::headline(&out.join("latency.svg"), figures, names)?;
    plot::ratios(&out.join("ratios.svg"), figures, &COMPARED, names)?;
    println!("{text}");
    println!("results.json, table.txt and the plots are in {}", out.display());
    Ok(())
}
