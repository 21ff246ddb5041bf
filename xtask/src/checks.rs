//! `cargo xtask test` and `clippy`.

use crate::cases::{self, Counts};
use crate::counting::counted;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure};
use crate::{capi, containers, hosts, package, plugin, scale, soak, stops, storm};

/// The Rust tests of the workspace, then the C and C++ programs and the ROS 2 client cases on jazzy, then a build, the
/// programs and the smoke cases on kilted. Prints the counts at the end.
pub fn test(ros_only: bool) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let mut counts = Counts::default();
    if !ros_only {
        counts += rust_tests(&prefix)?;
        counts += storm::test()?;
        counts += containers::tests()?;
    }
    let lib = plugin::build(&prefix)?;
    counts += capi::run_all(&prefix, &lib, "")?;
    counts += cases::run_all(&prefix, Some(&lib), "")?;
    counts += hosts::test(&prefix, &lib)?;
    counts += scale::smoke(&prefix, &lib)?;
    counts += stops::test(&prefix, &lib)?;
    counts += soak::test(&prefix, &lib)?;
    counts += package::tests(&prefix)?;
    if prefix.wheels {
        let other = prefix::find_or_make(Some(Distro::Kilted))?;
        // First, while cargo still has the plugin for `prefix`.
        counts += package::wheel::test(&prefix, &other)?;
        println!("-- {}: build, C and C++ programs, smoke", other.distro);
        let lib = plugin::build(&other)?;
        counts += capi::run_all(&other, &lib, "")?;
        counts += cases::run_all(&other, Some(&lib), "smoke")?;
        counts += cases::mixed(&prefix, &other)?;
    }
    counts.close()
}

fn rust_tests(prefix: &Prefix) -> Result<Counts, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["test", "--workspace", "--no-fail-fast", "--features", storm::FEATURES]);
    plugin::with_prefix(&mut cargo, prefix)?;
    counted(&mut cargo)
}

/// Clippy over every target of the workspace, with what the build script of the plugin needs.
pub fn clippy() -> Result<(), Failure> {
    let mut cargo = run::cargo();
    cargo.args(["clippy", "--workspace", "--all-targets"]);
    plugin::with_prefix(&mut cargo, &prefix::find_or_make(None)?)?;
    run::run_as_is(cargo.args(["--", "-D", "warnings"]))
}
