//! Waiting for guard conditions that have outlived their context.

use std::time::{Duration, Instant};

use shoal_shm::wait::Outcome;

use super::interrupt_mode::InterruptMode;
use super::sleeper::LAST_TRIGGER;
use super::waitable::{collect_ready, Item};

/// How often the wait polls the guard conditions.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Whether the process is interrupted, for waits that do not sleep on a futex word of a context, such as those for a
/// file.
pub fn is_interrupted() -> bool {
    InterruptMode::UntilResumed.is_interrupted()
}

/// Like [`wait_in`](super::wait::wait_in), for when every context of the caller was finalized. Only guard conditions of
/// the user can still be set. There is no futex word of a context to sleep on, so this function polls the conditions. A
/// wait without a timeout ends soon, as every wait does after a shutdown.
#[cold]
pub(super) fn wait_without_context(
    mode: InterruptMode,
    items: &[impl Item],
    ready: &mut [bool],
    timeout: Option<Duration>,
) -> Outcome {
    let end = Instant::now().checked_add(timeout.unwrap_or(LAST_TRIGGER));
    loop {
        if mode.is_interrupted() {
            ready.fill(false);
            return Outcome::Interrupted;
        }
        if let Some(outcome) = collect_ready(mode, items, ready) {
            return outcome;
        }
        let left = end.map_or(POLL_INTERVAL, |end| end.saturating_duration_since(Instant::now()));
        if items.is_empty() || left.is_zero() {
            return if timeout.is_none() && !items.is_empty() { Outcome::Ready } else { Outcome::TimedOut };
        }
        std::thread::sleep(left.min(POLL_INTERVAL));
    }
}
