//! What the processes of a domain share for features beyond plain topics and services.
//!
//! - `journal_notice`: the file that tells subscriptions where a publisher's journal is
//! - `work_queue`: the files with the tables of work queues
//! - `keys`: what the processes agree on about topics with keys
//! - `counters`: counters that the whole domain shares

pub(crate) mod journal_notice;
pub(crate) mod keys;
pub(crate) mod work_queue;
