//! The one list of stages. `cargo xtask test` runs it, and so does `.ci/run`.
//!
//! To add a stage, add an entry to [`STAGES`], and a row to the table in CONTRIBUTING.md.

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::Job;
use crate::run::Failure;
use crate::{
    capi, cases, checks, combinations, containers, demo, hosts, instructions, lint, loom, mixed, oldest_rust, package,
    rust_tests, scale, sim, site, soak, stops, storm, systemd,
};

/// A part of the checks that can be run by its name.
pub struct Stage {
    pub name: &'static str,
    /// The smallest set that has the stage.
    pub set: Set,
    pub work: Work,
}

/// Each set has the stages of the sets before it.
#[derive(Copy, Clone, PartialEq, PartialOrd, Debug)]
pub enum Set {
    /// `cargo xtask test --quick`.
    Quick,
    /// `cargo xtask test`.
    Tests,
    /// `cargo xtask test --all`, and `.ci/run`.
    All,
    /// Runs only if it is named, because it needs more than ROS 2 from PyPI.
    Named,
}

/// What a stage does. The functions of all stages start together, and [`Built`] lets two of them build at a time.
pub enum Work {
    /// A check of the source code, which is complete when the function returns.
    Check(fn(&Built) -> Result<Counts, Failure>),
    /// Installs and builds what the stage needs, and returns its tests. They start when all stages are built.
    Tests(fn(&Built) -> Result<Vec<Job<'_>>, Failure>),
}

const fn check(name: &'static str, check: fn(&Built) -> Result<Counts, Failure>) -> Stage {
    Stage { name, set: Set::All, work: Work::Check(check) }
}

const fn tests(name: &'static str, set: Set, jobs: fn(&Built) -> Result<Vec<Job<'_>>, Failure>) -> Stage {
    Stage { name, set, work: Work::Tests(jobs) }
}

/// Tests start in this order. The longest ones come first, so that none of them runs alone at the end.
pub const STAGES: &[Stage] = &[
    check("format", |_| checks::format()),
    check("lint", |_| lint::run().map(|()| Counts::pass("lint"))),
    check("clippy", |built| checks::logged("clippy", checks::clippy(&built.prefix)?)),
    check("doc", |built| checks::documentation(&built.prefix)),
    check("oldest-rust", |built| oldest_rust::check(&built.prefix)),
    check("loom", |_| loom::run().map(|()| Counts::pass("loom"))),
    tests("combinations", Set::Tests, combinations::jobs),
    tests("soak", Set::Tests, |built| Ok(vec![soak::job(&built.prefix, built.plugin()?)?])),
    tests("hosts", Set::Tests, hosts::jobs),
    tests("systemd", Set::Tests, systemd::jobs),
    tests("sim", Set::Tests, sim::jobs),
    tests("storm", Set::Tests, |built| built.test_programs().map(|_| vec![storm::job()])),
    tests("stops", Set::Tests, |built| Ok(vec![stops::job(&built.prefix, built.plugin()?)?])),
    tests("packages", Set::Tests, packages),
    tests("scale", Set::Tests, |built| Ok(scale::jobs(&built.prefix, built.plugin()?, &built.bench()?).into())),
    tests("rust", Set::Quick, |built| rust_tests::jobs(&built.prefix, built.test_programs()?)),
    tests("mixed", Set::Tests, |built| built.in_turn(|| mixed::jobs(&built.prefix))),
    tests("cases", Set::Quick, all_cases),
    tests("valgrind", Set::All, |built| capi::sanitize::jobs(&built.prefix, built.plugin()?, "")),
    tests("instructions", Set::All, instructions::jobs),
    tests("site", Set::All, site::jobs),
    tests("kilted", Set::Tests, kilted),
    tests("capi", Set::Quick, |built| capi::chosen(&built.prefix, built.plugin()?, "")),
    tests("demo", Set::Quick, |built| Ok(vec![demo::job(&built.prefix, built.plugin()?)])),
    // Its 100 nodes come last: beside the storm, they stall for longer than their queues last in 64 MB.
    tests("containers", Set::Tests, containers::jobs),
    tests("rclcpp", Set::Named, rclcpp),
];

/// The stages that `--ros-only` leaves out, because they run programs of the Rust tests.
pub const NEED_RUST_TESTS: [&str; 4] = ["rust", "containers", "sim", "storm"];

fn all_cases(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let programs = (built.plugin()?, built.shoal()?);
    // A case uses the Zenoh bridge if it has been built.
    built.zenoh_bridge()?;
    cases::chosen(&built.prefix, Some(programs), "")
}

/// The cases that need packages which no wheel has.
fn rclcpp(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    cases::chosen(&built.prefix, Some((built.plugin()?, built.shoal()?)), "rclcpp,message_filters")
}

fn packages(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    package::install_programs()?;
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
    jobs.extend(cases::chosen(
        kilted,
        Some((plugin, built.shoal()?)),
        "smoke,a_filtered_subscription,a_wrong_filter,a_content_filter",
    )?);
    jobs.extend(cases::mixed(&built.prefix, kilted));
    jobs.extend(cases::pairs(&built.prefix, kilted, built.shoal()?));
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
