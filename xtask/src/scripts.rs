//! The commands that run the Python programs of tests/ros.

use crate::prefix::Prefix;
use crate::{env, paths};
use std::path::Path;
use std::process::Command;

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
    c.envs(env::variables(prefix, lib));
    c
}
