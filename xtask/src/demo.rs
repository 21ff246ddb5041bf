//! `cargo xtask demo`: runs tests/ros/demo.py on the plugin.

use crate::built::Built;
use crate::cases::Suite;
use crate::jobs::Job;
use crate::prefix::{self, Distro};
use crate::run::Failure;
use crate::{plugin, progress};

/// Sets up, builds and runs the demo. Fails if the demo does not show what it should.
pub fn run(distro: Option<Distro>) -> Result<(), Failure> {
    progress::be_brief();
    let prefix = prefix::find_or_make(distro)?;
    let lib = plugin::build(&prefix)?;
    Suite::new("demo", &prefix, Some(&lib)).run()
}

/// The demo as one test.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    Suite::new("demo", &built.prefix, Some(built.plugin()?)).by(built.user()?).jobs("")
}
