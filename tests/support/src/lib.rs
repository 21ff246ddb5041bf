//! What the tests of all crates share. This crate depends on no other crate of the workspace.
//!
//! | for | use |
//! |---|---|
//! | a temporary folder | [`TempDir`]; [`domain_root`] for the `SHOAL_DIR` of the whole process |
//! | a time limit | [`watchdog`], [`until`]; [`patience`] for the timeout of a wait that has to succeed |
//! | another program | [`Process`] to talk with it, [`run`] or [`supervised`] to run it to its end |
//! | a function of the test program in another process | [`role`] |
//! | a test that changes its whole process | [`isolated`]; [`privileged`] if it mounts or makes namespaces |
//! | something that a system may refuse | [`may`] |
//! | what `shoal` finds in `/proc`, `/etc` and `/run` | [`Machine`] |
//! | a loop or a flood that takes seconds | [`sized`], [`rounds`] |
//! | a limit for a duration or a rate | [`is_long_run`] |
//! | random numbers | [`Rng::with_seed`], so that a failure can be repeated |
//!
//! The folders and processes do not outlive the test process, however it ends: see the module `janitor`.

mod folder;
mod janitor;
mod machine;
mod process;
mod rights;
mod role;
mod size;
#[cfg(test)]
mod tests;
mod time_limit;

pub use fastrand::Rng;
pub use folder::{domain_root, has_ample_shared_memory, mount, own_mounts, TempDir};
pub use janitor::supervised;
pub use machine::Machine;
pub use process::{children_of, run, through, Process};
pub use rights::{may, privileged, Right};
pub use role::{isolated, isolated_with, listen, parameter, role, say};
pub use size::{is_long_run, rounds, sized, tries_every_byte, FULL_SIZE};
pub use time_limit::{patience, slowdown, slowed, until, watchdog};
