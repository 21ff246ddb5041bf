//! rclcpp's graph listener, in all versions from Humble on. It waits without a time limit for guard conditions alone,
//! and aborts the process if that wait times out, as an interrupted wait does.
//!
//! Tests: `tests/c/rclcpp/interrupt.cpp`, and `ffi/tests/api/waits.rs` for a static rclcpp.

use std::sync::atomic::{AtomicBool, Ordering};

/// What a wait set has shown of being that of a graph listener.
#[derive(Default)]
pub struct GraphListener {
    has_watched_graph: AtomicBool,
}

impl GraphListener {
    /// Call this before each endless wait for guard conditions alone.
    pub fn note_wait(&self, has_graph_guard: impl FnOnce() -> bool) {
        if !self.has_watched_graph.load(Ordering::Relaxed) && has_graph_guard() {
            self.has_watched_graph.store(true, Ordering::Relaxed);
        }
    }

    /// Whether such a wait must not time out. A graph listener leaves out the graph while no node has asked for it, so
    /// it may never have watched it yet. Only the library shows that case.
    pub fn is_likely(&self) -> bool {
        self.has_watched_graph.load(Ordering::Relaxed) || is_rclcpp_loaded()
    }
}

fn is_rclcpp_loaded() -> bool {
    // SAFETY: the name ends with NUL. This loads nothing, but keeps the library loaded from now on.
    !unsafe { libc::dlopen(c"librclcpp.so".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) }.is_null()
}
