//! Why a bridge cannot start, or cannot go on.

/// What went wrong. `Display` says what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The domain in shared memory.
    #[error(transparent)]
    Domain(#[from] shoal_rmw::Error),
    /// This bridge cannot go on, but a new one can.
    #[error("{0}")]
    Outlived(&'static str),
    /// Zenoh refuses something.
    #[error("{what}: {reason}")]
    Link {
        /// What the bridge did.
        what: String,
        /// Zenoh's own words.
        reason: String,
    },
}

/// Result of the calls of this crate.
pub type Result<T> = std::result::Result<T, Error>;

/// Says what the bridge did when Zenoh failed.
pub(crate) fn link<E: std::fmt::Display>(what: impl Into<String>) -> impl FnOnce(E) -> Error {
    move |reason| Error::Link { what: what.into(), reason: reason.to_string() }
}
