//! `cargo xtask hosts`: scenes in which bridges connect several hosts (tests/ros/hosts.py).

use crate::built::Built;
use crate::cases;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, at, Failure};
use crate::{bench, machine, paths, plugin};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Which scenes to run, and which RMW runs on the other host.
#[derive(clap::Args, Default)]
pub struct Choice {
    /// Run only scenes whose name contains one of these words, separated by commas: answers, link-down, killed,
    /// two-bridges, ring, goals, slow-link, slow-history, crowded, robots, discovery, speed, keys, dds (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// Use small sizes, as the tests do
    #[arg(long)]
    short: bool,
    /// PREFIX/lib/librmw_zenoh_cpp.so, to talk with and to compare with (default: rmw_shoal on all hosts)
    #[arg(long, requires = "router")]
    rmw: Option<PathBuf>,
    /// The path of rmw_zenohd, the router for --rmw
    #[arg(long, requires = "rmw")]
    router: Option<PathBuf>,
    /// The RMW of the hosts that run on DDS, such as PREFIX/lib/librmw_cyclonedds_cpp.so (default: Fast DDS)
    #[arg(long)]
    dds_rmw: Option<PathBuf>,
    /// The program ros2, whose output has to be the same on both hosts
    #[arg(long)]
    ros2: Option<PathBuf>,
    /// The program shoal, if it is built already
    #[arg(skip)]
    shoal: Option<PathBuf>,
    /// Sizes of the scenes. `-- --help` lists them
    #[arg(last = true)]
    sizes: Vec<OsString>,
}

/// The time limits of a short and of a full scene. Each wait within a scene has a shorter limit.
const SHORT_LIMIT: Duration = Duration::from_secs(600);
const FULL_LIMIT: Duration = Duration::from_secs(7200);

/// Builds what the scenes need, and runs them. Their logs are in target/hosts.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    if choice.sizes.iter().any(|word| word == "--help" || word == "--list") {
        return run::run_as_is(cases::python(&prefix, None, "hosts.py").args(&choice.sizes));
    }
    install_programs()?;
    // Run one scene at a time, because some scenes measure latency and throughput.
    let bridges = [plugin::build_bridge()?, plugin::build_dds_bridge(&prefix)?];
    let is_chosen = |scene: &str| cases::is_chosen(scene, &choice.only);
    jobs::run_in_turn(scenes(&prefix, &plugin::build(&prefix)?, &bridges, choice, is_chosen)?)?.close()
}

/// `cargo xtask test` leaves out the scenes with these words, because they measure something or need the whole machine.
const NOT_IN_TESTS: &str = "churn,crowded,discovery,slow-link,speed,dds-nodes";

/// The scenes with this word need Kilted or newer, so the stage `kilted` runs them.
const WITH_KEYS: &str = "keys";

/// A short run of the scenes, as a stage of `cargo xtask test`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    install_programs()?;
    // The wheel that the tests build contains this release build, too, so it is compiled only once.
    let (lib, dds_bridge) = (built.plugin()?, built.dds_bridge()?.to_owned());
    let Some(bridge) = built.zenoh_bridge()? else {
        return Ok(vec![Job::skip("hosts", "the program shoal-bridge was not built")]);
    };
    let choice = Choice { short: true, ..Choice::default() };
    let is_chosen = |scene: &str| !cases::is_chosen(scene, NOT_IN_TESTS) && !scene.contains(WITH_KEYS);
    scenes(&built.prefix, lib, &[bridge, dds_bridge], &choice, is_chosen)
}

/// The scenes about topics with keys, on Kilted.
pub fn jobs_with_keys(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    install_programs()?;
    let Some(bridge) = built.zenoh_bridge()? else {
        return Ok(vec![Job::skip("hosts", "the program shoal-bridge was not built")]);
    };
    let bridges = [bridge, built.kilted_dds_bridge()?.to_owned()];
    let choice = Choice { short: true, shoal: Some(built.shoal()?.to_owned()), ..Choice::default() };
    scenes(built.kilted()?, built.kilted_plugin()?, &bridges, &choice, |scene| scene.contains(WITH_KEYS))
}

/// Installs the programs that create networks, and Cyclone DDS. For users other than root, each scene reports why it is
/// skipped.
pub fn install_programs() -> Result<(), Failure> {
    if machine::can_install() {
        machine::ensure("ip", &["iproute2"])?;
        machine::ensure("nft", &["nftables"])?;
        machine::ensure("sysctl", &["procps"])?;
        machine::ensure("/usr/bin/idlc", &["cyclonedds-dev", "cyclonedds-tools"])?;
    }
    Ok(())
}

/// `bridges` are the programs for Zenoh and for DDS.
fn scenes(
    prefix: &Prefix,
    lib: &Path,
    bridges: &[PathBuf; 2],
    choice: &Choice,
    is_chosen: impl Fn(&str) -> bool,
) -> Result<Vec<Job<'static>>, Failure> {
    let logs = paths::target().join("hosts");
    at(&logs, std::fs::create_dir_all(&logs))?;
    let script = || cases::python(prefix, Some(lib), "hosts.py");
    let scenes = run::output(script().arg("--list"))
        .ok_or_else(|| Failure::Advice("cannot list the scenes: `cargo xtask hosts -- --list` says why".into()))?;
    let limit = if choice.short { SHORT_LIMIT } else { FULL_LIMIT };
    let mut jobs = Vec::new();
    for scene in scenes.lines().filter(|scene| is_chosen(scene)) {
        let mut command = script();
        command.args(["--scene", scene, "--bridge"]).arg(&bridges[0]).arg("--logs").arg(logs.join(scene));
        let dds_rmw = choice.dds_rmw.clone().unwrap_or_else(|| prefix.root.join("lib/librmw_fastrtps_cpp.so"));
        command.arg("--dds-bridge").arg(&bridges[1]).arg("--dds-rmw").arg(dds_rmw);
        for (option, path) in [("--rmw", &choice.rmw), ("--router", &choice.router), ("--ros2", &choice.ros2)] {
            if let Some(path) = path {
                command.arg(option).arg(at(path, path.canonicalize())?);
            }
        }
        if scene.contains(WITH_KEYS) {
            command.env("SHOAL_PROGRAM", choice.shoal.clone().map_or_else(plugin::build_cli, Ok)?);
        }
        if scene.ends_with("speed") {
            command.arg("--compare").arg(bench::build(prefix)?);
        }
        command.args(choice.short.then_some("--short")).args(&choice.sizes);
        let (name, log, table) = (format!("hosts {scene}"), format!("{scene}.log"), format!("{scene}/table.txt"));
        let (log, table) = (logs.join(log), logs.join(table));
        jobs.push(Job::new("hosts", move || {
            let counts = run_one(&name, command, limit, &log)?;
            // Only the scenes that measure something write a table.
            print!("{}", std::fs::read_to_string(table).unwrap_or_default());
            Ok(counts)
        }));
    }
    Ok(jobs)
}
