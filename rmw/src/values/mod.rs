//! Plain values, which all other layers use.
//!
//! - `error`: the error type of this crate
//! - `clock`: the monotonic clock and the wall clock
//! - `machine`: facts about this machine
//! - `messages`: messages, their types and their message info
//! - `action_names`: the names of an action's services and topics
//! - `options`: what an endpoint can ask for beyond its QoS profile
//! - `config`: the configuration file, and other settings as users write them
//! - `plugin_label`: the label by which tools recognize a build of the plugin
//! - `spare_capacity`: lists of peers that do not allocate when a peer appears

pub mod action_names;
pub(crate) mod clock;
pub(crate) mod config;
pub(crate) mod error;
pub(crate) mod lists;
pub mod machine;
pub(crate) mod messages;
pub(crate) mod options;
pub(crate) mod plugin_label;
