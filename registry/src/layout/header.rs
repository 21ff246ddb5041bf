//! The header of the registry file. The file's creator writes the magic number last, so a file without it is unfinished
//! because its creator died.
//!
//! ```text
//! words   0  magic   1  release   2  file length   3  slots | contexts << 32
//!         8  graph generation
//!        16  slots reserved     17  contexts high   (both only grow)
//!        24  time of the domain's last sweep, ms
//!        32  how many contexts have gone    33  how often a shortage of memory was reported
//!        34  how many nodes have died
//!        56  the alert word, which changes when a process finds that files of the domain were removed
//!        57  1 once a process has alerted the others that the registry or the lock file was unlinked
//!        64..128  bitmap of the contexts that watch the graph: bit i % 64 of word i / 64 is context i
//!       128..192  bitmap of the contexts that left while their process goes on: they may still read samples
//!       192..256  bitmap of the context entries that are not free
//!       256..320  bitmap of the contexts that may read samples of publishers to which they no longer subscribe
//! ```
//! The bitmap of entries that are not free shortens the search for a free entry and for dead contexts. The process that
//! has locked an entry's life byte sets the entry's bit before it claims the entry, and clears the bit after it has
//! freed the entry.

use super::release::Release;
use super::sizes::{HEADER_LEN, MAGIC, MAX_CONTEXTS, MAX_SLOTS, REGISTRY_LEN, SLOT_BATCH};
use shoal_shm::sync::{AtomicU64, Ordering};

const MAGIC_WORD: usize = 0;
const RELEASE_WORD: usize = 1;
const LENGTH_WORD: usize = 2;
const SIZES_WORD: usize = 3;
const SLOTS: usize = 16;
const CONTEXTS: usize = 17;
const WATCH: usize = 64;
const LEAVERS: usize = 128;
const TAKEN: usize = 192;
const HOLDERS: usize = 256;
const SIZES: u64 = MAX_SLOTS as u64 | (MAX_CONTEXTS as u64) << 32;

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

/// The first page of the registry file.
#[derive(Copy, Clone)]
pub(crate) struct Header<'a>(&'a [AtomicU64; HEADER_LEN / 8]);

/// The result of checking the header of a registry file.
pub(crate) enum Identity {
    /// This build can use the file.
    Ours,
    /// There is no magic: the process that was creating the file has died.
    Unfinished,
    OtherRelease(Release),
    /// The right version, but sizes that this version never writes.
    Damaged,
}

impl<'a> Header<'a> {
    #[inline]
    pub(crate) fn of(words: &'a [AtomicU64]) -> Option<Header<'a>> {
        Some(Header(words.get(..HEADER_LEN / 8)?.try_into().ok()?))
    }

    /// Marks the file as finished, by writing the magic number.
    pub(crate) fn seal(&self) {
        self.seal_with::<Full>();
    }

    fn seal_with<S: Strength>(&self) {
        self.0[RELEASE_WORD].store(Release::OWN.0, Ordering::Relaxed);
        self.0[LENGTH_WORD].store(REGISTRY_LEN as u64, Ordering::Relaxed);
        self.0[SIZES_WORD].store(SIZES, Ordering::Relaxed);
        self.0[MAGIC_WORD].store(MAGIC, S::SEALED);
    }

    pub(crate) fn identity(&self) -> Identity {
        // ORDERING(registry.seal): Acquire; pairs with `seal`.
        if self.0[MAGIC_WORD].load(Ordering::Acquire) != MAGIC {
            return Identity::Unfinished;
        }
        let release = Release(self.0[RELEASE_WORD].load(Ordering::Relaxed));
        let sizes = (self.0[LENGTH_WORD].load(Ordering::Relaxed), self.0[SIZES_WORD].load(Ordering::Relaxed));
        match release {
            Release::OWN if sizes == (REGISTRY_LEN as u64, SIZES) => Identity::Ours,
            Release::OWN => Identity::Damaged,
            other => Identity::OtherRelease(other),
        }
    }

    pub(crate) fn graph_generation(&self) -> &'a AtomicU64 {
        &self.0[8]
    }

    /// How many slots have reserved pages. The result is always a valid count, even if the word is damaged.
    #[inline]
    pub(crate) fn slots_reserved(&self) -> usize {
        // ORDERING(registry.reserve): Acquire; pairs with `raise`: the pages of the counted slots are reserved.
        let n = usize::try_from(self.0[SLOTS].load(Ordering::Acquire)).unwrap_or(MAX_SLOTS).min(MAX_SLOTS);
        n - n % SLOT_BATCH
    }

    pub(crate) fn raise_slots(&self, n: usize) {
        self.raise::<Full>(SLOTS, n);
    }

    /// The number of context entries that are or were in use. No entry at or above this index was ever touched.
    #[inline]
    pub(crate) fn contexts_high(&self) -> usize {
        // ORDERING(registry.reserve): Acquire; pairs with `raise`.
        usize::try_from(self.0[CONTEXTS].load(Ordering::Acquire)).unwrap_or(MAX_CONTEXTS).min(MAX_CONTEXTS)
    }

    pub(crate) fn raise_contexts(&self, n: usize) {
        self.raise::<Full>(CONTEXTS, n);
    }

    fn raise<S: Strength>(&self, count: usize, n: usize) {
        self.0[count].fetch_max(n as u64, S::RAISED);
    }

    /// When a process of the domain last checked for dead contexts, in ms of CLOCK_MONOTONIC.
    pub(crate) fn last_sweep(&self) -> &'a AtomicU64 {
        &self.0[24]
    }

    pub(crate) fn departures(&self) -> &'a AtomicU64 {
        &self.0[32]
    }

    pub(crate) fn shortages(&self) -> &'a AtomicU64 {
        &self.0[33]
    }

    /// How many local nodes that are not hidden have ended without a shutdown.
    pub(crate) fn deaths(&self) -> &'a AtomicU64 {
        &self.0[34]
    }

    /// Changes when a process finds that files of the domain were removed. If the file was a segment, the word is the
    /// id of the segment's context.
    #[inline]
    pub(crate) fn alert(&self) -> &'a AtomicU64 {
        &self.0[56]
    }

    /// 1 once a process has alerted the others that the registry or the lock file was unlinked.
    pub(crate) fn unlink_alerted(&self) -> &'a AtomicU64 {
        &self.0[57]
    }

    /// The bitmap of the contexts that want to be woken for every change of the graph.
    pub(crate) fn watch(&self) -> &'a [AtomicU64] {
        &self.0[WATCH..WATCH + MAX_CONTEXTS / 64]
    }

    /// The bitmap of the contexts that have left, but may still read samples.
    pub(crate) fn leavers(&self) -> &'a [AtomicU64] {
        &self.0[LEAVERS..LEAVERS + MAX_CONTEXTS / 64]
    }

    /// The bitmap of the contexts that may read samples of publishers to which they no longer subscribe.
    pub(crate) fn holders(&self) -> &'a [AtomicU64] {
        &self.0[HOLDERS..HOLDERS + MAX_CONTEXTS / 64]
    }

    pub(crate) fn taken(&self) -> &'a [AtomicU64] {
        &self.0[TAKEN..TAKEN + MAX_CONTEXTS / 64]
    }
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

        fn header(&self) -> Header<'_> {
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
    fn growing<S: Strength + 'static>(count: usize) {
        let page = Page::new();
        let theirs = page.clone();
        let grower = thread::spawn(move || {
            theirs.grown.write();
            theirs.header().raise::<S>(count, SLOT_BATCH);
        });
        let found = if count == SLOTS { page.header().slots_reserved() } else { page.header().contexts_high() };
        if found != 0 {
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
            claim: "a process that sees a registry's seal sees its version and its sizes",
            scenes: [sealing::<Full>],
            twins: ["the Release of the seal": sealing::<Unordered> => HALF],
        }
    }

    model! {
        counted_pages_are_reserved {
            edges: ["registry.reserve"],
            claim: "slots and contexts that are counted have their pages",
            scenes: [|| growing::<Full>(SLOTS), || growing::<Full>(CONTEXTS)],
            twins: ["the Release of the count": || growing::<Unordered>(SLOTS) => Witness::RACE],
        }
    }
}
