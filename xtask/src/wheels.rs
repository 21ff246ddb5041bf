//! Makes a ROS 2 prefix from pinned PyPI wheels, in a virtual environment.

use crate::distro::Distro;
use crate::run::{self, at, Failure};
use crate::{bundled, paths, python, requirements};
use std::path::PathBuf;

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

/// Finds the prefix of a distribution, or makes it. Only making it needs the network.
pub fn find_or_make(distro: Distro) -> Result<PathBuf, Failure> {
    let pins = pins(distro)?;
    let root = paths::ros_home().join(distro.name());
    hide_from_colcon()?;
    requirements::ensure("pypi")?;
    python::ensure(&root, pins, || {
        if !root.join("lib/librmw.so").exists() {
            return Err(Failure::Advice(format!(
                "pip has not installed ROS 2 into {}: remove `prefix` and `root` from what `pip config list` shows",
                root.display()
            )));
        }
        run::captured(python::of(&root).args(["-m", "pip", "--disable-pip-version-check", "check"]))?;
        bundled::link_bundled(&root)
    })?;
    Ok(root)
}

/// Hides the prefixes from colcon. In a workspace that contains this checkout, colcon would otherwise treat their
/// packages as source packages.
fn hide_from_colcon() -> Result<(), Failure> {
    let target = paths::workspace().join("target");
    at(&target, std::fs::create_dir_all(&target))?;
    at(&target, std::fs::write(target.join("COLCON_IGNORE"), ""))
}
