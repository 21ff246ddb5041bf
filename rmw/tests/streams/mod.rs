//! Streams: readers are told how a stream ends, and nobody has more in flight than was agreed.

mod bounds;
mod config_file;
mod credit;
mod days;
mod ends;
mod interruption;
mod joining;
