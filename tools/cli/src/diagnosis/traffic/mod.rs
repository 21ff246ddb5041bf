//! The traffic of a domain as plain data, which `top` and `graph` show. Start at [`Traffic::of`] in `table`; the other
//! files format that data.

pub mod bridges;
pub mod json;
mod table;

pub use table::{ContextTraffic, ReceiverTraffic, SenderTraffic, TopicTraffic, Traffic};
