//! `cargo xtask systemd`: runs a robot under a real systemd, with the units that the packages install
//! (tests/ros/deploy.py).

use crate::built::{Built, Size};
use crate::cases::Suite;
use crate::jobs::{self, Job};
use crate::needs;
use crate::run::Failure;

const RESTARTS: u32 = 20;

/// The size of the test.
#[derive(clap::Args)]
pub struct Choice {
    /// How often each service is restarted
    #[arg(long, default_value_t = RESTARTS)]
    restarts: u32,
}

/// Builds the plugin and the programs, and runs the test.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    jobs::run(with_restarts(&Built::for_suite(Size::Long)?, choice.restarts)?)?.close()
}

/// The stage `systemd`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    with_restarts(built, if built.is_long() { RESTARTS } else { 2 })
}

fn with_restarts(built: &Built, restarts: u32) -> Result<Vec<Job<'static>>, Failure> {
    needs::SYSTEMD.install()?;
    let mut suite = Suite::new("systemd", &built.prefix, Some(built.plugin()?));
    suite.command.arg(format!("--restarts={restarts}")).env_remove("LD_PRELOAD");
    for program in [built.shoal()?, built.dds_bridge()?, &built.zenoh_bridge()?] {
        suite.command.arg("--program").arg(program);
    }
    suite.jobs("")
}
