//! Reports the exit status of the process to its domains, for a black box. A shutdown does not tell success from
//! failure: many scripts succeed without one, and rclpy has one after an uncaught exception.

use std::ffi::{c_int, c_void};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use shoal_rmw::{Context, FailureReport};

use crate::programs::rclpy::handles_keyboard_interrupt;
use crate::programs::signal_thread::{self, Candidates};

/// No thread waits for the lock, because a forked child may inherit it locked. A context that is missing here counts as
/// failed if it has no shutdown, and only then.
static MEMBERSHIPS: Mutex<Memberships> = Mutex::new(Memberships::NONE);

/// Whether a context was shut down, and none was initialized since.
static IS_SHUT_DOWN: AtomicBool = AtomicBool::new(false);

/// Whether a Python program has shut a context down because of Ctrl-C, and has initialized none since. Its main thread
/// often does that before rclpy's signal thread can.
static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

static HAS_HANDLER: AtomicBool = AtomicBool::new(false);

/// A process may join one private domain after the other.
const MAX_REPORTS: usize = 16;

struct Memberships {
    /// The process that the other fields belong to.
    pid: u32,
    contexts: Vec<Weak<Context>>,
    /// One for each of the last domains in which the process has created a node.
    reports: Vec<FailureReport>,
    /// `None`: no node was created since the last context.
    signal_threads: Option<Candidates>,
}

impl Memberships {
    const NONE: Memberships = Memberships { pid: 0, contexts: Vec::new(), reports: Vec::new(), signal_threads: None };

    /// Those of this process, without what it has inherited from its parent.
    fn try_lock() -> Option<MutexGuard<'static, Memberships>> {
        let mut memberships = MEMBERSHIPS.try_lock().ok()?;
        let pid = std::process::id();
        if memberships.pid != pid {
            *memberships = Memberships { pid, ..Memberships::NONE };
        }
        Some(memberships)
    }
}

extern "C" {
    /// glibc's variant of `atexit` whose handler gets the exit status.
    fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
}

/// Makes a successful exit of the process known in the domain of this context.
pub fn watch(context: &Arc<Context>) {
    if !HAS_HANDLER.swap(true, Ordering::Relaxed) {
        // SAFETY: the plugin is never unloaded, and the handler does not use its argument.
        unsafe { on_exit(note_exit, std::ptr::null_mut()) };
    }
    IS_SHUT_DOWN.store(false, Ordering::Relaxed);
    WAS_INTERRUPTED.store(false, Ordering::Relaxed);
    if let Some(mut memberships) = Memberships::try_lock() {
        memberships.contexts.retain(|known| known.strong_count() > 0);
        memberships.contexts.push(Arc::downgrade(context));
        memberships.signal_threads = None;
    }
}

/// Makes a failure of the process count as the death of this node, even if the node is destroyed before.
pub fn note_node(context: &Context, name: &str, namespace: &str) {
    let Some(mut memberships) = Memberships::try_lock() else { return };
    memberships.signal_threads.get_or_insert_with(Candidates::list);
    let reports = &mut memberships.reports;
    let known = reports.iter().position(|report| report.is_for(context));
    let mut report = known.map_or_else(|| FailureReport::new(context), |index| reports.remove(index));
    report.add_node(name, namespace);
    reports.insert(0, report);
    reports.truncate(MAX_REPORTS);
}

/// Notes that the calling thread shuts a context down.
pub fn note_shutdown() {
    IS_SHUT_DOWN.store(true, Ordering::Relaxed);
    WAS_INTERRUPTED.fetch_or(handles_keyboard_interrupt(), Ordering::Relaxed);
}

/// Whether Ctrl-C or SIGTERM has stopped the thread that now exits. Many programs then fail only because their context
/// is gone, or report the interruption in their status.
fn was_asked_to_stop(memberships: &Memberships) -> bool {
    let may_handle_signals = |thread| memberships.signal_threads.as_ref().is_none_or(|known| known.contains(thread));
    WAS_INTERRUPTED.load(Ordering::Relaxed)
        || IS_SHUT_DOWN.load(Ordering::Relaxed) && signal_thread::other_thread().is_some_and(may_handle_signals)
}

extern "C" fn note_exit(status: c_int, _: *mut c_void) {
    // A panic would turn the program's exit into an abort.
    let _ = std::panic::catch_unwind(|| report_exit(status));
}

fn report_exit(status: c_int) {
    let Some(memberships) = Memberships::try_lock() else { return };
    // The parent process sees only the low byte of the status.
    if status & 0xff == 0 {
        for context in memberships.contexts.iter().filter_map(Weak::upgrade) {
            context.note_successful_exit();
        }
    } else if !was_asked_to_stop(&memberships) {
        for report in &memberships.reports {
            report.send();
        }
    }
}
