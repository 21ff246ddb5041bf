//! Notes: small files in which a context publishes data that does not fit into the registry.
//!
//! - `file`: the name of a note's file, and reading it without a context
//! - `access`: how a context writes notes, and the notes with the demands of subscriptions

mod access;
pub(crate) mod file;
