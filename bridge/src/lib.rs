//! Connects a domain in shared memory with other computers, over Eclipse Zenoh and in the format of `rmw_zenoh_cpp`.
//!
//! Read it from the format upwards. A file imports only from its own folder and from those above it in this list.
//! - `format`: keys, tokens, attachments and frames
//! - `link`: the Zenoh session
//! - `domain`: the side in shared memory
//! - `routes`: what crosses, and why
//! - `outward`, `inward`: messages and requests on their way
//! - `status`: what a bridge says of itself
//! - `bridge`: the loop
//! - `settings`: what a user says, on the command line or in a file
#![forbid(unsafe_code)]

mod bridge;
mod domain;
mod error;
pub mod format;
mod inward;
mod link;
mod outward;
mod routes;
mod settings;
mod status;

pub use bridge::{Bridge, Options, Stop};
pub use error::{Error, Result};
pub use link::clocks::Neighbour;
pub use link::session::{LinkOptions, TlsOptions};
pub use routes::names::{BridgeName, Namespace, NamespaceError};
pub use routes::policy::TopicSetting;
pub use routes::rules::{Refusal, Rule, RuleError, Rules};
pub use routes::traffic::Traffic;
pub use routes::view::View;
pub use settings::{Endpoint, EndpointError, Patience, Settings, SettingsError, Text};
pub use status::{status, Status, TopicStatus};
