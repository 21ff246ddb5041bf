//! Builds old releases from the git history, and this work tree.
//!
//! All builds share one target folder, so that their dependencies are compiled once. Cargo cannot tell two versions of
//! our own crates apart in that folder, so the build of an old release removes these crates before and after itself.

use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{paths, plugin};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The packages that are built. `shoal-rmw` is named for its crash points.
const PACKAGES: [&str; 3] = ["shoal-rmw", "shoal-cli", "rmw_shoal"];

/// A release that is built.
#[derive(Clone)]
pub struct Release {
    /// The commit, or `new`.
    pub name: &'static str,
    pub source: PathBuf,
    /// The folder with `librmw_shoal.so` and `shoal`.
    pub programs: PathBuf,
    /// Cargo's profile: `release`, or `dev` without any optimization.
    profile: &'static str,
}

/// The folder of the builds and logs.
pub fn home() -> PathBuf {
    paths::target().join("mixed")
}

/// Whether this clone has the commit.
pub fn is_in_history(commit: &str) -> bool {
    run::output(git().args(["cat-file", "-e", commit])).is_some()
}

/// Builds this work tree, and those of the `commits` that no earlier run has built.
pub fn build_all(
    commits: &[&'static str],
    prefix: &Prefix,
    profile: &'static str,
) -> Result<(Release, Vec<Release>), Failure> {
    let mut old = Vec::new();
    for commit in commits {
        let release = Release::at(commit, home().join(commit).join("source"), prefix, profile);
        // Written last. So after an interruption, the next run removes the old crates before it builds the work tree.
        let stamp = release.programs.join("complete");
        if !stamp.exists() {
            release.check_out()?;
            release.clean()?;
            release.build(prefix)?;
            release.clean()?;
            at(&stamp, std::fs::write(&stamp, ""))?;
        }
        old.push(release);
    }
    let new = Release::at("new", paths::workspace().to_owned(), prefix, profile);
    new.build(prefix)?;
    Ok((new, old))
}

impl Release {
    fn at(name: &'static str, source: PathBuf, prefix: &Prefix, profile: &'static str) -> Release {
        Release {
            name,
            source,
            programs: home().join(name).join(prefix.distro.name()).join(profile).join("programs"),
            profile,
        }
    }

    /// The plugin, under a name that the Python package `shoal` does not take for the loaded plugin. It is outside of
    /// `programs`, because a case replaces that folder in all environment variables.
    pub fn plugin(&self) -> PathBuf {
        self.programs.with_file_name("plugin.so")
    }

    fn check_out(&self) -> Result<(), Failure> {
        let archive = self.source.with_extension("tar");
        at(&self.source, std::fs::create_dir_all(&self.source))?;
        run::run(git().arg("archive").arg("--output").arg(&archive).arg(self.name))?;
        run::run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&self.source))?;
        at(&archive, std::fs::remove_file(&archive))
    }

    fn clean(&self) -> Result<(), Failure> {
        let lock = self.source.join("Cargo.lock");
        let lock = at(&lock, std::fs::read_to_string(&lock))?;
        let names = lock.lines().filter_map(|line| line.strip_prefix("name = ")).map(|name| name.trim_matches('"'));
        let own = names.filter(|name| name.contains("shoal"));
        run::run(self.cargo("clean").args(own.map(|name| format!("--package={name}"))))
    }

    fn build(&self, prefix: &Prefix) -> Result<(), Failure> {
        let mut cargo = self.cargo("build");
        cargo.args(["--features", "shoal-rmw/crash-steps"]).args(PACKAGES.map(|name| format!("--package={name}")));
        plugin::with_prefix(&mut cargo, prefix)?;
        run::run(&mut cargo)?;
        let built =
            paths::output(&home().join("target")).join(if self.profile == "dev" { "debug" } else { self.profile });
        at(&self.programs, std::fs::create_dir_all(&self.programs))?;
        copy(&built.join("shoal"), &self.programs.join("shoal"))?;
        copy(&built.join("librmw_shoal.so"), &self.programs.join("librmw_shoal.so"))?;
        copy(&built.join("librmw_shoal.so"), &self.plugin())
    }

    fn cargo(&self, verb: &str) -> Command {
        let mut cargo = run::cargo();
        cargo.current_dir(&self.source).envs(run::UNOPTIMIZED);
        cargo.env("CARGO_INCREMENTAL", "0").env("CARGO_PROFILE_RELEASE_DEBUG", "0");
        cargo.args([verb, "--locked", "--profile", self.profile, "--target-dir"]).arg(home().join("target"));
        cargo
    }
}

fn git() -> Command {
    let mut git = Command::new("git");
    git.current_dir(paths::workspace()).env_remove("LD_PRELOAD");
    git
}

fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    at(to, std::fs::copy(from, to)).map(drop)
}
