//! Virtual environments with pinned packages from PyPI.

use crate::progress::Step;
use crate::requirements;
use crate::run::{self, Failure, at};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The file that a set-up writes last. It is in the folder of the packages, which depends on the version of Python. So
/// a set-up starts over if it was interrupted, if the pins have changed, or if the system's Python was upgraded.
const STAMP: &str = "shoal-pins.txt";

/// Makes a virtual environment in `home` with the packages of `pins`, which also lists all their dependencies. Only the
/// first call needs the network.
pub fn ensure_tools(home: &Path, pins: &str) -> Result<(), Failure> {
    ensure(home, pins, || Ok(()))
}

/// Like [`ensure_tools`]. `finish` is the last step of the set-up.
pub fn ensure(home: &Path, pins: &str, finish: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    set_up(home, pins, requirements::python, finish)
}

fn set_up(
    home: &Path,
    pins: &str,
    find_python: impl FnOnce() -> Result<String, Failure>,
    finish: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    let _lock = run::lock(home)?;
    // The programs of an environment contain its path, so they stop working when the clone is moved.
    let stamp = format!("# {}\n{pins}", home.display());
    let installed = packages(home).ok().and_then(|folder| std::fs::read_to_string(folder.join(STAMP)).ok());
    if installed.as_ref() == Some(&stamp) {
        return Ok(());
    }
    let python = find_python()?;
    eprintln!("xtask: installing packages from PyPI into {}, with {python}", home.display());
    let step = Step::begin("installing from PyPI");
    make_venv(&python, home)?;
    let list = home.join("pins.txt");
    at(&list, std::fs::write(&list, pins))?;
    run::run(pip_install(home).arg("-r").arg(&list)).map_err(with_advice)?;
    cache_modules(home)?;
    finish()?;
    step.end("ok", "");
    at(home, std::fs::write(packages(home)?.join(STAMP), stamp))
}

/// Without a network, the last lines of pip claim that a package does not exist.
fn with_advice(failure: Failure) -> Failure {
    Failure::Advice(format!(
        "{failure}\nCheck that this machine reaches PyPI and has free disk space, and run the command again."
    ))
}

/// Installs packages that a program of this Python adds to `PYTHONPATH`, and returns their folder.
pub fn ensure_for(python: &Path, home: &Path, pins: &str) -> Result<PathBuf, Failure> {
    let base = base_of(python)?;
    set_up(home, &format!("# {base}\n{pins}"), || Ok(base), || Ok(()))?;
    packages(home)
}

/// The Python on which a virtual environment is based.
fn base_of(python: &Path) -> Result<String, Failure> {
    run::captured(command(python).args(["-c", "import os, sys; print(os.path.realpath(sys.executable))"]))
}

/// The folder with the packages of a virtual environment.
fn packages(venv: &Path) -> Result<PathBuf, Failure> {
    Ok(run::captured(of(venv).args(["-c", "import sysconfig; print(sysconfig.get_path('purelib'))"]))?.into())
}

/// Makes an empty virtual environment with pip.
pub fn make_venv(python: &str, dir: &Path) -> Result<(), Failure> {
    // After `cargo xtask env`, python3 is that of the environment which is cleared here.
    let base = base_of(Path::new(python))?;
    if run::output(command(&base).args(["-c", "import ensurepip"])).is_some() {
        return run::run(command(&base).args(["-m", "venv", "--clear"]).arg(dir));
    }
    // Debian's Python lacks that module without the package python3-venv.
    let tools = shoal_test_support::TempDir::on_disk();
    run::run(command(python).args(["-m", "pip", "install", "--quiet", "virtualenv", "--target"]).arg(tools.path()))?;
    run::run(command(&base).env("PYTHONPATH", tools.path()).args(["-m", "virtualenv", "--clear"]).arg(dir))
}

/// The Python of a virtual environment.
pub fn of(venv: &Path) -> Command {
    command(venv.join("bin/python"))
}

/// A Python without the plugin and without the start-up hook of the ROS 2 wheels.
fn command(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut python = Command::new(program);
    python.env_remove("LD_PRELOAD").env_remove("PYTHONDONTWRITEBYTECODE").env("_ROS_WHEELS_BOOTSTRAP_COMPLETE", "1");
    // pip would take the packages of a sourced ROS 2 for installed ones.
    python.env_remove("PYTHONPATH");
    // These settings of the user would make pip refuse to install into our folders.
    python.env("PIP_USER", "0").env("PIP_REQUIRE_VIRTUALENV", "0");
    // These would make it install somewhere else.
    python.env_remove("PIP_TARGET").env_remove("PIP_PREFIX").env_remove("PIP_ROOT");
    python
}

/// The command that installs packages without their dependencies, and without byte code.
pub fn pip_install(venv: &Path) -> Command {
    let mut pip = of(venv);
    pip.args(["-m", "pip", "--quiet", "--disable-pip-version-check", "install", "--no-deps", "--no-compile"]);
    // pip's configuration files may name another folder. An empty `--prefix` would mean the current folder.
    pip.arg("--target=");
    // empy has no wheel.
    pip.args(["--only-binary=:all:", "--no-binary=empy"]);
    pip
}

/// Compiles the installed modules, because the tests write no byte code. It leaves out the packages' own tests, which
/// would take most of the time.
fn cache_modules(venv: &Path) -> Result<(), Failure> {
    const CODE: &str = "import compileall, re, sysconfig
unused = re.compile('site-packages/.*/(tests?|f2py|distutils)/')
compileall.compile_dir(sysconfig.get_path('purelib'), quiet=2, rx=unused)";
    run::run(of(venv).args(["-c", CODE]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_up_that_has_failed_is_repeated_and_a_complete_one_is_kept() -> Result<(), Failure> {
        let folder = shoal_test_support::TempDir::on_disk();
        let home = folder.join("tools");
        let fails = || Err(Failure::Interrupted);
        assert!(matches!(ensure(&home, "", fails), Err(Failure::Interrupted)));
        at(&home, std::fs::write(home.join("half"), ""))?;
        ensure_tools(&home, "")?;
        assert!(!home.join("half").exists());
        ensure(&home, "", fails)
    }

    #[test]
    fn the_configuration_of_pip_cannot_choose_another_folder() -> Result<(), Failure> {
        const MAKE_WHEEL: &str = r"import sys, zipfile
with zipfile.ZipFile(sys.argv[1], 'w') as wheel:
    wheel.writestr('tiny.py', '')
    wheel.writestr('tiny-1.dist-info/METADATA', 'Metadata-Version: 2.1\nName: tiny\nVersion: 1\n')
    wheel.writestr('tiny-1.dist-info/WHEEL', 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\n')
    wheel.writestr('tiny-1.dist-info/RECORD', '')";
        let folder = shoal_test_support::TempDir::on_disk();
        let (home, wheel) = (folder.join("tools"), folder.join("tiny-1-py3-none-any.whl"));
        make_venv(&requirements::python()?, &home)?;
        run::run(of(&home).args(["-c", MAKE_WHEEL]).arg(&wheel))?;
        let settings = format!("[install]\ntarget = {}\n", folder.join("elsewhere").display());
        at(&home, std::fs::write(home.join("pip.conf"), settings))?;
        run::run(pip_install(&home).arg(&wheel))?;
        run::run(of(&home).args(["-c", "import tiny"]))
    }
}
