//! Time for an action server of rclcpp to finish the request that it is handling at a shutdown.
//!
//! rcl marks its context invalid when `rmw_shutdown` returns. Each step of rcl_action checks that mark, and
//! rclcpp_action throws if a step fails. So a request that is under way would abort the process, without any call to
//! the plugin.
//!
//! Executors do not tell the plugin when a callback has ended, so a request gets a fixed time. No request can be taken
//! meanwhile, because the context is shut down already.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use shoal_rmw::Deadline;

use crate::typesupport::ServiceType;

/// How long a request may take. This covers a few turns of the scheduler on a busy machine.
const PERIOD: Duration = Duration::from_millis(100);

/// When the time of the last request of a context's action servers ends, in ns of CLOCK_MONOTONIC.
pub struct Grace(AtomicU64);

impl Grace {
    pub(super) fn new() -> Grace {
        Grace(AtomicU64::new(0))
    }

    /// Whether the requests of a service get this time. Those of rclpy do not: its main thread races with the shutdown,
    /// and fails if that takes long.
    pub fn covers(name: &str, types: &ServiceType) -> bool {
        name.contains("/_action/") && types.request.is_cpp()
    }

    /// Call this before the take. Then a shutdown finds each request that was taken before it.
    pub fn begin(&self) {
        self.0.fetch_max(Deadline::after(PERIOD).nanos(), Ordering::Relaxed);
    }

    /// Sleeps until the time of the last request is over.
    pub fn wait(&self) {
        std::thread::sleep(self.left(Deadline::now()));
    }

    fn left(&self, now: Deadline) -> Duration {
        Duration::from_nanos(self.0.load(Ordering::Relaxed).saturating_sub(now.nanos()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shutdown_waits_only_for_a_recent_request() {
        let (grace, before) = (Grace::new(), Deadline::now());
        assert_eq!(grace.left(before), Duration::ZERO);
        grace.begin();
        assert!(grace.left(before) >= PERIOD);
        assert_eq!(grace.left(Deadline::after(PERIOD)), Duration::ZERO);
    }
}
