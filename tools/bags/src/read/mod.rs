//! Reads bags of all supported formats: MCAP and SQLite, compressed or not, and journals.
//!
//! Start at `bag`, which finds the files that belong to a path, and at `merge`, which returns the messages of all files
//! in the order of time. `store` opens a file of any format, and `mcap_file`, `sqlite` and `journal` read it. `listing`
//! applies what a user has changed in `metadata.yaml`.
//!
//! A message, or a compressed MCAP chunk, can have up to 1 GB. `tail` also refuses an uncompressed chunk of that size.
//! The player refuses such a bag before it publishes anything. Only in the compression modes of `ros2 bag` may it find
//! such a message later, and then reports it as damage.
//!
//! In a folder, a decompressed copy is read in place of its compressed file, unless only the copy is truncated.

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
pub(crate) mod truncation;
mod unpack;
