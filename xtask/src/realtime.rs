//! `cargo xtask realtime`: runs the program `realtime` of the bench crate on the plugin, and on Fast DDS.

use crate::run::{self, Failure};
use crate::{env, paths, plugin, prefix};
use std::ffi::OsString;
use std::process::Command;

/// Builds the plugin and the program, and runs it. The option `--rmw PATH` names another RMW in place of Fast DDS.
pub fn run(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let own = plugin::build(&prefix)?;
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--package", "shoal-bench", "--bin", "realtime"]);
    plugin::with_prefix(&mut cargo, &prefix)?;
    run::run(&mut cargo)?;
    let mut realtime = Command::new(paths::built("release/realtime"));
    realtime.envs(env::variables(&prefix, None)).env_remove("LD_PRELOAD").arg("--rmw").arg(own);
    let fast_dds = prefix.root.join("lib/librmw_fastrtps_cpp.so");
    if fast_dds.exists() && !options.iter().any(|option| option.to_string_lossy().starts_with("--rmw")) {
        realtime.arg("--rmw").arg(fast_dds);
    }
    run::run_as_is(realtime.args(options))
}
