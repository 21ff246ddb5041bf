//! Damages the files of a domain.

use shoal_shm::ring::RingDesc;
use shoal_shm::segment::{DomainDir, Segment};
use shoal_shm::sync::{AtomicU64, Ordering};

use crate::input::Input;

const HEADER: usize = 4096;
const BUCKETS: usize = 2048 * 16;
const DIRECTORY_AT: usize = HEADER + BUCKETS + 1024 * 8;
const CONTEXTS_AT: usize = DIRECTORY_AT + 512 * 8;
const HOT_AT: usize = CONTEXTS_AT + 32 * 1024;
const DETAILS_AT: usize = HOT_AT + 512 * 64;
/// The length to map: up to the last entry that is damaged. The address sanitizer needs milliseconds for a whole
/// mapping.
const REGISTRY: usize = DETAILS_AT + ENTRIES * 1280;

/// The positions of the counts of slots and contexts in the header.
const COUNTS: [usize; 2] = [24, 32];

/// The number of words in a detail slot.
const DETAIL_WORDS: usize = 160;

/// How many entries of each table to damage. The others are not in use.
const ENTRIES: usize = 24;

/// Writable mappings of a domain's files. Every word of the registry may be damaged, except its identity.
pub(super) struct Files {
    registry: Segment,
    /// The segments of contexts and the tables of queues, by name.
    others: Vec<(String, Segment)>,
}

impl Files {
    /// Opens the files. Their owner can do this, even if they are read-only.
    pub(super) fn open(dir: &DomainDir) -> Files {
        let writable = |name: &str, len: Option<usize>| {
            let path = dir.path_of(name);
            let found = std::fs::metadata(&path).expect("a file of the domain");
            let mode = std::os::unix::fs::PermissionsExt::from_mode(0o600);
            std::fs::set_permissions(&path, mode).expect("a file of our own");
            let len = len.unwrap_or_else(|| usize::try_from(found.len()).expect("a short file"));
            Segment::open_rw(dir, name, len).expect("a file of our own")
        };
        let mut names = dir.names().expect("the domain's directory");
        names.sort();
        // A timeline is empty until a thread of its context has an event.
        names.retain(|name| name.contains('.') && dir.path_of(name).metadata().is_ok_and(|file| file.len() > 0));
        let others = names.into_iter().map(|name| (name.clone(), writable(&name, None))).collect();
        Files { registry: writable("registry", Some(REGISTRY)), others }
    }

    /// Changes words as the input says.
    pub(super) fn damage(&self, input: &mut Input<'_>) {
        if input.byte().is_multiple_of(16) {
            self.overstate(input);
        }
        for _ in 0..1 + input.below(6) {
            let Some(word) = self.choose(input) else { continue };
            let now = word.load(Ordering::Relaxed);
            let value = match input.byte() % 4 {
                // Copy the value of another word, because such a value looks plausible to the reader.
                0 => self.choose(input).map_or(0, |other| other.load(Ordering::Relaxed)),
                _ => input.changed(now),
            };
            word.store(value, Ordering::Relaxed);
        }
    }

    /// Sets the header's counts of slots or contexts higher than the allocated pages allow. The new counts are not the
    /// highest possible ones, because the targets would then spend their time on empty entries.
    fn overstate(&self, input: &mut Input<'_>) {
        if let Some(count) = self.registry.words(input.pick(&COUNTS), 1) {
            count[0].fetch_add(u64::from(input.byte()), Ordering::Relaxed);
        }
    }

    fn choose(&self, input: &mut Input<'_>) -> Option<&AtomicU64> {
        let entry = input.below(ENTRIES);
        let at = match input.byte() % 16 {
            0 => 24 + 8 * input.below(HEADER / 8 - 3),
            1 => HEADER + 8 * input.below(BUCKETS / 8),
            2 => CONTEXTS_AT + entry % 4 * 1024 + 8 * input.below(128),
            3..=5 => DIRECTORY_AT + entry * 8,
            6..=8 => HOT_AT + entry * 64 + 8 * input.below(8),
            9..=10 => DETAILS_AT + entry * 1280 + 8 * input.below(DETAIL_WORDS),
            11..=12 => return self.of_ring(HOT_AT + entry * 64, input),
            _ => return self.of_file(input),
        };
        self.registry.words(at, 1).filter(|_| !COUNTS.contains(&at))?.first()
    }

    /// Chooses a word in the ring or the table that the hot cell at the offset `hot` refers to.
    fn of_ring(&self, hot: usize, input: &mut Input<'_>) -> Option<&AtomicU64> {
        let word = |n: usize| Some(self.registry.words(hot + 8 * n, 1)?[0].load(Ordering::Relaxed));
        let ring = RingDesc::checked(word(3)?)?;
        let name = format!("{:016x}.{}", word(7)?, ring.segment());
        let (_, segment) = self.others.iter().find(|(known, _)| *known == name)?;
        let at = usize::try_from(ring.offset()).ok()? + 8 * input.below(64);
        segment.words(at, 1)?.first()
    }

    fn of_file(&self, input: &mut Input<'_>) -> Option<&AtomicU64> {
        let (_, segment) = self.others.get(input.below(self.others.len().max(1)))?;
        // Prefer the beginning of each cache line, which has states, sizes and identities.
        let line = input.below((segment.len() / 64).clamp(1, 1 << 16));
        segment.words(line * 64 + 8 * input.below(8), 1)?.first()
    }
}
