//! Time limits, so that a test that hangs fails.

use std::cell::OnceCell;
use std::io::Write;
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::time::Duration;

/// How long a test waits for one condition or one line of a child, even on a busy machine.
pub fn patience() -> Duration {
    slowed(Duration::from_secs(60))
}

/// A time limit for this machine. On a slow or emulated one, `SHOAL_TEST_SLOWDOWN` names a factor for all limits.
///
/// # Panics
/// The variable is not a number from 1 to 1,000.
pub fn slowed(limit: Duration) -> Duration {
    static FACTOR: OnceLock<f64> = OnceLock::new();
    limit.mul_f64(*FACTOR.get_or_init(|| slowdown().unwrap_or_else(|error| panic!("{error}"))))
}

/// The factor in `SHOAL_TEST_SLOWDOWN`, or what is wrong with it.
pub fn slowdown() -> Result<f64, String> {
    let text = std::env::var("SHOAL_TEST_SLOWDOWN").unwrap_or_default();
    if text.is_empty() {
        return Ok(1.0);
    }
    let factor = text.parse().ok().filter(|factor| (1.0..=1000.0).contains(factor));
    factor.ok_or_else(|| format!("SHOAL_TEST_SLOWDOWN is '{text}': set it to a factor from 1 to 1000, or unset it"))
}

/// The time of a clock that no test simulates.
fn now() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: every Linux has this clock, and `time` lives through the call.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC_RAW, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Aborts the process unless the calling thread ends, or calls this again, within `seconds`. Each test has a thread of
/// its own, so one call at its start limits the whole test.
pub fn watchdog(seconds: u64) {
    thread_local! {
        static DEADLINE: OnceCell<Arc<Mutex<Duration>>> = const { OnceCell::new() };
    }
    let end = now() + slowed(Duration::from_secs(seconds));
    DEADLINE.with(|deadline| *deadline.get_or_init(|| watch(end)).lock().expect("no holder panics") = end);
}

/// The messages of all panics since the first watchdog. The test harness prints them only at its end, and a test often
/// hangs because one of its threads has panicked.
static PANICS: LazyLock<Arc<Mutex<String>>> = LazyLock::new(|| {
    let panics = Arc::new(Mutex::new(String::new()));
    let collected = panics.clone();
    let earlier_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        *collected.lock().expect("no holder panics") += &format!("{panic}\n");
        earlier_hook(panic);
    }));
    panics
});

/// Starts a thread that checks the returned deadline until the deadline is dropped.
fn watch(end: Duration) -> Arc<Mutex<Duration>> {
    let deadline = Arc::new(Mutex::new(end));
    let (watched, test) = (Arc::downgrade(&deadline), std::thread::current());
    let panics = &*PANICS;
    std::thread::spawn(move || {
        while let Some(end) = watched.upgrade().map(|deadline| *deadline.lock().expect("no holder panics")) {
            if end < now() {
                let panics = panics.lock().expect("no holder panics");
                // The test harness would capture the text of `eprintln!`, and lose it at the abort.
                let _ = writeln!(std::io::stderr(), "{panics}watchdog: {} hangs", test.name().unwrap_or("a thread"));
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
    let end = now() + patience();
    while !is_true() {
        assert!(now() < end, "waited {:?} for {what}", patience());
        std::thread::sleep(Duration::from_millis(2));
    }
}
