//! What the plugin does when the process exits: it destroys the contexts that were shut down, and reports the exit
//! status to the domains. A failure counts as the death of the process's nodes, which can trigger a black box.
//!
//! The exit status is needed because a shutdown says nothing about success: many scripts succeed without one, and rclpy
//! shuts down after an uncaught exception. For the exit handlers, this file tracks the process's contexts and nodes.

use std::ffi::{c_int, c_void};
use std::panic::catch_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use shoal_rmw::{Context, FailureReport, ForkSafe};

use crate::handle::ContextData;
use crate::programs::rclpy::{handles_keyboard_interrupt, report_failure_of_worker};
use crate::programs::signal_handler;
use crate::programs::signal_thread::{self, Candidates};

static MEMBERSHIPS: Mutex<Memberships> =
    Mutex::new(Memberships { contexts: Vec::new(), pid: 0, reports: Vec::new(), signal_threads: None });

/// Held with the lock of [`MEMBERSHIPS`], so that no fork happens meanwhile and leaves it locked in the child.
static NO_FORK: ForkSafe<()> = ForkSafe::new(());

/// How long an exit waits for [`MEMBERSHIPS`]. A signal handler that exits may have interrupted the lock's holder.
const LOCK_TIMEOUT: Duration = Duration::from_millis(250);

/// Whether a Python program has shut a context down because of Ctrl-C, and has initialized none since. The shutdown's
/// thread does not reveal this, because the main thread often gets there before rclpy's signal thread.
static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

static HAS_STATUS_HANDLER: AtomicBool = AtomicBool::new(false);
static HAS_LOGGER_HANDLER: AtomicBool = AtomicBool::new(false);

/// Limits the number of domains to report to, because a process may join any number of them, one after another.
const MAX_REPORTS: usize = 16;

/// A finalized context stays listed until there are this many newer ones, because a signal thread may still be in its
/// `rmw_shutdown`.
const RECENT_CONTEXTS: usize = 16;

struct Memberships {
    /// The oldest first.
    contexts: Vec<Arc<ContextData>>,
    /// The process that `reports` belong to.
    pid: u32,
    /// The reports to send on failure, newest first: one for each domain in which the process has created a node.
    reports: Vec<FailureReport>,
    /// The threads that may be a client library's signal thread. `None` until the newest context has a node.
    signal_threads: Option<Candidates>,
}

unsafe extern "C" {
    /// glibc's variant of `atexit` whose handler gets the exit status.
    fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
}

/// Starts tracking a new context, and installs the exit handler if necessary.
pub fn watch(context: &Arc<ContextData>) {
    if !HAS_STATUS_HANDLER.swap(true, Ordering::Relaxed) {
        // SAFETY: the plugin is never unloaded, and the handler does not use its argument.
        unsafe { on_exit(handle_status, std::ptr::null_mut()) };
    }
    report_failure_of_worker(handle_status);
    signal_handler::record_signal_mask();
    // A process that ends with `_exit` reports nothing, so a black box asks the kernel for its status.
    if let Ok(joined) = context.context() {
        joined.registry().count_exit_status();
    }
    WAS_INTERRUPTED.store(false, Ordering::Relaxed);
    // Declared first, to be dropped after the locks: in a forked child, that may destroy a context of the parent.
    let mut finalized = Vec::new();
    let _no_fork = NO_FORK.lock();
    let Memberships { contexts, signal_threads, .. } = &mut *MEMBERSHIPS.lock();
    let old_count = contexts.len().saturating_sub(RECENT_CONTEXTS);
    for (index, earlier) in std::mem::take(contexts).into_iter().enumerate() {
        earlier.shutdown.forget();
        let is_finalized = Arc::strong_count(&earlier) == 1;
        if index < old_count && is_finalized {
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
        // ROS creates its logger between the context and the first node. Exit handlers run in reverse order, so one
        // that is registered now runs before the logger is destroyed.
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::atexit(before_logger_ends) };
    }
    let _no_fork = NO_FORK.lock();
    let Memberships { pid, reports, signal_threads, .. } = &mut *MEMBERSHIPS.lock();
    // A forked child must not report its parent's nodes.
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

/// Call this before a shutdown ends the waits, after which the process may exit at once. Takes no lock.
pub fn on_shutdown(context: &Context) {
    let is_interrupted = handles_keyboard_interrupt();
    WAS_INTERRUPTED.fetch_or(is_interrupted, Ordering::Relaxed);
    // Any thread but the main one may be a signal thread. Only the exit handler can narrow that down.
    if is_interrupted || !signal_thread::is_main_thread() {
        context.registry().record_stop_request();
    }
}

impl Memberships {
    /// Whether Ctrl-C or SIGTERM caused this exit, as shown by a shutdown on a signal thread. A nonzero status is then
    /// not reported: many programs fail only because their context is gone, or signal the interruption that way.
    fn was_asked_to_stop(&self) -> bool {
        let may_handle_signals = |thread| self.signal_threads.as_ref().is_none_or(|known| known.contains(thread));
        let mut threads = self.contexts.iter().filter_map(|context| context.shutdown.other_thread());
        WAS_INTERRUPTED.load(Ordering::Relaxed) || threads.any(may_handle_signals)
    }
}

// Both handlers catch panics, which would turn the program's exit into an abort.

/// Gives a signal thread time to finish its shutdown, which uses the logger.
extern "C" fn before_logger_ends() {
    let _ = catch_unwind(|| {
        signal_handler::begin_exit();
        let Some(memberships) = MEMBERSHIPS.try_lock_for(LOCK_TIMEOUT) else { return };
        let delay = memberships.contexts.iter().map(|context| context.shutdown.prepare_exit()).max();
        drop(memberships);
        std::thread::sleep(delay.unwrap_or_default());
    });
}

extern "C" fn handle_status(status: c_int, _: *mut c_void) {
    // The parent process sees only the low byte of the status.
    let _ = catch_unwind(|| leave_domains((status & 0xff) == 0));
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
    // Send the reports last: each node in them needs a free registry slot, and destroying the contexts frees slots.
    if has_failed {
        for report in &reports {
            report.send();
        }
    }
}
