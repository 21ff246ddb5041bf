//! `cargo xtask probes`: runs black-box programs that are kept outside of this work tree.

use crate::prefix::{self, Distro};
use crate::run::{self, Failure};
use crate::{paths, plugin};
use std::path::PathBuf;
use std::process::Command;

/// Which probes to run, and where they are.
#[derive(clap::Args)]
pub struct Args {
    /// Run only the probes with these numbers, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
    /// A factor for the number of rounds
    #[arg(long, default_value = "1.0")]
    scale: String,
    /// The folder of the probes. Their program run.py gets the ROS 2 prefix and the plugin
    #[arg(long, default_value = "../shared/probes")]
    dir: PathBuf,
}

pub fn run(args: &Args) -> Result<(), Failure> {
    let script = paths::workspace().join(&args.dir).join("run.py");
    if !script.exists() {
        let missing = script.display();
        return Err(Failure::Advice(format!(
            "{missing} does not exist: name the folder of the probes with --dir, or run this project's own cases with \
             `cargo xtask cases`"
        )));
    }
    let prefix = prefix::find_or_make(args.distro)?;
    let lib = plugin::build(&prefix)?;
    let mut python = Command::new("python3");
    python.env_remove("LD_PRELOAD").env("ROS_DISTRO", prefix.distro.name()).env("LD_LIBRARY_PATH", "");
    python.arg(script).arg("--ros").arg(&prefix.root).arg("--rmw").arg(lib);
    run::run_as_is(python.args(["--scale", &args.scale, "--only", &args.only]))
}
