//! The memory policy: which samples stay, for how long, and which are dropped when shared memory is short. Start at
//! `retention`, which has the rule. `closed_writers` and `closed_budget` apply it to data writers that have ended.

pub(crate) mod closed_budget;
pub(crate) mod closed_writers;
pub(crate) mod followers;
pub(crate) mod hazards;
pub(crate) mod retention;
pub(crate) mod shortage;
