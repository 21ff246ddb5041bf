//! `cargo xtask systemd`: runs a robot under a real systemd, with the units that the packages install
//! (tests/ros/deploy.py).

use crate::built::Built;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::Failure;
use crate::{cases, machine, paths, plugin};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size of the test.
#[derive(clap::Args)]
pub struct Choice {
    /// How often each service is restarted
    #[arg(long, default_value_t = 20)]
    restarts: u32,
}

const RESTARTS_IN_TESTS: u32 = 3;
const LIMIT: Duration = Duration::from_secs(1800);

/// Builds the plugin and the programs, and runs the test. Its log is target/systemd.log.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let programs = vec![plugin::build_cli()?, plugin::build_dds_bridge(&prefix)?, plugin::build_bridge()?];
    jobs::run_in_turn(vec![job(&prefix, &plugin::build(&prefix)?, programs, choice.restarts)?])?.close()
}

/// A run with few restarts, as part of `cargo xtask test`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut programs = vec![built.shoal()?.to_owned(), built.dds_bridge()?.to_owned()];
    programs.extend(built.zenoh_bridge()?);
    Ok(vec![job(&built.prefix, built.plugin()?, programs, RESTARTS_IN_TESTS)?])
}

/// `programs` are `shoal`, and then the bridges.
fn job(prefix: &Prefix, lib: &Path, programs: Vec<PathBuf>, restarts: u32) -> Result<Job<'static>, Failure> {
    install_programs()?;
    let mut command = cases::python(prefix, Some(lib), "deploy.py");
    command.arg(format!("--restarts={restarts}")).args(programs).env_remove("LD_PRELOAD");
    Ok(Job::new("systemd", move || run_one("systemd", command, LIMIT, &paths::target().join("systemd.log"))))
}

/// Installs systemd with what a login needs. For users other than root, the test reports why it is skipped.
fn install_programs() -> Result<(), Failure> {
    let needed = ["/usr/lib/systemd/systemd-logind", "/usr/bin/dbus-daemon", "/usr/share/pam-configs/systemd"];
    if machine::can_install() && !needed.iter().all(|file| Path::new(file).exists()) {
        machine::install(&["systemd", "dbus", "libpam-systemd"])?;
    }
    Ok(())
}
