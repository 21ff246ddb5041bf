//! Which `shoal-bridge` goes into a package.

use crate::paths;
use crate::run::{self, at, Failure};
use std::path::PathBuf;
use std::process::Command;

/// The environment variable that CMake and pip read: ON, OFF, or the path of a program that is built already.
pub const SWITCH: &str = "SHOAL_WITH_BRIDGE";

/// Compiles the small program that the tests pack instead, and returns its path.
pub fn stand_in() -> Result<PathBuf, Failure> {
    at(paths::packages(), std::fs::create_dir_all(paths::packages()))?;
    let (source, program) = (paths::workspace().join("tests/packages/bridge.c"), paths::packages().join("stand-in"));
    run::run(Command::new("gcc").env_remove("LD_PRELOAD").arg(source).arg("-o").arg(&program))?;
    Ok(program)
}
