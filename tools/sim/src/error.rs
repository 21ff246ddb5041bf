//! Why a run could not start, or could not go on.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {what}: {source}")]
    System { what: String, source: io::Error },
    #[error(
        "cannot supervise the command ({0}). shoal sim needs Linux 5.9 or newer with seccomp, and does not run inside \
         another shoal sim"
    )]
    Filter(String),
    #[error(
        "cannot read the memory of {program}: {source}. shoal sim needs kernel.yama.ptrace_scope to be 0 or 1, and \
         programs that stay with their user"
    )]
    Memory { program: String, source: io::Error },
    #[error("{option}: {problem}")]
    Target { option: String, problem: String },
    #[error("the supervisor of seed {0} was killed, so all processes of its run were killed, too")]
    SupervisorKilled(u64),
    /// A run on a network of its own has to be repeated on that of the host.
    #[error("{0}")]
    NeedsHost(String),
    /// An error of a supervisor, as its parent sees it.
    #[error("{0}")]
    Reported(String),
}

/// Adds to an error of the system what was being done.
pub trait Context<T> {
    fn context(self, what: impl std::fmt::Display) -> Result<T, Error>;
}

impl<T, E: Into<io::Error>> Context<T> for Result<T, E> {
    fn context(self, what: impl std::fmt::Display) -> Result<T, Error> {
        self.map_err(|source| Error::System { what: what.to_string(), source: source.into() })
    }
}
