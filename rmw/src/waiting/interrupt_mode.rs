//! Whether an interruption ends one wait of each thread, or all of them.

use std::cell::Cell;

use shoal_shm::wait::interruption;

/// Whether an interruption or the end of a stream ends one wait, or every wait. An interruption is a request to end
/// the waits of this process, for example from a signal handler (`shoal_shm::wait::Interrupt`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InterruptMode {
    /// An interruption ends one wait of each thread, and the end of a stream ends one wait. This is for callers that
    /// know nothing of either, and simply wait again.
    Once,
    /// An interruption ends every wait until the process is resumed. The end of a stream ends every wait until its
    /// outcome is taken.
    UntilResumed,
}

thread_local! {
    /// Number of the last interruption that ended a wait of this thread in [`InterruptMode::Once`].
    static LAST_REPORTED: Cell<u64> = const { Cell::new(0) };
}

impl InterruptMode {
    /// Whether this thread's wait must end because of an interruption. In [`InterruptMode::Once`], returns true only
    /// once per interruption.
    pub(super) fn is_interrupted(self) -> bool {
        if !self.would_interrupt() {
            return false;
        }
        if self == InterruptMode::Once {
            LAST_REPORTED.set(interruption().count);
        }
        true
    }

    pub(super) fn would_interrupt(self) -> bool {
        let now = interruption();
        now.raised && self.is_ended_by(now.count)
    }

    #[cold]
    #[inline(never)]
    fn is_ended_by(self, interruption: u64) -> bool {
        self == InterruptMode::UntilResumed || LAST_REPORTED.get() != interruption
    }
}

/// Whether the process is interrupted, for waits that do not sleep on a futex word of a context, such as those for a
/// file.
pub fn is_interrupted() -> bool {
    InterruptMode::UntilResumed.is_interrupted()
}
