//! What the lower layers know of the user's callbacks. Start with `interface`. The thread that calls the callbacks is
//! in `waiting/notify`.

pub(crate) mod handle;
pub(crate) mod interface;
pub(crate) mod on_send;
