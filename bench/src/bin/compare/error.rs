//! The error type of the benchmark.

/// Why a measurement could not be made.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An RMW could not be loaded, or returned an error.
    #[error(transparent)]
    Rmw(#[from] shoal_bench::rmw_api::Error),
    /// A file or a process failed.
    #[error("{what}: {source}")]
    Io {
        /// What the program tried to do.
        what: String,
        /// The error of the system.
        source: std::io::Error,
    },
    /// A peer cannot run, or its configuration has not taken effect.
    #[error(transparent)]
    Setup(#[from] std::io::Error),
    /// A task or a report is malformed.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// The nodes of a row have not all started and matched.
    #[error("did not start: {0}")]
    DidNotStart(String),
    /// Any other error.
    #[error("{0}")]
    Other(String),
}

/// The result type of the benchmark.
pub type Result<T> = std::result::Result<T, Error>;

/// Adds what the program tried to do.
pub fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Error {
    let what = what.into();
    |source| Error::Io { what, source }
}
