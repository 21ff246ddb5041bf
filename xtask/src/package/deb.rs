//! The Debian packages `ros-<distribution>-rmw-shoal` and `…-rmw-shoal-bridge`. A `CMakeLists.txt` lists the files of
//! each, and `packaging/debian/package.cmake` has their Debian metadata.

use super::cross;
use super::robot::{self, Robot};
use super::tools::{self, Package, WITH_BRIDGE};
use crate::capi::Domain;
use crate::counts::Counts;
use crate::logged::run_one;
use crate::machine;
use crate::paths::{self, children};
use crate::prefix::{Distro, Prefix};
use crate::run::{self, Failure, at};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The CPU architecture of a package, by its Debian name.
#[derive(Copy, Clone, Eq, PartialEq, Debug, clap::ValueEnum)]
pub enum Architecture {
    Amd64,
    Arm64,
}

impl Architecture {
    /// The architecture of this machine.
    pub const HOST: Architecture =
        if cfg!(target_arch = "aarch64") { Architecture::Arm64 } else { Architecture::Amd64 };

    /// Whether a package of this architecture has to be cross-compiled on `host`. Fails if that is not supported.
    fn is_cross_on(self, host: Architecture) -> Result<bool, Failure> {
        if self == Architecture::Amd64 && host != self {
            return Err(Failure::Advice("a package for amd64 can only be built on an amd64 machine".into()));
        }
        Ok(self != host)
    }

    fn name(self) -> &'static str {
        match self {
            Architecture::Amd64 => "amd64",
            Architecture::Arm64 => "arm64",
        }
    }
}

/// The folder for Python packages, below the prefix: the one that has rclpy, so that a sourced shell searches it
/// already. A package that is built against wheels is for Ubuntu's ROS 2.
fn python_dir(prefix: &Prefix) -> PathBuf {
    let on_ubuntu = PathBuf::from(ubuntus_python_dir(prefix.distro));
    if prefix.wheels {
        return on_ubuntu;
    }
    let pythons = ["lib", "local/lib"].map(|lib| children(&prefix.root.join(lib), |name| name.starts_with("python3")));
    let mut folders = pythons.iter().flatten().flat_map(|python| children(python, |name| name.ends_with("-packages")));
    let with_rclpy = folders.find(|folder| folder.join("rclpy").is_dir());
    with_rclpy.and_then(|folder| Some(folder.strip_prefix(&prefix.root).ok()?.into())).unwrap_or(on_ubuntu)
}

/// The folder for Python packages on the Ubuntu that a distribution is for.
fn ubuntus_python_dir(distro: Distro) -> &'static str {
    match distro {
        Distro::Humble => "local/lib/python3.10/dist-packages",
        Distro::Jazzy | Distro::Kilted => "lib/python3.12/site-packages",
        Distro::Lyrical => "lib/python3.14/site-packages",
    }
}

/// Installs what CPack needs for Debian packages.
pub fn install_programs() -> Result<(), Failure> {
    machine::ensure("dpkg-shlibdeps", &["dpkg-dev"])?;
    machine::ensure("file", &["file"])
}

/// Builds the package into the folder `out`, and returns its path.
pub(super) fn build(
    package: Package,
    prefix: &Prefix,
    arch: Architecture,
    is_uncompressed: bool,
    out: &Path,
) -> Result<PathBuf, Failure> {
    let is_cross = arch.is_cross_on(Architecture::HOST)?;
    let fetched = tools::find_or_fetch(prefix)?;
    install_programs()?;
    let distro = prefix.distro;
    let root = format!("/opt/ros/{distro}");
    let name = format!("ros-{distro}-{}", package.name().replace('_', "-"));
    let folder = paths::packages().join(format!("{name}-{}", arch.name()));
    let python_dir = python_dir(prefix);
    let prefix = if is_cross { cross::prefix(prefix, &folder.with_extension("ros"))? } else { prefix.clone() };
    let command = |program| {
        let mut command = tools::command(fetched.as_deref(), program, &prefix)?;
        command.env("DEB_HOST_ARCH", arch.name());
        Ok::<Command, Failure>(command)
    };
    // The cache would keep the packages of the ROS 2 that was sourced last time.
    let _ = std::fs::remove_file(folder.join("CMakeCache.txt"));
    let mut configure = command("cmake")?;
    if is_cross {
        configure.args(cross::CMAKE);
    }
    configure.arg("--no-warn-unused-cli").arg("-S").arg(package.folder()).arg("-B").arg(&folder);
    configure.arg(format!("-DCMAKE_INSTALL_PREFIX={root}"));
    configure.arg(format!("-DPYTHON_INSTALL_DIR={}", python_dir.display()));
    run::run(&mut configure)?;
    run::run(command("cmake")?.arg("--build").arg(&folder))?;
    let compression = is_uncompressed.then_some(["-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none"]);
    run::run(command("cpack")?.current_dir(&folder).args(compression.iter().flatten()).arg("-B").arg(out))?;
    Ok(out.join(format!("{name}_{}_{}.deb", env!("CARGO_PKG_VERSION"), arch.name())))
}

/// How long a build, or apt and the demo, may take.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Builds the packages as users do, installs them with apt into a clean root, and runs the demo there.
pub fn test(robot: &Robot, bridge: &Path) -> Result<Counts, Failure> {
    const NAME: &str = "a_debian_package_runs_the_demo";
    if !machine::can_install() {
        return Ok(Counts::skip(NAME, "only root can install packages"));
    }
    let prefix = robot.prefix;
    let folder = paths::packages().join("test");
    let _ = std::fs::remove_dir_all(&folder);
    at(&folder, std::fs::create_dir_all(&folder))?;
    let mut counts = Counts::default();
    // Both packages have the bridge, and apt has to accept that.
    for flag in [None, Some("--bridge")] {
        let mut xtask = robot.shell()?;
        // The file of this program may have been replaced by a later build.
        xtask.arg(format!("/proc/{}/exe", std::process::id())).arg("package").args(flag);
        xtask.arg("--for-test").arg(&folder).env(WITH_BRIDGE, bridge);
        let log = paths::packages().join(format!("deb-build{}.log", flag.unwrap_or_default()));
        counts += run_one("a_debian_package_is_built_without_pypi", xtask, TIMEOUT, &log)?;
    }
    if prefix.wheels {
        stand_in(prefix, &folder)?;
    }
    robot::copy_demo_into(&folder)?;
    let root = format!("/opt/ros/{}", prefix.distro);
    let setup =
        format!("export AMENT_CURRENT_PREFIX={root} PATH={root}/bin:$PATH; . {root}/share/rmw_shoal/local_setup.sh");
    let (mut shell, domain) = (Command::new("sh"), Domain::new());
    shell.env("SHOAL_DIR", domain.path()).arg(paths::workspace().join("tests/packages/clean_root.sh"));
    shell
        .arg(paths::workspace())
        .arg(&folder)
        .arg(robot::demo_script(prefix, &setup, &root, true))
        .env_remove("LD_PRELOAD");
    if prefix.wheels {
        shell.arg(&prefix.root).arg(&root);
    }
    counts += run_one(NAME, shell, TIMEOUT, &paths::packages().join("deb-demo.log"))?;
    let _ = std::fs::remove_dir_all(&folder);
    Ok(counts)
}

/// Makes an empty Debian package that provides the dependencies of the plugin's package.
fn stand_in(prefix: &Prefix, folder: &Path) -> Result<(), Failure> {
    let (distro, tree) = (prefix.distro, folder.join("ros"));
    let needed = ["rcutils", "rmw", "rosidl-runtime-c"].map(|name| format!("ros-{distro}-{name}")).join(", ");
    let arch = Architecture::HOST.name();
    let control = format!(
        "Package: ros-{distro}-from-wheels\nVersion: 1\nArchitecture: {arch}\nMaintainer: nobody <nobody@example.com>\n\
         Provides: {needed}\nDescription: stands in for ROS 2 in a test\n"
    );
    at(folder, std::fs::create_dir_all(tree.join("DEBIAN")))?;
    at(folder, std::fs::write(tree.join("DEBIAN/control"), control))?;
    run::run(Command::new("dpkg-deb").args(["--root-owner-group", "-Znone", "--build"]).arg(&tree).arg(folder))
}

#[cfg(test)]
mod tests {
    use super::Architecture::{Amd64, Arm64};
    use super::*;
    use shoal_test_support::TempDir;

    #[test]
    fn the_python_package_is_installed_next_to_the_rclpy_of_an_installed_ros() {
        for folder in ["lib/python3.11/site-packages", "local/lib/python3.11/dist-packages"] {
            let root = TempDir::on_disk();
            for package in [format!("{folder}/rclpy"), "lib/python3.10/site-packages/shoal".into()] {
                std::fs::create_dir_all(root.join(package)).expect("a folder");
            }
            let chosen = |wheels| python_dir(&Prefix { distro: Distro::Jazzy, root: root.join(""), wheels });
            assert_eq!(chosen(false), Path::new(folder));
            assert_eq!(chosen(true), Path::new("lib/python3.12/site-packages"));
        }
    }

    #[test]
    fn only_a_package_for_arm64_on_amd64_is_cross_compiled() {
        assert_eq!([Amd64, Arm64].map(|arch| arch.is_cross_on(Amd64).ok()), [Some(false), Some(true)]);
        assert_eq!([Amd64, Arm64].map(|arch| arch.is_cross_on(Arm64).ok()), [None, Some(false)]);
    }
}
