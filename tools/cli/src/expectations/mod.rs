//! What the user expects of a robot, and whether that holds. No tool can guess that a silent lidar is a fault.
//!
//! - `file`: the TOML file
//! - `stream`: the rate, the gaps and the age of the messages of one topic
//! - `transforms`: the gaps of single transforms
//! - `meter`: measures the nodes and topics of a domain again and again, without joining it
//! - `check`: compares a measurement with the file
//! - `faults`: what `doctor` finds wrong with the expected nodes and topics
//! - `draft`: writes a first file from a healthy robot
//! - `reports`: publishes the result on `/diagnostics`, and triggers a black box

pub mod check;
pub mod draft;
pub mod faults;
pub mod file;
pub mod meter;
pub mod reports;
mod stream;
