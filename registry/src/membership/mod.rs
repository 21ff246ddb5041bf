//! How a context joins and leaves its domain, and what it needs to share the domain with other time namespaces.
//! Start at `lifecycle`. It calls `domain_files`, which creates, locks and removes the domain's files.

pub(crate) mod clock;
pub(crate) mod domain_files;
pub(crate) mod file_holders;
pub(crate) mod lifecycle;
