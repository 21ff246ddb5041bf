//! `cargo xtask scale`: runs the program `scale` of the bench crate on the plugin.

use crate::cases::Counts;
use crate::prefix::{self, Prefix};
use crate::run::{self, at, Failure};
use crate::{env, paths, plugin};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds the programs and the plugin, and measures the plugin first. The option `--rmw PATH` adds another RMW.
pub fn run(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let lib = plugin::build(&prefix)?;
    run_on(&prefix, &lib, options)
}

/// Runs every workload with a few nodes of each kind. A workload fails if a node misses something.
pub fn smoke(prefix: &Prefix, lib: &Path) -> Result<Counts, Failure> {
    let mut counts = Counts::default();
    for workload in ["ring", "star", "latched", "churn", "storm", "mixed"] {
        let few = "--nodes 8 --client native,rclpy --events 3 --rate 2 --seconds 2 --idle 0 --strict --workload";
        let options: Vec<OsString> = few.split(' ').chain([workload]).map(OsString::from).collect();
        match run_on(prefix, lib, &options) {
            Ok(()) => counts.passed += 1,
            Err(e) => counts += Counts::failure(format!("scale, {workload}: {e}")),
        }
    }
    Ok(counts)
}

fn run_on(prefix: &Prefix, lib: &Path, options: &[OsString]) -> Result<(), Failure> {
    let programs = build(prefix)?;
    // With a directory of their own, the nodes of this run meet no others.
    let dir = PathBuf::from(format!("/dev/shm/shoal-scale-{}", std::process::id()));
    at(&dir, std::fs::create_dir_all(&dir))?;
    let mut scale = Command::new(programs.join("scale"));
    scale.env("LD_LIBRARY_PATH", prefix.library_path()).env("SHOAL_DIR", &dir).env_remove("SHOAL_GROUP");
    scale.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD");
    scale.arg("--python").arg(prefix.python()).arg("--rmw").arg(lib);
    scale.arg("--out").arg(paths::target().join("scale")).args(options);
    let result = run::run_as_is(&mut scale);
    let _ = std::fs::remove_dir_all(&dir);
    result
}

/// Builds the programs of the bench crate and returns their folder.
pub fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "shoal-bench", "--bins"]);
    plugin::with_prefix(&mut cargo, prefix)?;
    run::run(&mut cargo)?;
    Ok(paths::target().join("release"))
}
