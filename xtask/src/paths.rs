//! The folders of this work tree, and their contents.

use std::path::{Path, PathBuf};

/// The folder of the workspace's Cargo.toml.
pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new("."))
}

/// The target folder of each cargo that xtask starts, whatever cargo's configuration names.
pub fn target() -> PathBuf {
    match std::env::var_os("CARGO_TARGET_DIR") {
        Some(dir) => workspace().join(dir),
        None => workspace().join("target"),
    }
}

/// The folder that has `debug` and `release` when cargo builds in the target folder `dir`.
pub fn output(dir: &Path) -> PathBuf {
    triple().map_or_else(|| dir.to_owned(), |triple| dir.join(triple))
}

/// A file that cargo builds in the usual target folder, such as `release/shoal`.
pub fn built(file: &str) -> PathBuf {
    output(&target()).join(file)
}

/// The target that `CARGO_BUILD_TARGET` or cargo's configuration names. Cargo has built this program for it too.
pub fn triple() -> Option<String> {
    let chosen = std::env::var("CARGO_BUILD_TARGET").ok().filter(|triple| !triple.is_empty());
    chosen.or_else(|| triple_of(&std::env::current_exe().ok()?))
}

/// The target in the path of a program that cargo has built. Build scripts then have a folder `debug` of their own.
fn triple_of(program: &Path) -> Option<String> {
    let folder = program.ancestors().find(|folder| folder.ends_with("debug"))?.parent()?;
    let name = folder.file_name()?.to_str()?;
    (name.contains("-linux-") && folder.with_file_name("debug").is_dir()).then(|| name.to_owned())
}

/// The folder for the packages that users install, and for the logs of their tests.
pub fn packages() -> PathBuf {
    target().join("packages")
}

/// The folder for ROS 2 prefixes and libclang. It is always in the work tree's own target/, where build scripts look
/// for it.
pub fn ros_home() -> PathBuf {
    workspace().join("target").join("ros")
}

/// The folder of the demo and of the ROS 2 client tests.
pub fn ros_scripts() -> PathBuf {
    workspace().join("tests").join("ros")
}

/// The folder of the C and C++ programs.
pub fn c_programs() -> PathBuf {
    workspace().join("tests/c/rmw")
}

/// The last part of a path; empty if it has none.
pub fn file_name(path: &Path) -> &std::ffi::OsStr {
    path.file_name().unwrap_or_default()
}

/// The entries of a folder whose names `keep` accepts, sorted.
pub fn children(dir: &Path, keep: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(dir) else { return Vec::new() };
    let kept = entries.flatten().filter(|e| keep(&e.file_name().to_string_lossy())).map(|e| e.path());
    let mut found: Vec<PathBuf> = kept.collect();
    found.sort();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_of_a_program_shows_the_target_in_cargos_configuration() {
        let folder = shoal_test_support::TempDir::on_disk();
        let program = folder.join("x86_64-unknown-linux-gnu/debug/xtask");
        assert_eq!(triple_of(&program), None, "a target folder with such a name");
        std::fs::create_dir(folder.join("debug")).expect("a folder");
        assert_eq!(triple_of(&program).as_deref(), Some("x86_64-unknown-linux-gnu"));
        assert_eq!(triple_of(&folder.join("debug/xtask")), None);
    }
}
