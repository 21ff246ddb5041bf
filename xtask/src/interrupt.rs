//! Ctrl-C and SIGTERM during work that has to clean up.

use crate::run::Failure;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// The status with which shells report a program that Ctrl-C has ended.
const INTERRUPTED: i32 = 130;

/// How many calls of [`defer`] are running.
static WORKING: Mutex<usize> = Mutex::new(0);

/// Whether SIGINT or SIGTERM has arrived.
static ENDING: AtomicBool = AtomicBool::new(false);

/// Whether a signal has arrived, so that the work should clean up and return.
pub fn is_pending() -> bool {
    ENDING.load(Ordering::Relaxed)
}

/// Runs `work`, and defers signals until it has returned. If a signal arrives meanwhile, the process exits once this
/// work and all other such work is done. A later signal ends the process at once.
pub fn defer<T>(work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    count_work(1);
    // The handler runs in its own thread. It cannot be replaced, so only the first call installs it.
    let _ = ctrlc::set_handler(|| {
        ENDING.store(true, Ordering::Relaxed);
        count_work(0);
    });
    let result = work();
    if let Some(why) = result.as_ref().err().filter(|why| is_pending() && !matches!(why, Failure::Interrupted)) {
        eprintln!("xtask: {why}");
    }
    count_work(-1);
    result
}

/// Waits for `turn` and runs `work`, unless a signal has arrived by then.
pub fn with_lock<T>(turn: &Mutex<()>, work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let _turn = turn.lock();
    if is_pending() {
        return Err(Failure::Interrupted);
    }
    work()
}

/// Adds `change` to the number of running calls. Exits if a signal has arrived and no call is left.
fn count_work(change: isize) {
    let mut working = WORKING.lock();
    *working = working.saturating_add_signed(change);
    if *working == 0 && is_pending() {
        std::process::exit(INTERRUPTED);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::signal::{Signal, raise};
    use shoal_test_support::{parameter, role};
    use std::time::{Duration, Instant};

    const WATCHDOG: Duration = Duration::from_secs(30);

    /// A task that gets Ctrl-C "during" its work, during "nested" work, or "later".
    #[test]
    #[ignore = "role"]
    fn child() {
        let when: String = parameter("SHOAL_TEST_INTERRUPT");
        let start = Instant::now();
        let interrupt = || {
            raise(Signal::SIGINT).expect("a signal");
            while !is_pending() && start.elapsed() < WATCHDOG {
                std::thread::yield_now();
            }
        };
        let _ = defer::<()>(|| {
            if when == "during" {
                interrupt();
            }
            defer(|| Ok((when == "nested").then(interrupt)))?;
            println!("next build: {}", with_lock(&Mutex::new(()), || Ok(())).is_ok());
            println!("cleaned up");
            Err(Failure::Advice("something is left".into()))
        });
        if when == "later" {
            interrupt();
            std::thread::park_timeout(WATCHDOG);
        }
    }

    #[test]
    fn ctrl_c_ends_the_task_but_not_before_it_has_cleaned_up() {
        for when in ["during", "nested", "later"] {
            let ended = role("interrupt::tests::child").env("SHOAL_TEST_INTERRUPT", when).output().expect("a process");
            assert_eq!(ended.status.code(), Some(INTERRUPTED), "{when}");
            assert!(String::from_utf8_lossy(&ended.stdout).contains("cleaned up"), "{when}");
            assert_eq!(String::from_utf8_lossy(&ended.stdout).contains("next build: true"), when == "later");
            assert_eq!(String::from_utf8_lossy(&ended.stderr).contains("something is left"), when != "later");
        }
    }
}
