//! The commands of `shoal`. Each module has the `Options` of one command, and a function `run`.

pub mod bridge;
pub mod clean;
pub mod diff;
pub mod doctor;
pub mod echo;
pub mod graph;
pub mod info;
pub mod ls;
pub mod play;
pub mod record;
pub mod repair;
pub mod sim;
pub mod tail;
pub mod top;
pub mod validate;
pub mod why;
