//! What `shoal` and other observers read of a domain, and what members record for them.
//!
//! - `version`: the release that a context runs on
//! - `ros_distribution`: the ROS 2 distribution of a context
//! - `sample_ages`: how old the samples were that a data reader took
//! - `take_counts`: how many samples a subscription took and missed
//! - `loss_cause`: why messages are lost
//! - `observer`: inspecting a domain without joining it
//! - `entity_stats`: statistics of entities, and how departed entities left

pub(crate) mod entity_stats;
pub(crate) mod loss_cause;
pub(crate) mod observer;
pub(crate) mod reader_stats;
pub(crate) mod version;
