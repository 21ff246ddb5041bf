//! Preemption points: the locations in a program's code at which a seed can *hold* a thread, that is, switch to another
//! thread or delay it. The documentation and the messages call them "places".
//!
//! Each pass through such a location is a *hit*. There are millions, so the preloaded library counts them itself, and
//! reports only two kinds to the supervisor:
//!
//! - *Drawn* hits. Each hit gets a random number, its *ticket*, and is drawn if that is below a threshold.
//! - *Watched* hits, which an option or a replay names.
//!
//! A ticket depends only on the seed, the location and the count. So a hit without a hold has no effect on the run, and
//! the list of holds is enough to repeat the run.
//!
//! The plugin's own code has preemption points too, and its clock readings and system calls take virtual time. So the
//! same seed gives a different run with another build of rmw_shoal.

use core::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};

const COUNTERS: usize = 1 << 18;
/// The limit of linear probing in `counters`.
const MAX_PROBES: usize = 16;
const WATCH_WORDS: usize = 1 << 13;
/// Stands for every hit of a preemption point. Hits count from 1.
pub const EVERY_HIT: u32 = 0;
/// The chance at which every hit is drawn.
pub const CERTAIN: u32 = u32::MAX;

/// The hit counts, and the settings that decide which hits are reported. This is part of the shared page.
#[repr(C)]
pub struct PreemptionPoints {
    /// Whether hits are counted at all.
    pub is_active: AtomicBool,
    /// Whether each hit is reported.
    pub are_all_watched: AtomicBool,
    /// A hash of the name of the running process. Processes of one name share their counts, as they do for operations.
    pub who: AtomicU32,
    /// The seed for the tickets of the running process.
    pub key: AtomicU64,
    /// Whether all hits of a preemption point share one random number.
    pub is_drawn_by_location: AtomicBool,
    /// The first N hits of a preemption point have the full chance, the next N half of it, the next N a third, and so
    /// on. Otherwise a loop would get all the holds.
    pub early_hits: AtomicU32,
    /// A hit is drawn if its ticket is below this number.
    pub chance: AtomicU32,
    /// Replaces `chance` once the running thread has done I/O that may have woken another thread.
    pub chance_after_io: AtomicU32,
    /// A Bloom filter of the watched hits.
    watched: [AtomicU64; WATCH_WORDS],
    /// A hash table. Each entry has a tag in its upper half, and the count in its lower half.
    counters: [AtomicU64; COUNTERS],
}

#[allow(dead_code, reason = "only the library counts")]
impl PreemptionPoints {
    /// Counts a hit of the running process, and returns its number. `None` if the table is full.
    pub fn count(&self, location: u32) -> Option<u32> {
        let hash = mix(self.who.load(Relaxed).into(), location);
        let tag = hash >> 32 | 1;
        let mut entries = (0..MAX_PROBES).map(|step| &self.counters[(hash as u32 as usize + step) % COUNTERS]);
        let entry = entries.find(|entry| [0, tag].contains(&(entry.load(Relaxed) >> 32)))?;
        let hit = (entry.load(Relaxed) as u32).checked_add(1)?;
        entry.store(tag << 32 | u64::from(hit), Relaxed);
        Some(hit)
    }

    /// The ticket of a hit. A low ticket makes a hold likely, so it is divided by `weight`, by which the caller favours
    /// a location, and multiplied by a factor that grows after each `early_hits` hits.
    pub fn ticket(&self, location: u32, hit: u32, weight: u32) -> u32 {
        let of_location = mix(self.key.load(Relaxed), location);
        let random = if self.is_drawn_by_location.load(Relaxed) { of_location } else { mix(of_location, hit) };
        (random as u32 / weight).saturating_mul(hit.div_ceil(self.early_hits.load(Relaxed).max(1))).min(CERTAIN - 1)
    }

    pub fn is_drawn(&self, ticket: u32, has_io: bool) -> bool {
        let chance = if has_io { &self.chance_after_io } else { &self.chance };
        ticket < chance.load(Relaxed)
    }

    pub fn watch(&self, location: u32, hit: u32) {
        let (word, bit) = self.watch_bit(location, hit);
        word.fetch_or(bit, Relaxed);
    }

    /// May also be true of other hits.
    pub fn is_watched(&self, location: u32, hit: u32) -> bool {
        let is_set = |(word, bit): (&AtomicU64, u64)| word.load(Relaxed) & bit != 0;
        self.are_all_watched.load(Relaxed) || [hit, EVERY_HIT].iter().any(|hit| is_set(self.watch_bit(location, *hit)))
    }

    fn watch_bit(&self, location: u32, hit: u32) -> (&AtomicU64, u64) {
        let hash = mix(location.into(), hit);
        (&self.watched[(hash / 64) as usize % WATCH_WORDS], 1 << (hash % 64))
    }
}

/// The location of a line of Python. The name of the file has no folders.
pub fn of_line(file_name: &[u8], line: u32) -> u32 {
    mix(hash_of(file_name).into(), line) as u32
}

/// Whether a file belongs to Python's standard library, which has no preemption points.
pub fn is_in_standard_library(path: &str) -> bool {
    let is_installed = path.contains("/lib/python3") || path.contains("/lib64/python3");
    path.starts_with("<frozen") || (is_installed && !path.contains("-packages/"))
}

/// FNV-1a, with an offset basis of 0.
pub fn hash_of(text: &[u8]) -> u32 {
    text.iter().fold(0, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// A step of SplitMix64.
pub fn mix(state: u64, value: u32) -> u64 {
    let mut bits = state.rotate_left(32) ^ (u64::from(value) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
