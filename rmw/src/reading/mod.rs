//! Reading: which samples come next, how far each data writer has been read, and messages on loan.

pub(crate) mod data_reader;
mod hazard;
pub(crate) mod last_response;
pub(crate) mod loan;
pub(crate) mod newest;
pub mod observe;
mod recent_bodies;
pub(crate) mod response_reader;
pub(crate) mod send_times;
