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

pub use crate::machine::process::{is_ros2_daemon, Process};
pub use counters::Received;
pub use decode::{read_time, Pose, Transform, TF_TYPE};
pub use domain::{Domain, Endpoint, CLOCK, TF_LISTENER};
pub use domains::domain_names;
pub use monitor::{Host, Monitor, POLL_PERIOD, WINDOW};
pub use send_pattern::{is_overdue, STREAM_MESSAGES};
pub use snapshot::{full_name, owner, Snapshot};
pub use time::{frame_id, stamp_age, Clock, SimTime, Stamp};
pub use transforms::SeenTransforms;
