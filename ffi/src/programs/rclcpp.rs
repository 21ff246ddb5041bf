//! Keeps rclcpp from aborting the process at an interruption or a shutdown. All versions from Humble on need this.
//!
//! Tests: `tests/c/rclcpp/interrupt.cpp`, `ffi/tests/api/waits.rs` for a static rclcpp, and `ffi/tests/api/life.rs` for
//! action servers.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use shoal_rmw::Deadline;
use shoal_rmw::action_names::is_of_action;

use crate::typesupport::ServiceType;

/// Detects whether a wait set is that of rclcpp's graph listener. The listener waits without a time limit for guard
/// conditions alone, and aborts the process if that wait times out, as an interrupted wait does.
#[derive(Default)]
pub struct GraphListener {
    has_watched_graph: AtomicBool,
}

impl GraphListener {
    /// Call this before each wait that has only guard conditions and no timeout.
    pub fn on_wait(&self, has_graph_guard: impl FnOnce() -> bool) {
        if !self.has_watched_graph.load(Ordering::Relaxed) && has_graph_guard() {
            self.has_watched_graph.store(true, Ordering::Relaxed);
        }
    }

    /// Whether the wait set is probably the listener's. The listener adds a graph guard condition only once a node asks
    /// for graph events. Until then, the only evidence is that librclcpp is loaded.
    pub fn is_likely(&self) -> bool {
        self.has_watched_graph.load(Ordering::Relaxed) || is_rclcpp_loaded()
    }
}

fn is_rclcpp_loaded() -> bool {
    // SAFETY: the name ends with NUL. This loads nothing, but keeps the library loaded from now on.
    !unsafe { libc::dlopen(c"librclcpp.so".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) }.is_null()
}

/// How long a shutdown waits after a request was taken. This covers a few time slices on a busy machine.
const GRACE_PERIOD: Duration = Duration::from_millis(100);

/// Time for an action server to finish the request that it is handling at a shutdown. The value is the end of the grace
/// period of a context's last action request, in ns of CLOCK_MONOTONIC.
///
/// rcl marks its context invalid when `rmw_shutdown` returns. Each function of rcl_action checks whether the context is
/// valid, and rclcpp_action throws if one fails. A request in progress would thus abort the process, with no call that
/// the plugin could intercept.
///
/// Executors do not notify the plugin when a callback has ended, so a shutdown waits a fixed time after the last
/// request. No further request can be taken meanwhile, because the context is already shut down.
pub struct Grace(AtomicU64);

impl Grace {
    pub fn new() -> Grace {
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
        self.0.fetch_max(Deadline::after(GRACE_PERIOD).nanos(), Ordering::Relaxed);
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
        assert!(grace.left(before) >= GRACE_PERIOD);
        assert_eq!(grace.left(Deadline::after(GRACE_PERIOD)), Duration::ZERO);
    }
}
