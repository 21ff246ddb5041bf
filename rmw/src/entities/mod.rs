//! What ROS names: nodes, publishers, subscriptions, services, clients, guard conditions and their events.

pub(crate) mod client;
pub(crate) mod endpoint;
pub(crate) mod events;
pub(crate) mod extensions;
pub(crate) mod guard_condition;
pub(crate) mod node;
pub(crate) mod publisher;
pub(crate) mod service;
pub(crate) mod subscription;
