//! How a waiting thread learns of new samples, and whether it polls before it sleeps. The wait itself is in the layer
//! `waiting`.
//!
//! - `unread_marks`: the bits that tell a reader which data writers have sent samples
//! - `poll_budget`: how long a thread may poll
//! - `adaptive_spin`: whether a thread polls before it sleeps

pub(crate) mod adaptive_spin;
mod poll_budget;
pub(crate) mod unread_marks;
