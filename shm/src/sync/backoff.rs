//! Backoff: waiting for another thread that needs only a moment, but cannot wake the waiter.

use super::atomics::{EXHAUSTIVE, thread};
use std::time::Duration;

/// The first pause. The timer of a much shorter one can expire before the kernel has switched threads.
const MIN_PAUSE: Duration = Duration::from_micros(50);

/// The longest pause.
const MAX_PAUSE: Duration = Duration::from_micros(200);

/// The pauses between the checks of one wait.
///
/// The waiting thread sleeps in each pause, because it may have preempted the thread that it waits for. Spinning would
/// keep that thread from running, and a real-time thread yields only to threads of its own priority.
#[derive(Debug, Default)]
pub struct Backoff(Duration);

impl Backoff {
    /// Lets other threads run before the next check.
    pub fn pause(&mut self) {
        if EXHAUSTIVE {
            // loom runs another thread only when this one yields to it.
            return thread::yield_now();
        }
        self.0 = (2 * self.0).clamp(MIN_PAUSE, MAX_PAUSE);
        std::thread::sleep(self.0);
    }
}
