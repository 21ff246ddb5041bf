//! Roles for rclpy nodes that publish and receive images. Each role replaces this process with a Python process.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::control::Control;
use crate::job::Job;

/// The Python script that implements all of these nodes.
const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/rclpy/image_node.py");

/// Publishes images.
pub fn camera(job: &Job, _: &Control) -> Result<()> {
    become_node("camera", job)
}

/// Receives images.
pub fn detector(job: &Job, _: &Control) -> Result<()> {
    become_node("detector", job)
}

/// Copies images, and publishes empty messages.
pub fn bare_camera(job: &Job, _: &Control) -> Result<()> {
    become_node("bare_camera", job)
}

/// Receives messages as bytes.
pub fn bare_detector(job: &Job, _: &Control) -> Result<()> {
    become_node("bare_detector", job)
}

/// Replaces this process with the Python node. No command of the driver is lost, because the driver sends none before
/// the node reports that it is ready.
fn become_node(role: &str, job: &Job) -> Result<()> {
    let text = serde_json::to_string(job)?;
    let mut command = Command::new(&job.python);
    // The preloaded RMW takes precedence over the one that the prefix would choose.
    command.arg(NODE).arg(role).arg(text).env("LD_PRELOAD", &job.rmw).env_remove("RMW_IMPLEMENTATION");
    Err(command.exec()).context(format!("start {}", job.python.display()))
}
