//! The memory policy: which samples stay, for how long, and what gives way when shared memory is short.
//!
//! - `retention`: which samples are promised, and which are wanted
//! - `hazards`: whether a reader still reads a payload
//! - `followers`: new publishers keep their samples until a follower has subscribed
//! - `closed_writers`: whether a deleted data writer must keep its samples
//! - `shortage`: what contexts tell each other when shared memory is short
//! - `closed_budget`: the budget of all deleted data writers that keep samples

pub(crate) mod closed_budget;
pub(crate) mod closed_writers;
pub(crate) mod followers;
pub(crate) mod hazards;
pub(crate) mod retention;
pub(crate) mod shortage;
