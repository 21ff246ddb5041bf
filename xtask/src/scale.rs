//! `cargo xtask scale`: runs the program `scale` of the bench crate on the plugin.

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

/// The options of each workload in the tests.
const FEW: &str = "--nodes 8 --client native,rclpy --events 3 --rate 2 --seconds 2 --idle 0 --strict";
const LIMIT: Duration = Duration::from_secs(600);

/// Builds the programs and the plugin, and measures the plugin first. The option `--rmw PATH` adds another RMW.
pub fn run(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let (lib, domain) = (plugin::build(&prefix)?, Domain::new());
    let mut scale = command(&prefix, &lib, &build(&prefix)?, &paths::target().join("scale"));
    run::run_as_is(scale.env("SHOAL_DIR", domain.path()).args(options))
}

/// Every workload with a few nodes of each kind. A workload fails if a node misses something. `programs` is the folder
/// of the bench crate's programs.
pub fn jobs(prefix: &Prefix, lib: &Path, programs: &Path) -> [Job<'static>; 6] {
    ["ring", "star", "latched", "churn", "storm", "mixed"].map(|workload| {
        let out = paths::target().join("scale").join(workload);
        let mut scale = command(prefix, lib, programs, &out);
        Job::new("scale", move || {
            let domain = Domain::new();
            scale.env("SHOAL_DIR", domain.path()).args(FEW.split(' ')).args(["--workload", workload]);
            run_one(&format!("scale {workload}"), scale, LIMIT, &out.with_extension("log"))
        })
    })
}

fn command(prefix: &Prefix, lib: &Path, programs: &Path, out: &Path) -> Command {
    let mut scale = Command::new(programs.join("scale"));
    scale.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD").env_remove("SHOAL_GROUP");
    scale.arg("--python").arg(prefix.python()).arg("--rmw").arg(lib).arg("--out").arg(out);
    scale
}

/// Builds `scale` and its nodes, and returns their folder.
pub fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    bench::build_programs(prefix, &["load_node", "scale"])
}
