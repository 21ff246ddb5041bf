//! Repairs files that their recorder could not close, or whose bytes are corrupted.
//!
//! The repaired copy is written next to the original. It replaces the original only after it is complete, synced and
//! verified. So if the repair is killed at any point, readers find either the old file or the new file.
//!
//! A file that was not closed has no checksum for the names and types of its topics, so a repair cannot check those.
//!
//! Start at `bag`, which repairs each file through `file`, and then writes `metadata.yaml` through `description`.

pub(crate) mod bag;
mod copy;
mod description;
pub(crate) mod file;
mod rewrite;
pub(crate) mod stock;
#[cfg(test)]
mod tests;
