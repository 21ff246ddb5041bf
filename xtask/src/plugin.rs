//! Builds librmw_shoal.so, `shoal` and `shoal-bridge`.

use crate::prefix::Prefix;
use crate::run::{self, at, Failure};
use crate::{libclang, paths};
use std::path::PathBuf;
use std::process::Command;

/// The path of the plugin for this prefix's distribution.
pub fn library(prefix: &Prefix) -> PathBuf {
    paths::target().join("plugin").join(prefix.distro.name()).join("librmw_shoal.so")
}

/// Sets the variables that a cargo command needs to build against a prefix.
pub fn with_prefix(c: &mut Command, prefix: &Prefix) -> Result<(), Failure> {
    c.env("ROS_PREFIX", &prefix.root)
        .env("ROS_DISTRO", prefix.distro.name())
        .env("LD_LIBRARY_PATH", prefix.library_path());
    if let Some(dir) = libclang::find_or_fetch()? {
        c.env("LIBCLANG_PATH", dir);
    }
    Ok(())
}

/// Builds the plugin (release) and returns its path. Each distribution has a copy of its own. A rename replaces the
/// previous copy, so that processes which still use it are not affected.
pub fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "rmw_shoal", "--lib"]);
    with_prefix(&mut cargo, prefix)?;
    run::run(&mut cargo)?;
    let built = paths::target().join("release").join("librmw_shoal.so");
    let placed = library(prefix);
    let fresh = placed.with_extension("new");
    if let Some(dir) = placed.parent() {
        at(dir, std::fs::create_dir_all(dir))?;
    }
    at(&built, std::fs::copy(&built, &fresh))?;
    at(&placed, std::fs::rename(&fresh, &placed))?;
    Ok(placed)
}

/// Builds the program `shoal` (release) and returns its path. It needs no ROS 2.
pub fn build_cli() -> Result<PathBuf, Failure> {
    build_program("shoal-cli", "shoal")
}

/// Builds a program of a package (release) and returns its path.
pub fn build_program(package: &str, name: &str) -> Result<PathBuf, Failure> {
    run::run(run::cargo().args(["build", "--release", "--package", package, "--bin", name]))?;
    Ok(paths::target().join("release").join(name))
}

/// The program `shoal-bridge`, if the tests of the workspace have built it.
pub fn bridge_of_tests() -> Option<PathBuf> {
    Some(paths::target().join("debug/shoal-bridge")).filter(|program| program.exists())
}

/// The program `shoal-bridge` that SHOAL_BRIDGE names. Without that variable, builds it (release).
pub fn build_bridge() -> Result<PathBuf, Failure> {
    if let Some(given) = std::env::var_os("SHOAL_BRIDGE") {
        return at(&given, std::fs::canonicalize(&given));
    }
    build_program("shoal-bridge", "shoal-bridge")
}
