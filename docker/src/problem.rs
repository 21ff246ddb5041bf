//! The error type of this program.

#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// The middleware returned an unexpected error.
    #[error(transparent)]
    Rmw(#[from] shoal_bench::rmw_api::Error),
    #[error("{what}: {source}")]
    Io { what: String, source: std::io::Error },
    /// A Docker command failed.
    #[error("{what} failed: {said}")]
    Command { what: String, said: String },
    /// The kernel does not let this user create namespaces.
    #[error("the kernel does not allow namespaces here: {0}")]
    Refused(std::io::Error),
    #[error("there is no container '{0}'")]
    Unknown(String),
    #[error("{0} faults")]
    Faults(usize),
}

pub type Result<T> = std::result::Result<T, Problem>;

impl Problem {
    /// Prints the error and returns the exit code. 77 means that the test was skipped, because the kernel does not
    /// allow it.
    pub fn report(&self) -> i32 {
        eprintln!("containers: {self}");
        if matches!(self, Problem::Refused(_)) { 77 } else { 1 }
    }
}

/// Turns a system error into a [`Problem`] that also says what the program was trying to do.
pub fn at<T, E: Into<std::io::Error>>(what: impl std::fmt::Display, result: std::result::Result<T, E>) -> Result<T> {
    result.map_err(|source| Problem::Io { what: what.to_string(), source: source.into() })
}
