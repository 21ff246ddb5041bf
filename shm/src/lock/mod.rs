//! Locks on files that show which processes are alive.
//!
//! A process that joins a domain locks one byte of a lock file and never unlocks it. The kernel drops the lock when the
//! process ends, whatever ended it. So a process that finds the byte unlocked knows that its holder is dead.
//!
//! The locks belong to an open file description (`F_OFD_SETLK`), which is what `open` makes. A child made by `fork`
//! shares its parent's description, and would keep the parent's locks after the parent's death. A `pthread_atfork`
//! handler therefore closes the lock files in the child (`fork`). A child made by a raw `clone` system call runs no
//! such handler and is not covered. `execve` closes the files too, because they are close-on-exec.
//!
//! Start at [`LockFile`]. Testing a lock takes a system call, which a life word saves for a live process (`life_word`).

mod file;
mod fork;
mod life_word;
#[cfg(test)]
mod tests;
mod writers;

pub use file::LockFile;
pub use fork::{ForkSafe, fork_generation, has_forked_since};
pub use life_word::{Life, LifeThread};
pub use writers::has_writer;
