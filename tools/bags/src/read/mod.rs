//! Reads bags of all supported formats: MCAP and SQLite, compressed or not, and journals.
//!
//! - `metadata`, `bag`, `numbered`, `unlisted`: which files belong to a bag
//! - `listing`: what `metadata.yaml` changes of the topics in the files
//! - `counts`: whether the files lack messages that were recorded
//! - `embedded`, `custom_data`, `gaps`: what the recorder has noted in the files and in `metadata.yaml`
//! - `topics`, `message`: the types that all formats have in common
//! - `unpack`: a temporary copy of a file that was compressed as a whole
//! - `source`, `outline`, `batch`, `order`, `mcap_file`: the messages of an MCAP file, in the order of time
//! - `lookback`: which latched messages from before the start are needed
//! - `sqlite`, `sqlite_cut`, `journal`: the other kinds of files
//! - `store`: an open file of any format
//! - `repeats`: the latched messages that a file repeats from an earlier file
//! - `merge`: the messages of all files, in the order of time

pub(crate) mod bag;
mod batch;
pub(crate) mod counts;
pub(crate) mod custom_data;
pub(crate) mod embedded;
pub(crate) mod gaps;
pub(crate) mod journal;
pub(crate) mod listing;
mod lookback;
mod mcap_file;
pub(crate) mod merge;
pub(crate) mod message;
pub(crate) mod metadata;
pub(crate) mod numbered;
mod order;
mod outline;
pub(crate) mod repeats;
mod source;
pub(crate) mod sqlite;
pub(crate) mod store;
pub(crate) mod topics;
mod unpack;
