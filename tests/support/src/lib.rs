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
//!
//! The tests of a program share one process. So a test that needs its own `SHOAL_CONFIG`, clock or allocator needs
//! [`isolated`], or a separate program. A role is a function with `#[test]` and `#[ignore = "role"]`.
//!
//! # No test may depend on its machine by accident
//! - **Rights.** The script `tests/support/rights` decides whether a test may mount, make namespaces, act as another
//!   user or use real-time threads. Rust tests call the script through [`may`], and cases through `need`.
//! - **Facts.** Each crate reads facts about the machine in one place: `tools/cli/src/machine`,
//!   `rmw/src/values/machine.rs`, `tools/sim/src/linux/procfs.rs` and `shm/src/procfs.rs`. If `SHOAL_TEST_MACHINE`
//!   names a folder, `shoal` reads the list of processes, `/etc` and `/run` below that folder. The functions that start
//!   `shoal` in tests supply a folder that lists only the test's own processes. A test of `shoal doctor` checks for the
//!   finding that it expects, and ignores other findings.
//! - **Time.** A thread may get no CPU for seconds. So wait for a condition, and use a time limit only to end a hang.
//!   Compare a reported figure with what the test's own nodes have recorded. Only a long run judges a duration, a rate
//!   or a chance. A Rust test that would race with a time-out of the product uses `in_simulated_time`. A wait that has
//!   to be woken gets the time-out `A_DAY`, because a wait that times out reports its ready items too.

mod container;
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

pub use container::{DOCKER_SHM, SystemVSegment, in_default_container, system_v_segments};
pub use fastrand::Rng;
pub use folder::{TempDir, domain_root, has_ample_shared_memory, mount, own_mounts};
pub use janitor::supervised;
pub use machine::Machine;
pub use process::{Process, children_of, run, through};
pub use rights::{Right, may, privileged};
pub use role::{isolated, isolated_with, listen, parameter, role, say};
pub use size::{FULL_SIZE, is_long_run, rounds, sized, tries_every_byte};
pub use time_limit::{patience, slowdown, slowed, until, watchdog};
