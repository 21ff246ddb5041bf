//! The environment variables with which a ROS 2 program uses the plugin, and the commands that run the Python programs
//! of tests/ros with them.

use crate::prefix::{self, Distro, Prefix};
use crate::run::Failure;
use crate::{paths, plugin};
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::Command;

/// The environment variables for a program of this prefix. The program uses the plugin `lib`, or the prefix's own RMW
/// if `lib` is `None`.
pub fn variables(prefix: &Prefix, lib: Option<&Path>) -> Vec<(&'static str, OsString)> {
    let mut vars: Vec<(&'static str, OsString)> = vec![
        ("ROS_PREFIX", prefix.root.clone().into()),
        ("ROS_DISTRO", prefix.distro.name().into()),
        ("ROS_VERSION", "2".into()),
    ];
    vars.push(("LD_LIBRARY_PATH", library_path(prefix, lib)));
    if prefix.wheels {
        // Without this, a start-up hook of the wheels restarts Python with a different LD_LIBRARY_PATH.
        vars.push(("_ROS_WHEELS_BOOTSTRAP_COMPLETE", "1".into()));
        vars.push(("AMENT_PREFIX_PATH", prefix.root.clone().into()));
        vars.push(("PATH", in_front(&prefix.root.join("bin"), "PATH")));
    }
    if let Some(lib) = lib {
        vars.push(("RMW_LIB", lib.into()));
        vars.push(("RMW_IMPLEMENTATION", "rmw_shoal".into()));
        if prefix.wheels {
            vars.push(("LD_PRELOAD", preloaded(lib).into()));
        }
    }
    vars
}

/// The loader splits LD_PRELOAD at spaces. So it has to search LD_LIBRARY_PATH for a library whose path has one.
fn preloaded(lib: &Path) -> &OsStr {
    lib.file_name().filter(|_| has_space(lib)).unwrap_or(lib.as_os_str())
}

fn has_space(path: &Path) -> bool {
    path.to_string_lossy().contains(' ')
}

fn library_path(prefix: &Prefix, lib: Option<&Path>) -> OsString {
    let mut dirs: Vec<_> = std::env::split_paths(&prefix.library_path()).collect();
    if let Some(dir) = lib.and_then(Path::parent).filter(|dir| !prefix.wheels || has_space(dir)) {
        dirs.retain(|d| d != dir);
        dirs.insert(0, dir.to_owned());
    }
    std::env::join_paths(dirs).unwrap_or_default()
}

fn in_front(dir: &Path, variable: &str) -> OsString {
    let old = std::env::var_os(variable).unwrap_or_default();
    let rest = std::env::split_paths(&old).filter(|d| d != dir);
    std::env::join_paths(std::iter::once(dir.to_owned()).chain(rest)).unwrap_or(old)
}

/// Sets up and builds what is missing, then prints the shell exports. Nothing else goes to stdout.
pub fn print(distro: Option<Distro>) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(distro)?;
    let lib = plugin::build(&prefix)?;
    for (name, value) in variables(&prefix, Some(&lib)) {
        println!("export {name}={}", quoted(&value));
    }
    Ok(())
}

/// A word for the shell.
pub fn quoted(word: impl AsRef<OsStr>) -> String {
    format!("'{}'", word.as_ref().to_string_lossy().replace('\'', r"'\''"))
}

/// The command that runs one of our Python scripts on the plugin.
pub fn python(prefix: &Prefix, lib: Option<&Path>, script: impl AsRef<Path>) -> Command {
    let mut c = interpreter(prefix, lib);
    c.arg(paths::ros_scripts().join(script));
    c
}

/// The command that runs a module of tests/ros, without the plugin.
pub fn python_module(prefix: &Prefix, module: &str) -> Command {
    let mut c = interpreter(prefix, None);
    c.current_dir(paths::ros_scripts()).args(["-m", module]);
    c
}

fn interpreter(prefix: &Prefix, lib: Option<&Path>) -> Command {
    let mut c = Command::new(prefix.python());
    c.env_remove("LD_PRELOAD").env("PYTHONUNBUFFERED", "1").env("PYTHONDONTWRITEBYTECODE", "1");
    if prefix.wheels {
        // The packages of another sourced ROS would hide those of the wheels.
        c.env_remove("PYTHONPATH");
    }
    c.envs(variables(prefix, lib));
    c
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run;
    use std::process::Command;

    #[test]
    fn quotes_for_a_shell() {
        assert_eq!(quoted(OsStr::new("/a b/c")), "'/a b/c'");
        assert_eq!(quoted(OsStr::new("it's")), r"'it'\''s'");
    }

    #[test]
    fn the_loader_finds_a_plugin_whose_path_has_a_space() -> Result<(), Failure> {
        let folder = shoal_test_support::TempDir::on_disk();
        let lib = folder.join("My Projects/librmw_shoal.so");
        std::fs::create_dir(folder.join("My Projects")).expect("a folder");
        let mut gcc = Command::new("gcc");
        run::run(gcc.env_remove("LD_PRELOAD").args(["-shared", "-xc", "/dev/null", "-o"]).arg(&lib))?;
        let wheels = Prefix { distro: Distro::Jazzy, root: "/p".into(), wheels: true };
        let maps = run::captured(Command::new("cat").arg("/proc/self/maps").envs(variables(&wheels, Some(&lib))))?;
        assert!(maps.contains("My Projects/librmw_shoal.so"), "{maps}");
        Ok(())
    }

    #[test]
    fn the_plugin_is_preloaded_for_wheels_only() {
        let lib = Path::new("/somewhere/librmw_shoal.so");
        let has = |p: &Prefix, lib, name| variables(p, lib).iter().any(|(n, _)| *n == name);
        let wheels = Prefix { distro: Distro::Jazzy, root: "/p".into(), wheels: true };
        let installed = Prefix { wheels: false, ..wheels.clone() };
        assert!(has(&wheels, Some(lib), "LD_PRELOAD") && !has(&installed, Some(lib), "LD_PRELOAD"));
        assert!(!has(&wheels, None, "LD_PRELOAD") && !has(&wheels, None, "RMW_IMPLEMENTATION"));
    }
}
