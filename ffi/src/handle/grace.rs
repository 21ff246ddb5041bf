//! Time for an action server of rclcpp to finish the request that it is handling at a shutdown.
//!
//! rcl marks its context invalid when `rmw_shutdown` returns. Each step of rcl_action checks whether the context is
//! valid, and rclcpp_action throws if a step fails. So a request in progress would abort the process, without any call
//! to the plugin.
//!
//! Executors do not notify the plugin when a callback has ended, so a shutdown waits a fixed time after the last
//! request. No further request can be taken meanwhile, because the context is already shut down.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use shoal_rmw::Deadline;

use crate::typesupport::ServiceType;
use shoal_rmw::action_names::is_of_action;

/// How long a shutdown waits after a request was taken. This covers a few time slices on a busy machine.
const PERIOD: Duration = Duration::from_millis(100);

/// The end of the grace period of a context's last action request, in ns of CLOCK_MONOTONIC.
pub struct Grace(AtomicU64);

impl Grace {
    pub(super) fn new() -> Grace {
        Grace(AtomicU64::new(0))
    }

    /// Whether the requests of a service get a grace period. Services of rclpy get none: rclpy's main thread races with
    /// the shutdown, and fails if the shutdown takes long.
    pub fn covers(name: &str, types: &ServiceType) -> bool {
        is_of_action(name) && types.request.is_cpp()
    }

    /// Starts the grace period of a request. Call this before the take, so that a shutdown sees every request that was
    /// taken.
    pub fn begin(&self) {
        self.0.fetch_max(Deadline::after(PERIOD).nanos(), Ordering::Relaxed);
    }

    /// How long a shutdown has to sleep, until the grace period of the last request is over.
    pub fn left(&self, now: Deadline) -> Duration {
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
