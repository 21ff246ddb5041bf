//! The stage `site`: builds the manual with mdBook, and checks its links. The Python package in xtask/manual does both.

use crate::built::Built;
use crate::jobs::Job;
use crate::run::{self, Failure};
use crate::{checks, paths, requirements};
use std::process::Command;

/// Installs mdBook, and returns the job that writes target/site/html.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut install = python_module("manual.mdbook")?;
    built.in_turn(|| run::run(&mut install))?;
    let mut build = python_module("manual")?;
    build.arg(built.shoal()?);
    Ok(vec![Job::new("site", move || checks::logged("site", build))])
}

/// The command that runs a module, with the folder of the site as its first argument.
fn python_module(name: &str) -> Result<Command, Failure> {
    let mut command = Command::new(requirements::python()?);
    command.env_remove("LD_PRELOAD").env("PYTHONPATH", paths::workspace().join("xtask"));
    command.args(["-B", "-m", name]).arg(paths::target().join("site"));
    Ok(command)
}
