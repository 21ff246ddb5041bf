//! The errors of running a peer.

use std::io;

/// Adds what was tried to an error.
pub(super) fn cannot(what: impl std::fmt::Display) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot {what}: {error}"))
}
