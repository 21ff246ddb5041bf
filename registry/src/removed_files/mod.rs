//! Keeping a domain together when somebody removes its files while it has members, as systemd does at a logout. Start
//! at `recovery`, in which a joining process gets the removed files from the members. `detection` shows how the members
//! notice the removal.

pub(crate) mod beacon;
pub(crate) mod detection;
pub(crate) mod fd_server;
pub(crate) mod recovery;
pub(crate) mod warnings;
