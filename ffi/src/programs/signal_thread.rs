//! The thread that shuts a context down for others, as the signal threads of rclcpp and rclpy do at Ctrl-C. In all
//! versions from Humble on, it has more to do after `rmw_shutdown`: rcl marks its context invalid, and the client
//! library runs its shutdown callbacks and ends its logging. Nothing joins rclcpp's thread unless `main` calls
//! `rclcpp::shutdown()`.
//!
//! The threads that the shutdown wakes can overtake it. A wait then seems to time out while `rclcpp::ok()` is true, or
//! `exit` destroys the logger that the thread is ending. No call tells the plugin that the thread is done, so both ask
//! the kernel whether it sleeps or has ended.
//!
//! An impatient user presses Ctrl-C twice, and the plugin's teardown is short enough for the second one to meet the
//! exit. It would then wake the thread amid destroyed static objects, or kill a process that has already succeeded.
//!
//! Tests: `ffi/tests/api/shutdown.rs`, and the ends in `tests/ros/cases/black_box.py`.

use std::ffi::c_int;
use std::fs::{read_dir, DirEntry};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::sync::OnceLock;
use std::time::Duration;

use shoal_rmw::{procfs, Deadline};

/// For how long other threads wait, from the start of the shutdown or of the exit. This covers the grace period of
/// action servers, and a few time slices on a busy machine.
const LIMIT: Duration = Duration::from_millis(250);

const POLL_INTERVAL: Duration = Duration::from_micros(500);

/// For how long an exit ignores SIGINT. After that, Ctrl-C can end an exit that hangs.
const UNDISTURBED_EXIT: Duration = Duration::from_secs(1);

/// The kernel's ID of the thread of the last shutdown. 0: there was none.
static THREAD: AtomicI32 = AtomicI32::new(0);

/// Whether that thread is in `rmw_shutdown`, where it may sleep although it is not done.
static IS_IN_CALL: AtomicBool = AtomicBool::new(false);

/// When [`LIMIT`] is over, in ns of CLOCK_MONOTONIC. 0: there was no shutdown.
static END: AtomicU64 = AtomicU64::new(0);

/// When [`UNDISTURBED_EXIT`] is over, and the program's own action for SIGINT.
static AFTER_UNDISTURBED_EXIT: OnceLock<(Deadline, libc::sigaction)> = OnceLock::new();

/// Marks the calling thread as being in `rmw_shutdown`, until this is dropped.
pub struct ShutdownCall(());

impl ShutdownCall {
    /// Call this before the context is shut down, so that every thread that sees the shutdown also sees this.
    pub fn begin() -> ShutdownCall {
        THREAD.store(this_thread(), Ordering::Relaxed);
        IS_IN_CALL.store(true, Ordering::Relaxed);
        if END.swap(Deadline::after(LIMIT).nanos(), Ordering::Relaxed) == 0 {
            // Exit handlers run in reverse order. So this one precedes the destructors of all static objects so far.
            // SAFETY: the plugin is never unloaded.
            unsafe { libc::atexit(prepare_exit) };
        }
        ShutdownCall(())
    }
}

impl Drop for ShutdownCall {
    fn drop(&mut self) {
        IS_IN_CALL.store(false, Ordering::Relaxed);
    }
}

/// Sleeps until the thread of the last shutdown is done, but for no longer than `timeout`.
#[cold]
pub fn outlast(timeout: Option<Duration>) {
    outlast_until(Deadline::at(END.load(Ordering::Relaxed)).min(Deadline::after(timeout.unwrap_or(LIMIT))));
}

fn outlast_until(end: Deadline) {
    let Some(thread) = other_thread() else { return };
    while !end.passed() && (IS_IN_CALL.load(Ordering::Relaxed) || is_working(thread)) {
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The thread of the last shutdown, unless that is the calling thread.
pub fn other_thread() -> Option<libc::pid_t> {
    Some(THREAD.load(Ordering::Relaxed)).filter(|thread| ![0, this_thread()].contains(thread))
}

extern "C" fn prepare_exit() {
    // A panic would turn the program's exit into an abort.
    let _ = std::panic::catch_unwind(|| {
        if other_thread().is_some() {
            // In this order, so that no signal wakes the thread after it has been seen asleep.
            ignore_ctrl_c_briefly();
            outlast_until(Deadline::after(LIMIT));
        }
    });
}

fn ignore_ctrl_c_briefly() {
    // SAFETY: zeros are a valid `sigaction`, the structs live across the calls, and the plugin is never unloaded.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGINT, std::ptr::null(), &mut action);
        AFTER_UNDISTURBED_EXIT.get_or_init(|| (Deadline::after(UNDISTURBED_EXIT), action));
        action.sa_sigaction = on_ctrl_c as extern "C" fn(c_int) as usize;
        action.sa_flags = libc::SA_RESTART;
        libc::sigaction(libc::SIGINT, &action, std::ptr::null_mut());
    }
}

extern "C" fn on_ctrl_c(signal: c_int) {
    if let Some((_, own_action)) = AFTER_UNDISTURBED_EXIT.get().filter(|(end, _)| end.passed()) {
        // SAFETY: both calls are async-signal-safe, and the action is one that the kernel has returned.
        unsafe {
            libc::sigaction(signal, own_action, std::ptr::null_mut());
            libc::raise(signal);
        }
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

/// Whether a thread of this process is runnable, or waits for the disk. False if `/proc` does not show the thread.
fn is_working(thread: libc::pid_t) -> bool {
    let stat = procfs::read(format!("/proc/self/task/{thread}/stat")).unwrap_or_default();
    // The state follows the thread's name, which may contain anything.
    stat.rsplit_once(") ").is_some_and(|(_, fields)| fields.starts_with(['R', 'D']))
}

fn this_thread() -> libc::pid_t {
    // SAFETY: gettid takes no argument and cannot fail.
    unsafe { libc::syscall(libc::SYS_gettid) as libc::pid_t }
}
