//! Reads a file or a bag while it is still being written, and reports the same outcomes as a wait on a subscription.
//!
//! Start at `follower`, which follows one file. `feed` goes on from file to file of a bag.

pub(crate) mod feed;
pub(crate) mod follower;
pub(crate) mod growth;
mod messages;
#[cfg(test)]
mod tests;
