//! `shoal` shows the nodes, topics and services of a domain, finds problems, removes what killed processes left,
//! records and plays topics, and connects domains.
//!
//! Start at the command's module in `commands`. The commands that inspect a domain get their facts and findings from
//! `diagnosis`, and `doctor --expect` from `expectations`. `format` turns values into text. The other files are what
//! several commands share, mostly options and their parsers.
//!
//! Every command except `clean`, `echo`, `record`, `play`, `repair`, `bridge` and `doctor --watch` only reads: it joins
//! no domain, takes no lock and writes nothing, so nodes are not affected.
#![deny(unsafe_code)]

mod commands;
mod contents;
mod diagnosis;
mod expectations;
mod format;
mod frames;
mod help;
mod json;
mod machine;
mod mistakes;
mod parent;
mod place;
mod problem;
mod ros2_compat;
mod seconds;
mod selection;
mod status_line;
mod unused_options;
mod waiting;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::CompleteEnv;
use commands::{
    bridge, clean, diff, doctor, echo, graph, info, ls, play, record, repair, sim, tail, top, validate, why,
};
use problem::Problem;
use std::io::Write;

#[derive(Parser)]
#[command(
    name = "shoal",
    version,
    about = "Inspect a domain of rmw_shoal, record and play its topics, and clean up after killed processes"
)]
struct Cli {
    #[command(flatten)]
    place: place::Options,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List contexts, nodes, topics and services, with types, type hashes and QoS
    Ls(ls::Options),
    /// Show rates, jitter, message age, CPU time and memory, and refresh them
    Top(top::Options),
    /// Print the messages of a topic as YAML or JSON
    Echo(echo::Options),
    /// Draw the graph of nodes, topics and services
    Graph(graph::Options),
    /// Report whether the messages of a topic, service or node arrive, and if not, why and what to do
    Why(why::Options),
    /// Check this machine and its domains for problems, and report how to fix them
    Doctor(doctor::Options),
    /// Remove what killed processes left, and nothing else
    Clean(clean::Options),
    /// Record topics to a bag in the MCAP format of rosbag2
    Record(Box<record::Options>),
    /// Publish the messages of a bag again
    Play(Box<play::Options>),
    /// Show the start, duration, size and topics of a bag
    Info(info::Options),
    /// Print the messages of a bag, also while it is recorded, and report how it ended
    Tail(tail::Options),
    /// Compare two bags, and show the first field that differs
    Diff(diff::Options),
    /// List the contents of a bag, and check it for damage
    Validate(validate::Options),
    /// Close a bag whose recorder was killed
    Repair(repair::Options),
    /// Run a command and its nodes on a virtual clock, to repeat a run or to find races (experimental)
    Sim(Box<shoal_sim::Options>),
    /// Connect a domain with other computers over Eclipse Zenoh, in the format of rmw_zenoh_cpp, or with DDS (--dds)
    #[command(disable_help_flag = true)]
    Bridge(bridge::Options),
    /// Write the manual pages and shell completions
    #[command(hide = true)]
    WritePages(help::PagesOptions),
}

/// For `record` and `play`: explains after a while why the topics or nodes that the command waits for are missing. A
/// program that runs the command gets no advice.
fn explain_later(cli: &Cli, matches: &clap::ArgMatches) -> Option<waiting::DelayedExplanation> {
    let awaited = waiting::Awaited::of_command(matches).filter(|_| !frames::has_client())?;
    awaited.explain_later(cli.place.location().ok()?, cli.place.domain()).ok()
}

fn main() -> std::process::ExitCode {
    CompleteEnv::with_factory(|| help::with_names(Cli::command())).var(help::COMPLETE).complete();
    // A program that has started `shoal` (`frames::has_client`) gets each error in a frame on the standard output.
    let parsed = help::with_examples(Cli::command()).try_get_matches();
    let (cli, matches) = parsed.and_then(|it| Ok((Cli::from_arg_matches(&it)?, it))).unwrap_or_else(|error| {
        if frames::has_client() {
            frames::finish(Err(error.to_string().trim_start_matches("error: ").to_owned()));
            std::process::exit(2);
        }
        ros2_compat::explain_dash_d(None);
        let arguments: Vec<_> = std::env::args_os().skip(1).map(|one| one.to_string_lossy().into_owned()).collect();
        if let Some(hint) = mistakes::hint(&Cli::command(), &error, &arguments) {
            let text = error.to_string();
            let problem = text.split("\n\n").next().unwrap_or_default();
            eprintln!("{}", format::plain_lines(&format!("{problem}\n{hint}")));
            std::process::exit(error.exit_code());
        }
        error.exit()
    });
    // The contexts that a command creates, and the programs that it starts, read `--dir` from the environment.
    if let Some(dir) = cli.place.dir() {
        // SAFETY: no other thread runs yet.
        #[expect(unsafe_code)]
        unsafe {
            std::env::set_var("SHOAL_DIR", dir)
        };
    }
    status_line::show_warnings();
    unused_options::warn(&matches);
    let _explanation = explain_later(&cli, &matches);
    let result = match &cli.command {
        Command::Ls(options) => ls::run(&cli.place, options),
        Command::Top(options) => top::run(&cli.place, options),
        Command::Echo(options) => echo::run(&cli.place, options),
        Command::Graph(options) => graph::run(&cli.place, options),
        Command::Why(options) => why::run(&cli.place, options),
        Command::Doctor(options) => doctor::run(&cli.place, options),
        Command::Clean(options) => clean::run(&cli.place, options),
        Command::Record(options) => record::run(&cli.place, options, &matches),
        Command::Play(options) => play::run(&cli.place, options),
        Command::Info(options) => info::run(options),
        Command::Tail(options) => tail::run(options),
        Command::Diff(options) => diff::run(options),
        Command::Validate(options) => validate::run(options),
        Command::Repair(options) => repair::run(options),
        Command::Sim(options) => match sim::run(&cli.place, options) {
            Ok(status) => return status,
            Err(problem) => Err(problem),
        },
        Command::Bridge(options) => bridge::run(&cli.place, options),
        Command::WritePages(options) => help::write_pages(Cli::command(), options),
    };
    if frames::has_client() {
        frames::finish(result.as_ref().map_err(Problem::to_string).copied());
        return result.map_or_else(|error| error.exit_code(), |()| std::process::ExitCode::SUCCESS);
    }
    match result {
        Ok(()) => std::process::ExitCode::SUCCESS,
        // The reader closed the pipe, as in `shoal ls | head`. This is no error.
        Err(Problem::Write(e)) if e.kind() == std::io::ErrorKind::BrokenPipe => std::process::ExitCode::SUCCESS,
        // The command has printed its answer already. Only the exit status is left to set.
        Err(no @ (Problem::DoNotArrive | Problem::BagsDiffer)) => no.exit_code(),
        Err(e) => {
            // Standard error may be a closed pipe too. The exit status still reports the failure.
            let _ = writeln!(std::io::stderr(), "shoal: {}", format::plain_lines(&e.to_string()));
            e.exit_code()
        }
    }
}
