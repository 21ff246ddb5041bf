//! Journaled topics: what subscriptions get after their publishers have died, from real files. The program has a
//! `SHOAL_CONFIG` of its own.

#[path = "../common/mod.rs"]
mod common;
mod disk;
mod history;
mod kills;
mod notices;
mod profiles;
mod samples;
mod successors;
