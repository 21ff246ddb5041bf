//! The traffic of a domain as plain data, which `top` and `graph` show.
//!
//! - `table`: the data, and how it is built from an observed domain
//! - `json`: topics and services as JSON
//! - `bridges`: the links of the bridges, and the messages that the bridges drop

pub mod bridges;
pub mod json;
mod table;

pub use table::{ContextTraffic, ReceiverTraffic, SenderTraffic, TopicTraffic, Traffic};
