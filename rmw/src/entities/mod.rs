//! The ROS entities: nodes, publishers, subscriptions, services, clients, guard conditions and their events.
//!
//! These types are the public interface of the crate, and pass most work on to `writing` and `reading`. Start with
//! `publisher` and `subscription`.

pub(crate) mod client;
pub(crate) mod endpoint;
pub(crate) mod events;
pub(crate) mod extensions;
pub(crate) mod guard_condition;
pub(crate) mod node;
pub(crate) mod publisher;
pub(crate) mod service;
pub(crate) mod subscription;
