//! `cargo xtask realtime`: runs the program `realtime` of the bench crate on the plugin, and on the other RMWs.

use crate::run::{self, Failure};
use crate::{bench, env, plugin, prefix};
use std::ffi::OsString;
use std::process::Command;

/// Builds the plugin and the program, and runs it. The option `--rmw PATH` replaces the prefix's other RMWs.
pub fn run(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let own = plugin::build(&prefix)?;
    let mut realtime = Command::new(bench::build_programs(&prefix, &["realtime"])?.join("realtime"));
    realtime.envs(env::variables(&prefix, None)).env_remove("LD_PRELOAD").arg("--rmw").arg(own);
    if !options.iter().any(|option| option.to_string_lossy().starts_with("--rmw")) {
        for peer in bench::installed_peers(&prefix) {
            realtime.arg("--rmw").arg(peer);
        }
    }
    run::run_as_is(realtime.args(options))
}
