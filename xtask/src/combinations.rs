//! `cargo xtask combinations`: checks that every message arrives or is counted, in generated combinations of sources,
//! readers, QoS and trouble (tests/ros/combine.py). With `--compare`, it runs generated programs on Fast DDS and on the
//! plugin, and compares what they see.
//!
//! Faults hide where two features meet. Each loss has to be counted, and logged with a cause that is possible in its
//! combination. The logs of a failure stay in `target/combinations`. In `tests/ros/combinations`, `model.py` derives
//! what has to happen to each message. To add a feature, add a value to `CHOICES` in `choices.py`, and a class to
//! `sources.py` or `readers.py`.
//!
//! # Comparison with Fast DDS
//! ROS programs were written against Fast DDS, not against a specification. The comparison needs root and Jazzy. Its
//! programs cover QoS, filters, events and the graph, but not services, loans, callbacks, large messages or killed
//! processes.
//!
//! If a program finds a difference, fix the plugin, or add a row to the differences in `docs/start/coming-from-dds.md`
//! and a rule to `listed.py` in `tests/ros/combinations/comparison`. To compare another call, add a verb to
//! `interpreter.cpp` in that folder, and make `programs.py` generate the verb.

use crate::built::{Built, Size};
use crate::cases::{self, Suite};
use crate::jobs::Job;
use crate::run::{self, Failure, at};
use crate::{needs, paths};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// Which combinations to run, and on which build.
#[derive(clap::Args)]
pub struct Args {
    /// Test the plugin and the programs in this folder, such as target/release of another checkout. Name it first
    #[arg(long)]
    programs: Option<PathBuf>,
    /// Run generated programs on Fast DDS and on the plugin, and report the differences. Name it before the options
    #[arg(long)]
    compare: bool,
    /// Options of the generator, such as --count 100, --seed 7 or --only source=dds. `-- --help` lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<OsString>,
}

/// Runs the generator in the foreground.
pub fn run(args: &Args) -> Result<(), Failure> {
    let (built, folder) = (Built::for_suite(Size::Short)?, args.programs.as_deref());
    if args.compare {
        return run::run_as_is(comparison(&built, folder)?.command_for("comparison").args(&args.options));
    }
    let mut suite = suite(&built, folder)?;
    suite.command.args(&args.options);
    suite.run()
}

/// Every pair of choices, and a sample of the comparison. A long run adds random combinations and programs.
/// The gate leaves out the comparison, because that gives Fast DDS fixed times to react.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut suite = suite(built, None)?.long(built.is_long());
    if built.is_sample() {
        suite.command.arg("--sample");
        return suite.jobs("combinations");
    }
    let mut jobs = comparison(built, None)?.long(built.is_long()).jobs("comparison")?;
    jobs.extend(suite.jobs("combinations")?);
    Ok(jobs)
}

/// The suite for the comparison, which needs only the plugin.
fn comparison(built: &Built, folder: Option<&Path>) -> Result<Suite, Failure> {
    needs::NETWORKS.install()?;
    let plugin = match folder {
        Some(folder) => find(folder, "librmw_shoal.so")?,
        None => built.plugin()?.into(),
    };
    Ok(Suite::new("combinations", &built.prefix, Some(&plugin)))
}

fn find(folder: &Path, name: &str) -> Result<PathBuf, Failure> {
    at(folder.join(name), folder.join(name).canonicalize())
}

/// The suite for the programs in a folder, or else for those of this work tree.
fn suite(built: &Built, folder: Option<&Path>) -> Result<Suite, Failure> {
    needs::NETWORKS.install()?;
    let [plugin, shoal, dds_bridge, zenoh_bridge] = match folder {
        Some(folder) => {
            let find = |name| find(folder, name);
            [find("librmw_shoal.so")?, find("shoal")?, find("shoal-bridge-dds")?, find("shoal-bridge")?]
        }
        None => [built.plugin()?.into(), built.shoal()?.into(), built.dds_bridge()?.into(), built.zenoh_bridge()?],
    };
    let mut suite = Suite::new("combinations", &built.prefix, Some(&plugin));
    suite.command.arg("--shoal").arg(shoal).arg("--bridge").arg(zenoh_bridge).arg("--dds-bridge").arg(dds_bridge);
    suite.command.arg("--readers").arg(cases::readers()?).arg("--logs").arg(paths::target().join("combinations"));
    Ok(suite)
}
