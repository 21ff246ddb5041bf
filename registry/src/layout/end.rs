//! How a context has ended. Its entry has that word, and its reaper copies it into each of its slots.

/// How a context has ended. If several variants apply, the last one counts.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum End {
    /// It runs, or no process has noticed its death yet.
    Running,
    /// Its process was killed, crashed, or exited with a status other than 0.
    Failed,
    /// Its process has exited with status 0, but without a shutdown.
    Exited,
    /// It was shut down, or has begun to leave.
    ShutDown,
}

impl End {
    /// A damaged word reads as `Failed`, so that no death goes unreported.
    #[inline]
    pub(super) fn of_word(word: u64) -> End {
        match word {
            0 => End::Running,
            2 => End::Exited,
            3 => End::ShutDown,
            _ => End::Failed,
        }
    }
}
