//! The checks of the Rust code and the manual: rustfmt, clippy, rustdoc and mdBook.

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{self, Failure};
use crate::{paths, plugin, requirements, toolchain};
use std::process::Command;
use std::time::Duration;

/// The time limit of a check. It includes the wait for other builds in the same target folder.
const TIMEOUT: Duration = Duration::from_hours(2);

/// Runs a check as one test. Its output is in target/checks.
pub fn logged(name: &str, command: Command) -> Result<Counts, Failure> {
    run_one(name, command, TIMEOUT, &paths::target().join("checks").join(format!("{name}.log")))
}

/// The cargo of the pinned Rust. Each new Rust has new lints, which would fail an unchanged commit.
fn linters_cargo() -> Result<Command, Failure> {
    let version = include_str!("../pins/rust-version").trim();
    Ok(toolchain::cargo(version)?.unwrap_or_else(|| {
        eprintln!("xtask: Rust {version} cannot be installed, so this check uses your Rust, and may differ from CI");
        run::cargo()
    }))
}

/// Checks that rustfmt would change nothing.
pub fn format() -> Result<Counts, Failure> {
    let mut cargo = linters_cargo()?;
    cargo.args(["fmt", "--all", "--check"]);
    logged("format", cargo)
}

/// The command that runs clippy on every target of the workspace.
pub fn clippy(prefix: &Prefix) -> Result<Command, Failure> {
    let mut cargo = linters_cargo()?;
    cargo.args(["clippy", "--workspace", "--all-targets", "--keep-going", "--", "-D", "warnings"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    Ok(cargo)
}

/// Builds the documentation of every crate. A warning, such as a broken link, is an error.
pub fn documentation(prefix: &Prefix) -> Result<Counts, Failure> {
    let mut cargo = linters_cargo()?;
    cargo.args(["doc", "--workspace", "--no-deps", "--keep-going"]).env("RUSTDOCFLAGS", "-D warnings");
    // With `--examples`, cargo selects the same features as for clippy, and does not check the dependencies again.
    cargo.args(["--lib", "--bins", "--examples"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    logged("doc", cargo)
}

/// The stage `site`: installs mdBook, and returns the job that builds the manual into target/site/html and checks its
/// links. The Python package in xtask/manual does both.
pub fn site(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut install = python_module("manual.mdbook")?;
    built.in_turn(|| run::run(&mut install))?;
    let mut build = python_module("manual")?;
    build.arg(built.shoal()?);
    Ok(vec![Job::new("site", move || logged("site", build))])
}

/// The command that runs a module, with the folder of the site as its first argument.
fn python_module(name: &str) -> Result<Command, Failure> {
    let mut command = Command::new(requirements::python()?);
    command.env_remove("LD_PRELOAD").env("PYTHONPATH", paths::workspace().join("xtask"));
    command.args(["-B", "-m", name]).arg(paths::target().join("site"));
    Ok(command)
}
