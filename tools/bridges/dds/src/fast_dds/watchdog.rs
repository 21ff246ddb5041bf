//! Aborts the worker if an `rmw_take` from Fast DDS never returns, so that the supervisor starts a new one.
//!
//! A take runs in the thread of Fast DDS that receives all topics, so the main loop may notice nothing. history.cc
//! describes a known cause.

use crate::error::Result;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The watchdog counts checks instead of reading a clock, so that a stopped process does not count as stuck.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
const MAX_CHECKS: u32 = 15;

static WATCHES: Mutex<Vec<Weak<Watch>>> = Mutex::new(Vec::new());

/// Zero between two takes of a reader. During a take, one more than the checks that it has lasted.
#[derive(Default)]
pub(super) struct Watch(AtomicU32);

impl Watch {
    pub(super) fn new() -> Arc<Self> {
        let watch = Arc::default();
        WATCHES.lock().push(Arc::downgrade(&watch));
        watch
    }

    pub(super) fn during<R>(&self, take: impl FnOnce() -> R) -> R {
        self.0.store(1, Ordering::Relaxed);
        let result = take();
        self.0.store(0, Ordering::Relaxed);
        result
    }

    /// Counts a check, and returns whether the current take is stuck.
    fn check(&self) -> bool {
        let before = self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, |age| (age > 0).then_some(age + 1));
        before.is_ok_and(|age| age > MAX_CHECKS)
    }
}

/// Starts the watchdog's thread. Call this once per process.
pub(super) fn start() -> Result<()> {
    std::thread::Builder::new().name("watchdog".into()).spawn(|| {
        loop {
            std::thread::sleep(CHECK_PERIOD);
            let mut watches = WATCHES.lock();
            watches.retain(|watch| watch.strong_count() > 0);
            if watches.iter().filter_map(Weak::upgrade).any(|watch| watch.check()) {
                log::warn!("Fast DDS has been stuck in a take for {MAX_CHECKS} s, so messages from DDS are lost");
                std::process::abort();
            }
        }
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_take_that_outlasts_the_checks_is_stuck() {
        let watch = Watch::default();
        let is_stuck_within = |checks| (0..checks).any(|_| watch.check());
        assert!(!watch.during(|| is_stuck_within(MAX_CHECKS)));
        assert!(!watch.during(|| is_stuck_within(MAX_CHECKS)));
        assert!(!is_stuck_within(2 * MAX_CHECKS));
        assert!(watch.during(|| is_stuck_within(MAX_CHECKS + 1)));
    }
}
