//! Files of shared memory, and how a process maps them.
//!
//! All files of a domain are in one directory, a [`DomainDir`]. The directory's owner and permissions are checked once,
//! when it is opened. A process maps its own files as [`Segment`], for reading and writing. It maps the files of its
//! peers as [`View`], for reading only.
//!
//! A segment is a file, or a System V segment with an empty file as its marker (module `system_v`). Module `capacity`
//! decides which.
//!
//! # Rules
//! - No function here follows a symbolic link.
//! - No function trusts a length that is stored in shared memory. The length of a file comes from the kernel.
//! - Memory is reserved in the file system before it is used. So a full file system causes an error value instead of
//!   SIGBUS.
//! - If a page is missing anyway, because somebody truncated the file, the page reads as zeros (module `fault`).
//!
//! Start at `dir`, which has [`DomainDir`], and then read `owned` and `view`.

mod access;
mod capacity;
mod context_file;
mod dir;
mod error;
mod fault;
mod level;
mod map;
mod orphans;
mod owned;
mod removed;
mod snapshot;
mod socket;
pub(crate) mod sys;
mod system_v;
#[cfg(test)]
pub(crate) mod tests;
mod view;

pub use access::Access;
pub use capacity::{Capacity, DEFAULT_ROOT, Limit, chosen_root, is_default_root};
pub use context_file::ContextFile;
pub use dir::{DomainDir, mount_namespace};
pub(crate) use error::LARGER_FILE_SYSTEM;
pub use error::{CreateError, DirError, OpenError, REMOVED, with_remedy};
pub use fault::has_lost_pages;
pub use orphans::Orphans;
pub use owned::Segment;
pub use removed::{RemovedFiles, find_open_file};
pub use snapshot::Snapshot;
pub use socket::{await_files, receive_files, send_files};
pub(crate) use sys::file_system;
pub use sys::{Space, reopen, space};
pub use view::View;
