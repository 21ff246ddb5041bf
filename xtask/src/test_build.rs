//! The build in target/debug, which has the Rust tests and unoptimized programs.

use crate::prefix::Prefix;
use crate::run::{self, Failure};
use crate::{plugin, progress};
use std::process::{Command, Stdio};

/// The features for a `cargo test` of the workspace with crash points. It also builds the storm.
pub const FEATURES: &str = "shoal-shm/crash-steps,shoal-rmw/crash-steps,shoal-tests/crash-steps";

/// A package that the default stages leave out.
pub struct Extra {
    pub package: &'static str,
    pub folder: &'static str,
    /// The stage that runs its tests.
    pub stage: &'static str,
}

/// The Zenoh bridge takes long to compile, and users do not install the tools.
pub const EXTRAS: [Extra; 7] = [
    Extra { package: "shoal-bridge", folder: "tools/bridges/zenoh", stage: "zenoh" },
    Extra { package: "shoal-bridge-feed", folder: "tools/bridges/feed", stage: "zenoh" },
    Extra { package: "shoal-bench", folder: "bench", stage: "tools" },
    Extra { package: "shoal-bench-harness", folder: "bench/harness", stage: "tools" },
    Extra { package: "shoal-bench-native", folder: "bench/native", stage: "tools" },
    Extra { package: "shoal-containers", folder: "docker", stage: "tools" },
    Extra { package: "xtask", folder: "xtask", stage: "tools" },
];

/// The packages of the build. Cargo selects the features of all crates from them. So all commands of a run name the
/// same packages, and no crate is compiled twice.
#[derive(Copy, Clone, PartialEq, Debug)]
pub enum Packages {
    WithoutExtras,
    All,
}

impl Packages {
    /// A command of cargo for these packages.
    pub fn cargo(self, words: &[&str], prefix: &Prefix) -> Result<Command, Failure> {
        let mut cargo = run::cargo();
        cargo.args(words).args(["--workspace", "--features", FEATURES]).stdin(Stdio::null());
        if self == Packages::WithoutExtras {
            cargo.args(EXTRAS.map(|extra| format!("--exclude={}", extra.package)));
        }
        with_ros(&mut cargo, prefix)?;
        Ok(cargo)
    }

    /// The programs that the stages start.
    pub fn programs(self) -> Vec<&'static str> {
        let mut programs = vec!["shoal", "storm", "relay", "work"];
        if self == Packages::All {
            programs.extend(["shoal-bridge", "shoal-bridge-dds", "containers", "scale", "load_node"]);
        }
        programs
    }

    /// Builds the programs without the tests, which not every stage needs.
    pub fn build_programs(self, prefix: &Prefix) -> Result<(), Failure> {
        // With `--examples`, cargo selects the same features as for the tests.
        let mut cargo = self.cargo(&["build", "--examples"], prefix)?;
        cargo.args(self.programs().iter().map(|name| format!("--bin={name}")));
        progress::run_cargo("building the programs", &mut cargo).map(drop)
    }
}

/// Some tests compare with the installed message definitions, which they find as in a shell with a sourced ROS 2.
pub fn with_ros(command: &mut Command, prefix: &Prefix) -> Result<(), Failure> {
    if prefix.wheels {
        command.env("AMENT_PREFIX_PATH", &prefix.root);
    }
    plugin::with_prefix(command, prefix)
}
