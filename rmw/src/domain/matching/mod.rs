//! Which endpoints match, and what a user is told about those that do not.
//!
//! - `type_mismatch`: how two types of the same name differ
//! - `rules`: names, types and QoS profiles, and the warning about a client and a service that do not match
//! - `count`: how many peers match an endpoint

pub(crate) mod count;
pub(crate) mod rules;
pub(crate) mod type_mismatch;
