//! The file in which the bridges of a domain keep the [`Log`] of each remote publisher.
//!
//! The file is a hash table of pages. A page has the publisher's key, the time of its last use, and the log. A bridge
//! locks the file, reads a page, and replaces it with one write. So a bridge that is killed leaves the old page or the
//! new one, and the kernel releases its lock. A bridge records a message before it publishes it. If it dies in between,
//! volatile subscriptions miss that message. The bridge that takes over warns that messages may be lost.

use super::log::Log;
use crate::files;
use crate::time::Time;
use nix::fcntl::{Flock, FlockArg};
use parking_lot::Mutex;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const PAGE: usize = 4096;
const PAGES: u64 = 1024;
const HEADER: usize = 16;

/// Linear probing tries this many pages. If other keys occupy them all, the least recently used one is replaced.
const PROBES: u64 = 16;

/// A bridge waits this long for the lock of the other bridge, which may be stopped. Without the lock, a message may
/// arrive twice.
const LOCK_TIMEOUT: Duration = Duration::from_millis(20);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_micros(50);

pub(super) struct Logs {
    file: File,
    /// Excludes the threads of this process, which the file lock does not. The value is true if the last wait for the
    /// file lock timed out. The next attempt then does not wait.
    threads: Mutex<bool>,
    has_warned: AtomicBool,
}

impl Logs {
    pub(super) fn new(file: File) -> Self {
        Self { file, threads: Mutex::new(false), has_warned: AtomicBool::new(false) }
    }

    pub(super) fn read(&self, key: u64) -> Log {
        let mut is_stuck = self.threads.lock();
        let _lock = self.lock(&mut is_stuck);
        self.find(key).1
    }

    pub(super) fn change<T>(&self, now: Time, key: u64, change: impl FnOnce(&mut Log) -> T) -> T {
        let mut is_stuck = self.threads.lock();
        let _lock = self.lock(&mut is_stuck);
        let (offset, mut log) = self.find(key);
        let result = change(&mut log);
        let mut page = [0; PAGE];
        page[..HEADER].copy_from_slice([key, now.0].map(u64::to_le_bytes).as_flattened());
        if postcard::to_slice(&log, &mut page[HEADER..]).is_ok()
            && let Err(reason) = self.file.write_all_at(&page, offset)
        {
            self.warn_once(&format!("this bridge cannot record it: {reason}. Make /dev/shm larger"));
        }
        result
    }

    fn warn_once(&self, cause: &str) {
        if !self.has_warned.swap(true, Ordering::Relaxed) {
            log::warn!("a message that comes through both Zenoh and DDS may arrive twice, because {cause}");
        }
    }

    fn lock(&self, is_stuck: &mut bool) -> Option<Flock<File>> {
        let mut file = self.file.try_clone().ok()?;
        let start = Instant::now();
        loop {
            match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
                Ok(lock) => {
                    *is_stuck = false;
                    return Some(lock);
                }
                Err((unlocked, _)) => file = unlocked,
            }
            if *is_stuck || start.elapsed() > LOCK_TIMEOUT {
                *is_stuck = true;
                self.warn_once("the other bridge is stopped or overloaded");
                return None;
            }
            std::thread::sleep(LOCK_RETRY_INTERVAL);
        }
    }

    /// The offset of a key's page, and its log.
    fn find(&self, key: u64) -> (u64, Log) {
        let mut oldest = (u64::MAX, 0);
        for probe in 0..PROBES {
            let offset = (key % PAGES + probe) % PAGES * PAGE as u64;
            let mut page = [0; PAGE];
            // Beyond the end of the file, the page stays empty.
            let _ = self.file.read_exact_at(&mut page, offset);
            let mut header = files::words(&page);
            let (owner, used_at) = (header.next(), header.next().unwrap_or(0));
            if owner == Some(key) {
                return (offset, postcard::from_bytes(&page[HEADER..]).unwrap_or_default());
            }
            oldest = oldest.min((used_at, offset));
            if owner == Some(0) {
                break;
            }
        }
        (oldest.1, Log::default())
    }
}

#[cfg(test)]
mod tests {
    use super::super::log::{BridgeKind, CAPACITY};
    use super::*;
    use shoal_rmw::tools::Relayed;
    use shoal_test_fixtures::{context, domain};

    fn two_bridges() -> [Logs; 2] {
        let context = context(domain());
        [(); 2].map(|()| Logs::new(files::open_or_create(&context, "logs").expect("a file").0))
    }

    fn name(logs: &Logs, now: u64, key: u64, source_timestamp: i64) {
        let message =
            Relayed { origin: u32::MAX, sequence: u32::MAX, is_history: false, is_early: false, source_timestamp };
        logs.change(Time(now), key, |log| log.name(Time(now), BridgeKind::Zenoh, message, Duration::ZERO));
    }

    #[test]
    fn a_full_log_with_the_longest_numbers_fits_into_its_page() {
        let [one, other] = two_bridges();
        for timestamp in i64::MAX - 2 * CAPACITY as i64..=i64::MAX {
            name(&one, u64::MAX, 7, timestamp);
        }
        assert!(other.read(7).has_passed(BridgeKind::Zenoh, i64::MAX));
    }

    #[test]
    fn keys_of_one_place_replace_only_the_one_that_was_unused_longest() {
        let [one, other] = two_bridges();
        let keys = Vec::from_iter((1..=PROBES + 1).map(|number| number * PAGES));
        for key in &keys {
            name(&one, *key, *key, 5);
        }
        let known = keys.iter().filter(|key| other.read(**key).has_passed(BridgeKind::Zenoh, 5));
        assert!(known.eq(&keys[1..]));
    }

    #[test]
    fn a_bridge_that_is_stopped_with_the_lock_does_not_stop_the_other() {
        let [one, stopped] = two_bridges();
        let _lock = stopped.lock(&mut false).expect("the lock is free");
        name(&one, 1, 7, 5);
        assert!(one.read(7).has_passed(BridgeKind::Zenoh, 5));
        assert!(one.has_warned.load(Ordering::Relaxed));
    }

    #[test]
    fn a_log_that_cannot_be_written_is_reported() {
        let [healthy, _] = two_bridges();
        let full = Logs::new(File::options().read(true).write(true).open("/dev/full").expect("a device"));
        for logs in [&healthy, &full] {
            name(logs, 1, 7, 5);
        }
        assert_eq!([healthy, full].map(|logs| logs.has_warned.into_inner()), [false, true]);
    }
}
