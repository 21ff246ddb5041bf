//! Finds the installed ROS 2 and libclang, for the build scripts of the plugin and of the DDS bridge.

use crate::ros_layout::{self, has_rmw};
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The ROS prefixes to build against, in order of priority. The source is `ROS_PREFIX`, else a sourced ROS, else an
/// installed one, else that of `cargo xtask ros`. There are several prefixes when each package has its own, or when a
/// workspace overlays some packages.
pub fn find_prefixes(workspace: &Path) -> Result<Vec<PathBuf>, String> {
    let listed = |name| {
        println!("cargo::rerun-if-env-changed={name}");
        env::var_os(name).map(|value| env::split_paths(&value).collect::<Vec<_>>())
    };
    if let Some(asked) = listed("ROS_PREFIX") {
        return if asked.iter().any(|dir| has_rmw(dir)) {
            Ok(asked)
        } else {
            Err(format!("ROS_PREFIX={} has no include/rmw; name a ROS 2 prefix there", shown(&asked)))
        };
    }
    println!("cargo::rerun-if-env-changed=ROS_DISTRO");
    let distro = env::var("ROS_DISTRO").unwrap_or_else(|_| "jazzy".into());
    let laid = workspace.join("target/ros").join(&distro);
    let sourced = listed("AMENT_PREFIX_PATH").unwrap_or_default();
    let candidates = [sourced, vec![Path::new("/opt/ros").join(&distro)], vec![laid.clone()]];
    candidates.into_iter().find(|prefixes| prefixes.iter().any(|dir| has_rmw(dir))).ok_or_else(|| {
        format!(
            "no ROS 2 found: looked at ROS_PREFIX, AMENT_PREFIX_PATH, /opt/ros/{distro} and {}; \
             run `cargo xtask ros {distro}` to install one there, or source your ROS setup file",
            laid.display()
        )
    })
}

pub fn shown(paths: &[PathBuf]) -> String {
    env::join_paths(paths).unwrap_or_default().to_string_lossy().into_owned()
}

/// Makes bindgen load the libclang that `cargo xtask ros` has installed, unless the user names another one.
pub fn select_libclang(workspace: &Path) {
    let laid = workspace.join("target/ros/libclang");
    if env::var_os("LIBCLANG_PATH").is_none() && laid.join("libclang.so").is_file() {
        // SAFETY: the build script has one thread.
        unsafe { env::set_var("LIBCLANG_PATH", laid) };
    }
}

/// The search path for headers. Cargo runs the build script again when one of these prefixes gets or changes a package.
pub fn include_dirs(prefixes: &[PathBuf]) -> Vec<PathBuf> {
    for prefix in prefixes.iter().filter(|prefix| !ros_layout::used_packages(prefix).is_empty()) {
        println!("cargo::rerun-if-changed={}", prefix.join("include").display());
    }
    ros_layout::include_dirs(prefixes)
}

/// The folder of the C compiler's own headers. `CC` may have several words, as in `ccache gcc`.
pub fn compiler_headers() -> Option<String> {
    let output = Command::new("sh").args(["-c", "${CC:-cc} -print-file-name=include"]).output().ok()?;
    let dir = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    Path::new(&dir).is_absolute().then_some(dir)
}
