//! Reading: which samples come next, how far each data writer has been read, and messages on loan.

pub(crate) mod data_reader;
mod hazard;
pub(crate) mod loan;
pub(crate) mod response_reader;
