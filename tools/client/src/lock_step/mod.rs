//! The player's side of a lock-step run. `rmw/src/domain/lock_step` has the side of the nodes, and explains why a run
//! is repeatable.
//!
//! Files, lowest first: `error`, `members` (the contexts as the player sees them), `startup` (the wait for them),
//! `losses` (what they have not received), `round` (how long they wait for their turns), `warnings`, `turn`, `driver`.

pub(crate) mod driver;
pub(crate) mod error;
mod losses;
mod members;
mod startup;
mod turn;
mod warnings;
