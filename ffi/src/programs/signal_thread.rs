//! Gives a client library's signal thread time to finish a shutdown. All versions from Humble on need this.
//!
//! At Ctrl-C, rclcpp and rclpy call `rmw_shutdown` on a signal thread, which has more to do afterwards: rcl marks its
//! context invalid, and the client library runs its shutdown callbacks and shuts its logging down. Nothing joins
//! rclcpp's thread unless `main` calls `rclcpp::shutdown()`.
//!
//! If other threads ran ahead, a wait would time out while `rclcpp::ok()` is still true, or `exit` would destroy the
//! logger that the signal thread is using. The plugin cannot detect when that thread is done, so waits and `exit` are
//! delayed by a fixed head start.
//!
//! Tests: `ffi/tests/api/shutdown.rs`, and the exits in `tests/ros/cases/black_box.py`.

use std::fs::{DirEntry, read_dir};
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};
use std::time::Duration;

use shoal_rmw::Deadline;

/// A few time slices on a busy machine.
const HEAD_START: Duration = Duration::from_millis(50);

/// The thread and the time of a context's shutdown.
#[derive(Default)]
pub struct Shutdown {
    /// The kernel's ID of the thread. 0: none.
    thread: AtomicI32,
    /// The end of the thread's head start, in ns of CLOCK_MONOTONIC.
    end: AtomicU64,
}

impl Shutdown {
    /// Records that this thread is in `rmw_shutdown`, which returns after `delay`. Returns the end of the head start.
    pub fn begin(&self, delay: Duration) -> Deadline {
        let end = Deadline::after(delay + HEAD_START);
        self.end.store(end.nanos(), Ordering::Relaxed);
        // Keep the first thread: in rclpy, the main thread may shut down again after the signal thread.
        let _ = self.thread.compare_exchange(0, this_thread(), Ordering::Relaxed, Ordering::Relaxed);
        end
    }

    /// Forgets the thread. The process continues with another context, so this shutdown does not explain its exit.
    pub fn forget(&self) {
        self.thread.store(0, Ordering::Relaxed);
    }

    /// The thread of the shutdown, unless that is the calling thread.
    pub fn other_thread(&self) -> Option<libc::pid_t> {
        let thread = self.thread.load(Ordering::Relaxed);
        (thread != 0 && thread != this_thread()).then_some(thread)
    }

    /// Call this in `exit`, before static objects are destroyed. Returns the rest of a signal thread's head start, for
    /// which the caller has to sleep.
    pub fn prepare_exit(&self) -> Duration {
        if self.other_thread().is_none() || !ignore_ctrl_c() {
            return Duration::ZERO;
        }
        Duration::from_nanos(self.end.load(Ordering::Relaxed).saturating_sub(Deadline::now().nanos()))
    }
}

/// Keeps a second Ctrl-C from waking the signal thread while static objects are being destroyed. Returns false, and
/// changes nothing, if SIGINT has its default action: then the client library has already joined its signal thread.
fn ignore_ctrl_c() -> bool {
    // SAFETY: neither call takes a pointer.
    unsafe {
        let is_default = libc::signal(libc::SIGINT, libc::SIG_IGN) == libc::SIG_DFL;
        if is_default {
            libc::signal(libc::SIGINT, libc::SIG_DFL);
        }
        !is_default
    }
}

/// The threads that may be a signal thread. The client libraries start it before the first node of a context, while
/// executors and programs usually start their workers later.
pub struct Candidates(Option<Vec<libc::pid_t>>);

impl Candidates {
    /// Call this when the first node of a context is created.
    pub fn list() -> Candidates {
        let id = |entry: std::io::Result<DirEntry>| entry.ok()?.file_name().to_str()?.parse().ok();
        let threads = read_dir("/proc/self/task").ok().map(|entries| entries.filter_map(id).collect::<Vec<_>>());
        // If the list lacks this thread, `/proc` belongs to another PID namespace, and its IDs are useless.
        Candidates(threads.filter(|threads| threads.contains(&this_thread())))
    }

    /// True for every thread if `/proc` could not list them.
    pub fn contains(&self, thread: libc::pid_t) -> bool {
        self.0.as_ref().is_none_or(|threads| threads.contains(&thread))
    }
}

pub fn is_main_thread() -> bool {
    this_thread() as u32 == std::process::id()
}

fn this_thread() -> libc::pid_t {
    // SAFETY: gettid takes no argument and cannot fail.
    unsafe { libc::syscall(libc::SYS_gettid) as libc::pid_t }
}
