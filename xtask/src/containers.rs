//! `cargo xtask containers`: runs nodes in containers that share one `/dev/shm`, in bare namespaces and, if it is
//! installed, in Docker.
//!
//! `docker/src/main.rs` describes the test. The task removes its own containers, images and volumes. The nodes' records
//! stay in `target/containers`. The image's plugin is built outside of Docker, so the C library of the image has to be
//! at least as new as that of this machine. `SHOAL_BRIDGE` names the bridge's program for the second host. The default
//! is a release build, which takes minutes.

mod docker;
mod plan;

use crate::counts::Counts;
use crate::jobs::{self, Job};
use crate::run::{self, Failure};
use crate::{machine, paths, plugin, prefix};
use plan::Built;
use std::path::PathBuf;

pub use plan::Args;

/// A function that runs one storm with one kind of containers: Docker, or bare namespaces.
type Engine = fn(&Built, &Args) -> Result<Counts, Failure>;

const ENGINES: [Engine; 2] = [in_namespaces, in_docker];

/// `cargo xtask containers`.
pub fn run(args: &Args) -> Result<(), Failure> {
    let bridge = (!args.one_host && args.image.is_none()).then(plugin::build_bridge).transpose()?;
    let built = build(bridge)?;
    if let Some(name) = &args.image {
        return docker::build_image(&built, args.base.as_deref(), name);
    }
    let built = &built;
    let runs = (0..args.runs).flat_map(|_| ENGINES.map(|engine| Job::new("containers", move || engine(built, args))));
    let counts = jobs::run_serially(runs.collect())?;
    counts.close()
}

/// A run with each engine, as a stage of `cargo xtask test`. The gate uses only Docker.
pub fn jobs(all: &crate::built::Built) -> Result<Vec<Job<'_>>, Failure> {
    if docker::is_running() {
        // If this fails, the job tries again and counts the failure.
        let _ = docker::prepare_base(&all.prefix);
    }
    let bridge = with_networks(Some(all.zenoh_bridge()?));
    let program = if all.is_long() {
        all.in_release_folder(|| build_program(&all.prefix))?
    } else {
        all.debug_program("containers")?
    };
    let programs = [program, all.shoal()?.to_owned()];
    let built = Built { prefix: all.prefix.clone(), plugin: all.plugin()?.to_owned(), bridge, programs };
    let seconds = if all.is_long() { 30 } else { 8 };
    let args = Args { seconds, runs: 1, nodes: 17, seed: all.seed(), base: None, image: None, one_host: false };
    let mut jobs = Vec::new();
    if built.bridge.is_none() {
        jobs.push(Job::skip("containers on a second host", "the program ip is missing"));
    }
    jobs.push(
        Job::new("containers", move || {
            let mut counts = in_docker(&built, &args)?;
            if !all.is_sample() {
                counts += in_namespaces(&built, &args)?;
            }
            Ok(counts)
        })
        .alone(),
    );
    Ok(jobs)
}

/// Returns `bridge` if this machine can create the network of a second host, and `None` otherwise.
fn with_networks(bridge: Option<PathBuf>) -> Option<PathBuf> {
    let left_out = |reason: &Failure| println!("the second host is left out: {reason}");
    bridge.filter(|_| machine::ensure("ip", &["iproute2"]).inspect_err(left_out).is_ok())
}

fn build(bridge: Option<PathBuf>) -> Result<Built, Failure> {
    let bridge = with_networks(bridge);
    let prefix = prefix::find_or_make(None)?;
    let plugin = plugin::build(&prefix)?;
    let programs = [build_program(&prefix)?, plugin::build_cli()?];
    Ok(Built { prefix, plugin, bridge, programs })
}

/// Builds the program `containers` (release), and returns its path.
fn build_program(prefix: &prefix::Prefix) -> Result<PathBuf, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "shoal-containers"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    run::run(&mut cargo)?;
    Ok(paths::built("release/containers"))
}

fn in_namespaces(built: &Built, args: &Args) -> Result<Counts, Failure> {
    built.storm("namespaces", args, &[])
}

fn in_docker(built: &Built, args: &Args) -> Result<Counts, Failure> {
    if docker::is_running() {
        docker::storm(built, args)
    } else {
        Ok(Counts::skip("containers in docker", "Docker does not answer"))
    }
}
