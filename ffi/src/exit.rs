//! What the plugin does at `exit`: it reports the status of the process to its domains, for a black box, and ends the
//! contexts that were shut down. A shutdown does not distinguish success from failure: many scripts succeed without
//! one, and rclpy has one after an uncaught exception.

use std::ffi::{c_int, c_void};
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use shoal_rmw::{Context, FailureReport, ForkSafe};

use crate::handle::ContextData;
use crate::programs::rclpy::{handles_keyboard_interrupt, report_failure_of_worker};
use crate::programs::signal_handler;
use crate::programs::signal_thread::Candidates;

static MEMBERSHIPS: Mutex<Memberships> =
    Mutex::new(Memberships { contexts: Vec::new(), pid: 0, reports: Vec::new(), signal_threads: None });

/// Held with the lock of [`MEMBERSHIPS`], so that no forked child inherits that lock while it is held.
static NO_FORK: ForkSafe<()> = ForkSafe::new(());

/// How long an exit waits for [`MEMBERSHIPS`]. A signal handler that exits may have interrupted the holder.
const LOCK_TIMEOUT: Duration = Duration::from_millis(250);

/// Whether a Python program has shut a context down because of Ctrl-C, and has initialized none since. Its main thread
/// often does that before rclpy's signal thread can.
static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

static HAS_STATUS_HANDLER: AtomicBool = AtomicBool::new(false);
static HAS_LOGGER_HANDLER: AtomicBool = AtomicBool::new(false);

/// A process may join one private domain after the other.
const MAX_REPORTS: usize = 16;

/// A finalized context stays listed until this many newer ones are, because a signal thread may still be in its
/// `rmw_shutdown`.
const RECENT_CONTEXTS: usize = 16;

struct Memberships {
    /// The oldest first.
    contexts: Vec<Arc<ContextData>>,
    /// The process that `reports` belong to.
    pid: u32,
    /// One for each of the last domains in which the process has created a node.
    reports: Vec<FailureReport>,
    /// `None`: no node was created since the last context.
    signal_threads: Option<Candidates>,
}

extern "C" {
    /// glibc's variant of `atexit` whose handler gets the exit status.
    fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
}

/// Adds a new context.
pub fn watch(context: &Arc<ContextData>) {
    if !HAS_STATUS_HANDLER.swap(true, Ordering::Relaxed) {
        // SAFETY: the plugin is never unloaded, and the handler does not use its argument.
        unsafe { on_exit(handle_status, std::ptr::null_mut()) };
    }
    report_failure_of_worker(handle_status);
    WAS_INTERRUPTED.store(false, Ordering::Relaxed);
    // Dropped after the locks, because the context of a parent process may end with it.
    let mut finalized = Vec::new();
    let _no_fork = NO_FORK.lock();
    let Memberships { contexts, signal_threads, .. } = &mut *MEMBERSHIPS.lock();
    let old = contexts.len().saturating_sub(RECENT_CONTEXTS);
    for (index, earlier) in std::mem::take(contexts).into_iter().enumerate() {
        earlier.shutdown.forget();
        if index < old && Arc::strong_count(&earlier) == 1 {
            finalized.push(earlier);
        } else {
            contexts.push(earlier);
        }
    }
    contexts.push(context.clone());
    *signal_threads = None;
}

/// The contexts of this process, and the last few that were finalized.
pub fn contexts() -> Vec<Arc<ContextData>> {
    let _no_fork = NO_FORK.lock();
    MEMBERSHIPS.lock().contexts.clone()
}

/// Makes a failure of the process count as the death of this node, even if the node is destroyed before.
pub fn record_node(context: &Context, name: &str, namespace: &str) {
    if !HAS_LOGGER_HANDLER.swap(true, Ordering::Relaxed) {
        // ROS creates its logger between the context and the first node, and exit handlers run in reverse order.
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::atexit(before_logger_ends) };
    }
    let _no_fork = NO_FORK.lock();
    let Memberships { pid, reports, signal_threads, .. } = &mut *MEMBERSHIPS.lock();
    if *pid != std::process::id() {
        *pid = std::process::id();
        reports.clear();
    }
    signal_threads.get_or_insert_with(Candidates::list);
    let known = reports.iter().position(|report| report.is_for(context));
    let mut report = known.map_or_else(|| FailureReport::new(context), |index| reports.remove(index));
    report.add_node(name, namespace);
    reports.insert(0, report);
    reports.truncate(MAX_REPORTS);
}

/// Records that Python code shuts a context down.
pub fn on_python_shutdown() {
    if handles_keyboard_interrupt() {
        WAS_INTERRUPTED.store(true, Ordering::Relaxed);
    }
}

impl Memberships {
    /// Whether Ctrl-C or SIGTERM has stopped the thread that now exits. Many programs then fail only because their
    /// context is gone, or report the interruption in their status.
    fn was_asked_to_stop(&self) -> bool {
        let may_handle_signals = |thread| self.signal_threads.as_ref().is_none_or(|known| known.contains(thread));
        let mut threads = self.contexts.iter().filter_map(|context| context.shutdown.other_thread());
        WAS_INTERRUPTED.load(Ordering::Relaxed) || threads.any(may_handle_signals)
    }
}

// In both handlers, a panic would turn the program's exit into an abort.

extern "C" fn before_logger_ends() {
    let _ = catch_unwind(|| {
        signal_handler::begin_exit();
        let Some(memberships) = MEMBERSHIPS.try_lock_for(LOCK_TIMEOUT) else { return };
        let rest = memberships.contexts.iter().map(|context| context.shutdown.prepare_exit()).max();
        drop(memberships);
        std::thread::sleep(rest.unwrap_or_default());
    });
}

extern "C" fn handle_status(status: c_int, _: *mut c_void) {
    // The parent process sees only the low byte of the status.
    let _ = catch_unwind(|| leave_domains(status & 0xff == 0));
}

fn leave_domains(has_succeeded: bool) {
    signal_handler::begin_exit();
    let Some(mut memberships) = MEMBERSHIPS.try_lock_for(LOCK_TIMEOUT) else { return };
    if has_succeeded {
        for context in memberships.contexts.iter().filter_map(|data| data.context().ok()) {
            context.record_successful_exit();
        }
    }
    if signal_handler::check_may_destroy().is_err() {
        return;
    }
    let has_failed = !has_succeeded && memberships.pid == std::process::id() && !memberships.was_asked_to_stop();
    let reports = std::mem::take(&mut memberships.reports);
    let contexts = memberships.contexts.clone();
    drop(memberships);
    for data in contexts.iter().filter(|data| data.is_shut_down()) {
        data.end();
    }
    // A report needs a free slot for each node, so the contexts end first.
    if has_failed {
        for report in &reports {
            report.send();
        }
    }
}
