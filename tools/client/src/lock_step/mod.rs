//! The player's side of a lock-step run. `rmw/src/domain/lock_step` has the side of the nodes, and explains why a run
//! is repeatable.
//!
//! Start at `LockStep::settle` in `driver`, which runs one step. `members` has the other contexts as the player sees
//! them, and `turn` lets one of them work.

pub(crate) mod driver;
pub(crate) mod error;
mod losses;
mod members;
mod startup;
mod turn;
mod warnings;
