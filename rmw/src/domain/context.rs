//! The context: one membership of a process in a domain. It owns all that its nodes and endpoints share: the registry,
//! its own shared memory, the mappings of its peers, the configuration and the callbacks. This file has joining and
//! shutdown, the checks that a context is still usable, and access to those shared parts.
//!
//! [`Context::new`] is in `waiting/notify/notifier.rs`, because it also creates the notifier, which is in a higher
//! layer.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use shoal_registry::{
    COUNTER_COUNT, ClaimError, Gid, JoinOptions, Kind, Qos, Reach, Registration, Registry, Scope, SlotId, Unread,
};
use shoal_shm::arena::{Arena, Cache};
use shoal_shm::futex::Deadline;
use shoal_shm::segment::{ContextFile, DomainDir, Orphans, Space};
use shoal_shm::sync::{AtomicBool, AtomicU32, AtomicU64, Mutex, MutexGuard, Ordering};
use shoal_shm::wait::Revision;

use crate::domain::automatic_bridge;
use crate::domain::callbacks::interface::{Callbacks, recheck_all};
use crate::domain::endpoint_lock::{EndpointLock, Invalidate};
use crate::domain::graph_cache::GraphCache;
use crate::domain::lock_step::gate::{Gate, StepState};
use crate::domain::losses::LossLog;
use crate::domain::memory::closed_writers::{ClosedWriters, WriterMemory};
use crate::domain::memory::peer_mappings::Peers;
use crate::domain::memory::pinned::{Limit, PinnedMemory};
use crate::domain::memory::reclaim::{self, ReclaimState, Reclaimer};
use crate::domain::neighbours::Advertisement;
use crate::domain::notes;
use crate::domain::place::{DomainLocation, DomainName};
use crate::domain::read_ahead::ReadAhead;
use crate::domain::wakeup::adaptive_spin;
use crate::journal::folder::JournalScope;
use crate::journal::stored::JournalTopic;
use crate::values::config::discovery::Discovery;
use crate::values::config::file::Config;
use crate::values::error::{Error, Result};
use crate::values::lists::WeakList;
use crate::values::options::Demand;

/// How to create a [`Context`].
#[derive(Clone, Debug)]
pub struct ContextOptions {
    /// `ROS_DOMAIN_ID`.
    pub domain_id: usize,
    /// Enclave name as the graph shows it.
    pub enclave: String,
    /// Which bridges the context sees, or which nodes if it is a bridge. A node whose discovery is off sees no other
    /// context.
    pub scope: Scope,
    /// Finds the program `shoal`, with which the context starts the bridge that the environment asks for. `None`: the
    /// context starts no bridge.
    pub shoal_program: Option<fn() -> PathBuf>,
}

impl ContextOptions {
    /// The options of a node without an enclave, whose discovery has no limit.
    pub fn new(domain_id: usize) -> ContextOptions {
        ContextOptions { domain_id, enclave: "/".into(), scope: Scope::default(), shoal_program: None }
    }

    /// The options of a tool that sends or takes messages. The environment applies to the tool as to a node.
    ///
    /// # Errors
    /// Discovery is off, so the tool would reach no node.
    pub fn of_tool(domain_id: usize) -> Result<ContextOptions> {
        match Discovery::reach_of_environment() {
            Reach::Off => Err(Error::InvalidArgument(
                "ROS_AUTOMATIC_DISCOVERY_RANGE=OFF keeps this command from reaching any node; unset it, or set it to \
                 LOCALHOST"
                    .into(),
            )),
            reach => Ok(ContextOptions {
                scope: Scope::Node(reach),
                shoal_program: Some(|| std::env::current_exe().unwrap_or_default()),
                ..ContextOptions::new(domain_id)
            }),
        }
    }
}

/// A membership of one domain: owns shared-memory segments and a slot in the registry. Each entity keeps its context
/// alive, and the context leaves the domain when it is dropped. An entity can therefore never access its registry slot
/// after the slot has been reused.
pub struct Context {
    join_options: JoinOptions,
    arena: Arc<Mutex<Arena>>,
    peers: Arc<Peers>,
    read_ahead: Arc<ReadAhead>,
    pinned: PinnedMemory,
    callbacks: Arc<dyn Callbacks>,
    gate: Arc<Gate>,
    /// Incremented to invalidate the [wait caches](crate::WaitCache). See [`cache_revision`](Self::cache_revision).
    wait_cache_revision: Revision,
    next_endpoint: AtomicU32,
    /// Shows other users which domain this context is in, until the context leaves.
    _advertisement: Advertisement,
    /// Keeps the automatic bridge running, until the context leaves.
    _bridge: Option<Arc<()>>,
    /// The deadline that a shutdown has set for all waits, in ns of CLOCK_MONOTONIC. 0 before the shutdown.
    shutdown_deadline: AtomicU64,
    has_awaited_endpoints: AtomicBool,
    closed_writers: Arc<ClosedWriters>,
    reclaim_state: ReclaimState,
    loss_log: LossLog,
    graph_cache: GraphCache,
    config: Config,
    /// The user or group and the domain whose journals this context reads and writes.
    journal_scope: JournalScope,
    /// The publishers of this context, for [`end_of_day`](Self::end_of_day).
    publishers: WeakList<dyn ContextPublisher>,
    /// Dropped last, because that removes the files which the other fields map.
    registry: Arc<Registry>,
}

/// The operations that a context needs from each of its publishers.
pub(crate) trait ContextPublisher: Send + Sync {
    /// Ends the current session ("day") of the publisher's stream after the samples sent so far.
    fn end_of_day(&self) -> Result<()>;
}

impl Context {
    /// Joins a domain. `callbacks` is the object that will call the context's callbacks. See [`Context::new`].
    pub(crate) fn join(
        options: ContextOptions,
        callbacks: Arc<dyn Callbacks>,
        gate: Arc<Gate>,
        read_ahead: Arc<ReadAhead>,
    ) -> Result<Arc<Self>> {
        adaptive_spin::read_environment()?;
        let config = Config::from_environment()?;
        let DomainLocation { root, access } = DomainLocation::from_environment()?;
        let name = DomainName::of_context(options.domain_id, options.scope);
        let journal_scope = JournalScope { access, domain: name.of_journals() };
        let domain = name.to_string();
        let join = JoinOptions { root, access, domain, enclave: options.enclave, scope: options.scope };
        let registry = reclaim::join(&join)?;
        if let Some(warning) = registry.dir().capacity().take_warning() {
            log::warn!("{warning}");
        }
        if registry.dir().capacity().overflows() {
            Orphans::find(Orphans::GRACE).remove();
        }
        // The timeline is optional: without its file, `shoal` reports this context's callback times as unknown.
        let _ = registry.timeline().create_file(registry.dir(), registry.context_id());
        if let Some(prefix) = name.prefix().filter(|_| registry.is_first()) {
            // No process may ever come back to such a domain, and clean up after killed members. So each new one
            // removes the earlier ones.
            registry.clear_deserted(&join, &prefix);
        }
        if let DomainName::OfNetwork { .. } = name
            && registry.is_first()
        {
            log::info!(
                "this process has a network namespace of its own, so its nodes see only the nodes in that namespace. To \
                 connect them with the other nodes of this computer, set SHOAL_DIR=/dev/shm"
            );
        }
        let mut bridge = None;
        if !matches!(name, DomainName::Private { .. }) {
            registry.start_keeper();
            bridge = options.shoal_program.and_then(|it| automatic_bridge::keep_running(registry.dir(), name.id(), it));
        }
        let advertisement = Advertisement::new(&registry, &join, name);
        let arena = Arc::new(Mutex::new(Arena::new(registry.dir().clone(), registry.context_id())));
        Ok(Arc::new(Self {
            peers: Arc::new(Peers::of_member(&registry)),
            read_ahead,
            pinned: PinnedMemory::new(),
            closed_writers: ClosedWriters::new(registry.clone(), arena.clone()),
            loss_log: LossLog::default(),
            graph_cache: GraphCache::default(),
            arena,
            wait_cache_revision: Revision::new(registry.context_id()),
            registry,
            join_options: join,
            callbacks,
            gate,
            next_endpoint: AtomicU32::new(1),
            _advertisement: advertisement,
            _bridge: bridge,
            shutdown_deadline: AtomicU64::new(0),
            has_awaited_endpoints: AtomicBool::new(false),
            reclaim_state: ReclaimState::default(),
            config,
            journal_scope,
            publishers: WeakList::default(),
        }))
    }

    /// Wakes all waits, and makes later calls fail with [`Error::ShutDown`]. The entities stay in the graph until they
    /// are dropped, but no data writer waits for them. If the process exits first, they count as deleted.
    /// Async-signal-safe.
    ///
    /// # Errors
    /// The context belongs to the parent of this forked process.
    pub fn shutdown(&self) -> Result<()> {
        self.shutdown_ending_waits_at(Deadline::now())
    }

    /// Works like [`shutdown`](Self::shutdown), but waits continue until `end`, unless they time out earlier.
    ///
    /// # Errors
    /// As [`shutdown`](Self::shutdown).
    pub fn shutdown_ending_waits_at(&self, end: Deadline) -> Result<()> {
        self.check_not_forked()?;
        self.registry.record_shutdown();
        self.shutdown_deadline.store(end.nanos().max(1), Ordering::Relaxed);
        self.callbacks.mute();
        self.wait_cache_revision.raise();
        self.registry.doorbell().wake();
        Ok(())
    }

    /// Records that this process exits with status 0, so that its nodes do not count as dead even without a
    /// shutdown. The context stays usable.
    pub fn record_successful_exit(&self) {
        self.registry.record_successful_exit();
    }

    pub(crate) fn join_options(&self) -> &JoinOptions {
        &self.join_options
    }

    /// 64 random bits that distinguish the contexts of a domain. GIDs begin with them.
    pub fn id(&self) -> u64 {
        self.registry.context_id()
    }

    /// Whether [`shutdown`](Self::shutdown) was called.
    #[inline]
    pub fn is_shut_down(&self) -> bool {
        self.shutdown_deadline().is_some()
    }

    /// The deadline that a shutdown has set for all waits. `None` before the shutdown.
    #[inline]
    pub(crate) fn shutdown_deadline(&self) -> Option<Deadline> {
        let end = self.shutdown_deadline.load(Ordering::Relaxed);
        (end != 0).then(|| Deadline::at(end))
    }

    /// Logs the totals of lost messages now, for endpoints that may never be dropped.
    pub fn log_losses(&self) {
        self.loss_log.flush();
    }

    /// Whether an endpoint has had a stream, a work queue or a journal. Other processes wait until such an endpoint is
    /// destroyed, so drop it soon after the shutdown.
    pub fn has_awaited_endpoints(&self) -> bool {
        self.has_awaited_endpoints.load(Ordering::Relaxed)
    }

    pub(crate) fn record_awaited_endpoint(&self) {
        self.has_awaited_endpoints.store(true, Ordering::Relaxed);
    }

    /// Calls [`StreamWriter::end_of_day`](crate::StreamWriter::end_of_day) for every publisher of this context whose
    /// stream continues.
    ///
    /// # Errors
    /// The context was shut down or belongs to the parent of this forked process.
    pub fn end_of_day(&self) -> Result<()> {
        self.check()?;
        let publishers = self.publishers.alive();
        let results = publishers.iter().map(|publisher| publisher.end_of_day());
        // End the day of every publisher, even if one of them has been finished meanwhile.
        results.filter(|result| !matches!(result, Err(Error::Finished))).fold(Ok(()), Result::and)
    }

    pub(crate) fn add_publisher(&self, publisher: Weak<dyn ContextPublisher>) {
        self.publishers.add(publisher);
    }

    /// Whether the files of the domain were removed, so that nodes which start now do not see this context.
    pub fn is_cut_off(&self) -> bool {
        self.registry.file_check().is_cut_off()
    }

    /// Whether the context belongs to the parent of this forked process.
    pub fn is_forked(&self) -> bool {
        self.registry.is_forked()
    }

    pub(crate) fn check_not_forked(&self) -> Result<()> {
        if self.registry.is_forked() {
            return Err(Error::Forked);
        }
        Ok(())
    }

    /// Fails in a forked child, after a shutdown, and if the registry file has lost pages.
    #[inline]
    pub fn check(&self) -> Result<()> {
        if !self.is_usable() {
            return self.check_slow();
        }
        Ok(())
    }

    /// Whether [`check`](Self::check) would succeed.
    #[inline]
    pub fn is_usable(&self) -> bool {
        self.is_intact() && !self.is_shut_down()
    }

    /// Whether the context may write into its slots, as it does to destroy an entity after the shutdown.
    #[inline]
    pub fn is_intact(&self) -> bool {
        !self.registry.is_forked() && self.registry.is_whole()
    }

    #[cold]
    fn check_slow(&self) -> Result<()> {
        self.check_not_forked()?;
        if self.is_shut_down() {
            return Err(Error::ShutDown);
        }
        self.check_intact()
    }

    /// Fails in a forked child, and if the registry file has lost pages: the context then no longer sees its peers.
    pub(crate) fn check_intact(&self) -> Result<()> {
        self.check_not_forked()?;
        if !self.registry.is_whole() {
            return Err(Error::Damaged { path: self.registry.dir().path_of("registry") });
        }
        Ok(())
    }

    /// Locks an endpoint for a send or take, after a [`check`](Self::check). The check comes first because locking
    /// could deadlock in a forked child, if another thread of the parent held the lock at the fork.
    #[inline(always)]
    pub(crate) fn lock_to_run<'a, T: Invalidate>(&self, endpoint: &'a EndpointLock<T>) -> Result<MutexGuard<'a, T>> {
        self.check()?;
        Ok(endpoint.lock_to_run())
    }

    /// The registry of the domain. [Check](Self::check) the context before writing to it.
    pub fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// The directory of the domain.
    pub fn dir(&self) -> &DomainDir {
        self.registry().dir()
    }

    /// Writes or replaces a note, a small file in which this context publishes data. `name` must consist of letters.
    ///
    /// # Errors
    /// An I/O error, usually because shared memory is full.
    pub fn write_note(&self, name: &str, bytes: &[u8]) -> std::io::Result<()> {
        self.dir().replace(&ContextFile::Note(name).name(self.id()), bytes)
    }

    /// Which samples each subscription of the domain wants (its [`Demand`]), by GID. The graph's change counter moves
    /// whenever a demand changes.
    pub fn demands(&self) -> HashMap<Gid, Demand> {
        notes::read_demands(self.dir())
    }

    /// Implements `shoal_tick`: adds to the domain's shared counter `index`, wrapping around, and returns the new
    /// value.
    ///
    /// # Errors
    /// There is no such counter, or the context was shut down or belongs to a parent process.
    pub fn tick(self: &Arc<Self>, index: usize, inc: u64) -> Result<u64> {
        self.check()?;
        self.registry().counters().tick(index, inc).ok_or_else(|| no_counter(index))
    }

    /// Implements `shoal_tock`: sets the domain's shared counter `index`, and returns the previous value.
    ///
    /// # Errors
    /// The same as for [`tick`](Self::tick).
    pub fn tock(self: &Arc<Self>, index: usize, value: u64) -> Result<u64> {
        self.check()?;
        self.registry().counters().tock(index, value).ok_or_else(|| no_counter(index))
    }

    /// Creates the block cache through which one endpoint allocates this context's shared memory.
    pub(crate) fn new_cache(&self) -> Cache {
        self.registry.shortage().check_ipc_namespaces();
        Cache::new(self.arena.clone())
    }

    /// A reclaimer that can free `size` bytes, for a call that may find the file system full.
    pub(crate) fn reclaimer_for(&self, size: u64) -> Reclaimer<'_> {
        Reclaimer::new(&self.registry, &self.peers, &self.closed_writers, &self.join_options, &self.reclaim_state, size)
    }

    /// Frees what no reader needs: the memory of dead processes and destroyed endpoints, and the large blocks of any
    /// context that have been idle for `unused_for`.
    pub fn free_unneeded_memory(&self, unused_for: Duration) {
        if self.is_usable() {
            let unused_for = u64::try_from(unused_for.as_nanos()).unwrap_or(u64::MAX);
            self.reclaimer_for(0).free_unneeded(unused_for);
        }
    }

    pub(crate) fn loss_log(&self) -> &LossLog {
        &self.loss_log
    }

    /// By how many bytes a queue would exceed its limit, if its memory that cannot be evicted grew from `owned` to
    /// `needed` bytes.
    pub(crate) fn excess_of_pinned(&self, limit: Limit, space: Space, owned: u64, needed: u64) -> u64 {
        self.pinned.excess(&self.registry, &self.peers, limit, space, owned, needed)
    }

    /// Claims a registry slot. Makes room if the registry has to grow in a full file system.
    pub(crate) fn claim(&self, registration: &Registration<'_>) -> std::result::Result<SlotId, ClaimError> {
        let mut claimed = self.registry.slots().claim(registration);
        if let Err(ClaimError::NoSpace { needed, .. }) = claimed {
            let mut reclaimer = self.reclaimer_for(needed as u64).in_files();
            while matches!(claimed, Err(ClaimError::NoSpace { .. })) && reclaimer.make_room() {
                claimed = self.registry.slots().claim(registration);
            }
        }
        claimed
    }

    pub(crate) fn graph_cache(&self) -> &GraphCache {
        &self.graph_cache
    }

    pub(crate) fn peers(&self) -> &Arc<Peers> {
        &self.peers
    }

    pub(crate) fn read_ahead(&self) -> &ReadAhead {
        &self.read_ahead
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// Applies the QoS overrides of `SHOAL_CONFIG` to an endpoint of the node with this full name.
    pub fn override_qos(&self, kind: Kind, node: &str, topic: &str, qos: &mut Qos) {
        self.config.override_qos(kind, node, topic, qos);
    }

    /// The topics that have files in the journal folders of `SHOAL_CONFIG`, in this domain. A topic is listed once for
    /// each of its journals. Folders and files that cannot be read are left out.
    pub fn journaled_topics(&self) -> Vec<JournalTopic> {
        JournalTopic::all(&self.config, &self.journal_scope)
    }

    pub(crate) fn journal_scope(&self) -> &JournalScope {
        &self.journal_scope
    }

    pub(crate) fn callbacks(&self) -> &Arc<dyn Callbacks> {
        &self.callbacks
    }

    /// The gate at which this context's threads wait for their turn in a lock-step run. `None` outside such a run.
    #[inline]
    pub(crate) fn gate(&self) -> Option<&Gate> {
        (self.registry.turns().is_in_lock_step() && !self.is_shut_down()).then_some(&*self.gate)
    }

    /// A [wait cache](crate::WaitCache) is valid while this number stays the same. It grows when a reader starts to
    /// need polling, at the shutdown, and when another context leaves, whose memory the readers must then unmap.
    #[inline]
    pub(crate) fn cache_revision(&self) -> u64 {
        self.wait_cache_revision.get().wrapping_add(self.registry.graph().departures())
    }

    /// Waits and the callback thread normally skip readers without an unread mark. This sets `flag`, which makes them
    /// poll its reader anyway, and invalidates the wait caches. Returns whether the flag was clear.
    pub(crate) fn set_reason_to_poll(&self, flag: &AtomicBool) -> bool {
        let is_new = !flag.swap(true, Ordering::Relaxed);
        if is_new {
            self.wait_cache_revision.raise();
            recheck_all(&self.registry);
        }
        is_new
    }

    /// Whether this context is in a lock-step run, and whether the calling thread has the turn.
    pub fn step_state(&self) -> StepState {
        if !self.is_usable() {
            return StepState::Free;
        }
        self.gate.step_state(&self.registry)
    }

    /// Called for each new node. At the first node, records the existing threads, so that a lock-step run can tell
    /// ROS's log thread from the user's threads.
    pub(crate) fn on_node_created(&self) {
        self.gate.on_node_created();
    }

    /// Reports to a lock-step run that this thread takes from an endpoint. Call this before each take, without holding
    /// the endpoint's lock.
    #[inline]
    pub(crate) fn on_take(&self, slot: SlotId) {
        if let Some(gate) = self.gate() {
            self.on_take_in_lock_step(gate, slot);
        }
    }

    #[cold]
    fn on_take_in_lock_step(&self, gate: &Gate, slot: SlotId) {
        if self.is_usable() {
            gate.on_take(&self.registry, slot);
        }
    }

    /// Reports to a lock-step run that this thread may soon wait for a response. Call this before sending a request.
    #[inline]
    pub(crate) fn on_request(&self, client: SlotId) {
        if let Some(gate) = self.gate().filter(|_| !self.registry.is_forked()) {
            gate.on_request(&self.registry, client);
        }
    }

    pub(crate) fn next_endpoint(&self) -> u32 {
        self.next_endpoint.fetch_add(1, Ordering::Relaxed)
    }

    /// Removes a data writer from the graph. Its memory is freed once its matched readers have read it.
    pub(crate) fn close_writer(&self, slot: SlotId, memory: WriterMemory) {
        if self.is_intact() {
            self.closed_writers.add(slot, memory);
        }
    }

    /// Frees the memory of destroyed publishers and clients, if no reader needs it any more. Called when entities are
    /// created or destroyed, and in graph queries.
    pub(crate) fn free_closed_writers(&self) {
        self.closed_writers.collect(Unread::Keep);
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.registry.is_forked() {
            self.callbacks.stop(&self.registry);
            self.closed_writers.stop();
            self.loss_log.finish();
        }
    }
}

fn no_counter(index: usize) -> Error {
    Error::InvalidArgument(format!("there is no counter {index}; a domain has {COUNTER_COUNT}, from 0"))
}
