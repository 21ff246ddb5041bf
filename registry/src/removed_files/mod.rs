//! Keeping a domain together when somebody removes its files while it has members, as systemd does at a logout.
//!
//! - `beacon`: evidence of members that outlasts the domain's files
//! - `recovery`: getting removed files from the members that have them open, the *survivors*
//! - `warnings`: what a context logs about removed files
//! - `detection`: noticing that files were removed
//! - `fd_server`: the *keeper*, a thread that passes removed files on to other users

pub(crate) mod beacon;
pub(crate) mod detection;
pub(crate) mod fd_server;
pub(crate) mod recovery;
pub(crate) mod warnings;
