//! `cargo xtask containers`: runs nodes in containers that share one `/dev/shm`, in bare namespaces and, if it is
//! installed, in Docker.

mod docker;
mod plan;

use crate::cases::Counts;
use crate::run::{self, Failure};
use crate::{machine, paths, plugin, prefix};
use plan::{verdict, Built};
use std::path::PathBuf;

pub use plan::Choice;

/// `cargo xtask containers`.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let bridge = (!choice.one_host && choice.image.is_none()).then(plugin::build_bridge).transpose()?;
    let built = build(bridge)?;
    if let Some(name) = &choice.image {
        return docker::build_image(&built, choice.base.as_deref(), name);
    }
    let mut counts = Counts::default();
    for _ in 0..choice.runs {
        counts += try_everywhere(&built, choice)?;
    }
    counts.close()
}

/// A short run, as part of `cargo xtask test`.
pub fn tests() -> Result<Counts, Failure> {
    let choice = Choice { seconds: 8, runs: 1, nodes: 17, seed: None, base: None, image: None, one_host: false };
    try_everywhere(&build(plugin::bridge_of_tests())?, &choice)
}

fn build(mut bridge: Option<PathBuf>) -> Result<Built, Failure> {
    if let Some(Err(reason)) = bridge.as_ref().map(|_| machine::ensure("ip", &["iproute2"])) {
        println!("the second host is left out: {reason}");
        bridge = None;
    }
    let prefix = prefix::find_or_make(None)?;
    let plugin = plugin::build(&prefix)?;
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "shoal-containers"]);
    plugin::with_prefix(&mut cargo, &prefix)?;
    run::run(&mut cargo)?;
    Ok(Built { prefix, plugin, bridge, programs: [paths::target().join("release/containers"), plugin::build_cli()?] })
}

fn try_everywhere(built: &Built, choice: &Choice) -> Result<Counts, Failure> {
    println!("-- containers made of namespaces");
    let mut counts = verdict(&mut built.storm("namespaces", choice))?;
    println!("-- Docker containers");
    if docker::is_there() {
        counts += docker::storm(built, choice)?;
    } else {
        println!("skipped: Docker does not answer");
        counts.skipped += 1;
    }
    Ok(counts)
}
