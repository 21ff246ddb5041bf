//! Reads a file or a bag while it is still being written, with the outcomes of the wait contract.
//!
//! Start at `follower`, which follows one file. `feed` goes on from file to file of a bag.

pub(crate) mod feed;
pub(crate) mod follower;
pub(crate) mod growth;
mod messages;
#[cfg(test)]
mod tests;
