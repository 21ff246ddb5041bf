//! Time for an action server of rclcpp to finish the request that it is handling at a shutdown.
//!
//! rcl marks its context invalid when `rmw_shutdown` returns. Each step of rcl_action checks that mark, and
//! rclcpp_action throws if a step fails. So a request that is under way would abort the process, without any call to
//! the plugin.
//!
//! Executors do not tell the plugin when a callback has ended, so a request gets a fixed time. No request can be taken
//! meanwhile, because the context is shut down already.

use std::time::{Duration, Instant};

use shoal_rmw::ForkSafe;

use crate::typesupport::ServiceType;

/// How long a request may take. This covers a few turns of the scheduler on a busy machine.
const PERIOD: Duration = Duration::from_millis(100);

/// When an action server of one context last looked for a request.
pub struct Grace(ForkSafe<Option<Instant>>);

impl Grace {
    pub(super) fn new() -> Grace {
        Grace(ForkSafe::new(None))
    }

    /// Whether the requests of a service get this time. Those of rclpy do not: its main thread races with the shutdown,
    /// and fails if that takes long.
    pub fn covers(name: &str, types: &ServiceType) -> bool {
        name.contains("/_action/") && types.request.is_cpp()
    }

    /// Call this before the take. Then a shutdown finds each request that was taken before it.
    pub fn begin(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    /// How long a shutdown has to wait from `now` on.
    pub fn left(&self, now: Instant) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |begun| (begun + PERIOD).saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shutdown_waits_only_for_a_recent_request() {
        let (grace, before) = (Grace::new(), Instant::now());
        assert_eq!(grace.left(before), Duration::ZERO);
        grace.begin();
        assert!(grace.left(before) >= PERIOD);
        assert_eq!(grace.left(Instant::now() + PERIOD), Duration::ZERO);
    }
}
