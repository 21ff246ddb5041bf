//! How the tests build the packages and use an installed plugin. Their shell is like one on a robot: a large ROS 2 is
//! sourced, the plugin is selected already, and PyPI has nothing for the CPU.

use super::tools;
use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{paths, plugin};
use std::path::{Path, PathBuf};
use std::process::Command;

/// An installed ROS 2 as it is, or the crowded prefixes that `tests/packages/crowded.py` makes of wheels.
pub struct Robot<'a> {
    pub prefix: &'a Prefix,
    /// The target folder for the crowded prefixes, which are in its subfolder `ros`.
    crowded: Option<PathBuf>,
}

impl Robot<'_> {
    pub fn set_up(prefix: &Prefix) -> Result<Robot<'_>, Failure> {
        let Some(tools) = tools::find_or_fetch(prefix)? else {
            return Ok(Robot { prefix, crowded: None });
        };
        let target = paths::target().join(format!("crowded-{}", prefix.distro));
        let mut python = Command::new(tools.join("bin/python"));
        python.env_remove("LD_PRELOAD").arg(paths::workspace().join("tests/packages/crowded.py"));
        run::run(python.arg(&prefix.root).arg(target.join("ros")))?;
        // With a copy of the usual build, cargo compiles only the crates that read the headers of ROS 2.
        let (built, copy) = (paths::built("release"), paths::output(&target));
        if built.exists() {
            at(&copy, std::fs::create_dir_all(&copy))?;
            let mut locked = Command::new("flock");
            locked.env_remove("LD_PRELOAD").arg(built.join(".cargo-lock"));
            run::run(locked.args(["cp", "--archive", "--update", "--remove-destination"]).arg(&built).arg(&copy))?;
        }
        Ok(Robot { prefix, crowded: Some(target) })
    }

    /// The command that runs its arguments in this shell.
    pub fn shell(&self) -> Result<Command, Failure> {
        let mut shell = Command::new("env");
        plugin::with_prefix(&mut shell, self.prefix)?;
        shell.env_remove("LD_PRELOAD").env_remove("ROS_PREFIX");
        shell.env("CARGO_TARGET_DIR", self.crowded.clone().unwrap_or_else(paths::target));
        shell.env("RMW_IMPLEMENTATION", "rmw_shoal").env("PIP_NO_INDEX", "1");
        if let Some(target) = &self.crowded {
            shell.env("REAL_CARGO", run::cargo().get_program());
            shell.env("CARGO", paths::workspace().join("tests/packages/quick_cargo"));
            shell.args(["sh", "-c", r#". "$0" && exec "$@""#]).arg(target.join("ros/setup.sh"));
        }
        Ok(shell)
    }
}

/// The files that [`demo_script`] needs, relative to the root of the workspace.
const FILES: [&str; 5] = [
    "tests/packages/installed.py",
    "tests/ros/run.py",
    "tests/ros/support",
    "tests/ros/demo.py",
    "tests/ros/demo_nodes.py",
];

/// Copies what [`demo_script`] needs into `folder`, outside of the checkout.
pub fn copy_demo_into(folder: &Path) -> Result<(), Failure> {
    run::run(Command::new("cp").arg("-R").args(FILES.map(|file| paths::workspace().join(file))).arg(folder))
}

/// A shell script that sources `setup`, checks the installation in `place`, and runs the demo.
pub fn demo_script(prefix: &Prefix, setup: &str, place: &str, has_bridge: bool) -> String {
    // With ROS 2 from PyPI, librcl is linked to another RMW, and a start-up hook would restart Python with another
    // library path.
    let wheels = "export LD_PRELOAD=librmw_shoal.so _ROS_WHEELS_BOOTSTRAP_COMPLETE=1; ";
    let wheels = if prefix.wheels { wheels } else { "" };
    format!(
        "{setup}; export RMW_IMPLEMENTATION=rmw_shoal; {wheels}\
         python3 installed.py {place} {has_bridge} && python3 run.py demo"
    )
}
