//! The one list of stages. `cargo xtask test` runs it, and so does `.ci/run`.
//!
//! To add a stage, add an entry to [`STAGES`], and a row to the table in CONTRIBUTING.md.

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::Job;
use crate::needs::{
    Need, CHECKED_CRATES, DEBUGGER, DOCKER, KILTED, LINTERS, LOOM, MDBOOK, MUJOCO, NETWORKS, OLDEST_RUST, PACKAGING,
    READERS, RELEASES, RUST_TESTS, SANITIZER, SYSTEMD, VALGRIND, ZENOH,
};
use crate::prefix::Distro;
use crate::run::Failure;
use crate::rust_tests::Crates;
use crate::{
    capi, cases, checks, combinations, containers, demo, hosts, instructions, lint, loom, mixed, oldest_rust, package,
    rust_tests, scale, sim, site, soak, stops, storm, systemd,
};

/// A part of the checks that can be run by its name.
pub struct Stage {
    pub name: &'static str,
    pub set: Set,
    /// What the stage installs and builds, beyond the plugin.
    pub needs: &'static [Need],
    pub work: Work,
}

/// Which flags of `cargo xtask test` run a stage.
#[derive(Copy, Clone, PartialEq, Debug)]
pub enum Set {
    /// Runs without a flag. It needs no root, Docker, git history or Zenoh.
    Default,
    /// `--all`, and at full size `--long`.
    Tests,
    /// `--all`.
    Checks,
    /// `--long`.
    Long,
    /// Runs only if it is named, because it needs more than ROS 2 from PyPI.
    Named,
}

/// What a stage does. The functions of all stages start together, and [`Built`] lets two of them build at a time.
pub enum Work {
    /// A check of the source code, which is complete when the function returns.
    Check(fn(&Built) -> Result<Counts, Failure>),
    /// Installs and builds what the stage needs, and returns its tests.
    Tests(fn(&Built) -> Result<Vec<Job<'_>>, Failure>),
}

const fn check(name: &'static str, needs: &'static [Need], check: fn(&Built) -> Result<Counts, Failure>) -> Stage {
    Stage { name, set: Set::Checks, needs, work: Work::Check(check) }
}

const fn tests(
    name: &'static str,
    set: Set,
    needs: &'static [Need],
    jobs: fn(&Built) -> Result<Vec<Job<'_>>, Failure>,
) -> Stage {
    Stage { name, set, needs, work: Work::Tests(jobs) }
}

/// All stages.
pub const STAGES: &[Stage] = &[
    tests("rust", Set::Default, &[RUST_TESTS], rust),
    tests("cases", Set::Default, &[], cases::jobs),
    tests("capi", Set::Default, &[], c_programs),
    tests("demo", Set::Default, &[], demo::jobs),
    tests("zenoh", Set::Tests, &[ZENOH], |built| rust_tests::jobs(&built.prefix, Crates::Zenoh, built.zenoh_tests()?)),
    tests("interop", Set::Tests, &[ZENOH, READERS], cases::interop_jobs),
    tests("combinations", Set::Tests, &[ZENOH, NETWORKS, READERS], combinations::jobs),
    tests("soak", Set::Tests, &[], soak::jobs),
    tests("hosts", Set::Tests, &[ZENOH, NETWORKS], hosts::jobs),
    tests("systemd", Set::Tests, &[ZENOH, SYSTEMD], systemd::jobs),
    tests("sim", Set::Tests, &[RUST_TESTS, DEBUGGER, MUJOCO], sim::jobs),
    tests("storm", Set::Tests, &[RUST_TESTS], storm::jobs),
    tests("stops", Set::Tests, &[], stops::jobs),
    tests("packages", Set::Tests, &[PACKAGING, KILTED], packages),
    tests("scale", Set::Tests, &[RUST_TESTS], scale::jobs),
    tests("mixed", Set::Tests, &[RELEASES, READERS], mixed::jobs),
    tests("kilted", Set::Tests, &[KILTED, ZENOH, NETWORKS], kilted),
    tests("containers", Set::Tests, &[RUST_TESTS, ZENOH, DOCKER], containers::jobs),
    tests("valgrind", Set::Checks, &[VALGRIND], |built| capi::sanitize::jobs(&built.prefix, built.plugin()?, "")),
    tests("instructions", Set::Checks, &[VALGRIND], instructions::jobs),
    tests("site", Set::Checks, &[MDBOOK], site::jobs),
    check("format", &[], |_| checks::format()),
    check("lint", &[LINTERS], |_| lint::run().map(|()| Counts::pass("lint"))),
    check("clippy", &[CHECKED_CRATES], |built| checks::logged("clippy", checks::clippy(&built.prefix)?)),
    check("doc", &[CHECKED_CRATES], |built| checks::documentation(&built.prefix)),
    check("oldest-rust", &[OLDEST_RUST], |built| oldest_rust::check(&built.prefix)),
    check("loom", &[LOOM], |_| loom::run().map(|()| Counts::pass("loom"))),
    tests("asan", Set::Long, &[SANITIZER], capi::sanitize::address_jobs),
    tests("rclcpp", Set::Named, &[READERS], rclcpp),
];

fn rust(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if built.prefix.distro == Distro::Humble {
        return Ok(vec![Job::skip("rust", "some use what Humble lacks: run `cargo test` in a shell without ROS 2")]);
    }
    rust_tests::jobs(&built.prefix, Crates::WithoutZenoh, built.test_programs()?)
}

fn c_programs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if built.prefix.distro == Distro::Humble {
        return Ok(vec![Job::skip("capi", "the programs call functions that Humble lacks")]);
    }
    capi::chosen(&built.prefix, built.plugin()?, "")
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
    let mut jobs = package::jobs(&built.prefix)?;
    if built.prefix.wheels {
        jobs.push(package::wheel::job(&built.prefix, built.kilted()?));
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
    let mut jobs = capi::chosen(kilted, plugin, "")?;
    jobs.extend(cases::chosen(built, kilted, plugin, "smoke,a_filtered_subscription,a_wrong_filter,a_content_filter")?);
    jobs.extend(cases::pairs(&built.prefix, kilted, built.shoal()?)?);
    jobs.extend(hosts::jobs_with_keys(built)?);
    Ok(jobs)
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
