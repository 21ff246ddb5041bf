//! The error type of `scale`.

/// Why a run ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file or a process has failed.
    #[error("{what}: {source}")]
    Io {
        /// The file or process.
        what: String,
        /// The error of the system.
        source: std::io::Error,
    },
    /// An RMW cannot run, or its configuration has not taken effect.
    #[error(transparent)]
    Setup(std::io::Error),
    /// With `strict`: not all nodes started, or not all messages arrived.
    #[error("{0} of the runs are incomplete: see above, and the logs in {1}")]
    NotWhole(usize, String),
    /// A plot could not be drawn.
    #[error("cannot draw {0}")]
    Plot(String),
}

/// Adds the name of the file or process to an I/O error.
pub(super) fn at<T>(what: impl std::fmt::Display, result: std::io::Result<T>) -> Result<T, Error> {
    result.map_err(|source| Error::Io { what: what.to_string(), source })
}
