//! The benchmark, `cargo xtask bench`: compares RMWs. Each does the same work through its C API, in separate processes.
//! The RMWs take turns within each round. What counts are ratios between medians of the same run.
//!
//! Start reading at [`work`], which lists the rows. [`runner`] starts their processes, and [`role`] has what these
//! processes do.

mod best;
mod child;
mod contender;
mod control;
mod executors;
mod figures;
mod headline;
mod job;
mod plot;
mod rclcpp;
mod report;
mod role;
mod runner;
mod system;
mod targets;
mod topology;
mod work;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, anyhow};
use clap::{Parser, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use shoal_bench::peer::{self, Goal, namespace};
use shoal_bench_harness::child::ChildProcess;
use shoal_test_support::TempDir;

use contender::Contender;
use figures::{BASELINE, Figure, Figures};
use headline::Traffic;
use runner::{Durations, Runner};
use work::{Row, Work};

#[derive(Parser)]
#[command(about = "Compare the speed of RMWs")]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run the measurements
    Run(Options),
    /// Run one process of a measurement
    #[command(hide = true)]
    Role { name: String, job: String },
    /// Run one process of a headline row
    #[command(hide = true)]
    Headline(headline::Arguments),
    /// Keep a core busy
    #[command(hide = true)]
    Busy,
}

#[derive(clap::Args)]
struct Options {
    /// The library of an RMW; repeat the option for each RMW, and begin with the one to test. A second
    /// library with the same file name gets "-2" after its name in the results
    #[arg(long = "rmw", required = true)]
    rmws: Vec<PathBuf>,
    /// Measure only rows whose name contains one of these words, separated by commas (default: the rows with
    /// executors, except node-ring and node-autoware)
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Measure all rows
    #[arg(long, conflicts_with = "only")]
    all: bool,
    /// The number of rounds. In each round, every RMW does every row in turn
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Measure for a shorter time
    #[arg(long)]
    quick: bool,
    /// How many seconds each measurement lasts (default: 2, or 0.5 with --quick)
    #[arg(long, value_parser = parse_seconds)]
    seconds: Option<f64>,
    #[command(flatten)]
    peers: peer::Options,
    /// The program of bench/iceoryx2, to measure iceoryx2 in the headline rows
    #[arg(long)]
    iceoryx2: Option<PathBuf>,
    /// The program of bench/rclcpp, to measure the rows with rclcpp nodes
    #[arg(long)]
    rclcpp: Option<PathBuf>,
    /// How many busy processes run during all measurements. Their CPU time is not counted
    #[arg(long, default_value_t = 0)]
    busy: usize,
    /// Do not measure the baselines
    #[arg(long)]
    no_baselines: bool,
    /// The Python interpreter for nodes with rclpy
    #[arg(long, default_value = "python3")]
    python: PathBuf,
    /// The folder for results.json, table.txt and the plots
    #[arg(long)]
    out: PathBuf,
}

fn main() -> std::process::ExitCode {
    let outcome = match Cli::parse().task {
        Task::Run(options) => run(&options),
        Task::Role { name, job } => run_role(&name, &job),
        Task::Headline(arguments) => headline::run_role(&arguments).map_err(|error| anyhow!("{error}")),
        Task::Busy => keep_busy(),
    };
    shoal_bench_harness::exit_code("bench", outcome)
}

fn run_role(name: &str, job: &str) -> Result<()> {
    let job = serde_json::from_str(job).with_context(|| job.to_owned())?;
    role::Role::find(name)?.run(&job)
}

fn parse_seconds(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|seconds| (0.01..=60.0).contains(seconds)).ok_or("give a number from 0.01 to 60")
}

fn rows(options: &Options) -> Result<Vec<Row>> {
    let mut rows = if options.all { work::rows() } else { work::chosen(&options.only)? };
    if options.rclcpp.is_none() && rows.iter().any(|row| row.work.needs_rclcpp()) {
        eprintln!("bench: the node- rows are left out: they need a ROS 2 with rclcpp, or RCLCPP_PREFIX");
        rows.retain(|row| !row.work.needs_rclcpp());
    }
    Ok(rows)
}

fn contenders(options: &Options, folder: &Path) -> Result<Vec<Contender>> {
    let mut contenders = Vec::new();
    for (index, library) in options.rmws.iter().enumerate() {
        let build = options.rmws[..=index].iter().filter(|other| other.file_name() == library.file_name()).count();
        let mut setups = options.peers.setups(library, Goal::Messages);
        setups.extend(options.peers.setups(library, Goal::StartUp).into_iter().filter(|setup| setup.is_for_start_up));
        for setup in setups {
            contenders.push(Contender::Rmw(if build > 1 { setup.numbered(build, folder)? } else { setup }));
        }
    }
    contenders.extend(options.iceoryx2.clone().map(Contender::Iceoryx2));
    if !options.no_baselines {
        contenders.push(Contender::Baseline);
    }
    Ok(contenders)
}

fn run(options: &Options) -> Result<()> {
    let rows = rows(options)?;
    let folder = TempDir::in_shared_memory();
    let contenders = contenders(options, folder.path())?;
    if contenders.iter().any(|contender| matches!(contender, Contender::Rmw(setup) if !setup.is_shoal())) {
        namespace::acquire_permission()?;
    }
    let names: Vec<String> = contenders.iter().map(Contender::name).filter(|name| name != BASELINE).collect();
    // With its own `SHOAL_DIR`, the benchmark discovers no other nodes on this machine.
    // SAFETY: no other thread runs yet.
    unsafe { std::env::set_var("SHOAL_DIR", folder.path()) };
    let durations =
        if options.quick { Durations { seconds: 0.5, idle: 10.0 } } else { Durations { seconds: 2.0, idle: 60.0 } };
    let durations = Durations { seconds: options.seconds.unwrap_or(durations.seconds), ..durations };
    let domain = shoal_rmw::tools::domain_id(&std::env::var("ROS_DOMAIN_ID").unwrap_or_default());
    let domain = domain.map_err(|error| anyhow!("{error}"))?;
    let setup = options.peers.defaults(&options.rmws[0]);
    let (python, rclcpp) = (options.python.clone(), options.rclcpp.clone());
    let runner = Runner { setup, durations, domain, dir: folder.path().into(), python, rclcpp, round: 0 };
    let busy = (0..options.busy).map(|_| start_busy_process()).collect::<Result<Vec<_>>>()?;
    let figures = measure(options, &rows, &contenders, &runner);
    drop(busy);
    report(options, &rows, &names, &figures)
}

fn measure(options: &Options, rows: &[Row], contenders: &[Contender], runner: &Runner) -> Figures {
    let mut figures = Figures::default();
    let progress = ProgressBar::new((options.rounds * rows.len()) as u64);
    if let Ok(style) = ProgressStyle::with_template("{elapsed_precise} {bar:30} {pos}/{len} {msg} (left: {eta})") {
        progress.set_style(style);
    }
    for round in 0..options.rounds {
        let runner = &Runner { round, ..runner.clone() };
        for row in rows {
            if progress.is_hidden() {
                eprintln!("round {} of {}: {}", round + 1, options.rounds, row.name);
            }
            let turns: Vec<_> = contenders.iter().filter(|contender| contender.takes_part(row.work, round)).collect();
            // Each round starts with a different contender, so that none always gets warmer caches.
            for contender in turns.iter().cycle().skip(round).take(turns.len()) {
                let name = contender.name();
                // Each further attempt would take the whole time limit.
                if figures.did_not_start(&row.name, &name) {
                    continue;
                }
                progress.set_message(format!("round {} {} {name}", round + 1, row.name));
                record_outcome(&mut figures, row, &name, measure_row(contender, row.work, runner));
            }
            progress.inc(1);
        }
    }
    progress.finish_and_clear();
    figures
}

/// Measures the work once. The baselines that need an RMW use the one of `runner`.
fn measure_row(contender: &Contender, work: Work, runner: &Runner) -> Result<Vec<Figure>> {
    match (contender, work) {
        (_, Work::Headline(traffic)) => headline::measure(runner, contender, traffic),
        (Contender::Rmw(setup), _) => setup.run(|_| {
            let mut runner = Runner { setup: setup.clone(), ..runner.clone() };
            if work.starts_many_nodes() {
                runner.setup.use_default_discovery_range();
            }
            let mut figures = match work {
                Work::NodeRobot(executor) => rclcpp::robot(&runner, executor),
                Work::NodeImages { size, rate, loaned, executor } => {
                    rclcpp::images(&runner, size, rate, loaned, executor)
                }
                Work::NodeRing(count, executor) => rclcpp::ring(&runner, count, executor),
                Work::NodeStartUp(count) => rclcpp::start_up(&runner, count),
                Work::NodeAutoware => rclcpp::autoware(&runner),
                _ => runner.run(work, &setup.library),
            }?;
            if setup.is_tuned() {
                // Shows a peer that leaves its shared memory unused for some QoS or size.
                figures.push(("network MiB".into(), namespace::loopback_bytes()? as f64 / f64::from(1 << 20)));
            }
            Ok(figures)
        })?,
        (Contender::Baseline, Work::NodeImages { size, rate, loaned, .. }) => {
            headline::measure(runner, contender, Traffic { loaned, ..headline::one_way(size, rate.into()) })
        }
        (Contender::Baseline, _) => runner.setup.run(|_| {
            // A new mount namespace does not have the folder.
            std::fs::create_dir_all(&runner.dir)?;
            runner.baselines(work, &runner.setup.library)
        })?,
        (Contender::Iceoryx2(_), _) => Ok(Vec::new()),
    }
}

fn record_outcome(figures: &mut Figures, row: &Row, who: &str, outcome: Result<Vec<Figure>>) {
    match outcome {
        Ok(found) => {
            for (figure, value) in &found {
                figures.add(&row.name, who, figure, *value);
            }
        }
        Err(why) => {
            if why.is::<rclcpp::DidNotStart>() {
                figures.mark_not_started(&row.name, who);
            }
            figures.fail(&row.name, who, format!("{why:#}"));
        }
    }
}

/// Starts an ordinary process that competes with all contenders for the cores. It runs until the result is dropped.
fn start_busy_process() -> Result<ChildProcess> {
    let mut command = Command::new(std::env::current_exe().context("find this program")?);
    namespace::end_with_this_thread(command.arg("busy"));
    ChildProcess::start(&mut command).context("start a busy process")
}

/// The loop of a busy process. It has no `spin_loop` hint, at which a hypervisor may take the core away.
fn keep_busy() -> ! {
    loop {
        std::hint::black_box(());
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
    ("bring-up-50", figures::WALL_TIME),
    ("bring-up-50", "cpu s"),
    ("bring-up-50", figures::MEMORY),
];

fn report(options: &Options, rows: &[Row], names: &[String], figures: &Figures) -> Result<()> {
    let out = &options.out;
    std::fs::create_dir_all(out).with_context(|| format!("make {}", out.display()))?;
    let targets = targets::check(figures);
    let parts = [
        if options.busy > 0 {
            format!("Busy processes during each measurement: {}\n", options.busy)
        } else {
            String::new()
        },
        report::headline(figures, names),
        report::targets(&targets),
        report::table(figures, rows, names),
        report::executors(figures, rows, names),
        best::table(figures, rows, names),
    ];
    let text = parts.join("\n").trim_start().to_owned();
    let all = json!({ "rmws": names, "rounds": options.rounds, "busy": options.busy,
        "bars": report::targets_json(&targets), "figures": figures.to_json() });
    let write = |name: &str, text: &str| {
        let path = out.join(name);
        std::fs::write(&path, text).with_context(|| format!("write {}", path.display()))
    };
    write("results.json", &format!("{all:#}"))?;
    write("table.txt", &text)?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    // The plot's caption is that of an idle machine.
    if let Some(svg) = best::plot(figures, names, cores).filter(|_| options.busy == 0) {
        write("rclcpp-nodes.svg", &svg)?;
    }
    plot::round_trips(&out.join("rtt.svg"), figures, "rtt", names)?;
    plot::round_trips(&out.join("loan.svg"), figures, "loan", names)?;
    plot::headline(&out.join("latency.svg"), figures, names)?;
    plot::forwarding(&out.join("forward.svg"), figures, names)?;
    plot::ratios(&out.join("ratios.svg"), figures, &COMPARED, names)?;
    println!("{text}");
    println!("results.json, table.txt and the plots are in {}", out.display());
    Ok(())
}
