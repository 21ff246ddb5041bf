//! Connects a domain in shared memory with other computers, over Eclipse Zenoh and in the format of `rmw_zenoh_cpp`.
//!
//! Start at `bridge`, the main loop. It tracks the graphs of both sides (`routes`), and passes messages and calls to
//! the network (`outward`) and into the domain (`inward`, `domain`). Zenoh runs in `link`, and reaches the network only
//! through the `gateway`. The wire format is in `format`.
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
pub use shoal_bridge_core::status::{Status, status};
pub use shoal_bridge_core::traffic::Traffic;
