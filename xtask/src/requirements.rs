//! Asks `packaging/check` what the machine lacks.

use crate::paths;
use crate::run::{self, Failure};
use std::process::Command;

fn script() -> Command {
    // A copy of the clone may have lost the right to execute the script.
    let mut script = Command::new("/bin/sh");
    script.arg(paths::workspace().join("packaging/check")).env_remove("LD_PRELOAD");
    script
}

/// Whether the machine has all that a way of installing needs, such as `pip` or `colcon`.
pub fn are_met(way: &str) -> bool {
    run::output(script().arg(way)).is_some()
}

/// As root, installs what is missing. Otherwise the script prints the command that does so.
pub fn ensure(way: &str) -> Result<(), Failure> {
    run::run(script().args(["--install", way]))
}

/// A Python for which PyPI has ROS 2: the default one if possible.
pub fn python() -> Result<String, Failure> {
    ensure("python")?;
    run::captured(script().args(["--print-python", "python"]))
}

/// A machine that lacks something is a PATH with few programs.
#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;
    use std::os::unix::fs::symlink;
    use std::path::Path;
    use std::process::Output;

    fn check(way: &str, programs: &[&str], variables: &[(&str, &str)]) -> Output {
        run_script(&["--print-cargo", way], programs, variables)
    }

    /// Runs the script where PATH has only its own tools and `programs`, and the given variables are set.
    fn run_script(arguments: &[&str], programs: &[&str], variables: &[(&str, &str)]) -> Output {
        let folder = TempDir::on_disk();
        for tool in ["dirname", "grep", "id", "mkdir", "mktemp", "rm", "sed", "sort", "tr"] {
            let found = ["/usr/bin", "/bin"].iter().map(|bin| Path::new(bin).join(tool)).find(|path| path.exists());
            symlink(found.expect(tool), folder.join(tool)).expect("a link");
        }
        for &program in programs.iter().chain(&["uname"]) {
            let stand_in = match program {
                "colcon" | "uname" => paths::workspace().join("tests/packages").join(program),
                _ => "/bin/true".into(),
            };
            symlink(stand_in, folder.join(program)).expect("a link");
        }
        let mut script = script();
        script.env_clear().env("PATH", folder.join("")).envs(variables.iter().copied());
        script.args(arguments).output().expect("the script")
    }

    #[test]
    fn all_that_is_missing_is_reported_with_one_command() {
        let checked = check("colcon", &["make"], &[("LIBCLANG_PATH", "/nowhere"), ("ROS_DISTRO", "iron")]);
        let message = String::from_utf8_lossy(&checked.stderr);
        assert_eq!(checked.status.code(), Some(1), "{message}");
        let commands: Vec<_> = message.lines().filter(|line| line.contains("apt install")).collect();
        let [command] = commands[..] else { panic!("not one command: {message}") };
        for package in [" g++", " cmake", " libclang-dev", "colcon"] {
            assert!(command.contains(package), "{package}: {message}");
        }
        assert!(!command.contains(" make") && message.contains("this shell has iron"), "{message}");
    }

    #[test]
    fn a_colcon_that_lacks_an_extension_is_named_with_its_cure() {
        let message = |extension| {
            let checked = check("colcon", &["colcon"], &[("MISSING_EXTENSION", extension)]);
            String::from_utf8_lossy_owned(checked.stderr)
        };
        assert!(!message("").contains("colcon"), "{}", message(""));
        for (extension, symptom) in [
            ("ros", "--ament-cmake-args"),
            ("package-selection", "--packages-skip"),
            ("recursive-crawl", "--base-paths"),
            ("bash", "setup.bash"),
        ] {
            let message = message(extension);
            assert!(message.contains(symptom) && message.contains("pip install colcon-common-extensions"), "{message}");
        }
    }

    /// ROS's packages have no versioned dependencies, so a new one can miss symbols in the older ones of an image.
    #[test]
    fn each_job_of_the_workflow_upgrades_its_ros_image() {
        let workflow = include_str!("../../.github/workflows/ci.yml");
        let images: Vec<_> = workflow.split(" ros:$").skip(1).collect();
        assert!(!images.is_empty());
        for after_image in images {
            let (before_install, _) = after_image.split_once("apt-get -q install").expect("an installation");
            assert!(before_install.contains("apt-get -q dist-upgrade"), "{before_install}");
        }
    }

    #[test]
    fn a_cargo_that_is_new_enough_is_taken_and_another_program_is_not() {
        let checked = check("wheel", &["cc", "c++", "cargo"], &[("CARGO", env!("CARGO"))]);
        assert_eq!(String::from_utf8_lossy(&checked.stdout).trim_end(), env!("CARGO"), "{checked:?}");
        let checked = check("wheel", &["cc", "c++", "cargo"], &[]);
        // The machine may have a cargo in /usr/lib.
        assert!(!checked.status.success() || checked.stdout.starts_with(b"/usr/lib/rust-"), "{checked:?}");
    }

    #[test]
    fn an_old_cargo_is_named_with_the_way_to_a_new_one() {
        let old = paths::workspace().join("tests/packages/old_cargo").display().to_string();
        let checked = check("xtask", &["cc", "c++"], &[("CARGO", &old)]);
        let message = String::from_utf8_lossy(&checked.stderr);
        let problem = format!("cargo {} or newer ({old} is 1.99.0)", env!("CARGO_PKG_RUST_VERSION"));
        // The machine may have a cargo in /usr/lib.
        let has_new_one = check("bridge", &["cc", "c++"], &[]).status.success();
        assert!(has_new_one || (message.contains(&problem) && message.contains("rustup update stable")), "{message}");
    }

    #[test]
    fn the_manual_and_the_dockerfile_have_the_rust_version_of_the_manifest() {
        let oldest = env!("CARGO_PKG_RUST_VERSION");
        for page in [include_str!("../../README.md"), include_str!("../../docs/start/installing.md")] {
            assert!(page.contains(&format!("Rust {oldest} or newer")));
        }
        assert!(include_str!("../../docker/Dockerfile").contains(&format!("rust:{oldest}-slim")));
    }

    #[test]
    fn the_demo_names_the_compiler_and_python_in_one_command() {
        let checked = check("xtask", &["cc"], &[("CARGO", env!("CARGO"))]);
        assert!(String::from_utf8_lossy(&checked.stderr).contains("apt install g++ python3-venv\n"), "{checked:?}");
    }

    /// Runs the script where the home folder has these Pythons: their paths and tags. The first is the default one.
    fn check_pythons(way: &str, pythons: &[(&str, &str)]) -> (Option<String>, String) {
        let home = TempDir::on_disk();
        for (path, tag) in pythons {
            let path = home.join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            symlink(paths::workspace().join("tests/packages/python"), &path).expect("a link");
            std::fs::write(format!("{}.tag", path.display()), format!("{tag}\n")).expect("a file");
        }
        let home = format!("{}", home.display());
        let arguments = ["--print-python", &format!("--python={home}/{}", pythons[0].0), way];
        let checked = run_script(&arguments, &["cc", "c++"], &[("HOME", &home), ("CARGO", env!("CARGO"))]);
        let text = |bytes| String::from_utf8_lossy(bytes).trim_end().replace(&home, "~");
        (checked.status.success().then(|| text(&checked.stdout)), text(&checked.stderr))
    }

    #[test]
    fn xtask_takes_another_python_only_if_pypi_has_no_ros_for_the_default_one() {
        for other in [".local/bin/python3.12", ".pyenv/versions/3.12.1/bin/python3"] {
            let chosen = |tag| check_pythons("xtask", &[("python3", tag), (other, "3.12")]).0;
            for tag in ["3.10", "3.11", "3.12", "3.13", "3.14"] {
                assert_eq!(chosen(tag).as_deref(), Some("~/python3"));
            }
            for tag in ["3.9", "3.15", "3.1", "3.14t", "pypy3.11", ""] {
                assert_eq!(chosen(tag), Some(format!("~/{other}")), "{tag}");
            }
        }
    }

    #[test]
    fn a_python_without_ros_is_named_with_the_way_to_another_one() {
        for way in ["xtask", "test", "pip", "wheel"] {
            let (chosen, message) = check_pythons(way, &[("python3", "3.15")]);
            assert!(chosen.is_none() && message.contains("3.10 to 3.14: PyPI has no ROS 2 for ~/python3"), "{message}");
            assert_eq!(message.matches("uv python install").count(), 1, "{message}");
        }
        for way in ["pip", "wheel"] {
            let (chosen, message) = check_pythons(way, &[("python3", "3.15"), (".local/bin/python3.13", "3.13")]);
            assert!(chosen.is_none() && message.contains("~/.local/bin/python3.13 -m venv .venv"), "{message}");
        }
    }

    #[test]
    fn pythonhome_is_named_if_python_does_not_start() {
        let checked = check("python", &["python3"], &[("PYTHONHOME", "/nowhere")]);
        let message = String::from_utf8_lossy(&checked.stderr);
        assert!(message.contains("unset PYTHONHOME") && !message.contains("uv python"), "{message}");
    }

    #[test]
    fn a_python_that_cannot_import_the_sourced_rclpy_stops_the_demo_but_not_a_build() {
        let ros = TempDir::on_disk();
        for package in ["share/rmw", "share/rclpy"] {
            std::fs::create_dir_all(ros.join(package)).expect("a folder");
        }
        let ros = ros.display().to_string();
        let variables = [("CARGO", env!("CARGO")), ("LIBCLANG_PATH", "/bin/true"), ("AMENT_PREFIX_PATH", &ros)];
        assert!(check("demo", &["cc", "c++", "python3"], &variables).status.success());
        assert!(check("xtask", &["cc", "c++"], &variables).status.success());
        let checked = check("demo", &["cc", "c++"], &variables);
        assert!(String::from_utf8_lossy(&checked.stderr).contains("imports the sourced rclpy"), "{checked:?}");
    }

    #[test]
    fn the_environment_of_a_pip_install_is_no_sourced_ros() {
        let venv = TempDir::on_disk();
        for package in ["share/rmw", "share/rmw_shoal"] {
            std::fs::create_dir_all(venv.join(package)).expect("a folder");
        }
        let path = venv.display().to_string();
        let wants_test_messages = || {
            let checked = check("test", &[], &[("AMENT_PREFIX_PATH", &path)]);
            String::from_utf8_lossy(&checked.stderr).contains("test_msgs")
        };
        assert!(wants_test_messages());
        std::fs::write(venv.join("pyvenv.cfg"), "").expect("a file");
        assert!(!wants_test_messages());
    }

    #[test]
    fn on_arm64_only_the_ways_with_a_sourced_ros_are_accepted() {
        let ros = TempDir::on_disk();
        for package in ["share/rmw", "share/ament_cmake"] {
            std::fs::create_dir_all(ros.join(package)).expect("a folder");
        }
        let ros = ros.join("").display().to_string();
        let programs = ["cc", "c++", "cargo", "cmake", "colcon", "dpkg-shlibdeps", "file", "make"];
        let bare = [("CPU", "aarch64"), ("CARGO", env!("CARGO")), ("LIBCLANG_PATH", "/bin/true")];
        for way in ["xtask", "pip", "wheel", "pypi"] {
            let checked = check(way, &programs, &bare);
            let message = String::from_utf8_lossy(&checked.stderr);
            assert!(!checked.status.success() && message.contains("ROS 2 for aarch64"), "{way}: {message}");
        }
        for way in ["xtask", "deb", "colcon", "bridge"] {
            let checked = check(way, &programs, &[&bare[..], &[("AMENT_PREFIX_PATH", &ros)]].concat());
            assert!(checked.status.success(), "{way}: {checked:?}");
        }
    }
}
