//! The receiving side: which sample comes next, how far each data writer has been read, and messages on loan.
//!
//! Start with `data_reader`, which serves subscriptions and services. A client reads through `response_reader` instead.

pub(crate) mod data_reader;
mod hazard;
pub(crate) mod loan;
pub(crate) mod response_reader;
