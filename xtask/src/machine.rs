//! Checks which programs the machine has. As root, installs missing ones with apt.

use crate::run::{self, Failure};
use parking_lot::Mutex;
use std::process::{Command, Stdio};

/// Held while apt runs, because only one apt can run at a time.
static APT: Mutex<()> = Mutex::new(());

/// Whether `program` can be started.
pub fn has(program: &str) -> bool {
    Command::new(program)
        .arg("--version")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok()
}

/// Whether this process can install packages.
pub fn can_install() -> bool {
    nix::unistd::geteuid().is_root() && has("apt-get")
}

/// Installs Debian packages. Updates the package lists only if the first attempt fails.
pub fn install(packages: &[&str]) -> Result<(), Failure> {
    let _apt = APT.lock();
    eprintln!("xtask: apt-get install {}", packages.join(" "));
    if run::run(apt().args(["install", "-y", "--no-install-recommends"]).args(packages)).is_ok() {
        return Ok(());
    }
    run::run(apt().arg("update"))?;
    run::run(apt().args(["install", "-y", "--no-install-recommends"]).args(packages))
}

fn apt() -> Command {
    let mut c = Command::new("apt-get");
    c.arg("-q").env("DEBIAN_FRONTEND", "noninteractive").env_remove("LD_PRELOAD");
    c
}

/// Makes sure that `program` is available: installs its Debian packages, or returns an error that explains how to
/// install them.
pub fn ensure(program: &str, packages: &[&str]) -> Result<(), Failure> {
    if has(program) || (can_install() && install(packages).is_ok() && has(program)) {
        return Ok(());
    }
    Err(Failure::Advice(format!("{program} is missing: install it (apt-get install {})", packages.join(" "))))
}

/// Makes sure that the C and C++ compilers are available: installs them, or returns an error that explains how to
/// install them.
pub fn ensure_compilers() -> Result<(), Failure> {
    if has("gcc") && has("g++") {
        return Ok(());
    }
    if can_install() {
        install(&["gcc", "g++", "libc6-dev"])?;
        if has("gcc") && has("g++") {
            return Ok(());
        }
    }
    Err(Failure::Advice(
        "gcc and g++ are needed to build the plugin: install them (Debian, Ubuntu: apt-get install gcc g++)".into(),
    ))
}
