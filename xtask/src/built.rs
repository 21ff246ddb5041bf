//! The programs that several stages need. Each is built once, when the first stage asks for it.

use crate::prefix::{self, Distro, Prefix};
use crate::run::Failure;
use crate::rust_tests::{self, Crates, TestProgram};
use crate::{interrupt, libclang, paths, plugin};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};

/// The ROS 2 of a run of `cargo xtask test`, and the programs that are built for it.
pub struct Built {
    pub prefix: Prefix,
    /// Whether the run uses full sizes and optimized programs.
    pub is_long: bool,
    /// Held during each build that uses target/release.
    release_folder: Mutex<()>,
    /// Held during every other build. So two builds run at a time, which bounds their memory.
    other_build: Mutex<()>,
    test_programs: Once<Vec<TestProgram>>,
    zenoh_tests: Once<Vec<TestProgram>>,
    zenoh_bridge: Once<PathBuf>,
    plugin: Once<PathBuf>,
    shoal: Once<PathBuf>,
    dds_bridge: Once<PathBuf>,
    kilted: Once<Prefix>,
    kilted_plugin: Once<PathBuf>,
    kilted_dds_bridge: Once<PathBuf>,
}

impl Built {
    /// Installs what every build needs.
    pub fn set_up(is_long: bool) -> Result<Built, Failure> {
        let prefix = prefix::find_or_make(None)?;
        libclang::find_or_fetch()?;
        Ok(Built {
            prefix,
            is_long,
            release_folder: Mutex::new(()),
            other_build: Mutex::new(()),
            test_programs: Once::new(),
            zenoh_tests: Once::new(),
            zenoh_bridge: Once::new(),
            plugin: Once::new(),
            shoal: Once::new(),
            dds_bridge: Once::new(),
            kilted: Once::new(),
            kilted_plugin: Once::new(),
            kilted_dds_bridge: Once::new(),
        })
    }

    /// The plugin (release).
    pub fn plugin(&self) -> Result<&Path, Failure> {
        self.release(&self.plugin, || plugin::build(&self.prefix))
    }

    /// The program `shoal` (release).
    pub fn shoal(&self) -> Result<&Path, Failure> {
        self.release(&self.shoal, plugin::build_cli)
    }

    /// The program `shoal-bridge-dds` (release).
    pub fn dds_bridge(&self) -> Result<&Path, Failure> {
        self.release(&self.dds_bridge, || plugin::build_dds_bridge(&self.prefix))
    }

    /// The programs with Rust tests. Their build also puts `storm`, `containers` and `scale` into target/debug.
    pub fn test_programs(&self) -> Result<&[TestProgram], Failure> {
        Ok(self.test_programs.get(|| self.in_turn(|| rust_tests::build(&self.prefix, Crates::WithoutZenoh)))?)
    }

    /// The programs with the Rust tests of the Zenoh bridge. Their build also puts `shoal-bridge` into target/debug.
    pub fn zenoh_tests(&self) -> Result<&[TestProgram], Failure> {
        Ok(self.zenoh_tests.get(|| self.in_turn(|| rust_tests::build(&self.prefix, Crates::Zenoh)))?)
    }

    /// The program `shoal-bridge`: the release build in a long run, and otherwise that of its tests.
    pub fn zenoh_bridge(&self) -> Result<PathBuf, Failure> {
        if self.is_long {
            return self.release(&self.zenoh_bridge, plugin::build_bridge).map(Path::to_owned);
        }
        self.zenoh_tests()?;
        Ok(paths::built("debug/shoal-bridge"))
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
        interrupt::in_turn(&self.other_build, build)
    }

    /// Runs a build that uses target/release, when no other such build runs.
    pub fn in_release_folder<T>(&self, build: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
        interrupt::in_turn(&self.release_folder, build)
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
