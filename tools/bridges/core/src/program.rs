//! The `main` function that all bridge programs share: the command line, the log, `--status` and the supervisor.

use crate::member::Stop;
use crate::options::Options;
use crate::settings::Settings;
use crate::status::status;
use crate::{automatic, supervisor};
use clap::{CommandFactory, FromArgMatches, Parser};
use shoal_rmw::network::BridgeKind;
use shoal_rmw::tools::automatic_bridge;
use shoal_rmw::{Context, ContextOptions};
use std::io::{ErrorKind, Write};
use std::path::PathBuf;
use std::process::ExitCode;

/// The exit status of a worker that cannot go on, although a new one can.
const RESTART_STATUS: u8 = 75;

/// Any error that ends a bridge.
pub type Failure = Box<dyn std::error::Error>;

/// Why the loop of a bridge has returned.
pub enum Exit {
    /// The user has stopped the bridge.
    Stopped,
    /// This worker cannot continue for the given reason, but a new worker can.
    Restart(&'static str),
}

/// One kind of bridge.
pub trait Program: Sized {
    /// The protocol.
    const KIND: BridgeKind;
    /// The first line of `--help`.
    const ABOUT: &'static str;
    /// The fields of [`Settings`] that `--help` leaves out.
    const HIDDEN: &'static [&'static str];

    /// Checks the settings for this kind of bridge.
    fn options(settings: Settings, domain_id: usize) -> Result<Options, Failure>;
    /// Joins the domain and the network.
    fn start(options: Options) -> Result<Self, Failure>;
    /// Returns the handle that makes [`run`](Self::run) return.
    fn stopper(&self) -> Stop;
    /// Works until it is stopped, and then leaves both sides. Calls `heartbeat` each second while it makes progress.
    fn run(self, heartbeat: fn()) -> Result<Exit, Failure>;
}

#[derive(Parser)]
#[command(name = "shoal bridge", version)]
#[command(
    after_help = "Options that take an address, a rule, a topic or a quota can be repeated. The bridge ends with \
    Ctrl-C, SIGTERM or SIGHUP."
)]
struct Cli {
    /// The domain ID on this computer
    #[arg(long, short, env = "ROS_DOMAIN_ID", default_value = "0", value_parser = shoal_rmw::tools::domain_id)]
    domain: usize,
    /// The directory that holds all domains (default: SHOAL_DIR, or /dev/shm)
    #[arg(long)]
    dir: Option<PathBuf>,
    /// A TOML file with the options below, such as: allow = ["/scan"]. It cannot have --dds, --status, --json
    /// or --quiet. Relative paths start at its folder. The command line overrides the file, and adds to its lists
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
    /// Print the status and the traffic of the bridges in this domain
    #[arg(long)]
    status: bool,
    /// With --status: print JSON
    #[arg(long, requires = "status")]
    json: bool,
    /// Print nothing but problems
    #[arg(long, short)]
    quiet: bool,
    /// A node has started this bridge
    #[arg(long = automatic_bridge::OPTION, hide = true)]
    is_automatic: bool,
}

/// Writes the log to standard error.
struct Logger;

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("shoal")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            // The bridge keeps running if its terminal has been closed.
            let _ = std::io::stderr().write_all(format!("shoal bridge: {}\n", record.args()).as_bytes());
        }
    }

    fn flush(&self) {}
}

/// Runs the supervisor or the worker, whichever this process is.
pub fn main<P: Program>() -> ExitCode {
    let hide = |command: clap::Command, field| command.mut_arg(field, |argument| argument.hide(true));
    let arguments = P::HIDDEN.iter().fold(Cli::command().about(P::ABOUT), hide).get_matches();
    let cli = Cli::from_arg_matches(&arguments).unwrap_or_else(|wrong| wrong.exit());
    if log::set_logger(&Logger).is_ok() {
        log::set_max_level(if cli.quiet { log::LevelFilter::Warn } else { log::LevelFilter::Info });
    }
    match run::<P>(cli) {
        Ok(status) => ExitCode::from(status),
        Err(reason) => {
            eprintln!("shoal bridge: {reason}");
            ExitCode::from(2)
        }
    }
}

/// Does what the command line asks for, and returns the exit status.
fn run<P: Program>(cli: Cli) -> Result<u8, Failure> {
    if let Some(dir) = &cli.dir {
        // SAFETY: no other thread runs yet.
        #[expect(unsafe_code)]
        unsafe {
            std::env::set_var("SHOAL_DIR", dir)
        };
    }
    if cli.status {
        return print_status(cli.domain, cli.json).map(|()| 0);
    }
    let Some(supervisor) = supervisor::join()? else {
        cli.config.as_deref().map(Settings::keep_for_workers).transpose()?;
        return Ok(if cli.is_automatic {
            automatic::supervise(cli.domain, P::KIND, cli.config)?
        } else {
            supervisor::supervise(|| {})?
        });
    };
    // A panic in any thread ends the worker. Otherwise Zenoh's routes, for example, would stay locked forever.
    std::panic::set_hook(Box::new(|panic| {
        log::warn!("{}", panic.to_string().escape_debug());
        std::process::exit(RESTART_STATUS.into());
    }));
    let file = cli.config.as_deref().map(Settings::read).transpose()?;
    let mut options = P::options(cli.settings.over(file.unwrap_or_default()), cli.domain)?;
    options.supervisor = Some(supervisor);
    options.log = cli.is_automatic.then(automatic::own_log);
    if let Some(obstacle) = options.link.obstacle() {
        log::info!("{obstacle}");
    }
    if let Some(rule) = options.view.rules.leaving_parameter_events_open() {
        log::warn!(
            "--deny {rule} leaves /parameter_events open, through which peers can set use_sim_time in those nodes. Add \
             --deny /parameter_events,direction=in"
        );
    }
    let mark_manual = || (!cli.is_automatic).then(|| automatic_bridge::mark_manual(cli.domain, P::KIND)).transpose();
    // This fails if the bridge is the domain's first member, but then no automatic bridge is in its way.
    let _early_marker = mark_manual();
    let bridge = P::start(options)?;
    let _marker = mark_manual()?;
    let stop = bridge.stopper();
    supervisor::on_signals(move |_| stop.stop())?;
    let Exit::Restart(reason) = bridge.run(supervisor::beat)? else { return Ok(0) };
    log::warn!("{reason}");
    Ok(RESTART_STATUS)
}

/// Prints the status of each bridge in the domain.
fn print_status(domain_id: usize, as_json: bool) -> Result<(), Failure> {
    let options = ContextOptions::new(domain_id);
    let bridges = status(&*Context::new(options)?)?;
    let mut out = std::io::stdout().lock();
    let written = if as_json {
        writeln!(out, "{}", in_ascii(&serde_json::to_string_pretty(&bridges)?))
    } else if bridges.is_empty() {
        writeln!(out, "no bridge in domain {domain_id}; {}", shoal_rmw::ignored::HOW_TO_CONNECT)
    } else {
        bridges.iter().try_for_each(|bridge| write!(out, "{bridge}"))
    };
    // A closed pipe is not an error: a program such as `head` has read all that it needs.
    written.or_else(|reason| if reason.kind() == ErrorKind::BrokenPipe { Ok(()) } else { Err(reason.into()) })
}

/// The same JSON with an escape sequence for each character beyond ASCII. A terminal acts on some of those characters,
/// and peers choose the names in the status.
fn in_ascii(json: &str) -> String {
    crate::json::escape(json, |c| c > '~')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_json_of_a_status_keeps_each_name_and_has_no_control_character() {
        let name = "/a\x1b\x7f\u{9b}\u{202e}\u{1f41f}";
        let json = in_ascii(&serde_json::to_string_pretty(name).expect("JSON"));
        assert!(json.chars().all(|c| c.is_ascii_graphic()), "{json}");
        assert_eq!(serde_json::from_str::<String>(&json).expect("JSON"), name);
    }
}
