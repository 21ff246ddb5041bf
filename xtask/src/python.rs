//! Finds a Python, and makes virtual environments with it.

use crate::machine;
use crate::run::{self, at, Failure};
use std::path::Path;
use std::process::Command;

/// The minor versions of Python 3 for which the pinned wheels exist.
const MINORS: std::ops::RangeInclusive<u32> = 10..=14;

/// A Python interpreter of a supported version.
#[derive(Debug)]
pub struct Python {
    /// The command that starts it.
    pub program: String,
    /// The minor version: 11 for Python 3.11.
    pub minor: u32,
}

/// The first usable one of python3, python3.10 … python3.14. If this machine has no Python at all, root installs it
/// with apt. Otherwise the error says what to install.
pub fn find() -> Result<Python, Failure> {
    if !machine::has("python3") && machine::can_install() {
        // Ignore a failure: another Python version may be installed, and otherwise the search below reports what is
        // missing.
        let _ = machine::install(&["python3", "python3-venv"]);
    }
    let names = std::iter::once("python3".to_owned()).chain(MINORS.rev().map(|m| format!("python3.{m}")));
    let mut refused = Vec::new();
    for program in names {
        match version(&program) {
            Some((3, minor)) if MINORS.contains(&minor) => return Ok(Python { program, minor }),
            Some((major, minor)) => refused.push(format!("{program} is {major}.{minor}")),
            None => {}
        }
    }
    let seen = if refused.is_empty() { "none was found".to_owned() } else { refused.join(", ") };
    Err(Failure::Advice(format!(
        "the ROS 2 wheels need Python 3.{} to 3.{} ({seen}): install one (Debian, Ubuntu: apt-get install python3 python3-venv)",
        MINORS.start(),
        MINORS.end()
    )))
}

fn version(program: &str) -> Option<(u32, u32)> {
    let code = "import sys; print(*sys.version_info[:2])";
    let text = run::output(Command::new(program).env_remove("LD_PRELOAD").args(["-c", code]))?;
    let (major, minor) = text.split_once(' ')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

/// Makes a virtual environment with pip. Debian's python3 cannot do this without the package python3-venv. Root
/// installs the package; other users get `virtualenv` from PyPI.
pub fn make_venv(python: &Python, dir: &Path) -> Result<(), Failure> {
    if try_venv(python, dir) {
        return Ok(());
    }
    if machine::can_install() {
        let versioned = format!("python3.{}-venv", python.minor);
        if (machine::install(&["python3-venv"]).is_ok() && try_venv(python, dir))
            || (machine::install(&[&versioned]).is_ok() && try_venv(python, dir))
        {
            return Ok(());
        }
    }
    virtualenv(python, dir).map_err(|e| {
        Failure::Advice(format!(
            "{} cannot make a virtual environment ({e}): install its venv module (Debian, Ubuntu: apt-get install python3-venv)",
            python.program
        ))
    })
}

fn try_venv(python: &Python, dir: &Path) -> bool {
    let mut c = Command::new(&python.program);
    c.env_remove("LD_PRELOAD").args(["-m", "venv", "--clear"]).arg(dir);
    run::run(&mut c).is_ok() && dir.join("bin/pip").exists()
}

fn virtualenv(python: &Python, dir: &Path) -> Result<(), Failure> {
    let tools = dir.with_extension("virtualenv");
    let mut pip = Command::new(&python.program);
    pip.env_remove("LD_PRELOAD").args(["-m", "pip", "install", "--quiet", "--target"]).arg(&tools).arg("virtualenv");
    run::run(&mut pip)?;
    let mut make = Command::new(&python.program);
    make.env_remove("LD_PRELOAD").env("PYTHONPATH", &tools).args(["-m", "virtualenv", "--clear"]).arg(dir);
    let made = run::run(&mut make);
    let _ = std::fs::remove_dir_all(&tools);
    made
}

/// The Python of a virtual environment, without the plugin and without the start-up hook of the ROS 2 wheels.
pub fn of(venv: &Path) -> Command {
    let mut python = Command::new(venv.join("bin/python"));
    python.env_remove("LD_PRELOAD").env_remove("PYTHONDONTWRITEBYTECODE").env("_ROS_WHEELS_BOOTSTRAP_COMPLETE", "1");
    // pip would take the packages of a sourced ROS 2 for installed ones.
    python.env_remove("PYTHONPATH");
    python
}

/// The command that installs packages without their dependencies, and without byte code.
pub fn pip_install(venv: &Path) -> Command {
    let mut pip = of(venv);
    pip.args(["-m", "pip", "--quiet", "--disable-pip-version-check", "install", "--no-deps", "--no-compile"]);
    // empy has no wheel.
    pip.args(["--only-binary=:all:", "--no-binary=empy"]);
    pip
}

/// Compiles the installed modules, because the tests write no byte code. It leaves out the packages' own tests, which
/// would take most of the time.
pub fn cache_modules(venv: &Path) -> Result<(), Failure> {
    const CODE: &str = "import compileall, re, sysconfig
unused = re.compile('site-packages/.*/(tests?|f2py|distutils)/')
compileall.compile_dir(sysconfig.get_path('purelib'), quiet=2, rx=unused)";
    run::run(of(venv).args(["-c", CODE]))
}

/// Makes a virtual environment in `home` with the packages of `pins`, which also lists all their dependencies. The
/// packages are downloaded from PyPI only the first time, and when the pins change.
pub fn ensure_tools(home: &Path, pins: &str) -> Result<(), Failure> {
    // Written last, so that an interrupted set-up starts over.
    let stamp = home.join("installed.txt");
    if std::fs::read_to_string(&stamp).is_ok_and(|installed| installed == pins) {
        return Ok(());
    }
    eprintln!("xtask: fetching tools from PyPI into {}", home.display());
    make_venv(&find()?, home)?;
    let list = home.join("pins.txt");
    at(&list, std::fs::write(&list, pins))?;
    run::run(pip_install(home).arg("-r").arg(&list))?;
    cache_modules(home)?;
    at(&stamp, std::fs::write(&stamp, pins))
}
