//! Makes a ROS 2 prefix from pinned PyPI wheels, in a virtual environment.

use crate::distro::Distro;
use crate::run::{self, at, Failure};
use crate::{bundled, paths, python, requirements};
use std::path::{Path, PathBuf};

/// All packages with their versions, including dependencies. Fails for a distribution that has no wheels.
fn pins(distro: Distro) -> Result<&'static str, Failure> {
    match distro {
        Distro::Jazzy => Ok(include_str!("../pins/jazzy.txt")),
        Distro::Kilted => Ok(include_str!("../pins/kilted.txt")),
        Distro::Humble | Distro::Lyrical => Err(Failure::Advice(format!(
            "PyPI has no wheels of ROS 2 {distro}, so no prefix can be made of them: install {distro} and source its \
             setup file (source /opt/ros/{distro}/setup.bash), then run this again"
        ))),
    }
}

/// The folder of a distribution's prefix.
fn home(distro: Distro) -> PathBuf {
    paths::ros_home().join(distro.name())
}

/// Whether the prefix is complete and up to date. The last step of the set-up writes the pins to a file. So the set-up
/// starts over if it was interrupted, or if the pins have changed.
fn is_whole(root: &Path, stamp: &str) -> bool {
    std::fs::read_to_string(root.join("shoal-pins.txt")).is_ok_and(|text| text == stamp)
        && root.join("bin/python").exists()
}

/// Finds the prefix of a distribution, or makes it. Only making it needs the network.
pub fn find_or_make(distro: Distro) -> Result<PathBuf, Failure> {
    let (root, pins) = (home(distro), pins(distro)?);
    hide_from_colcon()?;
    if is_whole(&root, pins) {
        return Ok(root);
    }
    requirements::ensure("pypi")?;
    let python = python::find()?;
    eprintln!(
        "xtask: making a ROS 2 {distro} prefix with {} (3.{}) in {}",
        python.program,
        python.minor,
        root.display()
    );
    at(&root, std::fs::create_dir_all(&root))?;
    python::make_venv(&python, &root)?;
    install(pins, &root)?;
    bundled::link_bundled(&root)?;
    at(&root, std::fs::write(root.join("shoal-pins.txt"), pins))?;
    eprintln!("xtask: ROS 2 {distro} is ready");
    Ok(root)
}

/// Hides the prefixes from colcon. In a workspace that contains this checkout, colcon would otherwise treat their
/// packages as source packages.
fn hide_from_colcon() -> Result<(), Failure> {
    let target = paths::workspace().join("target");
    at(&target, std::fs::create_dir_all(&target))?;
    at(&target, std::fs::write(target.join("COLCON_IGNORE"), ""))
}

/// Installs exactly the pinned packages, then lets pip check that no dependency is missing.
fn install(pins: &str, root: &Path) -> Result<(), Failure> {
    let list = root.join("pins.txt");
    at(&list, std::fs::write(&list, pins))?;
    run::run(python::pip_install(root).arg("-r").arg(&list))?;
    run::run(python::of(root).args(["-m", "pip", "--quiet", "--disable-pip-version-check", "check"]))?;
    python::cache_modules(root)
}
