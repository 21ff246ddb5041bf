//! What a publisher keeps for reliable subscriptions on other computers: the samples that have not arrived there (its
//! *backlog*).
//!
//! Those samples stay in the publisher's own ring. So a bridge, the process that forwards them, can send them again
//! after a link was down, and so can the successor of a bridge that was killed.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::segment::DomainDir;

/// The largest size of a backlog, in bytes.
const MAX_BACKLOG_BYTES: u64 = 64 << 20;

/// A backlog takes at most the free shared memory divided by this number.
const SHARE: u64 = 16;

/// How long a publisher keeps a backlog after its bridge has ended, for the bridge that replaces it.
const SUCCESSOR: Duration = Duration::from_secs(60);

/// How many of a ring's newest samples have to stay for other computers.
#[derive(Default)]
pub(crate) struct Backlog {
    /// The sizes of the samples in the backlog, oldest first.
    sizes: VecDeque<u64>,
    bytes: u64,
    max_bytes: u64,
    /// The remote readers whose bridge has ended: each reader's registration flags, which identify it, and when its
    /// bridge ended.
    orphans: Vec<(u64, Instant)>,
}

impl Backlog {
    /// Notes that a running bridge represents the remote reader with these registration flags.
    pub(crate) fn adopt(&mut self, dir: &DomainDir, flags: u64) {
        self.orphans.retain(|(known, _)| *known != flags);
        if self.max_bytes == 0 {
            self.max_bytes = dir.space().map_or(MAX_BACKLOG_BYTES, |space| MAX_BACKLOG_BYTES.min(space.free / SHARE));
        }
    }

    /// Notes that the bridge of the remote reader with these registration flags has ended.
    pub(crate) fn orphan(&mut self, flags: u64) {
        self.orphans.retain(|(known, _)| *known != flags);
        self.orphans.push((flags, Instant::now()));
    }

    pub(crate) fn has_orphans(&self) -> bool {
        !self.orphans.is_empty()
    }

    /// Counts a sample that is about to be sent, and returns how many samples have to stay. `missing` is how many
    /// earlier samples have not arrived, or `None` if no reader needs a backlog.
    pub(crate) fn add(&mut self, size: usize, missing: Option<u64>) -> u32 {
        self.orphans.retain(|(_, since)| since.elapsed() < SUCCESSOR);
        let missing = if self.orphans.is_empty() { missing } else { Some(u64::MAX) };
        let most = missing.map_or(0, |missing| missing.saturating_add(1).min(KEEP_ALL_DEPTH.into()));
        self.sizes.push_back(size as u64);
        self.bytes += size as u64;
        while self.sizes.len() as u64 > most || self.bytes > self.max_bytes {
            self.bytes -= self.sizes.pop_front().unwrap_or(self.bytes);
        }
        self.sizes.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_is_bounded_by_bytes_and_by_samples() {
        let mut backlog = Backlog { max_bytes: 100, ..Backlog::default() };
        let kept = [40, 40, 10, 40, 101, 1].map(|size| backlog.add(size, Some(u64::MAX)));
        assert_eq!(kept, [1, 2, 3, 3, 0, 1]);
        assert_eq!((0..70_000).map(|_| backlog.add(0, Some(u64::MAX))).max(), Some(KEEP_ALL_DEPTH));
        assert_eq!((backlog.add(1, Some(2)), backlog.add(1, None)), (3, 0));
    }
}
