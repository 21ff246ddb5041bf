//! Plain values that all other layers use: errors, clocks, messages, options and the configuration. Nothing here
//! touches a domain. Start with `messages`, which has the interfaces of a publish and a take.

pub mod action_names;
pub(crate) mod clock;
pub(crate) mod config;
pub(crate) mod error;
pub(crate) mod lists;
pub mod machine;
pub(crate) mod messages;
pub(crate) mod options;
pub(crate) mod plugin_label;
