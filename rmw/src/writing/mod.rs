//! Writing: rings, the matched readers, how far those have read, and waiting for slow readers.

pub(crate) mod attached;
pub(crate) mod back_pressure;
mod budget;
mod claim;
pub(crate) mod data_writer;
mod kept_samples;
mod key_table;
pub(crate) mod loan;
pub(crate) mod quota;
mod read_ahead;
pub(crate) mod readers;
pub(crate) mod responses;
pub(crate) mod sample;
mod window;
