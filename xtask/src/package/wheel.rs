//! The wheels `rmw-shoal` and `rmw-shoal-bridge`, for ROS 2 from PyPI. A `pyproject.toml` lists the files of each.

use super::tools::{Package, WITH_BRIDGE};
use crate::cases::Suite;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::paths::{self, children};
use crate::plugin;
use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// How long installing and using the wheel may take, even on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(4);

/// Builds the wheel with pip, as users do, and returns its path. It replaces earlier builds of the same wheel in `out`.
/// `ready` is a prebuilt bridge to include, whatever `SHOAL_WITH_BRIDGE` is set to.
pub(super) fn build(package: Package, prefix: &Prefix, ready: Option<PathBuf>, out: &Path) -> Result<PathBuf, Failure> {
    let distro = match package {
        Package::Plugin => format!("+{}", prefix.distro),
        Package::Bridge => String::new(),
    };
    let start = format!("{}-{}{distro}-", package.name(), env!("CARGO_PKG_VERSION"));
    let wheels = || children(out, |name| name.starts_with(&start) && name.ends_with(".whl"));
    for old in wheels() {
        at(&old, std::fs::remove_file(&old))?;
    }
    let mut pip = Command::new(prefix.python());
    pip.env_remove("LD_PRELOAD").args(["-m", "pip", "--quiet", "--disable-pip-version-check", "wheel", "--no-deps"]);
    plugin::with_prefix(&mut pip, prefix)?;
    pip.envs(ready.map(|ready| (WITH_BRIDGE, ready)));
    run::run(pip.arg("--wheel-dir").arg(out).arg(package.folder()))?;
    wheels().pop().ok_or_else(|| Failure::Advice(format!("pip has left no wheel in {}", out.display())))
}

/// Installs the wheel of `prefix` and uses it, in a copy of that prefix. Also tries a copy of `other`, which has
/// another distribution.
pub fn job<'a>(prefix: &'a Prefix, other: &'a Prefix, bridge: PathBuf) -> Job<'a> {
    Job::new("packages", || {
        let wheel = build(Package::Plugin, prefix, Some(bridge), &paths::packages())?;
        let mut command = Suite::new("wheel", prefix, None).command_for("wheel");
        command.arg("--wheel").arg(wheel).arg("--prefix").arg(&prefix.root).arg("--other").arg(&other.root);
        run_one("wheel", command, TIMEOUT, &paths::target().join("wheel.log"))
    })
}
