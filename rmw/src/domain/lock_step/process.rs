//! Reads from `/proc` whether the threads of this process are running or sleeping, for a lock-step run.
//!
//! Events executors and multi-threaded executors run callbacks in threads that do not return to a wait of the
//! middleware. Only the kernel knows when those threads are done.

use std::fs::{read_dir, read_link};
use std::sync::atomic::{AtomicU32, Ordering};

use shoal_shm::procfs::{self, Status};

/// The number of a thread in `/proc`. It differs from `gettid` where `/proc` belongs to another PID namespace.
pub(super) type ThreadId = u32;

/// What a sleeping thread waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sleep {
    /// Another thread: a mutex or a condition variable, without a timeout.
    ForThread,
    /// The same with a timeout.
    ForThreadOrTimeout,
    /// The passing of time, as in `nanosleep`.
    ForTime,
    /// Anything else, such as a file.
    Other,
    /// The kernel does not report it to a process that has file capabilities or has changed its user.
    Unknown,
}

/// A thread of this process at one moment.
pub(super) struct ThreadSnapshot {
    pub(super) id: ThreadId,
    /// The thread's number of context switches.
    pub(super) switches: u64,
    /// `None`: the thread runs.
    pub(super) sleep: Option<Sleep>,
}

/// The other threads of this process, except those of the middleware.
///
/// `early` are the threads that existed before the first node. Such a thread is skipped if it is running or in a timed
/// wait on a condition variable, because it may be the thread that ROS starts in every process to flush the log file.
pub(super) fn user_threads(early: &[ThreadId]) -> Vec<ThreadSnapshot> {
    let snapshot = |id: ThreadId| {
        let status = status_of(id)?;
        let sleep = sleep_of(id);
        let may_flush_logs = early.contains(&id) && matches!(sleep, None | Some(Sleep::ForThreadOrTimeout));
        if status.name.starts_with("shoal-") || may_flush_logs {
            return None;
        }
        Some(ThreadSnapshot { id, switches: switches(&status)?, sleep })
    };
    other_threads().unwrap_or_default().into_iter().filter_map(snapshot).collect()
}

pub(super) fn this_thread() -> ThreadId {
    fn from_proc() -> Option<ThreadId> {
        read_link("/proc/thread-self").ok()?.file_name()?.to_str()?.parse().ok()
    }
    /// Without `/proc`, threads only need distinct numbers.
    static NEXT_FALLBACK_ID: AtomicU32 = AtomicU32::new(ThreadId::MAX);
    thread_local! {
        static ID: ThreadId = from_proc().unwrap_or_else(|| NEXT_FALLBACK_ID.fetch_sub(1, Ordering::Relaxed));
    }
    ID.with(|id| *id)
}

/// All other threads of this process, if there was a moment during this call at which all of them slept. The caller
/// holds no lock, so no thread was waiting for the caller then.
///
/// One pass over the threads is not enough: a later thread may wake an earlier one and fall asleep. So a second pass
/// checks that no thread has run since the first pass.
pub(super) fn all_asleep() -> Option<Vec<(ThreadId, Sleep)>> {
    let first = switch_counts()?;
    let sleeps = first.iter().map(|(id, _)| Some((*id, sleep_of(*id)?))).collect::<Option<_>>()?;
    (switch_counts()? == first).then_some(sleeps)
}

/// The context switches of each other thread. `None`: a thread is awake, or `/proc` cannot be read.
fn switch_counts() -> Option<Vec<(ThreadId, u64)>> {
    let count = |id| Some((id, switches_if_asleep(&status_of(id)?)?));
    other_threads()?.into_iter().map(count).collect()
}

/// `None`: `/proc` cannot be read.
pub(super) fn other_threads() -> Option<Vec<ThreadId>> {
    let ids = read_dir("/proc/self/task").ok()?.map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    ids.filter(|id| *id != Some(this_thread())).collect()
}

fn status_of(id: ThreadId) -> Option<Status> {
    procfs::parse(path(id, "status"))
}

fn switches(status: &Status) -> Option<u64> {
    Some(status.voluntary_ctxt_switches? + status.nonvoluntary_ctxt_switches?)
}

fn switches_if_asleep(status: &Status) -> Option<u64> {
    // A main thread that has ended before the other threads stays as a zombie.
    let is_asleep = status.state.starts_with(['S', 'Z']);
    if !is_asleep {
        return None;
    }
    switches(status)
}

/// `None`: the thread runs.
fn sleep_of(id: ThreadId) -> Option<Sleep> {
    procfs::read(path(id, "syscall")).map_or(Some(Sleep::Unknown), |call| sleep_in(&call))
}

/// Parses a line with the number of a system call and its arguments, such as `202 0x55d0 0x189 0x0 0x0 …`.
fn sleep_in(call: &str) -> Option<Sleep> {
    let mut words = call.split_whitespace();
    let number: libc::c_long = words.next()?.parse().ok()?;
    Some(match number {
        // The fourth argument is the pointer to the timeout.
        libc::SYS_futex if words.nth(3) == Some("0x0") => Sleep::ForThread,
        libc::SYS_futex => Sleep::ForThreadOrTimeout,
        libc::SYS_nanosleep | libc::SYS_clock_nanosleep => Sleep::ForTime,
        // Python before 3.11 sleeps in `select` without descriptors.
        libc::SYS_pselect6 if words.next() == Some("0x0") => Sleep::ForTime,
        _ => Sleep::Other,
    })
}

fn path(id: ThreadId, file: &str) -> String {
    format!("/proc/self/task/{id}/{file}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::until;
    use std::sync::mpsc::channel;
    use std::time::Duration;

    #[test]
    fn the_kernel_reports_what_a_thread_sleeps_for() {
        let sleeper = |sleep: fn()| {
            let (sender, receiver) = channel();
            std::thread::spawn(move || {
                sender.send(this_thread()).expect("the test listens");
                loop {
                    sleep();
                }
            });
            receiver.recv().expect("the thread starts")
        };
        let expected = [
            (sleeper(std::thread::park), Sleep::ForThread),
            (sleeper(|| std::thread::park_timeout(Duration::from_secs(1000))), Sleep::ForThreadOrTimeout),
            (sleeper(|| std::thread::sleep(Duration::from_secs(1000))), Sleep::ForTime),
        ];
        for (id, sleep) in expected {
            until("the thread sleeps as expected", || sleep_of(id) == Some(sleep));
        }
        let own = status_of(this_thread()).expect("the own status");
        assert_eq!((switches_if_asleep(&own), sleep_in("running")), (None, None));
    }
}
