//! What publishers keep in shared memory, what they drop when it is short, and who frees it.

mod ended;
mod eviction;
mod freeing;
mod history;
mod keys;
pub mod losses;
mod mappings;
mod overflow;
mod services;
pub mod shortage;
mod shut_down;
mod small_queues;
mod starting;
