//! How other contexts learn of new samples and of changes in the graph: by generation counters and doorbells. Start at
//! `handshake`, which explains why no change is missed. `announce` applies it to the graph, and `waker` wakes peers for
//! samples.

pub(crate) mod announce;
pub(crate) mod handshake;
pub(crate) mod invitations;
pub(crate) mod waker;
