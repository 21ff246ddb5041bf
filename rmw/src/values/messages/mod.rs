//! Messages on their way into and out of shared memory, and what comes with them.
//!
//! - `message`: the interfaces for writing and reading a message, its type and its message info
//! - `loanable`: which messages can be loaned
//! - `related`: the word of a slot with the origin, the request or the attachment of its sample
//! - `relayed`: the origin of a message from another computer
//! - `attachment`: bytes that a sample has besides its message

pub(crate) mod attachment;
pub(crate) mod loanable;
pub(crate) mod message;
pub(crate) mod related;
pub(crate) mod relayed;
