//! What the user expects of a robot, and whether that holds. No tool can guess that a silent lidar is a fault.
//!
//! Start at `file`, the TOML format. `meter` measures the domain repeatedly without joining it, and `check` and
//! `faults` compare the readings with the file. `draft` writes a first file from a healthy robot.

pub mod check;
pub mod draft;
pub mod faults;
pub mod file;
pub mod meter;
pub mod reports;
mod stream;
