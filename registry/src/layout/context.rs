//! A context entry: which process joined, its doorbells, and its [hazards](shoal_shm::hazard).
//!
//! ```text
//! words   0        state:8 | incarnation:16
//!         1        ctx_id        2   pid | uid << 32
//!         3, 4     turn cell of a lock-step run (the player writes word 3)
//!         5        capabilities
//!         6, 7     report cell of a lock-step run (the player writes word 7)
//!         8..16    doorbells (two a word; any peer may ring)
//!        16..80    hazard words (the context's own)
//!        80..112   enclave, NUL-padded
//!       112, 113   ctx_id again; the name of the ROS 2 distribution
//!       114        the version of rmw_shoal
//!       115        of a reaped context that stays for its readers: low half of ctx_id:32 | KiB of its files:32
//!       116        ctx_id again, once the process exits with status 0
//!       117        low half of ctx_id:32 | inode number of the process's PID namespace:32
//!       118        the newest invitation to read ahead (any publisher may write it)
//!       119        ctx_id again, if the process fails with its exit status
//!       120        ctx_id again, once the process is asked to stop
//! ```
//! Only the process that has locked the context's life byte (see `liveness`) changes the entry: the context itself, or
//! its reaper. The words that are marked above as written by others are the exceptions.
//!
//! Older releases do not reset the words that they do not know. So most newer words come with a copy of `ctx_id`, and
//! are valid only if it matches the entry's.
//!
//! The hazard words are in the registry, because a writer would otherwise have to map a segment of every reader.

use super::detail::{read_text, write_text};
use super::sizes::{CONTEXT_LEN, HAZARDS};
use crate::diagnostics::distribution::{distribution_of_word, own_distribution_word};
use shoal_shm::doorbell::{DOORBELLS, Doorbells};
use shoal_shm::sync::{AtomicU64, EXHAUSTIVE, Ordering, fence, halves};
use shoal_shm::turn::{ReportCell, TurnCell};

const WORDS: usize = CONTEXT_LEN / 8;
const STATE: usize = 0;
const ID: usize = 1;
const PROCESS: usize = 2;
const TURN_AT: usize = 3;
const REPORT_AT: usize = 6;
const DOORBELLS_AT: usize = 8;
const DOORBELL_WORDS: usize = DOORBELLS / 2;
const HAZARD: usize = 16;
const ENCLAVE: usize = HAZARD + HAZARDS;
/// The words for the enclave name. Loom models explore all interleavings, so they use a shorter name.
const ENCLAVE_WORDS: usize = if EXHAUSTIVE { 3 } else { 32 };
const DISTRIBUTION_OWNER: usize = ENCLAVE + ENCLAVE_WORDS;
const DISTRIBUTION: usize = DISTRIBUTION_OWNER + 1;
const REAPED: usize = DISTRIBUTION + 2;
const SUCCEEDED: usize = REAPED + 1;
const PID_NAMESPACE: usize = SUCCEEDED + 1;
const INVITATION: usize = PID_NAMESPACE + 1;
const STATUS_COUNTS: usize = INVITATION + 1;
const ASKED_TO_STOP: usize = STATUS_COUNTS + 1;

/// The state of a context entry.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
#[repr(u8)]
pub(crate) enum ContextState {
    /// Any process may claim the entry.
    Free = 0,
    /// A joining process is filling the entry.
    Claimed = 1,
    /// The context takes part in the graph.
    Live = 2,
    /// The context is leaving, or has left and readers still need its samples.
    Left = 3,
    /// The context is being reaped, or stays because readers still want its samples.
    Dead = 4,
}

/// The first word of a context entry: its state and its incarnation.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub(crate) struct CtxWord(u64);

impl CtxWord {
    pub(crate) fn new(state: ContextState, incarnation: u16) -> CtxWord {
        CtxWord(state as u64 | u64::from(incarnation) << 8)
    }

    pub(crate) fn state(self) -> Option<ContextState> {
        use ContextState::*;
        [Free, Claimed, Live, Left, Dead].get((self.0 & 0xff) as usize).copied()
    }

    pub(crate) fn incarnation(self) -> u16 {
        (self.0 >> 8) as u16
    }
}

/// The fences and memory orders of the entry. A loom model overrides one of them with a weaker one, to show that it is
/// needed.
trait Strength {
    // ORDERING(registry.context): Release; pairs with `word`.
    const STATE: Ordering = Ordering::Release;

    /// The fence between storing CLAIMED and filling the entry.
    // ORDERING(registry.context): pairs with the fence in `enclave`: a reader that sees a word written after it sees
    // CLAIMED.
    #[inline]
    fn claimed() {
        fence(Ordering::Release);
    }
}

struct Full;
impl Strength for Full {}

/// One entry of the context table.
#[derive(Copy, Clone)]
pub(crate) struct ContextEntry<'a>(&'a [AtomicU64; WORDS]);

impl<'a> ContextEntry<'a> {
    #[inline]
    pub(crate) fn of(words: &'a [AtomicU64]) -> Option<ContextEntry<'a>> {
        Some(ContextEntry(words.get(..WORDS)?.try_into().ok()?))
    }

    pub(crate) fn word(&self) -> CtxWord {
        // ORDERING(registry.context): Acquire; pairs with `set`, so id and enclave are those of this state.
        CtxWord(self.0[STATE].load(Ordering::Acquire))
    }

    pub(crate) fn set(&self, state: ContextState, incarnation: u16) {
        self.set_with::<Full>(state, incarnation);
    }

    fn set_with<S: Strength>(&self, state: ContextState, incarnation: u16) {
        self.0[STATE].store(CtxWord::new(state, incarnation).0, S::STATE);
    }

    pub(crate) fn id(&self) -> u64 {
        self.0[ID].load(Ordering::Relaxed)
    }

    /// The process id and user id of the context, as the context's own namespaces number them.
    pub(crate) fn process(&self) -> (u32, u32) {
        let word = self.0[PROCESS].load(Ordering::Relaxed);
        (word as u32, (word >> 32) as u32)
    }

    /// The PID namespace of the context `id`. `None` if that context has named none, or has left.
    pub(crate) fn pid_namespace(&self, id: u64) -> Option<u32> {
        let word = self.0[PID_NAMESPACE].load(Ordering::Relaxed);
        (word >> 32 == u64::from(id as u32)).then_some(word as u32)
    }

    pub(crate) fn set_pid_namespace(&self, inode: u32) {
        self.0[PID_NAMESPACE].store(self.id() << 32 | u64::from(inode), Ordering::Relaxed);
    }

    /// The ROS 2 distribution of the context `id`. `None` if that context has named none, or has left.
    pub(crate) fn distribution(&self, id: u64) -> Option<String> {
        let name = distribution_of_word(self.0[DISTRIBUTION].load(Ordering::Relaxed));
        name.filter(|_| self.0[DISTRIBUTION_OWNER].load(Ordering::Relaxed) == id)
    }

    /// The bytes in the files of a dead context of which only closed data writers are left. `None` for any other
    /// context, and while a reaper is at work. The result is only a hint, by which a reaper chooses the contexts that
    /// it locks and checks.
    pub(crate) fn reaped_bytes(&self) -> Option<u64> {
        let word = self.0[REAPED].load(Ordering::Relaxed);
        let is_valid = self.word().state() == Some(ContextState::Dead) && word >> 32 == u64::from(self.id() as u32);
        (is_valid && word != 0).then_some(u64::from(word as u32) << 10)
    }

    pub(crate) fn set_reaped_bytes(&self, bytes: Option<u64>) {
        let word = bytes.map_or(0, |bytes| self.id() << 32 | (bytes >> 10).min(u32::MAX.into()));
        self.0[REAPED].store(word, Ordering::Relaxed);
    }

    pub(crate) fn set_succeeded(&self) {
        self.0[SUCCEEDED].store(self.id(), Ordering::Relaxed);
    }

    /// Whether the process of this dead context has exited with status 0. The reaper has learnt of the end from the
    /// kernel, so it sees everything that the process stored before.
    pub(crate) fn has_succeeded(&self) -> bool {
        self.0[SUCCEEDED].load(Ordering::Relaxed) == self.id()
    }

    pub(crate) fn set_status_counts(&self) {
        self.0[STATUS_COUNTS].store(self.id(), Ordering::Relaxed);
    }

    pub(crate) fn status_counts(&self, id: u64) -> bool {
        self.0[STATUS_COUNTS].load(Ordering::Relaxed) == id
    }

    pub(crate) fn set_asked_to_stop(&self) {
        self.0[ASKED_TO_STOP].store(self.id(), Ordering::Relaxed);
    }

    /// The word outlasts the context `id`, until a later owner of the entry is asked to stop.
    pub(crate) fn was_asked_to_stop(&self, id: u64) -> bool {
        self.0[ASKED_TO_STOP].load(Ordering::Relaxed) == id
    }

    /// Fills everything but the state. The caller has set CLAIMED. Returns false if the enclave name does not fit.
    pub(crate) fn fill(&self, id: u64, pid: u32, uid: u32, enclave: &str) -> bool {
        self.fill_with::<Full>(id, pid, uid, enclave)
    }

    fn fill_with<S: Strength>(&self, id: u64, pid: u32, uid: u32, enclave: &str) -> bool {
        let mut text = [0; ENCLAVE_WORDS];
        if !write_text(&mut text, enclave) {
            return false;
        }
        S::claimed();
        self.0[ID].store(id, Ordering::Relaxed);
        self.0[PROCESS].store(u64::from(pid) | u64::from(uid) << 32, Ordering::Relaxed);
        self.0[DISTRIBUTION_OWNER].store(id, Ordering::Relaxed);
        self.0[DISTRIBUTION].store(own_distribution_word(), Ordering::Relaxed);
        for (word, value) in self.0[ENCLAVE..].iter().zip(text) {
            word.store(value, Ordering::Relaxed);
        }
        // The entry's previous owner may have died in a lock-step run, which the new owner is not a member of.
        for word in &self.0[TURN_AT..TURN_AT + 2] {
            word.store(0, Ordering::Relaxed);
        }
        self.clear_hazards();
        true
    }

    /// Clears all hazards: no thread of this context reads a payload now.
    pub(crate) fn clear_hazards(&self) {
        for w in self.hazards() {
            w.store(0, Ordering::Relaxed);
        }
    }

    /// The context's doorbells. `None` in models, which cannot split a word in two.
    #[inline]
    pub(crate) fn doorbells(&self) -> Option<Doorbells<'a>> {
        halves(&self.0[DOORBELLS_AT..DOORBELLS_AT + DOORBELL_WORDS])?.try_into().ok().map(Doorbells)
    }

    #[inline]
    pub(crate) fn turn_cell(&self) -> TurnCell<'a> {
        TurnCell::new(&self.0[TURN_AT], &self.0[TURN_AT + 1])
    }

    pub(crate) fn report_cell(&self) -> ReportCell<'a> {
        ReportCell::new(&self.0[REPORT_AT], &self.0[REPORT_AT + 1])
    }

    pub(crate) fn invitation(&self) -> &'a AtomicU64 {
        &self.0[INVITATION]
    }

    pub(crate) fn hazards(&self) -> &'a [AtomicU64] {
        &self.0[HAZARD..HAZARD + HAZARDS]
    }

    /// The enclave of a live context. `None` when the entry was reused during the read, or is damaged.
    pub(crate) fn enclave(&self) -> Option<String> {
        self.enclave_if(|state| state == ContextState::Live)
    }

    pub(crate) fn enclave_of_any(&self) -> Option<String> {
        self.enclave_if(|state| state != ContextState::Claimed)
    }

    fn enclave_if(&self, is_filled: impl FnOnce(ContextState) -> bool) -> Option<String> {
        let before = self.word();
        if !before.state().is_some_and(is_filled) {
            return None;
        }
        let words: Vec<u64> =
            self.0[ENCLAVE..ENCLAVE + ENCLAVE_WORDS].iter().map(|w| w.load(Ordering::Relaxed)).collect();
        // ORDERING(registry.context): pairs with `claimed`.
        fence(Ordering::Acquire);
        (self.word() == before).then(|| read_text(&words)).flatten()
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, thread};

    const OLD: &str = "/a/a/a/a/a";
    const NEW: &str = "/b/b/b/b/b";

    /// A context leaves and a second context takes its entry, while a third context reads the entry.
    fn next_context<S: Strength + 'static>(read: fn(ContextEntry<'_>)) {
        let words: Arc<Vec<AtomicU64>> = Arc::new((0..WORDS).map(|_| AtomicU64::new(0)).collect());
        let entry = ContextEntry::of(&words).expect("a whole entry");
        entry.fill(1, 0, 0, OLD);
        entry.set(ContextState::Live, 0);
        let theirs = words.clone();
        let newcomer = thread::spawn(move || {
            let entry = ContextEntry::of(&theirs).expect("a whole entry");
            entry.set_with::<S>(ContextState::Free, 1);
            entry.set_with::<S>(ContextState::Claimed, 1);
            entry.fill_with::<S>(2, 0, 0, NEW);
            entry.set_with::<S>(ContextState::Live, 1);
        });
        read(entry);
        newcomer.join().expect("the newcomer");
    }

    fn read_id(entry: ContextEntry<'_>) {
        if entry.word() == CtxWord::new(ContextState::Live, 1) {
            assert_eq!(entry.id(), 2, "{EARLY}");
        }
    }

    fn read_enclave(entry: ContextEntry<'_>) {
        is_whole(entry.enclave());
    }

    fn read_any_enclave(entry: ContextEntry<'_>) {
        is_whole(entry.enclave_of_any());
    }

    fn is_whole(enclave: Option<String>) {
        assert!(enclave.as_deref().is_none_or(|text| [OLD, NEW].contains(&text)), "{MIXED}");
    }

    const EARLY: &str = "a living context without its id";
    const MIXED: &str = "a mixture of two enclaves";

    struct WeakState;
    impl Strength for WeakState {
        const STATE: Ordering = Ordering::Relaxed;
    }

    struct NoFence;
    impl Strength for NoFence {
        fn claimed() {}
    }

    model! {
        an_entry_belongs_to_one_context {
            edges: ["registry.context"],
            claim: "a process that sees a context live sees its id, and the enclave of one context or none",
            scenes: [
                || next_context::<Full>(read_id),
                || next_context::<Full>(read_enclave),
                || next_context::<Full>(read_any_enclave),
            ],
            twins: [
                "the Release of the state": || next_context::<WeakState>(read_id) => EARLY,
                "the fence after CLAIMED": || next_context::<NoFence>(read_enclave) => MIXED,
            ],
        }
    }
}
