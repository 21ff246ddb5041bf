//! A context entry: which process joined, its doorbells, and its [hazards](shoal_shm::hazard).
//!
//! Only the process that has locked the context's life byte (see `liveness`) changes the entry: the context itself, or
//! its reaper. The fields name the exceptions.
//!
//! The hazard words are in the registry, because a writer would otherwise have to map a segment of every reader.

use super::detail::{read_text, write_text};
use super::end::End;
use super::sizes::{CONTEXT_LEN, HAZARDS};
use super::words::{Words, words};
use crate::diagnostics::distribution::{distribution_of_word, own_distribution_word};
use shoal_shm::doorbell::{DOORBELLS, Doorbells};
use shoal_shm::sync::{AtomicU64, EXHAUSTIVE, Ordering, fence, halves};
use shoal_shm::turn::{ReportCell, TurnCell};
use shoal_shm::unread::{READY_WORDS, ReadyMask};

/// The words for the enclave name. Loom models explore all interleavings, so they use a shorter name.
const ENCLAVE_WORDS: usize = if EXHAUSTIVE { 3 } else { 32 };

words! {
    /// One entry of the context table.
    pub(crate) struct ContextEntry {
        /// A [`CtxWord`].
        state: AtomicU64,
        id: AtomicU64,
        /// `{uid:32 | pid:32}`.
        process: AtomicU64,
        /// An [`End`]. It stays until the next owner fills the entry.
        end: AtomicU64,
        lock_step: LockStep,
        /// Two doorbells in each word. Any peer may ring them.
        doorbells: [AtomicU64; DOORBELLS / 2],
        /// A [`ReadyMask`]. Any peer may set its bits.
        ready: [AtomicU64; READY_WORDS],
        hazards: [AtomicU64; HAZARDS],
        /// The name of the enclave, padded with NUL.
        enclave: [AtomicU64; ENCLAVE_WORDS],
        /// The id of the last owner that was asked to stop. A black box reads it after that owner has ended.
        last_asked_to_stop: AtomicU64,
        facts: Facts,
    }
}

words! {
    /// A [`TurnCell`] and a [`ReportCell`]. The player of a lock-step run writes `given` and `inspected`.
    struct LockStep {
        given: AtomicU64,
        finished: AtomicU64,
        concerns: AtomicU64,
        inspected: AtomicU64,
    }
}

words! {
    /// The words that are 0 until the owner has something to store there.
    struct Facts {
        /// The name of the ROS 2 distribution.
        distribution: AtomicU64,
        /// The inode number of the process's PID namespace.
        pid_namespace: AtomicU64,
        /// Identifies the control group whose memory limit applies to the process.
        control_group: AtomicU64,
        /// 1 if the process fails with an exit status other than 0.
        status_counts: AtomicU64,
        /// Of a reaped context that stays for its readers: 1 more than the bytes of its files.
        reaped_bytes: AtomicU64,
        /// The newest invitation to read ahead. Any publisher may write it.
        invitation: AtomicU64,
    }
}

const _: () = assert!(ContextEntry::LEN * 8 <= CONTEXT_LEN);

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
    // ORDERING(registry.orphans): Release: a writer that skips this context's readers because of this word finds the
    // context's bit, which was set before. Pairs with the fence in `bitmap::marked_below`.
    const END: Ordering = Ordering::Release;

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

impl ContextEntry {
    pub(crate) fn word(&self) -> CtxWord {
        // ORDERING(registry.context): Acquire; pairs with `set`, so id and enclave are those of this state.
        CtxWord(self.state.load(Ordering::Acquire))
    }

    pub(crate) fn set(&self, state: ContextState, incarnation: u16) {
        self.set_with::<Full>(state, incarnation);
    }

    fn set_with<S: Strength>(&self, state: ContextState, incarnation: u16) {
        self.state.store(CtxWord::new(state, incarnation).0, S::STATE);
    }

    pub(crate) fn id(&self) -> u64 {
        self.id.load(Ordering::Relaxed)
    }

    /// The process id and user id of the context, as the context's own namespaces number them.
    pub(crate) fn process(&self) -> (u32, u32) {
        let word = self.process.load(Ordering::Relaxed);
        (word as u32, (word >> 32) as u32)
    }

    /// Loads a word of the context `id`. `None` if the word is 0, or another context has this entry now.
    fn load_of(&self, id: u64, word: &AtomicU64) -> Option<u64> {
        let value = word.load(Ordering::Relaxed);
        // ORDERING(registry.context): pairs with `claimed`: after a value of the next owner, this sees that owner's id.
        fence(Ordering::Acquire);
        (value != 0 && self.id() == id).then_some(value)
    }

    /// The PID namespace of the context `id`. `None` if that context has named none, or has left.
    pub(crate) fn pid_namespace(&self, id: u64) -> Option<u64> {
        self.load_of(id, &self.facts.pid_namespace)
    }

    pub(crate) fn control_group(&self) -> u64 {
        self.facts.control_group.load(Ordering::Relaxed)
    }

    pub(crate) fn set_control_group(&self, id: u64) {
        self.facts.control_group.store(id, Ordering::Relaxed);
    }

    pub(crate) fn set_pid_namespace(&self, inode: u32) {
        self.facts.pid_namespace.store(inode.into(), Ordering::Relaxed);
    }

    /// The ROS 2 distribution of the context `id`. `None` if that context has named none, or has left.
    pub(crate) fn distribution(&self, id: u64) -> Option<String> {
        distribution_of_word(self.load_of(id, &self.facts.distribution)?)
    }

    /// The bytes in the files of a dead context of which only closed data writers are left. `None` for any other
    /// context, and while a reaper is at work. The result is only a hint, by which a reaper chooses the contexts that
    /// it locks and checks.
    pub(crate) fn reaped_bytes(&self) -> Option<u64> {
        let bytes = self.facts.reaped_bytes.load(Ordering::Relaxed).checked_sub(1);
        bytes.filter(|_| self.word().state() == Some(ContextState::Dead))
    }

    pub(crate) fn set_reaped_bytes(&self, bytes: Option<u64>) {
        self.facts.reaped_bytes.store(bytes.map_or(0, |bytes| bytes.saturating_add(1)), Ordering::Relaxed);
    }

    /// Records how the context has ended, unless an [`End`] that counts more is recorded already.
    pub(crate) fn record_end(&self, end: End) {
        self.record_end_with::<Full>(end);
    }

    fn record_end_with<S: Strength>(&self, end: End) {
        self.end.fetch_max(end as u64, S::END);
    }

    /// How the entry's last owner has ended. A reaper has learnt of the end from the kernel, so it sees everything that
    /// the process stored before.
    #[inline]
    pub(crate) fn end(&self) -> End {
        // ORDERING(registry.orphans): Acquire: a caller that has found a slot of the context gone, or has seen the
        // generation of `record_shutdown`, sees the end.
        fence(Ordering::Acquire);
        End::of_word(self.end.load(Ordering::Relaxed))
    }

    /// How the context `id` has ended. `None` if it runs, or another context has this entry now.
    pub(crate) fn end_of(&self, id: u64) -> Option<End> {
        self.load_of(id, &self.end).map(End::of_word)
    }

    pub(crate) fn set_status_counts(&self) {
        self.facts.status_counts.store(1, Ordering::Relaxed);
    }

    pub(crate) fn status_counts(&self, id: u64) -> bool {
        self.load_of(id, &self.facts.status_counts).is_some()
    }

    pub(crate) fn set_asked_to_stop(&self) {
        self.last_asked_to_stop.store(self.id(), Ordering::Relaxed);
    }

    pub(crate) fn was_asked_to_stop(&self, id: u64) -> bool {
        self.last_asked_to_stop.load(Ordering::Relaxed) == id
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
        self.id.store(id, Ordering::Relaxed);
        S::claimed();
        self.process.store(u64::from(pid) | u64::from(uid) << 32, Ordering::Relaxed);
        self.end.store(End::Running as u64, Ordering::Relaxed);
        self.lock_step.clear();
        self.clear_hazards();
        for (word, value) in self.enclave.iter().zip(text) {
            word.store(value, Ordering::Relaxed);
        }
        self.facts.clear();
        self.facts.distribution.store(own_distribution_word(), Ordering::Relaxed);
        true
    }

    /// Clears all hazards: no thread of this context reads a payload now.
    pub(crate) fn clear_hazards(&self) {
        self.hazards.clear();
    }

    /// The context's doorbells. `None` in models, which cannot split a word in two.
    #[inline]
    pub(crate) fn doorbells(&self) -> Option<Doorbells<'_>> {
        halves(&self.doorbells)?.try_into().ok().map(Doorbells)
    }

    #[inline]
    pub(crate) fn ready_mask(&self) -> ReadyMask<'_> {
        ReadyMask(&self.ready)
    }

    #[inline]
    pub(crate) fn turn_cell(&self) -> TurnCell<'_> {
        TurnCell::new(&self.lock_step.given, &self.lock_step.finished)
    }

    pub(crate) fn report_cell(&self) -> ReportCell<'_> {
        ReportCell::new(&self.lock_step.concerns, &self.lock_step.inspected)
    }

    pub(crate) fn invitation(&self) -> &AtomicU64 {
        &self.facts.invitation
    }

    pub(crate) fn hazards(&self) -> &[AtomicU64] {
        &self.hazards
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
        let words: Vec<u64> = self.enclave.iter().map(|w| w.load(Ordering::Relaxed)).collect();
        // ORDERING(registry.context): pairs with `claimed`.
        fence(Ordering::Acquire);
        (self.word() == before).then(|| read_text(&words)).flatten()
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::layout::bitmap;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, thread};

    const OLD: &str = "/a/a/a/a/a";
    const NEW: &str = "/b/b/b/b/b";

    /// A context leaves and a second context takes its entry, while a third context reads the entry.
    fn next_context<S: Strength + 'static>(read: fn(&ContextEntry)) {
        let words: Arc<Vec<AtomicU64>> = Arc::new((0..ContextEntry::LEN).map(|_| AtomicU64::new(0)).collect());
        let entry = ContextEntry::of(&words).expect("a whole entry");
        entry.fill(1, 0, 0, OLD);
        entry.set_pid_namespace(1);
        entry.set(ContextState::Live, 0);
        let theirs = words.clone();
        let newcomer = thread::spawn(move || {
            let entry = ContextEntry::of(&theirs).expect("a whole entry");
            entry.set_with::<S>(ContextState::Free, 1);
            entry.set_with::<S>(ContextState::Claimed, 1);
            entry.fill_with::<S>(2, 2, 0, NEW);
            entry.set_pid_namespace(2);
            entry.set_with::<S>(ContextState::Live, 1);
        });
        read(entry);
        newcomer.join().expect("the newcomer");
    }

    fn read_id(entry: &ContextEntry) {
        if entry.word() == CtxWord::new(ContextState::Live, 1) {
            assert_eq!((entry.id(), entry.process().0), (2, 2), "{EARLY}");
        }
    }

    fn read_namespace(entry: &ContextEntry) {
        assert_ne!(entry.pid_namespace(1), Some(2), "{FOREIGN}");
    }

    fn read_enclave(entry: &ContextEntry) {
        is_whole(entry.enclave());
    }

    fn read_any_enclave(entry: &ContextEntry) {
        is_whole(entry.enclave_of_any());
    }

    fn is_whole(enclave: Option<String>) {
        assert!(enclave.as_deref().is_none_or(|text| [OLD, NEW].contains(&text)), "{MIXED}");
    }

    /// A context is shut down, while a writer checks for its readers.
    fn shutdown_and_writer<S: Strength + 'static>() {
        let words: Vec<AtomicU64> = (0..ContextEntry::LEN).map(|_| AtomicU64::new(0)).collect();
        let scene = Arc::new((words, [AtomicU64::new(0)]));
        let theirs = scene.clone();
        let reader = thread::spawn(move || {
            bitmap::set(&theirs.1, 9);
            ContextEntry::of(&theirs.0).expect("a whole entry").record_end_with::<S>(End::ShutDown);
        });
        if ContextEntry::of(&scene.0).expect("a whole entry").end() == End::ShutDown {
            assert!(bitmap::marked_below(&scene.1, || 10).eq([9]), "{UNSCANNED}");
        }
        reader.join().expect("the reader");
    }

    const UNSCANNED: &str = "a skipped reader whose hazards are not checked";
    const EARLY: &str = "a living context without its id or process";
    const FOREIGN: &str = "a word of the next owner";
    const MIXED: &str = "a mixture of two enclaves";

    struct WeakState;
    impl Strength for WeakState {
        const STATE: Ordering = Ordering::Relaxed;
        const END: Ordering = Ordering::Relaxed;
    }

    struct NoFence;
    impl Strength for NoFence {
        fn claimed() {}
    }

    model! {
        a_context_that_was_shut_down_is_marked {
            edges: ["registry.orphans"],
            claim: "a writer that skips the readers of a context that was shut down finds the context's mark",
            scenes: [shutdown_and_writer::<Full>],
            twins: ["the Release of the end": shutdown_and_writer::<WeakState> => UNSCANNED],
        }
    }

    model! {
        an_entry_belongs_to_one_context {
            edges: ["registry.context"],
            claim: "a process that sees a context live sees its id, and the enclave of one context or none",
            scenes: [
                || next_context::<Full>(read_id),
                || next_context::<Full>(read_namespace),
                || next_context::<Full>(read_enclave),
                || next_context::<Full>(read_any_enclave),
            ],
            twins: [
                "the Release of the state": || next_context::<WeakState>(read_id) => EARLY,
                "the fence after CLAIMED": || next_context::<NoFence>(read_enclave) => MIXED,
                "the fence after the id": || next_context::<NoFence>(read_namespace) => FOREIGN,
            ],
        }
    }
}
