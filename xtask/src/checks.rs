//! The checks of the Rust code: rustfmt, clippy and rustdoc.

use crate::counts::Counts;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{self, Failure};
use crate::{paths, plugin};
use std::process::Command;
use std::time::Duration;

/// The time limit of a check. It includes the wait for other builds in the same target folder.
const LIMIT: Duration = Duration::from_secs(7200);

/// Runs a check as one test. Its output is in target/checks.
pub fn logged(name: &str, command: Command) -> Result<Counts, Failure> {
    run_one(name, command, LIMIT, &paths::target().join("checks").join(format!("{name}.log")))
}

/// Checks that rustfmt would change nothing.
pub fn format() -> Result<Counts, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["fmt", "--all", "--check"]);
    logged("format", cargo)
}

/// The command that runs clippy on every target of the workspace.
pub fn clippy(prefix: &Prefix) -> Result<Command, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["clippy", "--workspace", "--all-targets", "--keep-going", "--", "-D", "warnings"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    Ok(cargo)
}

/// Builds the documentation of every crate. A warning, such as a broken link, is an error.
pub fn documentation(prefix: &Prefix) -> Result<Counts, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["doc", "--workspace", "--no-deps", "--keep-going"]).env("RUSTDOCFLAGS", "-D warnings");
    // With `--examples`, cargo selects the same features as for clippy, and does not check the dependencies again.
    cargo.args(["--lib", "--bins", "--examples"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    logged("doc", cargo)
}
