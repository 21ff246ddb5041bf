//! The Rust values behind the C structs that rcl holds: one file for each C type.
//!
//! The plugin allocates each `rmw_*_t` as a box. A field of it (`data`, of a context `impl`) points to a second box
//! with the Rust value. Every call compares the struct's identifier before it uses any other field.

mod c_struct;
mod captures;
mod client;
mod context;
mod entity;
mod grace;
mod guard_condition;
mod interrupt;
mod late_loans;
mod node;
mod publisher;
mod service;
mod stream;
mod subscription;
mod wait_set;

pub use c_struct::{check_ours, Handle, IDENTIFIER};
pub use captures::{FollowerData, RecorderData};
pub use client::ClientData;
pub use context::ContextData;
pub use grace::Grace;
pub use guard_condition::{GuardConditionData, Owner};
pub use interrupt::InterruptData;
pub use node::NodeData;
pub use publisher::PublisherData;
pub use service::ServiceData;
pub use stream::StreamData;
pub use subscription::SubscriptionData;
pub use wait_set::WaitSetData;
