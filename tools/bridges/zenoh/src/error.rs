//! The errors that keep a bridge from starting or from continuing.

/// An error of the bridge. `Display` gives the message for the user.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An operation on the domain has failed.
    #[error(transparent)]
    Domain(#[from] shoal_rmw::Error),
    /// This bridge cannot continue, but a new one can.
    #[error("{0}")]
    Outlived(&'static str),
    /// A call to Zenoh has failed.
    #[error("{what}: {reason}")]
    Link {
        /// What the bridge tried to do.
        what: String,
        /// Zenoh's error message.
        reason: String,
    },
}

/// Result of the calls of this crate.
pub type Result<T> = std::result::Result<T, Error>;

/// Wraps an error of Zenoh, and adds what the bridge tried to do.
pub(crate) fn link<E: std::fmt::Display>(what: impl Into<String>) -> impl FnOnce(E) -> Error {
    move |reason| Error::Link { what: what.into(), reason: reason.to_string() }
}
