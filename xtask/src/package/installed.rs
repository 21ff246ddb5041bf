//! Uses an installed plugin, as a user would.

use crate::paths;
use crate::prefix::Prefix;
use crate::run::{self, Failure};
use std::path::Path;
use std::process::Command;

/// The files that [`job`] needs, relative to the root of the workspace.
const FILES: [&str; 5] = [
    "tests/packages/installed.py",
    "tests/ros/run.py",
    "tests/ros/support",
    "tests/ros/demo.py",
    "tests/ros/demo_nodes.py",
];

/// Copies what [`job`] needs into `folder`, outside of the checkout.
pub fn copy_into(folder: &Path) -> Result<(), Failure> {
    run::run(Command::new("cp").arg("-R").args(FILES.map(|file| paths::workspace().join(file))).arg(folder))
}

/// A shell script that sources `setup`, checks the installation in `place`, and runs the demo.
pub fn job(prefix: &Prefix, setup: &str, place: &str, has_bridge: bool) -> String {
    // With ROS 2 from PyPI, librcl is linked to another RMW, and a start-up hook would restart Python with another
    // library path.
    let wheels = "export LD_PRELOAD=librmw_shoal.so _ROS_WHEELS_BOOTSTRAP_COMPLETE=1; ";
    let wheels = if prefix.wheels { wheels } else { "" };
    format!(
        "{setup}; export RMW_IMPLEMENTATION=rmw_shoal; {wheels}\
         python3 installed.py {place} {has_bridge} && python3 run.py demo"
    )
}
