//! Where the headers and libraries are in the prefixes of a ROS 2. The build scripts and xtask share this file.
//!
//! Only the packages that this project uses go on a search path. Others would break the build: Cyclone DDS has
//! `include/dds/features.h`, which would hide the header of the C library, and the folders of a thousand packages do not
//! fit into a command line.

use std::path::{Path, PathBuf};

/// The packages whose headers the plugin and the DDS bridge include, besides all that are named `rosidl_…`.
const FOR_BUILD: &[&str] = &["fastcdr", "rcpputils", "rcutils", "rmw"];

/// What the C and C++ programs of the tests include in addition.
const FOR_TESTS: &[&str] = &[
    "action_msgs",
    "builtin_interfaces",
    "geometry_msgs",
    "sensor_msgs",
    "service_msgs",
    "std_msgs",
    "std_srvs",
    "test_msgs",
    "tracetools",
    "unique_identifier_msgs",
];

/// The folders `include/<package>` of the packages in this prefix that the project uses, sorted.
pub fn used_packages(prefix: &Path) -> Vec<PathBuf> {
    let is_used = |name: &str| name.starts_with("rosidl_") || FOR_BUILD.contains(&name) || FOR_TESTS.contains(&name);
    let entries = prefix.join("include").read_dir().into_iter().flatten().flatten();
    let used = entries.filter(|entry| entry.file_name().to_str().is_some_and(is_used));
    let mut folders: Vec<PathBuf> = used.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    folders.sort();
    folders
}

/// The search path for headers. Most packages install `include/<package>/<package>/x.h`, and some
/// `include/<package>/x.h`.
pub fn include_dirs(prefixes: &[PathBuf]) -> Vec<PathBuf> {
    let mut dirs = Vec::new();
    for prefix in prefixes {
        for package in used_packages(prefix) {
            let is_nested = package.file_name().is_some_and(|name| package.join(name).is_dir());
            let dir = if is_nested { package } else { prefix.join("include") };
            if !dirs.contains(&dir) {
                dirs.push(dir);
            }
        }
    }
    dirs
}

/// The compiler flags for a search path. Naming `/usr/include` would change its position in the compiler's own search
/// path, and the `#include_next` of the C++ library would fail.
pub fn include_flags(dirs: &[PathBuf]) -> impl Iterator<Item = String> + '_ {
    dirs.iter().filter(|dir| *dir != Path::new("/usr/include")).map(|dir| format!("-isystem{}", dir.display()))
}

/// The folders in which a prefix may have its libraries for a CPU, such as `aarch64`.
pub fn library_dirs(prefix: &Path, cpu: &str) -> [PathBuf; 3] {
    [prefix.join("lib"), prefix.join(format!("lib/{cpu}-linux-gnu")), prefix.join("lib64")]
}

/// Whether the prefix has the headers of the package `rmw`.
pub fn has_rmw(prefix: &Path) -> bool {
    ["include/rmw/rmw/rmw.h", "include/rmw/rmw.h"].iter().any(|header| prefix.join(header).is_file())
}
