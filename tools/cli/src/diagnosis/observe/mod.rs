//! Observes the robot from outside. All commands that inspect running nodes get their facts from this module.
//!
//! - `domains`: finds the domains on this computer
//! - `snapshot`: the graph of one domain at one moment
//! - `counters`: the message counters of one domain at one moment, and the rates between two moments
//! - `rhythm`: how a publisher has spaced its messages
//! - `threads`, `transforms`: collect the events of threads and the messages of tf between two measurements
//! - `domain`: one domain with its endpoints and their rates
//! - `time`: simulated time, and the stamps and frames in headers
//! - `frames`: reads tf messages and headers
//! - `goals`: the goals of an action
//! - `monitor`: measures all domains, once or repeatedly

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
pub use decode::{Pose, Transform, TF_TYPE};
pub use domain::{Domain, Endpoint, CLOCK, TF_LISTENER};
pub use domains::domain_names;
pub use monitor::{Host, Monitor, POLL_PERIOD, WINDOW};
pub use send_pattern::{is_overdue, STREAM_MESSAGES};
pub use snapshot::{full_name, owner, Snapshot};
pub use time::{frame_id, stamp_age, Clock, SimTime, Stamp};
pub use transforms::SeenTransforms;
