//! The header of the registry file. The file's creator writes the magic number last, so a file without it is unfinished
//! because its creator died.

use super::context::ContextEntry;
use super::detail::DetailSlot;
use super::hot::HotCell;
use super::release::Release;
use super::sizes::{HEADER_LEN, MAGIC, MAX_CONTEXTS, MAX_SLOTS, REGISTRY_LEN, SLOT_BATCH};
use super::words::{Words, mix, words};
use shoal_shm::sync::{AtomicU64, Ordering};

/// One bit for each context: bit i % 64 of word i / 64 is context i.
type Bitmap = [AtomicU64; MAX_CONTEXTS / 64];

words! {
    /// The first page of the registry file. The gaps keep words that change at different times in separate cache lines.
    pub(crate) struct Header {
        magic: AtomicU64,
        release: AtomicU64,
        /// The hash of all sizes and offsets, which tells two builds of one release apart.
        layout: AtomicU64,
        /// How many slots have reserved pages. It only grows.
        slots: AtomicU64,
        /// How many context entries are or were in use. It only grows.
        contexts: AtomicU64,
        /// Changes when a process finds that files of the domain were removed. If the file was a segment, the word is
        /// the id of the segment's context.
        pub(crate) alert: AtomicU64,
        /// 1 once a process has alerted the others that the registry or the lock file was unlinked.
        pub(crate) unlink_alerted: AtomicU64,
        /// The IPC namespace of all contexts so far: 0 before the first, and `u64::MAX` once two have differed.
        pub(crate) ipc_namespace: AtomicU64,

        pub(crate) graph_generation: AtomicU64,
        _gap_after_generation: [AtomicU64; 7],

        /// When a process of the domain last checked for dead contexts, in ms of CLOCK_MONOTONIC.
        pub(crate) last_sweep: AtomicU64,
        /// When such a check last tested the locks of all contexts, in the same unit.
        pub(crate) last_full_sweep: AtomicU64,
        _gap_after_sweep: [AtomicU64; 6],

        /// How many contexts have gone.
        pub(crate) departures: AtomicU64,
        /// How often a shortage of memory was reported.
        pub(crate) shortages: AtomicU64,
        /// How many local nodes that are not hidden have ended without a shutdown.
        pub(crate) deaths: AtomicU64,
        _gap_after_counts: [AtomicU64; 5],

        /// The contexts that want to be woken for every change of the graph.
        pub(crate) watch: Bitmap,
        /// The contexts that may read samples although no publisher finds a reader in them: they were shut down, or
        /// keep payloads of a destroyed reader.
        pub(crate) has_orphan_hazards: Bitmap,
        /// The context entries that are not free, which shortens the search for a free entry and for dead contexts. The
        /// process that has locked an entry's life byte sets the bit before it claims the entry, and clears the bit
        /// after it has freed the entry.
        pub(crate) taken: Bitmap,
    }
}

const _: () = assert!(Header::LEN * 8 <= HEADER_LEN);

/// Raise this when a change to shared memory leaves the registry's structs as they are: the meaning of a word's bits,
/// or the layout of a ring or of another file.
const REVISION: u64 = 1;

const LAYOUT: u64 = {
    let hash = mix(Header::LAYOUT, &REVISION.to_le_bytes());
    let hash = mix(hash, &REGISTRY_LEN.to_le_bytes());
    let hash = mix(hash, &ContextEntry::LAYOUT.to_le_bytes());
    let hash = mix(hash, &HotCell::LAYOUT.to_le_bytes());
    mix(hash, &DetailSlot::LAYOUT.to_le_bytes())
};

/// The memory orders of the header. A loom model overrides one of them with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(registry.seal): Release; pairs with `identity`: a process that sees the magic sees the rest.
    const SEALED: Ordering = Ordering::Release;
    // ORDERING(registry.reserve): Release; pairs with `slots_reserved` and `contexts_high`: a process that sees the
    // count sees the pages reserved.
    const RAISED: Ordering = Ordering::Release;
}

struct Full;
impl Strength for Full {}

/// The result of checking the header of a registry file.
pub(crate) enum Identity {
    /// This build can use the file.
    Ours,
    /// There is no magic: the process that was creating the file has died.
    Unfinished,
    /// The file is of another release, or of another build with another layout.
    OtherRelease(Release),
}

impl Header {
    /// Marks the file as finished, by writing the magic number.
    pub(crate) fn seal(&self) {
        self.seal_with::<Full>();
    }

    fn seal_with<S: Strength>(&self) {
        self.release.store(Release::OWN.0, Ordering::Relaxed);
        self.layout.store(LAYOUT, Ordering::Relaxed);
        self.magic.store(MAGIC, S::SEALED);
    }

    pub(crate) fn identity(&self) -> Identity {
        // ORDERING(registry.seal): Acquire; pairs with `seal`.
        if self.magic.load(Ordering::Acquire) != MAGIC {
            return Identity::Unfinished;
        }
        match (Release(self.release.load(Ordering::Relaxed)), self.layout.load(Ordering::Relaxed)) {
            (Release::OWN, LAYOUT) => Identity::Ours,
            (other, _) => Identity::OtherRelease(other),
        }
    }

    /// How many slots have reserved pages. The result is always a valid count, even if the word is damaged.
    #[inline]
    pub(crate) fn slots_reserved(&self) -> usize {
        // ORDERING(registry.reserve): Acquire; pairs with `raise`: the pages of the counted slots are reserved.
        let n = usize::try_from(self.slots.load(Ordering::Acquire)).unwrap_or(MAX_SLOTS).min(MAX_SLOTS);
        n - n % SLOT_BATCH
    }

    pub(crate) fn raise_slots(&self, n: usize) {
        raise::<Full>(&self.slots, n);
    }

    /// The number of context entries that are or were in use. No entry at or above this index was ever touched.
    #[inline]
    pub(crate) fn contexts_high(&self) -> usize {
        // ORDERING(registry.reserve): Acquire; pairs with `raise`.
        usize::try_from(self.contexts.load(Ordering::Acquire)).unwrap_or(MAX_CONTEXTS).min(MAX_CONTEXTS)
    }

    pub(crate) fn raise_contexts(&self, n: usize) {
        raise::<Full>(&self.contexts, n);
    }
}

fn raise<S: Strength>(count: &AtomicU64, n: usize) {
    count.fetch_max(n as u64, S::RAISED);
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, Witness, thread};

    struct Page {
        words: Vec<AtomicU64>,
        grown: Witness,
    }

    impl Page {
        fn new() -> Arc<Page> {
            let words = (0..HEADER_LEN / 8).map(|_| AtomicU64::new(0)).collect();
            Arc::new(Page { words, grown: Witness::default() })
        }

        fn header(&self) -> &Header {
            Header::of(&self.words).expect("a whole page")
        }
    }

    /// A creator seals a registry that another context opens.
    fn sealing<S: Strength + 'static>() {
        let page = Page::new();
        let theirs = page.clone();
        let creator = thread::spawn(move || theirs.header().seal_with::<S>());
        let found = page.header().identity();
        assert!(matches!(found, Identity::Unfinished | Identity::Ours), "{HALF}");
        creator.join().expect("the creator");
    }

    const HALF: &str = "a seal without its header";

    /// One context reserves pages and raises a count, while another context reads the count and uses the pages.
    fn growing<S: Strength + 'static>(count: fn(&Header) -> &AtomicU64, read: fn(&Header) -> usize) {
        let page = Page::new();
        let theirs = page.clone();
        let grower = thread::spawn(move || {
            theirs.grown.write();
            raise::<S>(count(theirs.header()), SLOT_BATCH);
        });
        if read(page.header()) != 0 {
            page.grown.read();
        }
        grower.join().expect("the grower");
    }

    struct Unordered;
    impl Strength for Unordered {
        const SEALED: Ordering = Ordering::Relaxed;
        const RAISED: Ordering = Ordering::Relaxed;
    }

    model! {
        a_sealed_header_is_whole {
            edges: ["registry.seal"],
            claim: "a process that sees a registry's seal sees its release and its layout",
            scenes: [sealing::<Full>],
            twins: ["the Release of the seal": sealing::<Unordered> => HALF],
        }
    }

    model! {
        counted_pages_are_reserved {
            edges: ["registry.reserve"],
            claim: "slots and contexts that are counted have their pages",
            scenes: [
                || growing::<Full>(|header| &header.slots, Header::slots_reserved),
                || growing::<Full>(|header| &header.contexts, Header::contexts_high),
            ],
            twins: [
                "the Release of the count":
                    || growing::<Unordered>(|header| &header.slots, Header::slots_reserved) => Witness::RACE,
            ],
        }
    }
}
