//! The ROS 2 that the plugin is built against and runs with: an installed one, or one made from wheels.

use crate::bundled::{bundled, children, file_name};
use crate::run::{at, Failure};
use crate::{machine, paths, wheels};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

pub use crate::distro::Distro;

/// A ROS 2 prefix: `include/`, `lib/` and a Python that imports rclpy.
#[derive(Clone, Debug)]
pub struct Prefix {
    pub distro: Distro,
    pub root: PathBuf,
    /// Whether the prefix is made from wheels. The wheels are linked to one particular RMW, so the plugin has to be
    /// preloaded with LD_PRELOAD. An installed ROS 2 loads the plugin by name.
    pub wheels: bool,
}

impl Prefix {
    /// The Python that can import rclpy.
    pub fn python(&self) -> PathBuf {
        if self.wheels {
            self.root.join("bin/python")
        } else {
            "python3".into()
        }
    }

    /// The folders with the prefix's shared libraries.
    pub fn library_dirs(&self) -> Vec<PathBuf> {
        let lib = self.root.join("lib");
        let is_linked = |dir: &PathBuf| children(dir, |_| true).iter().all(|path| lib.join(file_name(path)).exists());
        let more: Vec<_> = bundled(&self.root).into_iter().filter(|dir| !is_linked(dir)).collect();
        std::iter::once(lib).chain(more).collect()
    }

    /// The folders with the prefix's headers. ROS 2 has one folder for each package.
    pub fn include_dirs(&self) -> Result<Vec<PathBuf>, Failure> {
        let include = self.root.join("include");
        let packages = at(&include, std::fs::read_dir(&include))?;
        let packages = packages.flatten().map(|entry| entry.path()).filter(|path| path.is_dir());
        Ok(std::iter::once(include.clone()).chain(packages).collect())
    }

    /// The value for LD_LIBRARY_PATH: the prefix's own folders, followed by the current value.
    pub fn library_path(&self) -> OsString {
        let inherited = std::env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
        let mut dirs = self.library_dirs();
        let more: Vec<_> = std::env::split_paths(&inherited).filter(|d| !is_cargos(d) && !dirs.contains(d)).collect();
        dirs.extend(more);
        std::env::join_paths(dirs).unwrap_or(inherited)
    }
}

/// Whether `cargo run` has added this folder to LD_LIBRARY_PATH. A ROS 2 program does not need such folders.
fn is_cargos(dir: &Path) -> bool {
    let sysroot = std::env::var_os("CARGO").map(PathBuf::from).and_then(|c| Some(c.parent()?.parent()?.to_owned()));
    dir.as_os_str().is_empty() || dir.starts_with(paths::target()) || sysroot.is_some_and(|s| dir.starts_with(s))
}

/// Finds the installed ROS 2, or makes a prefix from wheels. Also makes sure that there are compilers. Without `distro`
/// it takes the installed distribution, or jazzy.
pub fn find_or_make(distro: Option<Distro>) -> Result<Prefix, Failure> {
    machine::ensure_compilers()?;
    if let Some(installed) = installed(distro)? {
        eprintln!("xtask: using the installed ROS 2 {} in {}", installed.distro, installed.root.display());
        return Ok(installed);
    }
    let distro = distro.unwrap_or(Distro::Jazzy);
    Ok(Prefix { distro, root: wheels::find_or_make(distro)?, wheels: true })
}

/// The ROS 2 in AMENT_PREFIX_PATH and ROS_DISTRO, if it is the requested distribution. Prefixes that we have made do
/// not count: `cargo xtask env` sets these variables, too.
pub fn installed(asked: Option<Distro>) -> Result<Option<Prefix>, Failure> {
    let path = std::env::var_os("AMENT_PREFIX_PATH").unwrap_or_default();
    let named = std::env::var("ROS_DISTRO").unwrap_or_default();
    let is_ros = |dir: &PathBuf| dir.join("include/rmw").is_dir() && dir.join("lib/librmw.so").exists();
    let ours = paths::ros_home();
    let Some(root) = std::env::split_paths(&path).find(|dir| is_ros(dir) && !dir.starts_with(&ours)) else {
        return Ok(None);
    };
    let distro = Distro::parse(&named)?;
    let wheels = root.join("bin/python").exists();
    Ok(asked.is_none_or(|a| a == distro).then_some(Prefix { distro, root, wheels }))
}
