//! Repairs files that their recorder could not close, or whose bytes are corrupted.
//!
//! The repaired copy is written next to the original. It replaces the original only after it is complete, synced and
//! verified. So if the repair is killed at any point, readers find either the old file or the new file.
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
