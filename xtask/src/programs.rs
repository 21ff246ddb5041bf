//! `cargo xtask stream`, `record`, `waits` and `work`: programs that need no ROS.

use crate::run::{self, Failure};
use std::ffi::OsString;

/// Builds and runs the program `name`. Fails if the program's checks fail.
pub fn run(package: &str, name: &str, options: &[OsString]) -> Result<(), Failure> {
    let mut cargo = run::cargo();
    cargo.args(["run", "--release", "--quiet", "--package", package, "--bin", name, "--"]).args(options);
    run::run_as_is(&mut cargo)
}
