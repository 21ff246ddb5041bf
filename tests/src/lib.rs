//! Tests of rmw_shoal with several processes, which are really killed.

pub mod own;
pub mod payload;
pub mod points;
pub mod process;
pub mod relay;
#[cfg(feature = "crash-steps")]
pub mod storm;
pub mod work;
