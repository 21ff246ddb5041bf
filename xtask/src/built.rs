//! The programs that several stages need. Each is built once, when the first stage asks for it.

use crate::desktop::{Desktop, User};
use crate::prefix::{self, Distro, Prefix};
use crate::run::Failure;
use crate::rust_tests::{self, TestProgram};
use crate::test_build::Packages;
use crate::{interrupt, paths, plugin, toolchain};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// How much of each stage runs.
#[derive(Copy, Clone, PartialEq, Debug)]
pub enum Size {
    /// Like `Short`, but the large stages run only a fixed sample of their tests.
    Sample,
    Short,
    /// The full sizes, with an optimized Zenoh bridge.
    Long,
}

/// What a run builds.
#[derive(Copy, Clone, PartialEq, Debug)]
pub struct Plan {
    pub size: Size,
    pub packages: Packages,
    /// Whether `shoal` and the DDS bridge are release builds. The plugin always is.
    pub is_optimized: bool,
    /// Whether the user of a [`Desktop`] runs the default tests.
    pub has_desktop: bool,
}

/// The ROS 2 of a run of `cargo xtask test`, and the programs that are built for it.
pub struct Built {
    pub prefix: Prefix,
    pub plan: Plan,
    /// Held during each build that uses target/release.
    release_folder: Mutex<()>,
    /// Held during every other build. So two builds run at a time, which bounds their memory.
    other_build: Mutex<()>,
    desktop: Once<Result<Desktop, String>>,
    test_programs: Once<Vec<TestProgram>>,
    debug_programs: Once<()>,
    zenoh_bridge: Once<PathBuf>,
    plugin: Once<PathBuf>,
    shoal: Once<PathBuf>,
    dds_bridge: Once<PathBuf>,
    kilted: Once<Prefix>,
    kilted_plugin: Once<PathBuf>,
    kilted_dds_bridge: Once<PathBuf>,
}

impl Built {
    /// For a command that runs one suite, on optimized programs.
    pub fn for_suite(size: Size) -> Result<Built, Failure> {
        Built::set_up(Plan { size, packages: Packages::All, is_optimized: true, has_desktop: false })
    }

    /// Installs what every build needs.
    pub fn set_up(plan: Plan) -> Result<Built, Failure> {
        let prefix = prefix::find_or_make(None)?;
        toolchain::libclang()?;
        Ok(Built {
            prefix,
            plan,
            release_folder: Mutex::new(()),
            other_build: Mutex::new(()),
            desktop: Once::new(),
            test_programs: Once::new(),
            debug_programs: Once::new(),
            zenoh_bridge: Once::new(),
            plugin: Once::new(),
            shoal: Once::new(),
            dds_bridge: Once::new(),
            kilted: Once::new(),
            kilted_plugin: Once::new(),
            kilted_dds_bridge: Once::new(),
        })
    }

    /// Whether the run uses the full sizes.
    pub fn is_long(&self) -> bool {
        self.plan.size == Size::Long
    }

    /// Whether the large stages run only a sample of their tests.
    pub fn is_sample(&self) -> bool {
        self.plan.size == Size::Sample
    }

    /// The seed of the stress tests and of the rclpy cases. Only the gate has a fixed one.
    pub fn seed(&self) -> Option<u64> {
        self.is_sample().then_some(1)
    }

    /// Fails if the run has a `sample`, but not one job for each name. A renamed test must not drop out of the gate.
    pub fn check_sample<T>(&self, jobs: Vec<T>, sample: &[&str]) -> Result<Vec<T>, Failure> {
        if self.is_sample() && jobs.len() != sample.len() {
            return Err(Failure::Advice(format!(
                "each of {sample:?} has to name one test, but they name {}",
                jobs.len()
            )));
        }
        Ok(jobs)
    }

    /// The desktop, or why this machine cannot boot one.
    pub fn desktop(&self) -> Result<&Result<Desktop, String>, Failure> {
        self.desktop.get(|| Desktop::boot(&self.prefix))
    }

    /// Who runs the default tests.
    pub fn user(&self) -> Result<User, Failure> {
        if !self.plan.has_desktop {
            return Ok(User::default());
        }
        Ok(self.desktop()?.as_ref().map(|desktop| desktop.user.clone()).unwrap_or_default())
    }

    /// The plugin (release).
    pub fn plugin(&self) -> Result<&Path, Failure> {
        self.release(&self.plugin, || plugin::build(&self.prefix))
    }

    /// The program `shoal`.
    pub fn shoal(&self) -> Result<&Path, Failure> {
        if self.plan.is_optimized {
            return self.release(&self.shoal, plugin::build_cli);
        }
        Ok(self.shoal.get(|| self.debug_program("shoal"))?)
    }

    /// The program `shoal-bridge-dds`.
    pub fn dds_bridge(&self) -> Result<&Path, Failure> {
        if self.plan.is_optimized {
            return self.release(&self.dds_bridge, || plugin::build_dds_bridge(&self.prefix));
        }
        Ok(self.dds_bridge.get(|| self.debug_program("shoal-bridge-dds"))?)
    }

    /// The program `shoal-bridge`.
    pub fn zenoh_bridge(&self) -> Result<PathBuf, Failure> {
        if self.is_long() {
            return self.release(&self.zenoh_bridge, plugin::build_bridge).map(Path::to_owned);
        }
        self.debug_program("shoal-bridge")
    }

    /// A program of the tests' build.
    pub fn debug_program(&self, name: &str) -> Result<PathBuf, Failure> {
        assert!(self.plan.packages.programs().contains(&name), "a stage uses {name}, but its needs do not say so");
        Ok(self.debug_programs()?.join(name))
    }

    /// The folder with the programs of the tests' build.
    pub fn debug_programs(&self) -> Result<PathBuf, Failure> {
        self.debug_programs.get(|| self.in_turn(|| self.plan.packages.build_programs(&self.prefix)))?;
        Ok(paths::built("debug"))
    }

    /// The programs with Rust tests.
    pub fn test_programs(&self) -> Result<&[TestProgram], Failure> {
        // Some tests start these programs.
        self.debug_programs()?;
        Ok(self.test_programs.get(|| self.in_turn(|| rust_tests::build(&self.prefix, self.plan.packages)))?)
    }

    /// ROS 2 Kilted, from PyPI.
    pub fn kilted(&self) -> Result<&Prefix, Failure> {
        self.kilted.get(|| prefix::find_or_make(Some(Distro::Kilted)))
    }

    /// The plugin for Kilted (release).
    pub fn kilted_plugin(&self) -> Result<&Path, Failure> {
        let kilted = self.kilted()?;
        // The two plugins share all other crates.
        self.plugin()?;
        // So do the two DDS bridges.
        self.dds_bridge()?;
        self.release(&self.kilted_plugin, || plugin::build_apart(kilted))
    }

    /// The program `shoal-bridge-dds` for Kilted (release).
    pub fn kilted_dds_bridge(&self) -> Result<&Path, Failure> {
        let kilted = self.kilted()?;
        self.kilted_plugin()?;
        self.release(&self.kilted_dds_bridge, || plugin::build_dds_bridge_apart(kilted))
    }

    /// Runs a build that does not use target/release, when no other such build runs.
    pub fn in_turn<T>(&self, build: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
        interrupt::with_lock(&self.other_build, build)
    }

    /// Runs a build that uses target/release, when no other such build runs.
    pub fn in_release_folder<T>(&self, build: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
        interrupt::with_lock(&self.release_folder, build)
    }

    fn release<'a>(
        &self,
        program: &'a Once<PathBuf>,
        build: impl FnOnce() -> Result<PathBuf, Failure>,
    ) -> Result<&'a Path, Failure> {
        Ok(program.get(|| self.in_release_folder(build))?)
    }
}

/// The result of work that is done once. Every caller gets its error.
struct Once<T>(OnceLock<Result<T, String>>);

impl<T> Once<T> {
    fn new() -> Once<T> {
        Once(OnceLock::new())
    }

    fn get(&self, work: impl FnOnce() -> Result<T, Failure>) -> Result<&T, Failure> {
        let result = self.0.get_or_init(|| work().map_err(|failure| failure.to_string()));
        result.as_ref().map_err(|text| Failure::Advice(text.clone()))
    }
}
