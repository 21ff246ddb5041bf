//! Following a file that is still being written, with the outcomes of the wait contract.

pub(crate) mod feed;
pub(crate) mod follower;
pub(crate) mod growth;
mod messages;
#[cfg(test)]
mod tests;
