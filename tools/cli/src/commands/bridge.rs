//! `shoal bridge`: replaces this process with the program `shoal-bridge`.
//!
//! The bridge is a separate program because it contains Zenoh, which no other command needs.

use crate::place;
use crate::problem::Problem;
use shoal_rmw::tools::automatic_bridge;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

const ZENOH: &str = "shoal-bridge";
const DDS: &str = "shoal-bridge-dds";

#[derive(clap::Args)]
pub struct Options {
    /// Options of the bridge; --help lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Returns only if the program cannot be started.
pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let has = |flag: &str| options.arguments.iter().any(|argument| argument == flag);
    // Either program can print the status of all bridges. Prefer the DDS one, which is in every package.
    let name = if has("--dds") || (has("--status") && program(DDS).is_absolute()) { DDS } else { ZENOH };
    // `--domain` and `--dir` before the word `bridge` apply to the bridge, too. SHOAL_DIR is set only if the user gave
    // a directory, because it turns off the warning about nodes with another /dev/shm.
    let mut command = Command::new(program(name));
    command.env("ROS_DOMAIN_ID", place.id()?.to_string()).args(&options.arguments);
    if has(&format!("--{}", automatic_bridge::OPTION)) {
        shoal_shm::daemon::detach()?;
    }
    match command.exec() {
        missing if missing.kind() == std::io::ErrorKind::NotFound => {
            Err(if name == DDS { Problem::NoDdsBridge } else { Problem::NoBridge })
        }
        other => Err(other.into()),
    }
}

/// The program of this name in the folder of this executable, or else the one in PATH.
fn program(name: &str) -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(name));
    beside.filter(|path| path.is_file()).unwrap_or_else(|| name.into())
}
