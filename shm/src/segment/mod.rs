//! Files of shared memory, and how a process maps them.
//!
//! All files of a domain lie in one directory, a [`DomainDir`]. It is checked once, when it is opened: who owns it, and
//! who may enter it. A process maps its own files as [`Segment`], for reading and writing. It maps the files of its
//! peers as [`View`], for reading only.
//!
//! # Rules
//! - No function here follows a symbolic link.
//! - No function believes a length that stands in shared memory. The length of a file comes from the kernel.
//! - Memory is reserved in the file system before it is used. So a full file system is an error value, and no SIGBUS.
//! - If a page is gone all the same, because somebody has cut the file short, it reads as zeros ([`fault`]).
//!
//! Files, lowest first: `sys` (system calls), `access` (who may join), `error`, `level` and `dir` (directories),
//! `protection`, `fault` and `map` (mappings), `owned` ([`Segment`]), `view` ([`View`]).

mod access;
mod dir;
mod error;
mod fault;
mod level;
mod map;
mod owned;
mod protection;
pub(crate) mod sys;
#[cfg(test)]
pub(crate) mod tests;
mod view;

pub use access::Access;
pub use dir::DomainDir;
pub use error::{with_remedy, CreateError, DirError, OpenError, REMOVED};
pub use owned::Segment;
pub use sys::Space;
pub use view::View;
