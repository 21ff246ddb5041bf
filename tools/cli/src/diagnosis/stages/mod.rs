//! The stages of a message as numbers, and the verdict as a pure function of these. A message is published, matched,
//! taken and handled. A call is sent, taken, answered and received.
//!
//! Start at `states`, which has the numbers and the rules. `measure` fills in the numbers of an endpoint.

mod measure;
mod states;

pub use measure::{Pairing, halt};
pub use states::{
    Call, CallState, Counts, Halt, LAG, LATE, MAX_MISSED_SHARE, Published, ReaderState, STALE, SenderState, Stages,
    is_stuck,
};
