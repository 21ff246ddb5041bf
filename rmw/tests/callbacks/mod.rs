//! Callbacks: everything that comes is counted once, although nobody waits.

mod backlog;
mod events;
mod messages;
mod order;
mod own_messages;
mod thread;
