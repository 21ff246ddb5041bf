//! Connects a domain in shared memory with other computers, over Eclipse Zenoh and in the format of `rmw_zenoh_cpp`.
//!
//! A file imports only from its own folder and from the folders that come earlier in this list.
//! - `format`: keys, tokens and attachments
//! - `gateway`: the connections, with their TLS, queues and quotas
//! - `routes`: what crosses, and why
//! - `link`: the Zenoh session
//! - `domain`: the side in shared memory
//! - `outward`, `inward`: messages and requests on their way
//! - `bridge`: the loop
//!
//! Proxies, rules, quotas, settings, the status and the supervisor are in the crate `shoal-bridge-core`. The protocol
//! between two bridges is in `shoal-bridge-feed`.
#![deny(unsafe_code)]

mod bridge;
mod domain;
mod error;
pub mod format;
mod gateway;
mod inward;
mod link;
mod outward;
mod routes;

pub use bridge::Bridge;
pub use error::{Error, Result};
pub use shoal_bridge_core::member::Stop;
pub use shoal_bridge_core::options::{LinkOptions, Options};
pub use shoal_bridge_core::rejections::Rejection;
pub use shoal_bridge_core::settings::Settings;
pub use shoal_bridge_core::status::{status, Status};
pub use shoal_bridge_core::traffic::Traffic;
