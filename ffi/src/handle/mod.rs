//! The Rust values behind the handles: the C structs that rcl holds, such as `rmw_publisher_t`.
//!
//! The plugin allocates each handle as a box. A field of it (`data`, or `impl` in a context) points to a second box
//! with the Rust value. Every call compares the handle's identifier before it uses any other field. Start at
//! `c_struct.rs`, which does that, and then read in `entity.rs` how long an entity lives.

mod c_struct;
mod context;
mod endpoints;
mod entity;
mod extensions;
mod guard_condition;
mod node;
mod wait_set;

pub use c_struct::{Handle, IDENTIFIER, check_ours};
pub use context::ContextData;
pub use endpoints::{ClientData, PublisherData, ServiceData, SubscriptionData};
pub use extensions::{FollowerData, InterruptData, RecorderData, StreamData};
pub use guard_condition::{GuardConditionData, Owner};
pub use node::NodeData;
pub use wait_set::WaitSetData;
