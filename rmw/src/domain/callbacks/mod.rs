//! What the lower layers know of the user's callbacks. The thread that calls them is in `waiting/notify`.
//!
//! - `interface`: what a callback counts, and what a context needs from the notifier
//! - `handle`: a callback that a user sets on an entity
//! - `on_send`: callbacks that a sending thread calls itself

pub(crate) mod handle;
pub(crate) mod interface;
pub(crate) mod on_send;
