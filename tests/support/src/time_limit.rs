//! Time limits, so that a test that hangs fails.

use std::cell::OnceCell;
use std::io::Write;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

/// How long a test waits for one condition or one line of a child, even on a busy machine.
pub(crate) fn patience() -> Duration {
    limit(60)
}

/// A time limit. On an emulated machine, `SHOAL_TEST_SLOWDOWN` names a factor for all limits.
fn limit(seconds: u64) -> Duration {
    static FACTOR: OnceLock<u32> = OnceLock::new();
    let parse = |text: String| text.parse().unwrap_or_else(|_| panic!("SHOAL_TEST_SLOWDOWN is '{text}', not a number"));
    Duration::from_secs(seconds) * *FACTOR.get_or_init(|| std::env::var("SHOAL_TEST_SLOWDOWN").map_or(1, parse))
}

/// Aborts the process unless the calling thread ends, or calls this again, within `seconds`. Each test has a thread of
/// its own, so one call at its start limits the whole test.
pub fn watchdog(seconds: u64) {
    thread_local! {
        static DEADLINE: OnceCell<Arc<Mutex<Instant>>> = const { OnceCell::new() };
    }
    let end = Instant::now() + limit(seconds);
    DEADLINE.with(|deadline| *deadline.get_or_init(|| watch(end)).lock().expect("no holder panics") = end);
}

/// Starts a thread that checks the returned deadline until the deadline is dropped.
fn watch(end: Instant) -> Arc<Mutex<Instant>> {
    let deadline = Arc::new(Mutex::new(end));
    let (watched, test) = (Arc::downgrade(&deadline), std::thread::current());
    std::thread::spawn(move || {
        while let Some(end) = watched.upgrade().map(|deadline| *deadline.lock().expect("no holder panics")) {
            if end < Instant::now() {
                // The test harness would capture the text of `eprintln!`, and lose it at the abort.
                let _ = writeln!(std::io::stderr(), "watchdog: {} hangs", test.name().unwrap_or("a thread"));
                std::process::abort();
            }
            std::thread::sleep(Duration::from_millis(500));
        }
    });
    deadline
}

/// Polls until `is_true` returns true.
///
/// # Panics
/// That has not happened after a minute. The message names `what`.
#[track_caller]
pub fn until(what: &str, mut is_true: impl FnMut() -> bool) {
    let end = Instant::now() + patience();
    while !is_true() {
        assert!(Instant::now() < end, "waited {:?} for {what}", patience());
        std::thread::sleep(Duration::from_millis(2));
    }
}
