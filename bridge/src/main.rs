//! `shoal-bridge`, which `shoal bridge` starts.
#![forbid(unsafe_code)]

use clap::Parser;
use shoal_bridge::{status, Bridge, Error, Settings, Stop};
use shoal_rmw::{Context, ContextOptions, Discovery};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::io::{ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// Connect this domain with other computers over Eclipse Zenoh, in the format of rmw_zenoh_cpp
#[derive(Parser)]
#[command(name = "shoal bridge", version, after_help = "It ends with Ctrl-C, SIGTERM or SIGHUP.")]
struct Cli {
    /// The domain ID on this computer
    #[arg(long, short, env = "ROS_DOMAIN_ID", default_value = "0", value_parser = shoal_rmw::domain_id)]
    domain: usize,
    /// The directory that holds all domains (default: SHOAL_DIR, or /dev/shm)
    #[arg(long)]
    dir: Option<PathBuf>,
    /// A TOML file with the options below, such as: connect = ["laptop:7447"]
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
    /// Say what the bridges of this domain do, and how much has crossed
    #[arg(long)]
    status: bool,
    /// With --status: print JSON
    #[arg(long, requires = "status")]
    json: bool,
    /// Print nothing but problems
    #[arg(long, short)]
    quiet: bool,
}

/// Writes what happens to the standard error output.
struct Teller;

impl log::Log for Teller {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("shoal")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            // The bridge goes on if its terminal has gone.
            let _ = writeln!(std::io::stderr(), "shoal bridge: {}", record.args());
        }
    }

    fn flush(&self) {}
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    if log::set_logger(&Teller).is_ok() {
        log::set_max_level(if cli.quiet { log::LevelFilter::Warn } else { log::LevelFilter::Info });
    }
    match run(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("shoal bridge: {reason}");
            ExitCode::from(2)
        }
    }
}

fn run(cli: Cli) -> Result<(), Box<dyn std::error::Error>> {
    if let Some(dir) = &cli.dir {
        std::env::set_var("SHOAL_DIR", dir);
    }
    if cli.status {
        return show(cli.domain, cli.json);
    }
    let file = cli.config.as_deref().map(Settings::read).transpose()?;
    let options = cli.settings.over(file.unwrap_or_default()).options(cli.domain)?;
    let program = std::env::current_exe()?;
    let mut bridge = Bridge::start(options)?;
    let stop = bridge.stopper();
    obey(stop.clone())?;
    outlive_panics(program.clone(), stop.clone());
    let outcome = bridge.run();
    bridge.close();
    let Err(Error::Outlived(reason)) = outcome else { return Ok(outcome?) };
    if stop.is_asked() {
        return Ok(());
    }
    Err(start_anew(&program, reason).into())
}

/// Returns only if that fails.
fn start_anew(program: &Path, reason: &str) -> std::io::Error {
    log::warn!("{reason}; the bridge starts anew");
    Command::new(program).args(std::env::args_os().skip(1)).exec()
}

/// A panic in one of Zenoh's threads leaves its routes locked for ever. A new bridge goes on as after a kill.
fn outlive_panics(program: PathBuf, stop: Stop) {
    std::panic::set_hook(Box::new(move |panic| {
        log::warn!("{panic}");
        // A panic that comes again and again must not keep a processor busy.
        std::thread::sleep(std::time::Duration::from_secs(1));
        if !stop.is_asked() {
            log::warn!("cannot start {}: {}", program.display(), start_anew(&program, "a thread has failed"));
        }
        std::process::exit(2);
    }));
}

/// Prints the status of each bridge in the domain.
fn show(domain_id: usize, as_json: bool) -> Result<(), Box<dyn std::error::Error>> {
    let (enclave, discovery) = ("/".into(), Discovery::SystemDefault);
    let options = ContextOptions { domain_id, enclave, discovery, security_enforced: false };
    let (bridges, mut out) = (status(&*Context::new(options)?)?, std::io::stdout().lock());
    let written = if as_json {
        writeln!(out, "{}", serde_json::to_string_pretty(&bridges)?)
    } else if bridges.is_empty() {
        writeln!(out, "no bridge in domain {domain_id}; start one with `shoal bridge`")
    } else {
        bridges.iter().try_for_each(|bridge| write!(out, "{bridge}"))
    };
    // The reader of a pipe may have seen enough.
    written.or_else(|reason| if reason.kind() == ErrorKind::BrokenPipe { Ok(()) } else { Err(reason.into()) })
}

/// Has a thread of its own pass signals on.
fn obey(stop: Stop) -> std::io::Result<()> {
    let mut signals = Signals::new([SIGHUP, SIGINT, SIGTERM])?;
    std::thread::Builder::new().name("signals".into()).spawn(move || signals.forever().for_each(|_| stop.stop()))?;
    Ok(())
}
