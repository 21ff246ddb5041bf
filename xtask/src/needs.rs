//! What the stages install, and how much disk space they take. A run prints this before it changes anything.

use crate::run::{self, Failure};
use crate::{machine, paths};
use std::collections::BTreeSet;
use std::process::Command;

/// Something that one or more stages need.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Need {
    /// What is built or downloaded. For a download also from where, and to where.
    what: &'static str,
    is_download: bool,
    /// Debian packages. Root installs those that are missing; for other users the tests report why they cannot run.
    packages: &'static [&'static str],
    /// The disk space, rounded up.
    megabytes: u32,
}

const fn build(what: &'static str, megabytes: u32) -> Need {
    Need { what, is_download: false, packages: &[], megabytes }
}

const fn packages(packages: &'static [&'static str], megabytes: u32) -> Need {
    Need { packages, ..build("", megabytes) }
}

const fn download(what: &'static str, megabytes: u32) -> Need {
    Need { is_download: true, ..build(what, megabytes) }
}

/// What every run needs.
pub const PLUGIN: Need =
    download("crates, into cargo's cache; ROS 2 and libclang from PyPI if this shell has none, into target/ros", 1500);
pub const RUST_TESTS: Need = build("the Rust tests", 1500);
pub const ALL_CRATES: Need = build("both bridges, the benchmarks and the tools", 1500);
pub const OPTIMIZED: Need = build("`shoal` and the DDS bridge, optimized", 400);
pub const CHECKED_CRATES: Need = build("the metadata of all crates", 600);
pub const LOOM: Need = build("the loom models", 200);
pub const SANITIZER: Need = build("the plugin with the address sanitizer", 800);
pub const NETWORKS: Need = packages(&["iproute2", "nftables", "procps", "cyclonedds-dev", "cyclonedds-tools"], 50);
pub const SYSTEMD: Need = packages(&["systemd", "dbus", "libpam-systemd"], 50);
pub const DESKTOP: Need = build("the /tmp of a stand-in for a desktop", 100);
pub const QEMU: Need = Need { packages: &["qemu-system-x86"], ..download("Debian 12's kernel, into target/vm", 700) };
pub const DEBUGGER: Need = packages(&["gdb"], 100);
pub const VALGRIND: Need = packages(&["valgrind"], 100);
pub const READERS: Need = download("the bag readers mcap and rosbags from PyPI, into target/readers", 200);
pub const MUJOCO: Need = download("MuJoCo from PyPI, into target/mujoco", 100);
pub const LINTERS: Need = download("ruff, mypy and clang-format from PyPI, into target/lint", 200);
pub const MDBOOK: Need = download("mdBook from conda-forge or crates.io, into target/site", 100);
pub const KILTED: Need = download("ROS 2 Kilted from PyPI, into target/ros", 1200);
pub const LINTERS_RUST: Need = download("the Rust of xtask/pins/rust-version, with rustup or from conda-forge", 1200);
pub const DEBIAN: Need = Need {
    packages: &["debootstrap", "debian-archive-keyring"],
    ..download("Debian 13 with Rust, into target/fresh", 4500)
};
pub const PACKAGING: Need =
    Need { packages: &["dpkg-dev", "file"], ..download("CMake and colcon from PyPI, into target/colcon", 1200) };
pub const DOCKER: Need = Need {
    packages: &["iproute2", "debootstrap"],
    ..download("ROS's image, which stays in Docker, or else a minimal Debian, into target/ros", 800)
};

impl Need {
    /// Installs the missing Debian packages, if this process can.
    pub fn install(&self) -> Result<(), Failure> {
        install(&to_install(&BTreeSet::from([self])))
    }
}

/// Prints what a run with these needs installs and how much disk space it takes, and installs the Debian packages.
pub fn announce_and_install(needs: &BTreeSet<&Need>) -> Result<(), Failure> {
    let packages = to_install(needs);
    eprint!("{}", announcement(needs, &packages));
    install(&packages)
}

fn announcement(needs: &BTreeSet<&Need>, packages: &[&str]) -> String {
    let gigabytes = f64::from(needs.iter().map(|need| need.megabytes).sum::<u32>()) / 1000.0;
    let target = paths::target();
    let mut text = format!("xtask: this run needs about {gigabytes:.1} GB, most of it in {}.\n", target.display());
    text += "It installs the following, unless an earlier run has done so:\n";
    for need in needs.iter().filter(|need| need.is_download) {
        text += &format!("  - {}\n", need.what);
    }
    if !packages.is_empty() {
        text += &format!("  - with apt: {}\n", packages.join(" "));
    }
    text
}

fn to_install(needs: &BTreeSet<&Need>) -> Vec<&'static str> {
    if !machine::can_install() {
        return Vec::new();
    }
    let packages: BTreeSet<&str> = needs.iter().flat_map(|need| need.packages).copied().collect();
    packages.into_iter().filter(|package| !is_installed(package)).collect()
}

fn is_installed(package: &str) -> bool {
    let mut query = Command::new("dpkg-query");
    query.env_remove("LD_PRELOAD").args(["--show", "--showformat=${db:Status-Status}\n", package]);
    run::output(&mut query).is_some_and(|states| states.lines().any(|state| state == "installed"))
}

fn install(packages: &[&str]) -> Result<(), Failure> {
    if packages.is_empty() {
        return Ok(());
    }
    machine::install(packages)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stages::{STAGES, Set};

    #[test]
    fn the_default_stages_install_nothing_beyond_the_build() {
        for stage in STAGES.iter().filter(|stage| stage.set == Set::Default) {
            assert!(stage.needs.iter().all(|need| !need.is_download && need.packages.is_empty()), "{}", stage.name);
        }
    }

    #[test]
    fn what_two_stages_share_is_announced_and_counted_once() {
        let shared = download("a reader", 700);
        let text = announcement(&BTreeSet::from([&shared, &build("a program", 500), &shared]), &["gdb", "file"]);
        assert!(text.contains(" 1.2 GB"), "{text}");
        assert!(text.ends_with(":\n  - a reader\n  - with apt: gdb file\n"), "{text}");
    }
}
