//! Workarounds for particular programs and client libraries. Each file names the versions that need it, and its tests.
//! The files do not depend on each other, so start with the program that you are interested in.

pub mod rclcpp;
pub mod rclpy;
pub mod recorders;
pub mod signal_handler;
pub mod signal_thread;
