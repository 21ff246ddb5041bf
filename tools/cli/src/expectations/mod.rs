//! What the user expects of a robot, and whether that holds. No tool can guess that a silent lidar is a fault.
//!
//! Start at `file`, which has the robot's wiring and its limits. `meter` measures the domain without joining it, and
//! keeps each measurement as a `reading`. The readings of the last seconds are a `window`. `check` is a pure function of
//! the file and a window, and `draft` and `draft_text` write a first file from the windows of a healthy robot.

pub mod check;
mod draft;
pub mod draft_text;
pub mod file;
pub mod meter;
mod reading;
pub mod reports;
mod sends;
pub mod syntax;
#[cfg(test)]
mod tests;
mod window;
