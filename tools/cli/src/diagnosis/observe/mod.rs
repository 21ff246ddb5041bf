//! Observes the robot from outside. All commands that inspect running nodes get their facts from this module.
//!
//! Start at [`Host::measure`] in `monitor`. It returns a [`Domain`] for each domain, whose [`Endpoint`]s have the rates
//! and times between two measurements. A [`Snapshot`] is only the graph, without traffic.

mod counters;
mod decode;
mod domain;
mod domains;
mod monitor;
mod send_pattern;
mod snapshot;
mod threads;
mod time;
mod transforms;

pub use crate::machine::process::{Process, is_ros2_daemon};
pub use counters::Received;
pub use decode::{Pose, TF_TYPE, Transform, read_time};
pub use domain::{CLOCK, Domain, Endpoint, TF_LISTENER};
pub use domains::domain_names;
pub use monitor::{Host, Monitor, POLL_PERIOD, WINDOW};
pub use send_pattern::{STREAM_MESSAGES, is_overdue};
pub use snapshot::{Snapshot, full_name, owner};
pub use time::{Clock, SimTime, Stamp, begins_with_header, frame_id};
