//! The sending side: how a sample gets into a ring, which samples stay there, and how readers are woken or waited for.
//!
//! Start with `send` in `data_writer`. It uses `readers` for the matched readers, `window` and `budget` for memory, and
//! `sample` to serialize and commit. A service sends through `responses` instead.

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
