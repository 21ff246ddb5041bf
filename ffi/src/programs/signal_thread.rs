//! The thread that shuts a context down for others, as the signal threads of rclcpp and rclpy do at Ctrl-C. In all
//! versions from Humble on, it has more to do after `rmw_shutdown`: rcl marks its context invalid, and the client
//! library runs its shutdown callbacks and ends its logging. Nothing joins rclcpp's thread unless `main` calls
//! `rclcpp::shutdown()`.
//!
//! Other threads can overtake it. A wait would then time out while `rclcpp::ok()` is true, or `exit` would destroy the
//! logger that the thread is ending. The plugin cannot detect when the thread is done, so it gets a fixed head start.
//!
//! Tests: `ffi/tests/api/shutdown.rs`, and the ends in `tests/ros/cases/black_box.py`.

use std::fs::{read_dir, DirEntry};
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
    /// Records that this thread shuts down, and returns from that after `delay`. Returns the end of its head start.
    pub fn begin(&self, delay: Duration) -> Deadline {
        let end = Deadline::after(delay + HEAD_START);
        self.end.store(end.nanos(), Ordering::Relaxed);
        // The first thread counts: the main thread of rclpy may follow its signal thread.
        let _ = self.thread.compare_exchange(0, this_thread(), Ordering::Relaxed, Ordering::Relaxed);
        end
    }

    /// Forgets the thread. The process continues with another context, so this shutdown does not explain its exit.
    pub fn forget(&self) {
        self.thread.store(0, Ordering::Relaxed);
    }

    /// The thread of the shutdown, unless that is the calling thread.
    pub fn other_thread(&self) -> Option<libc::pid_t> {
        Some(self.thread.load(Ordering::Relaxed)).filter(|thread| ![0, this_thread()].contains(thread))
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

/// Keeps a second Ctrl-C from waking the signal thread amid destroyed static objects. Returns false, and changes
/// nothing, if SIGINT has its default action: the client library has then joined its thread.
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
        // The `/proc` of another PID namespace has other numbers.
        Candidates(threads.filter(|threads| threads.contains(&this_thread())))
    }

    /// True for every thread if `/proc` could not list them.
    pub fn contains(&self, thread: libc::pid_t) -> bool {
        self.0.as_ref().is_none_or(|threads| threads.contains(&thread))
    }
}

fn this_thread() -> libc::pid_t {
    // SAFETY: gettid takes no argument and cannot fail.
    unsafe { libc::syscall(libc::SYS_gettid) as libc::pid_t }
}
