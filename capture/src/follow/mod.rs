//! Following a file that is still being written, with the outcomes of the wait contract.

mod chunk;
pub(crate) mod follower;
pub(crate) mod growth;
mod messages;
#[cfg(test)]
mod tests;
