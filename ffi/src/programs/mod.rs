//! All that the plugin knows about particular programs. Each module names the versions that need it, and its test.

pub mod rclcpp;
pub mod rclpy;
pub mod recorders;
pub mod signal_handler;
pub mod signal_thread;
