//! How other contexts learn of new samples and of changes in the graph: by generation counters and doorbells.
//!
//! - `interest`: the changes for which an endpoint wants to be woken
//! - `handshake`: how a request to be woken and a change cannot miss each other
//! - `invitations`: waking a subscription before the commit, so that it reads ahead
//! - `waker`: waking peers for what was stored for them
//! - `announce`: incrementing the generation counters, and waking the processes that asked to be notified
//! - `graph_changes`: which changes of the graph were reported

pub(crate) mod announce;
pub(crate) mod handshake;
pub(crate) mod invitations;
pub(crate) mod waker;
