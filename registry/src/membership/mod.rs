//! How a context joins and leaves its domain, and what it needs to share the domain with other releases and time
//! namespaces.
//!
//! - `capability`: what a context understands beyond the oldest compatible release
//! - `clock`: one monotonic clock for all time namespaces
//! - `file_holders`: names the processes that block a join, for the error message
//! - `domain_files`: entering and leaving the domain's directory, creating and removing its files
//! - `lifecycle`: joining, sweeping, leaving, dropping

pub(crate) mod capability;
pub(crate) mod clock;
pub(crate) mod domain_files;
pub(crate) mod file_holders;
pub(crate) mod lifecycle;
