//! The one list of stages. `cargo xtask test` runs it, and so do `.ci/run` and `.ci/full`.
//!
//! To add a stage, add an entry to [`STAGES`], and a row to the table in CONTRIBUTING.md.

use crate::built::Built;
use crate::counts::Counts;
use crate::desktop::User;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::needs::{
    ALL_CRATES, CHECKED_CRATES, DEBIAN, DEBUGGER, DESKTOP, DOCKER, KILTED, LINTERS, LINTERS_RUST, LOOM, MDBOOK, MUJOCO,
    NETWORKS, Need, OPTIMIZED, PACKAGING, QEMU, READERS, RUST_TESTS, SANITIZER, SYSTEMD, VALGRIND,
};
use crate::prefix::Distro;
use crate::run::Failure;
use crate::{
    capi, cases, checks, combinations, containers, hosts, instructions, lint, loom, package, paths, rust_tests, scale,
    sim, storm, suites, vm,
};
use std::process::Command;
use std::time::Duration;

/// A part of the checks that can be run by its name.
pub struct Stage {
    pub name: &'static str,
    pub set: Set,
    /// Whether `--gate` leaves the stage out, because it tests a whole system or has a long build of its own.
    pub is_full_only: bool,
    /// What the stage installs and builds, beyond the plugin.
    pub needs: &'static [Need],
    pub work: Work,
}

impl Stage {
    const fn full_only(self) -> Stage {
        Stage { is_full_only: true, ..self }
    }
}

/// Which flags of `cargo xtask test` run a stage.
#[derive(Copy, Clone, PartialEq, Debug)]
pub enum Set {
    /// Runs without a flag. It needs no root, Docker or Zenoh.
    Default,
    /// `--gate` and `--all`, and at full size `--long`.
    Tests,
    /// `--gate` and `--all`.
    Checks,
    /// `--long`.
    Long,
    /// Runs only if it is named, because it needs more than ROS 2 from PyPI, or emulates a whole machine.
    Named,
}

/// What a stage does. The functions of all stages start together, and [`Built`] lets two of them build at a time.
pub enum Work {
    /// A check that compiles the source code. It runs between the other builds and the tests.
    Check(fn(&Built) -> Result<Counts, Failure>),
    /// Installs and builds what the stage needs, and returns its tests.
    Tests(fn(&Built) -> Result<Vec<Job<'_>>, Failure>),
}

const fn check(name: &'static str, needs: &'static [Need], check: fn(&Built) -> Result<Counts, Failure>) -> Stage {
    Stage { name, set: Set::Checks, is_full_only: false, needs, work: Work::Check(check) }
}

const fn tests(
    name: &'static str,
    set: Set,
    needs: &'static [Need],
    jobs: fn(&Built) -> Result<Vec<Job<'_>>, Failure>,
) -> Stage {
    Stage { name, set, is_full_only: false, needs, work: Work::Tests(jobs) }
}

/// All stages.
pub const STAGES: &[Stage] = &[
    tests("rust", Set::Default, &[RUST_TESTS], rust),
    tests("cases", Set::Default, &[], cases::jobs),
    tests("capi", Set::Default, &[], c_programs),
    tests("demo", Set::Default, &[], suites::demo_jobs),
    tests("desktop", Set::Checks, &[SYSTEMD, DESKTOP], cases::desktop_jobs),
    tests("zenoh", Set::Tests, &[RUST_TESTS, ALL_CRATES], |built| extra_rust(built, "zenoh")),
    tests("tools", Set::Tests, &[RUST_TESTS, ALL_CRATES], |built| extra_rust(built, "tools")),
    tests("interop", Set::Tests, &[ALL_CRATES, READERS], cases::interop_jobs),
    tests("combinations", Set::Tests, &[ALL_CRATES, NETWORKS, READERS], combinations::jobs),
    tests("soak", Set::Tests, &[], suites::soak_jobs).full_only(),
    tests("hosts", Set::Tests, &[ALL_CRATES, NETWORKS], hosts::jobs),
    tests("systemd", Set::Tests, &[ALL_CRATES, SYSTEMD], suites::systemd_jobs).full_only(),
    tests("sim", Set::Tests, &[RUST_TESTS, DEBUGGER, MUJOCO], sim::jobs),
    tests("storm", Set::Tests, &[RUST_TESTS], storm::jobs),
    tests("stops", Set::Tests, &[], suites::stops_jobs),
    tests("packages", Set::Tests, &[PACKAGING, KILTED, OPTIMIZED, ALL_CRATES], packages).full_only(),
    tests("scale", Set::Tests, &[RUST_TESTS, ALL_CRATES], scale::jobs).full_only(),
    tests("kilted", Set::Tests, &[KILTED, OPTIMIZED, ALL_CRATES, NETWORKS], kilted).full_only(),
    tests("containers", Set::Tests, &[RUST_TESTS, ALL_CRATES, DOCKER], containers::jobs),
    tests("valgrind", Set::Checks, &[VALGRIND], valgrind),
    tests("instructions", Set::Checks, &[VALGRIND], instructions::jobs),
    tests("site", Set::Checks, &[MDBOOK], checks::site),
    tests("format", Set::Checks, &[LINTERS_RUST], |_| Ok(vec![Job::new("format", checks::format)])),
    tests("lint", Set::Checks, &[LINTERS], |_| Ok(vec![Job::new("lint", lint::count)])),
    tests("fresh", Set::Checks, &[DEBIAN], fresh).full_only(),
    check("loom", &[LOOM], |_| loom::run().map(|()| Counts::pass("loom"))),
    check("clippy", &[LINTERS_RUST, CHECKED_CRATES], |built| checks::logged("clippy", checks::clippy(&built.prefix)?)),
    check("doc", &[LINTERS_RUST, CHECKED_CRATES], |built| checks::documentation(&built.prefix)),
    tests("asan", Set::Long, &[SANITIZER], capi::sanitize::address_jobs),
    tests("vm", Set::Named, &[SYSTEMD, QEMU, READERS], vm::jobs),
    tests("rclcpp", Set::Named, &[READERS], rclcpp),
];

fn rust(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if built.prefix.distro == Distro::Humble {
        return Ok(vec![Job::skip("rust", "some use what Humble lacks: run `cargo test` in a shell without ROS 2")]);
    }
    let mut jobs = rust_tests::jobs(&built.prefix, rust_tests::DEFAULT_STAGE, built.test_programs()?, &built.user()?)?;
    // The examples run with the builds, because compiling them takes most of their time.
    let examples = built.in_turn(|| rust_tests::run_examples(&built.prefix, built.plan.packages))?;
    jobs.push(Job::new("rust", || Ok(examples)).cores(0.0));
    Ok(jobs)
}

fn extra_rust<'a>(built: &'a Built, stage: &'static str) -> Result<Vec<Job<'a>>, Failure> {
    rust_tests::jobs(&built.prefix, stage, built.test_programs()?, &User::default())
}

fn valgrind(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let only = if built.is_sample() { "take,loans,services" } else { "" };
    capi::sanitize::jobs(&built.prefix, built.plugin()?, only)
}

fn c_programs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if built.prefix.distro == Distro::Humble {
        return Ok(vec![Job::skip("capi", "the programs call functions that Humble lacks")]);
    }
    capi::chosen(&built.prefix, built.plugin()?, "", &built.user()?)
}

/// The cases that need packages which no wheel has.
fn rclcpp(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    cases::chosen(built, &built.prefix, built.plugin()?, cases::WITH_RCLCPP)
}

fn packages(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    // The packages contain these programs, so the jobs have nothing left to compile.
    built.plugin()?;
    built.shoal()?;
    built.dds_bridge()?;
    let mut jobs = package::jobs(&built.prefix, built.zenoh_bridge()?)?;
    if built.prefix.wheels {
        jobs.push(package::wheel::job(&built.prefix, built.kilted()?, built.zenoh_bridge()?));
    }
    Ok(jobs)
}

/// The C and C++ programs on Kilted, the smoke cases, the cases of content filters, which Jazzy's rclpy lacks, a
/// plugin that is loaded by the wrong distribution, nodes of Jazzy and Kilted in one domain, and topics with keys.
fn kilted(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if !built.prefix.wheels {
        return Ok(vec![Job::skip("kilted", "a ROS 2 is sourced, so only that distribution is tested")]);
    }
    let (kilted, plugin) = (built.kilted()?, built.kilted_plugin()?);
    let mut jobs = capi::chosen(kilted, plugin, "", &User::default())?;
    jobs.extend(cases::chosen(built, kilted, plugin, "smoke,a_filtered_subscription,a_wrong_filter,a_content_filter")?);
    jobs.extend(cases::pairs(&built.prefix, kilted, built.shoal()?)?);
    jobs.extend(hosts::jobs_with_keys(built)?);
    Ok(jobs)
}

const FRESH_TIMEOUT: Duration = Duration::from_hours(1);

/// Runs the README's commands as an ordinary user of a new Debian 13. The job builds everything itself.
fn fresh(_: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let folder = paths::target().join("fresh");
    let mut script = Command::new(paths::workspace().join("tests/packages/fresh_debian.sh"));
    script.env_remove("LD_PRELOAD").args(["trixie", "user"]).arg(&folder);
    Ok(vec![Job::new("fresh", move || run_one("fresh", script, FRESH_TIMEOUT, &folder.with_extension("log"))).alone()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guide_for_contributors_describes_each_stage() {
        for stage in STAGES {
            let name = format!("\n| `{}` | ", stage.name);
            assert!(include_str!("../../CONTRIBUTING.md").contains(&name), "CONTRIBUTING.md has no row{name}");
        }
    }
}
