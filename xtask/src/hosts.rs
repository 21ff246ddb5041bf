//! `cargo xtask hosts`: scenes in which bridges connect several hosts (tests/ros/hosts.py).
//!
//! ```sh
//! cargo xtask hosts                                  # all scenes at full size; needs root
//! cargo xtask hosts --short --only killed,ring       # some of them, at small sizes
//! cargo xtask hosts --only answers,discovery,speed --ros2 /opt/ros/jazzy/bin/ros2 \
//!     --rmw /opt/ros/jazzy/lib/librmw_zenoh_cpp.so --router /opt/ros/jazzy/lib/rmw_zenoh_cpp/rmw_zenohd
//! ```
//!
//! A host is a network namespace with its own `/dev/shm` and no route to the outside. Unless `-- --tuned` is given, a
//! preloaded library imitates a stock Linux: default socket buffers, no BBR, and a kernel before 6.15. The task uses
//! the Zenoh bridge in `SHOAL_BRIDGE`, or else a release build.
//!
//! The scenes are in `tests/ros/scenes`, where the docstrings state what has to hold. The scenes whose names begin with
//! `dds` test the DDS bridge. `.ci/full` leaves out the hour-long `churn` and `dds-churn`, and the scenes that measure
//! performance. After a change of a bridge, run the scenes that measure what you have changed.

use crate::built::{Built, Size};
use crate::cases::{self, Case, Suite};
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, Failure, at};
use crate::{bench, env, needs, paths};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// Which scenes to run, and which RMW runs on the other host.
#[derive(clap::Args, Default)]
pub struct Args {
    /// Run only scenes whose name contains one of these words, separated by commas: answers, link-down, killed,
    /// two-bridges, standby, new-address, lost-robot, ring, goals, slow-link, slow-history, crowded, robots, discovery,
    /// speed, networks, keys, dds (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// Use small sizes, as the tests do. Measured figures are then reported, but not judged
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
    /// Sizes of the scenes. `-- --help` lists them
    #[arg(last = true)]
    sizes: Vec<OsString>,
}

/// Builds what the scenes need, and runs them. Their logs are in target/hosts.
pub fn run(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    if args.sizes.iter().any(|word| word == "--help" || word == "--list") {
        return run::run_as_is(env::python(&prefix, None, "run.py").arg("hosts").args(&args.sizes));
    }
    let built = Built::for_suite(Size::Long)?;
    let is_chosen = |scene: &Case| cases::is_chosen(&scene.name, &args.only);
    jobs::run_serially(scenes(&built, &prefix, [built.plugin()?, built.dds_bridge()?], args, is_chosen)?)?.close()
}

/// The scenes with this word need Kilted or newer, so the stage `kilted` runs them.
const WITH_KEYS: &str = "keys";

/// The scenes of the gate: one for each bridge, one for what they keep apart, and one for a bridge that nodes start.
const SAMPLE: [&str; 4] = ["answers", "dds-answers", "limited-nodes", "dds-automatic-rules"];

/// The stage `hosts`. Only a long run has the scenes that measure something or take an hour.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let args = Args { short: !built.is_long(), ..Args::default() };
    let is_chosen = |scene: &Case| match built.plan.size {
        _ if scene.name.contains(WITH_KEYS) => false,
        Size::Sample => SAMPLE.contains(&scene.name.as_str()),
        Size::Short => !scene.is_long,
        Size::Long => true,
    };
    let jobs = scenes(built, &built.prefix, [built.plugin()?, built.dds_bridge()?], &args, is_chosen)?;
    built.check_sample(jobs, &SAMPLE)
}

/// The scenes about topics with keys, on Kilted.
pub fn jobs_with_keys(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let args = Args { short: !built.is_long(), ..Args::default() };
    let programs = [built.kilted_plugin()?, built.kilted_dds_bridge()?];
    scenes(built, built.kilted()?, programs, &args, |scene| scene.name.contains(WITH_KEYS))
}

fn scenes(
    built: &Built,
    prefix: &Prefix,
    [lib, dds_bridge]: [&Path; 2],
    args: &Args,
    is_chosen: impl Fn(&Case) -> bool,
) -> Result<Vec<Job<'static>>, Failure> {
    needs::NETWORKS.install()?;
    let mut suite = Suite::new("hosts", prefix, Some(lib)).long(!args.short);
    let dds_rmw = args.dds_rmw.clone().unwrap_or_else(|| prefix.root.join("lib/librmw_fastrtps_cpp.so"));
    suite.command.env("SHOAL_PROGRAM", built.shoal()?).arg("--bridge").arg(built.zenoh_bridge()?);
    suite.command.arg("--dds-bridge").arg(dds_bridge).arg("--dds-rmw").arg(dds_rmw);
    for (option, path) in [("--rmw", &args.rmw), ("--router", &args.router), ("--ros2", &args.ros2)] {
        if let Some(path) = path {
            suite.command.arg(option).arg(at(path, path.canonicalize())?);
        }
    }
    let mut jobs = Vec::new();
    for scene in suite.cases()?.into_iter().filter(is_chosen) {
        let logs = paths::target().join("hosts").join(&scene.name);
        let mut command = suite.command_for(&scene.name);
        command.arg("--logs").arg(&logs).args(&args.sizes);
        if scene.name.ends_with("speed") {
            command.arg("--compare").arg(built.in_release_folder(|| bench::build(prefix))?);
        }
        let (name, limit) = (format!("hosts {}", scene.name), scene.limit);
        jobs.push(scene.with_cores(Job::new("hosts", move || {
            let counts = run_one(&name, command, limit, &logs.with_extension("log"))?;
            // Only the scenes that measure something write a table.
            print!("{}", std::fs::read_to_string(logs.join("table.txt")).unwrap_or_default());
            Ok(counts)
        })));
    }
    Ok(jobs)
}
