//! Extensions: what publishers and subscriptions can do beyond ROS.
//!
//! Each extension is a type of its own. Most of these types are views, which borrow a publisher or a subscription. The
//! method that returns a view is defined in the file of the view. So `publisher.rs` and `subscription.rs` contain only
//! what ROS has.

pub(crate) mod attachments;
pub(crate) mod relay;
pub(crate) mod stream;
pub(crate) mod stream_reader;
pub(crate) mod stream_writer;
pub(crate) mod subscription_bounds;
mod tap;
pub(crate) mod work_queue;
