//! Ctrl-C and SIGTERM during work that has to clean up.

use crate::run::Failure;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Mutex;

/// The status with which shells report a program that Ctrl-C has ended.
const INTERRUPTED: i32 = 130;

/// Locked during the work.
static WORKING: Mutex<()> = Mutex::new(());

/// A signal has come.
static ENDING: AtomicBool = AtomicBool::new(false);

/// Whether a signal has come, so that the work should clean up and end.
pub fn has_come() -> bool {
    ENDING.load(Ordering::Relaxed)
}

/// Does the work. A signal that comes meanwhile ends this process after it. One that comes after it does so at once.
pub fn after<T>(work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let working = WORKING.lock();
    // The handler runs in a thread of its own. It stays for good, so only the first call can set it.
    let _ = ctrlc::set_handler(|| {
        ENDING.store(true, Ordering::Relaxed);
        let _over = WORKING.lock();
        std::process::exit(INTERRUPTED);
    });
    let result = work();
    if has_come() {
        result.err().inspect(|why| eprintln!("xtask: {why}"));
        std::process::exit(INTERRUPTED);
    }
    drop(working);
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::signal::{raise, Signal};
    use std::process::Command;
    use std::time::{Duration, Instant};

    const WATCHDOG: Duration = Duration::from_secs(30);

    /// Not a test: a task that gets Ctrl-C "during" its work or "later".
    #[test]
    fn child() {
        let Ok(when) = std::env::var("SHOAL_TEST_INTERRUPT") else { return };
        let start = Instant::now();
        let interrupt = || {
            raise(Signal::SIGINT).expect("a signal");
            while !has_come() && start.elapsed() < WATCHDOG {
                std::thread::yield_now();
            }
        };
        let _ = after::<()>(|| {
            (when == "during").then(interrupt);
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
        for when in ["during", "later"] {
            let mut child = Command::new(std::env::current_exe().expect("the own path"));
            child.args(["interrupt::tests::child", "--exact", "--nocapture"]).env("SHOAL_TEST_INTERRUPT", when);
            let ended = child.output().expect("a process");
            assert_eq!(ended.status.code(), Some(INTERRUPTED), "{when}");
            assert!(String::from_utf8_lossy(&ended.stdout).contains("cleaned up"), "{when}");
            assert_eq!(String::from_utf8_lossy(&ended.stderr).contains("something is left"), when == "during");
        }
    }
}
