//! Services: each request is answered once, and each answer reaches its own client.

mod answers;
mod availability;
pub mod keep_all;
