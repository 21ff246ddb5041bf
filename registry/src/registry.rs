//! A context's membership in its domain: what every other file of this crate builds on.
//!
//! This file has the struct, the context's entry, its identity and its doorbells. Joining, sweeping and leaving are in
//! `membership::lifecycle`. Every other job has a type of its own: see `parts`.

use crate::diagnostics::loss_cause::LossCause;
use crate::error::JoinError;
use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::{Found, Graph};
use crate::graph::topic_index::TopicIndex;
use crate::layout::bitmap;
use crate::layout::{
    BLOCK, ContextEntry, ContextState, End, KnownSlot, MAX_CONTEXTS, Map, SlotWords, effective_uid, random_u64,
};
use crate::liveness::{LivenessLock, LivenessProbe};
use crate::matching::hash::TopicHash;
use crate::matching::scope::Scope;
use crate::membership::domain_files::{Arrival, Entered};
use crate::memory::closed_writers::store_sent;
use crate::process::Process;
use crate::removed_files::beacon::Beacon;
use crate::removed_files::warnings::Removals;
use crate::wakeup::handshake::set_request;
use parking_lot::Mutex;
use shoal_shm::crash_point;
use shoal_shm::doorbell::{DOORBELLS, DoorbellId, Doorbells, Parked, Parking};
use shoal_shm::futex::Deadline;
use shoal_shm::hazard::HazardTable;
use shoal_shm::lock::{Life, LifeThread, LockFile, has_forked_since};
use shoal_shm::offer::EVICTOR_BITS;
use shoal_shm::procfs;
use shoal_shm::segment::DomainDir;
use shoal_shm::sync::{AtomicUsize, Ordering};
use shoal_shm::timeline::{Step, Timeline};
use shoal_shm::turn::TurnCell;
use shoal_shm::unread::ReadyMask;
use shoal_shm::wait::RegisteredDoorbells;
use std::collections::BTreeSet;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;

/// A context's membership in its domain. All methods may be called from any thread. In a forked child, the methods that
/// change anything do nothing or fail.
pub struct Registry {
    /// Points into `map`, so it is declared, and therefore dropped, before `map`.
    hazards: HazardTable<'static>,
    /// Points into `map`. Each wait and take reads it, so it is not looked up each time.
    turn_cell: Option<TurnCell<'static>>,
    /// This context's entry in the process's doorbell table, through which interruptions and guard conditions ring its
    /// doorbells. The doorbells are in `map`, so this field is declared, and therefore dropped, before `map`.
    registered: Option<RegisteredDoorbells>,
    /// Uses a word of `map`, so it is declared, and therefore dropped, before `map`.
    life_thread: Option<LifeThread>,
    timeline: Arc<Timeline>,
    pub(crate) map: Map,
    topic_index: TopicIndex,
    pub(crate) dir: Arc<DomainDir>,
    pub(crate) beacon: Beacon,
    pub(crate) lock: Arc<LockFile>,
    pub(crate) arrival: Arrival,
    /// The lock that shows other processes that this process is alive, until the `Registry` is dropped. `None` before
    /// the context has an entry.
    liveness: Option<LivenessLock>,
    pub(crate) index: u16,
    pub(crate) incarnation: u16,
    pub(crate) id: u64,
    /// This context's ID as an evictor.
    pub(crate) evictor: u32,
    scope: Scope,
    /// What `fork_generation` returned when the context joined. In a forked child it returns another number.
    fork: u32,
    /// Lets one thread of the process reap at a time: the kernel's lock does not distinguish threads.
    pub(crate) reaping: Mutex<()>,
    pub(crate) removals: Removals,
    /// The socket of this context's keeper, while that runs.
    pub(crate) keeper: Mutex<Option<Arc<UnixDatagram>>>,
    parking: [Parking; DOORBELLS],
    /// The slot at which the next claim starts its search.
    pub(crate) hint: AtomicUsize,
    /// The slots that this context holds, so that leaving need not search the whole directory.
    pub(crate) owned: Mutex<BTreeSet<u32>>,
}

/// The index of a member that has no entry in the context table yet.
const NO_ENTRY: u16 = u16::MAX;

impl Registry {
    /// A member that holds the domain's files, but has no entry in the context table yet. `fork` is what
    /// `fork_generation` returned before the process took the domain's lock.
    pub(crate) fn without_entry(
        Entered { dir, lock, map, beacon, arrival }: Entered,
        scope: Scope,
        fork: u32,
    ) -> Registry {
        dir.set_member(true);
        Registry {
            hazards: HazardTable::new(&[]),
            turn_cell: None,
            registered: None,
            life_thread: None,
            timeline: Arc::default(),
            map,
            topic_index: TopicIndex::new(),
            dir: Arc::new(dir),
            beacon,
            lock: Arc::new(lock),
            arrival,
            liveness: None,
            index: NO_ENTRY,
            incarnation: 0,
            id: 0,
            evictor: evictor_of(NO_ENTRY, 0),
            scope,
            fork,
            reaping: Mutex::new(()),
            removals: Removals::default(),
            keeper: Mutex::new(None),
            parking: Default::default(),
            hint: AtomicUsize::new(0),
            owned: Mutex::default(),
        }
    }

    /// Takes an entry in the context table. False when none is free.
    pub(crate) fn take_entry(&mut self, enclave: &str) -> Result<bool, JoinError> {
        let Some((index, incarnation, id, liveness)) = self.claim_entry(enclave)? else { return Ok(false) };
        self.liveness = Some(liveness);
        // SAFETY: the hazard table is a field declared before `map`, so it is dropped first, and no clone of it
        // outlives a borrow of the Registry (`hazards` hands it out by reference with the Registry's lifetime).
        let words = unsafe { self.map.hazards_unbounded(usize::from(index)) }.unwrap_or(&[]);
        self.hazards = HazardTable::new(words);
        // SAFETY: `own_turn_cell` hands out copies only with the Registry's lifetime, and the Registry owns `map`.
        self.turn_cell = unsafe { self.map.turn_cell_unbounded(usize::from(index)) };
        // SAFETY: it is a field declared before `map`, so it is dropped before the words are unmapped.
        self.registered = unsafe { self.map.register_doorbells(usize::from(index), self.timeline.clone()) };
        self.index = index;
        self.incarnation = incarnation;
        self.id = id;
        self.evictor = evictor_of(index, id);
        self.hint = AtomicUsize::new(first_hint(self.map.slots(), index));
        Ok(true)
    }

    /// Spares the other contexts the system calls with which they would check that this one is alive.
    pub(crate) fn start_life_thread(&mut self) {
        // SAFETY: it is a field declared before `map`, so it is dropped first.
        self.life_thread = unsafe { self.map.start_life_thread(self.index.into()) };
    }

    /// Makes this member an evictor without an entry, which needs no memory. It holds the life byte of a free entry,
    /// so that entry's id stays as it is, and others can tell whether this evictor is alive. False if no entry is free.
    pub(crate) fn become_evictor(&mut self) -> bool {
        let lock = |index: u16| Some((index, LivenessLock::try_take(&self.dir, &self.lock, index.into()).ok()??));
        let is_free = |index: u16| {
            self.map.context(index.into()).is_none_or(|entry| entry.word().state() == Some(ContextState::Free))
        };
        let free = bitmap::others(&self.map.header().taken).filter_map(lock).find(|(index, _)| is_free(*index));
        let Some((index, liveness)) = free else { return false };
        self.liveness = Some(liveness);
        self.evictor = evictor_of(index, self.map.context(index.into()).map_or(0, ContextEntry::id));
        true
    }

    /// Claims and fills a free entry. Returns its index, incarnation and id, and the lock that shows that this process
    /// is alive.
    fn claim_entry(&self, enclave: &str) -> Result<Option<(u16, u16, u64, LivenessLock)>, JoinError> {
        let map = &self.map;
        let fail = |what, source| JoinError::Io { what, path: self.dir.path().to_owned(), source };
        let id = random_u64().map_err(|e| fail("draw a random number", e))?;
        for index in bitmap::others(&map.header().taken).map(usize::from) {
            let is_free = || map.context(index).is_none_or(|e| e.word().state() == Some(ContextState::Free));
            if !is_free() {
                continue;
            }
            let Some(lock) = LivenessLock::try_take(&self.dir, &self.lock, index).map_err(|e| fail("lock", e))? else {
                continue;
            };
            // A reaper or another newcomer may have changed the entry before we got the lock.
            if !is_free() {
                continue;
            }
            bitmap::set(&map.header().taken, index);
            crash_point!("registry.join.noted");
            map.grow_contexts(index)?;
            let Some(entry) = map.context(index) else { continue };
            let incarnation = entry.word().incarnation();
            entry.set(ContextState::Claimed, incarnation);
            crash_point!("registry.join.claimed");
            map.clear_life(index);
            entry.fill(id, std::process::id(), effective_uid(), enclave);
            if let Some(inode) = procfs::namespace("pid").and_then(|inode| inode.try_into().ok()) {
                entry.set_pid_namespace(inode);
            }
            entry.set_control_group(self.dir.capacity().control_group());
            entry.set(ContextState::Live, incarnation);
            crash_point!("registry.join.live");
            return Ok(Some((index as u16, incarnation, id, lock)));
        }
        Ok(None)
    }

    /// Frees an entry for the next context. The caller has locked the entry's life byte.
    pub(crate) fn free_entry(&self, entry: &ContextEntry, index: usize, last: u16) {
        entry.set(ContextState::Free, last.wrapping_add(1));
        crash_point!("registry.free.freed");
        bitmap::clear(&self.map.header().taken, index);
        self.map.header().departures.fetch_add(1, Ordering::Relaxed);
    }

    /// The nodes, endpoints and contexts of the domain.
    #[inline]
    pub fn graph(&self) -> Graph<'_> {
        Graph { map: &self.map, index: &self.topic_index }
    }

    /// The scope with which this context has joined.
    #[inline]
    pub fn scope(&self) -> Scope {
        self.scope
    }

    /// Whether this context [sees](Scope::sees) an endpoint.
    #[inline]
    pub fn sees(&self, found: &Found<'_>) -> bool {
        self.scope.sees(found.hot.qos().scope())
    }

    /// Like [`Graph::for_each_matching`], for the endpoints that this context [sees](Self::sees). Endpoints search for
    /// their peers this way. A process that cleans up or evicts for other contexts searches the whole graph.
    #[inline]
    pub fn for_each_peer(&self, kind: Kind, topic: TopicHash, match_key: u64, mut f: impl FnMut(Found<'_>)) {
        self.graph().for_each_matching(kind, topic, match_key, &mut |found| {
            if self.sees(&found) {
                f(found);
            }
        });
    }

    /// The words of the slots that the caller has found before.
    #[inline]
    pub fn slot_words(&self) -> SlotWords<'_> {
        self.map.slot_words()
    }

    /// Records when a data writer of this context sent its newest sample, in ns of CLOCK_MONOTONIC.
    #[inline(always)]
    pub fn record_sent(&self, writer: &KnownSlot, sent_at: u64) {
        store_sent(&self.slot_words().writer(writer).last_sent, sent_at);
        self.timeline.record(Step::Send, writer.id.index as u16, sent_at);
    }

    /// Records that a reader of this context has just taken a sample that was sent at `sent_at`.
    #[inline(always)]
    pub fn record_taken(&self, reader: &KnownSlot, sent_at: u64) {
        let now = Deadline::now().nanos();
        self.slot_words().reader(reader).took(sent_at, now);
        self.timeline.record(Step::Take, reader.id.index as u16, now);
    }

    /// Records that a reader of this context has skipped samples because newer ones filled its KEEP_LAST queue.
    #[inline(never)]
    pub fn record_skipped(&self, reader: SlotId) {
        if let Some(reader) = self.map.reader(reader.index) {
            reader.record_skip();
        }
    }

    /// Records that a reader of this context has lost samples although its QoS would have kept them.
    pub fn record_lost(&self, reader: SlotId, count: u64, cause: LossCause) {
        if let Some(reader) = self.map.reader(reader.index) {
            reader.count_lost(count, cause);
        }
    }

    /// The log of what this context's threads do. It records nothing until it is given a file.
    #[inline]
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// The domain's directory.
    pub fn dir(&self) -> &Arc<DomainDir> {
        &self.dir
    }

    /// The metadata of the registry's file, even if that file was removed. It is the same for all members.
    pub fn file_metadata(&self) -> Option<std::fs::Metadata> {
        self.map.file()?.metadata().ok()
    }

    /// Whether this context has created its domain, because it found no other member.
    pub fn is_first(&self) -> bool {
        self.arrival == Arrival::Created
    }

    /// The random id of this context. Its segment files are named `<id as 16 hex digits>.<n>`.
    pub fn context_id(&self) -> u64 {
        self.id
    }

    /// This context's index in the context table.
    pub fn context_index(&self) -> u16 {
        self.index
    }

    pub(crate) fn has_entry(&self) -> bool {
        self.index != NO_ENTRY
    }

    #[inline]
    pub(crate) fn entry(&self) -> Option<&ContextEntry> {
        self.map.reserved_context(usize::from(self.index))
    }

    /// False once a page of the registry file was found missing, because somebody truncated the file. From then on this
    /// context and the others no longer see each other's changes.
    #[inline]
    pub fn is_whole(&self) -> bool {
        self.map.is_whole()
    }

    /// Whether this process was forked from the process that joined the domain.
    #[inline]
    pub fn is_forked(&self) -> bool {
        has_forked_since(self.fork)
    }

    /// This context's doorbells.
    #[inline]
    pub fn doorbell(&self) -> Doorbells<'_> {
        self.entry().and_then(|entry| entry.doorbells()).expect("the own entry is mapped since join")
    }

    /// This context's ready mask.
    #[inline]
    pub fn ready_mask(&self) -> ReadyMask<'_> {
        self.entry().expect("the own entry is mapped since join").ready_mask()
    }

    /// The number by which [`shoal_shm::wait::wake`] finds this context's doorbells. It may be used after the context
    /// is gone.
    pub fn doorbell_index(&self) -> usize {
        self.registered.as_ref().map_or(usize::MAX, RegisteredDoorbells::place)
    }

    /// Parks the calling thread at its doorbell of this context. The caller must then check for work before it sleeps.
    #[inline]
    pub fn park(&self) -> Parked<'_> {
        self.park_at(DoorbellId::of_thread())
    }

    /// Like [`park`](Self::park), at the given doorbell.
    #[inline]
    pub fn park_at(&self, at: DoorbellId) -> Parked<'_> {
        self.parking[at.index()].park(self.doorbell().at(at))
    }

    /// This context's cell for the turns of a lock-step run.
    #[inline]
    pub fn own_turn_cell(&self) -> Option<TurnCell<'_>> {
        self.turn_cell
    }

    /// This context's hazards.
    #[inline]
    pub fn hazards(&self) -> &HazardTable<'_> {
        &self.hazards
    }

    /// Whether entry `ctx` still belongs to the context `ctx_id`, that context has not left, and its process is alive.
    /// Makes a system call only if the context's life word does not show that.
    pub fn context_alive(&self, ctx: u16, ctx_id: u64) -> bool {
        if ctx == self.index {
            return ctx_id == self.id;
        }
        self.graph().is_live_entry(ctx, ctx_id) && (self.map.life(ctx.into()) == Life::Alive || self.holds_lock(ctx))
    }

    fn holds_lock(&self, ctx: u16) -> bool {
        ctx == self.index || LivenessProbe::new(&self.dir, &self.lock).is_alive(ctx.into())
    }

    /// Whether the life word of a context shows that it has ended, or is ending. Makes no system call.
    pub fn context_is_ending(&self, ctx: u16) -> bool {
        self.map.life(ctx.into()) == Life::Ended
    }

    /// Whether the life words show that a sweep would find no dead context. Makes no system call.
    #[inline]
    pub fn are_all_alive(&self) -> bool {
        self.map.not_known_alive().all(|index| !self.is_swept(index))
    }

    /// Whether sweeps check a context. They skip this context, and those that were reaped.
    pub(crate) fn is_swept(&self, index: usize) -> bool {
        index != usize::from(self.index) && self.map.context(index).is_none_or(|entry| entry.reaped_bytes().is_none())
    }

    /// Whether a context is [alive](Self::context_alive), and has not been shut down. This always tests the lock,
    /// because a caller may wait for that context without ever sweeping.
    pub fn context_runs(&self, ctx: u16, ctx_id: u64) -> bool {
        self.context_alive(ctx, ctx_id) && self.holds_lock(ctx) && self.graph().end_of(ctx) != End::ShutDown
    }

    /// The process of a live context. `None` if the process is in another PID namespace, or if the kernel
    /// cannot report on it.
    pub fn process_of(&self, ctx: u16, ctx_id: u64) -> Option<Process> {
        let entry = self.map.context(usize::from(ctx))?;
        if entry.pid_namespace(ctx_id)? != self.entry()?.pid_namespace(self.id)? {
            return None;
        }
        let process = Process::open(entry.process().0).ok()?;
        // Check this last: if the context is still alive, its PID was not reused before the handle was opened.
        (process.status().is_ok() && self.context_alive(ctx, ctx_id)).then_some(process)
    }

    /// Whether a running context has [declared](Self::count_exit_status) that its exit status counts.
    pub fn counts_exit_status(&self, ctx: u16, ctx_id: u64) -> bool {
        self.map.context(usize::from(ctx)).is_some_and(|entry| entry.status_counts(ctx_id))
    }

    /// Whether a context was [asked to stop](Self::record_stop_request). This stays readable for a while after its end.
    pub fn was_asked_to_stop(&self, ctx: u16, ctx_id: u64) -> bool {
        self.map.context(usize::from(ctx)).is_some_and(|entry| entry.was_asked_to_stop(ctx_id))
    }

    /// Counts the dead node in this slot, unless it is hidden or stands for a node of another computer.
    pub(crate) fn count_death(&self, index: u32) {
        if self.map.detail_of(index).is_some_and(|node| node.is_local_visible_node()) {
            self.map.header().deaths.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Whether this context holds the slot, in whatever state. Meaningless for a FREE or CLAIMED slot.
    pub(crate) fn owns(&self, index: u32) -> bool {
        self.graph().belongs_to(index, self.index, self.id)
    }

    /// From now on every change of the graph rings this context's doorbell. Read the graph generation after this call.
    pub fn watch_graph(&self) {
        if self.is_forked() {
            return;
        }
        if let Some((word, bit)) = bitmap::bit_of(&self.map.header().watch, usize::from(self.index)) {
            // ORDERING(registry.watch): pairs with `announce`: either the changing context sees the bit, or we see the
            // new generation.
            set_request(word, bit);
        }
    }

    /// Marks this context as one that may keep payloads after their reader was destroyed. Call this before destroying
    /// the first reader whose payloads stay in use. The mark lasts as long as the context.
    pub fn keep_payloads(&self) {
        if !self.is_forked() {
            bitmap::set_once(&self.map.header().has_orphan_hazards, usize::from(self.index));
        }
    }
}

/// A context's index, and above it as many bits of its id as fit.
pub(crate) fn evictor_of(index: u16, id: u64) -> u32 {
    (id.wrapping_mul(MAX_CONTEXTS as u64) + u64::from(index)) as u32 % (1 << EVICTOR_BITS)
}

/// Where a new context starts to search for a free slot. That is in the last block, because the earlier ones were full
/// when it was added. Contexts start 16 slots apart, so that those which join together rarely claim the same one.
fn first_hint(slots: usize, context: u16) -> usize {
    let last_block = slots.saturating_sub(1) / BLOCK * BLOCK;
    let spread = last_block + usize::from(context) * 16;
    if spread < slots { spread } else { last_block }
}
