//! Builds librmw_shoal.so, `shoal` and `shoal-bridge`.

use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{paths, progress, toolchain};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The path of the plugin for this prefix's distribution.
pub fn library(prefix: &Prefix) -> PathBuf {
    paths::target().join("plugin").join(prefix.distro.name()).join("librmw_shoal.so")
}

/// Sets the variables that a cargo command needs to build against a prefix.
pub fn with_prefix(c: &mut Command, prefix: &Prefix) -> Result<(), Failure> {
    c.env("ROS_PREFIX", std::env::join_paths(prefix.all()).unwrap_or_default())
        .env("ROS_DISTRO", prefix.distro.name())
        .env("LD_LIBRARY_PATH", prefix.library_path());
    if let Some(dir) = toolchain::libclang()? {
        c.env("LIBCLANG_PATH", dir);
    }
    Ok(())
}

/// The command that builds the plugin or `shoal` in release mode. Cargo selects the features of all crates from the
/// packages that are named. Every such build, here and in CMakeLists.txt, names the same packages, so each crate is
/// compiled once.
pub fn cargo_build(part: &str) -> Command {
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "rmw_shoal", "--package", "shoal-cli"]);
    cargo.args(["--package", "shoal-bridge-dds", part]);
    cargo
}

/// Builds the plugin (release) and returns its path. Each distribution has a copy of its own. A rename replaces the
/// previous copy, so that processes which still use it are not affected.
pub fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    build_in(prefix, &paths::target())
}

/// Like [`build`], in a separate target folder. If two distributions shared one folder, cargo would recompile the
/// plugin at every switch. The folder starts as a copy of target/release, so that only the plugin's own crate is
/// compiled again.
pub fn build_apart(prefix: &Prefix) -> Result<PathBuf, Failure> {
    let target = paths::target().join(prefix.distro.name());
    if !target.join("release").exists() {
        let partial = target.join("partial");
        let _ = std::fs::remove_dir_all(&partial);
        at(&target, std::fs::create_dir_all(&target))?;
        // Cargo's own lock keeps other builds out of the folder meanwhile.
        let mut locked = Command::new("flock");
        locked.arg(paths::target().join("release/.cargo-lock"));
        run::run(locked.args(["cp", "-a"]).arg(paths::target().join("release")).arg(&partial))?;
        at(&partial, std::fs::rename(&partial, target.join("release")))?;
    }
    build_in(prefix, &target)
}

fn build_in(prefix: &Prefix, target: &Path) -> Result<PathBuf, Failure> {
    let mut cargo = cargo_build("--lib");
    with_prefix(cargo.arg("--target-dir").arg(target), prefix)?;
    progress::run_cargo("building the plugin", &mut cargo)?;
    let built = paths::output(target).join("release/librmw_shoal.so");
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
    run::run(&mut cargo_build("--bin=shoal"))?;
    Ok(paths::built("release/shoal"))
}

/// Builds the program `shoal-bridge-dds` (release) for this prefix's distribution, and returns its path.
pub fn build_dds_bridge(prefix: &Prefix) -> Result<PathBuf, Failure> {
    let mut cargo = cargo_build("--bin=shoal-bridge-dds");
    with_prefix(&mut cargo, prefix)?;
    run::run(&mut cargo)?;
    Ok(paths::built("release/shoal-bridge-dds"))
}

/// Like [`build_dds_bridge`], in the folder that [`build_apart`] has made.
pub fn build_dds_bridge_apart(prefix: &Prefix) -> Result<PathBuf, Failure> {
    let target = paths::target().join(prefix.distro.name());
    let mut cargo = cargo_build("--bin=shoal-bridge-dds");
    with_prefix(cargo.arg("--target-dir").arg(&target), prefix)?;
    run::run(&mut cargo)?;
    Ok(paths::output(&target).join("release/shoal-bridge-dds"))
}

/// Builds the program `shoal-bridge` (release) and returns its path.
pub fn compile_bridge() -> Result<PathBuf, Failure> {
    run::run(run::cargo().args(["build", "--release", "--package", "shoal-bridge", "--bin", "shoal-bridge"]))?;
    Ok(paths::built("release/shoal-bridge"))
}

/// The program `shoal-bridge`, if the tests of the workspace have built it.
pub fn bridge_of_tests() -> Option<PathBuf> {
    Some(paths::built("debug/shoal-bridge")).filter(|program| program.exists())
}

/// The program `shoal-bridge` that SHOAL_BRIDGE names. Without that variable, builds it (release).
pub fn build_bridge() -> Result<PathBuf, Failure> {
    if let Some(given) = std::env::var_os("SHOAL_BRIDGE") {
        return at(&given, std::fs::canonicalize(&given));
    }
    compile_bridge()
}
