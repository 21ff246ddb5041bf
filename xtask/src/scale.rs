//! `cargo xtask scale`: runs the program `scale` of the bench crate on the plugin.

use crate::built::Built;
use crate::capi::Domain;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, Failure};
use crate::{bench, env, paths, plugin};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const WORKLOADS: [&str; 6] = ["ring", "star", "latched", "churn", "storm", "mixed"];

/// The options of each workload in the tests, and in a long run.
const FEW: &str = "--nodes 8 --client native,rclpy --events 3 --rate 2 --seconds 2 --idle 0 --strict";
const MANY: &str = "--events 3 --strict";
const TIMEOUT: Duration = Duration::from_mins(30);

/// Builds the programs and the plugin, and measures the plugin first. The option `--rmw PATH` adds another RMW.
pub fn run(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let (lib, domain) = (plugin::build(&prefix)?, Domain::new());
    let mut scale = command(&prefix, &lib, &build(&prefix)?, &paths::target().join("scale"));
    run::run_as_is(scale.env("SHOAL_DIR", domain.path()).args(options))
}

/// A job for each workload. A workload fails if a node misses something.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let programs =
        if built.is_long() { built.in_release_folder(|| build(&built.prefix))? } else { built.debug_programs()? };
    let sizes = if built.is_long() { MANY } else { FEW };
    let mut jobs = Vec::new();
    for workload in WORKLOADS {
        let out = paths::target().join("scale").join(workload);
        let mut scale = command(&built.prefix, built.plugin()?, &programs, &out);
        let job = Job::new("scale", move || {
            let domain = Domain::new();
            scale.env("SHOAL_DIR", domain.path()).args(sizes.split(' ')).args(["--workload", workload]);
            run_one(&format!("scale {workload}"), scale, TIMEOUT, &out.with_extension("log"))
        });
        jobs.push(if built.is_long() { job.alone() } else { job });
    }
    Ok(jobs)
}

fn command(prefix: &Prefix, lib: &Path, programs: &Path, out: &Path) -> Command {
    let mut scale = Command::new(programs.join("scale"));
    scale.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD").env_remove("SHOAL_GROUP");
    scale.arg("--python").arg(prefix.python()).arg("--rmw").arg(lib).arg("--out").arg(out);
    scale
}

/// Builds `scale` and its nodes, and returns their folder.
fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    bench::build_programs(prefix, &["load_node", "scale"])
}
