//! Checks that the oldest supported Rust compiles all that users install, except the Zenoh bridge.

use crate::counts::Counts;
use crate::prefix::Prefix;
use crate::run::{self, at, Failure};
use crate::{checks, machine, paths, plugin};
use std::path::{Path, PathBuf};
use std::process::Command;

/// `rust-version` of the workspace.
const VERSION: &str = concat!(env!("CARGO_PKG_RUST_VERSION"), ".0");

/// xtask is among them, because it builds the Debian package.
const PACKAGES: [&str; 4] = ["rmw_shoal", "shoal-cli", "shoal-bridge-dds", "xtask"];

/// Installs that Rust if it is missing, and runs `cargo check` with it. A warning is an error.
pub fn check(prefix: &Prefix) -> Result<Counts, Failure> {
    let home = paths::target().join("oldest-rust");
    let Some(toolchain) = from_rustup().map_or_else(|| from_conda_forge(&home), |found| Ok(Some(found)))? else {
        return Ok(Counts::skip("oldest-rust", &format!("rustup cannot install Rust {VERSION}")));
    };
    let rustc = toolchain.join("bin/rustc");
    let version = run::output(Command::new(&rustc).env_remove("LD_PRELOAD").arg("--version")).unwrap_or_default();
    if !version.starts_with(&format!("rustc {VERSION} ")) {
        return Err(Failure::Advice(format!("{} is not Rust {VERSION}, but '{version}'", rustc.display())));
    }
    let mut cargo = run::cargo_at(toolchain.join("bin/cargo"));
    cargo.env("RUSTC", rustc).env_remove("CARGO").env_remove("RUSTC_BOOTSTRAP").envs(run::UNOPTIMIZED);
    cargo.env("RUSTFLAGS", "-D warnings");
    cargo.args(["check", "--locked", "--target-dir"]).arg(home.join("target"));
    cargo.args(PACKAGES.map(|name| format!("--package={name}")));
    plugin::with_prefix(&mut cargo, prefix)?;
    checks::logged("oldest-rust", cargo)
}

/// The folder of the toolchain, if rustup has it or can install it.
fn from_rustup() -> Option<PathBuf> {
    let rustup = |arguments: &[&str]| run::output(Command::new("rustup").env_remove("LD_PRELOAD").args(arguments));
    let installed = || rustup(&["run", VERSION, "rustc", "--print", "sysroot"]);
    let folder = installed().or_else(|| {
        eprintln!("xtask: rustup toolchain install {VERSION}");
        rustup(&["toolchain", "install", VERSION, "--profile=minimal", "--no-self-update"])?;
        installed()
    });
    folder.map(PathBuf::from)
}

/// The folder of the toolchain from conda-forge, or `None` if the machine has no micromamba.
fn from_conda_forge(home: &Path) -> Result<Option<PathBuf>, Failure> {
    let toolchain = home.join(VERSION);
    // Written last, so that an interrupted installation starts over.
    let stamp = toolchain.join("installed");
    if stamp.exists() {
        return Ok(Some(toolchain));
    }
    if !machine::has("micromamba") {
        return Ok(None);
    }
    let _ = std::fs::remove_dir_all(&toolchain);
    let mut micromamba = Command::new("micromamba");
    micromamba.env_remove("LD_PRELOAD").args(["create", "--quiet", "--yes", "--channel=conda-forge", "--prefix"]);
    run::run(micromamba.arg(&toolchain).arg(format!("rust={VERSION}")))?;
    at(&stamp, std::fs::write(&stamp, ""))?;
    Ok(Some(toolchain))
}
