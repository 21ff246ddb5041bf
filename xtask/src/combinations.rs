//! `cargo xtask combinations`: checks that every message arrives or is counted, in generated combinations of sources,
//! readers, QoS and trouble (tests/ros/combine.py).

use crate::built::Built;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{self, at, Failure};
use crate::{cases, hosts, paths};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The time limit for all pairs of choices. Each wait within a combination has a shorter limit.
const LIMIT: Duration = Duration::from_secs(1800);

/// Which combinations to run, and on which build.
#[derive(clap::Args)]
pub struct Choice {
    /// Test the plugin and the programs in this folder, such as target/release of another checkout. Name it first
    #[arg(long)]
    programs: Option<PathBuf>,
    /// Options of the generator, such as --count 100, --seed 7 or --only source=dds. `-- --help` lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<OsString>,
}

/// The build that is tested.
struct Programs {
    plugin: PathBuf,
    shoal: PathBuf,
    zenoh_bridge: PathBuf,
    dds_bridge: PathBuf,
}

impl Programs {
    fn in_folder(folder: &Path) -> Result<Programs, Failure> {
        let find = |name: &str| at(folder.join(name), folder.join(name).canonicalize());
        Ok(Programs {
            plugin: find("librmw_shoal.so")?,
            shoal: find("shoal")?,
            zenoh_bridge: find("shoal-bridge")?,
            dds_bridge: find("shoal-bridge-dds")?,
        })
    }

    /// Returns `None` if the Zenoh bridge is not built.
    fn of_work_tree(built: &Built) -> Result<Option<Programs>, Failure> {
        let plugin = built.plugin()?.to_owned();
        let shoal = built.shoal()?.to_owned();
        let dds_bridge = built.dds_bridge()?.to_owned();
        Ok(built.zenoh_bridge()?.map(|zenoh_bridge| Programs { plugin, shoal, zenoh_bridge, dds_bridge }))
    }

    fn generator(&self, prefix: &Prefix) -> Result<Command, Failure> {
        hosts::install_programs()?;
        let mut command = cases::python(prefix, Some(&self.plugin), "combine.py");
        command.arg("--shoal").arg(&self.shoal);
        command.arg("--bridge").arg(&self.zenoh_bridge);
        command.arg("--dds-bridge").arg(&self.dds_bridge);
        command.arg("--readers").arg(cases::readers()?);
        command.arg("--logs").arg(paths::target().join("combinations"));
        Ok(command)
    }
}

const NO_BRIDGE: &str = "the program shoal-bridge was not built";

/// Runs the generator in the foreground.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let built = Built::set_up(false)?;
    let programs = match &choice.programs {
        Some(folder) => Programs::in_folder(folder)?,
        None => Programs::of_work_tree(&built)?.ok_or_else(|| Failure::Advice(NO_BRIDGE.into()))?,
    };
    run::run_as_is(programs.generator(&built.prefix)?.args(&choice.options))
}

/// Every pair of choices, as a stage of `cargo xtask test`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let Some(programs) = Programs::of_work_tree(built)? else {
        return Ok(vec![Job::skip("combinations", NO_BRIDGE)]);
    };
    let mut generator = programs.generator(&built.prefix)?;
    // The other stages run at the same time.
    generator.arg("--jobs=3");
    let log = paths::target().join("combinations.log");
    Ok(vec![Job::new("combinations", move || run_one("combinations", generator, LIMIT, &log))])
}
