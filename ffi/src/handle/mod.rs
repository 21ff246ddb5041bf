//! The Rust values behind the C structs that rcl holds: one file for each C type.
//!
//! The plugin allocates each `rmw_*_t` as a box. A field of it (`data`, of a context `impl`) points to a second box
//! with the Rust value. Every call compares the struct's identifier before it uses any other field.

mod c_struct;
mod context;
mod endpoints;
mod entity;
mod extensions;
mod guard_condition;
mod node;
mod wait_set;

pub use c_struct::{check_ours, Handle, IDENTIFIER};
pub use context::ContextData;
pub use endpoints::{ClientData, PublisherData, ServiceData, SubscriptionData};
pub use extensions::{FollowerData, InterruptData, RecorderData, StreamData};
pub use guard_condition::{GuardConditionData, Owner};
pub use node::NodeData;
pub use wait_set::WaitSetData;
