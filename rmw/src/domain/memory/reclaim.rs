//! Makes room in a full file system, at the least cost to readers. It frees, in this order: what dead processes and
//! destroyed endpoints no longer need, blocks that nobody will read (also in other domains), and then unread samples.
//!
//! It cannot free:
//! - Samples that a thread writes, reads or holds, even if that thread is stopped. A DDS bridge reads each latched
//!   message once, also if nobody subscribes.
//! - The blocks of a burst of samples below 8 KiB, after they were read. A publisher keeps up to 512 KiB of them.
//! - Part of an expired history, until its publisher sends again: the ring, the samples of up to 4 KiB, and 512 KiB of
//!   the other small samples.
//! - Another publisher's history of small samples. Its own publisher only stops it from growing beyond its limit.
//! - The memory of a killed process, while its reaper is stopped.
//! - The ring of a destroyed publisher's unread history, while its process is stopped.
//! - Small samples of another running domain, and its unread samples unless a node needs the room to start.
//! - The memory of other users outside the `SHOAL_GROUP`.
//! - The large blocks of a process whose files were removed.

use std::sync::Arc;
use std::time::Duration;

use shoal_registry::{AbandonedDomain, JoinError, JoinOptions, Registry, Unread};
use shoal_shm::background::is_real_time;
use shoal_shm::futex::Deadline;
use shoal_shm::segment::{ContextFile, CreateError, DomainDir, Orphans};
use shoal_shm::sync::{AtomicBool, AtomicU64, Ordering, is_real_time_thread_blocked};

use crate::domain::memory::closed_writers::ClosedWriters;
use crate::domain::memory::eviction::{Evictable, Room};
use crate::domain::memory::peer_mappings::Peers;
use crate::domain::memory::shares;
use crate::values::clock::mono_ns;

/// Each attempt asks for this many bytes more than the one before, because blocks are rounded up to whole pages.
const MARGIN_BYTES: u64 = 16 << 10;

/// The largest block that a node needs to start. To fit such a block, even the promised samples of dead processes go.
const MAX_STARTUP_BLOCK_BYTES: u64 = 128 << 10;

/// What a process that cannot join frees beyond the failed step: for the registry's header, and for its first segment.
const JOIN_MARGIN_BYTES: u64 = 256 << 10;

/// The maximum number of attempts. Others may take the freed room first, or may still be reading the blocks.
const MAX_ATTEMPTS: u64 = 50;

/// How long a call sleeps before it checks again for blocks that others are reading, evicting or freeing.
const RETRY_DELAY: Duration = Duration::from_millis(2);

/// How long a call waits for another process that frees the memory of a dead one. That takes some milliseconds of CPU
/// time, and a few time slices on a busy machine.
const REAPER_TIMEOUT: Duration = Duration::from_millis(250);

/// [`REAPER_TIMEOUT`], unless a crash test has raised it: a reaper that the test stops may resume slowly under load.
fn reaper_timeout() -> Duration {
    if cfg!(feature = "crash-steps")
        && let Some(seconds) = std::env::var("SHOAL_CRASH_REAPER_SECONDS").ok().and_then(|text| text.parse().ok())
    {
        return Duration::from_secs(seconds);
    }
    REAPER_TIMEOUT
}

/// The minimum time between two precautionary clean-ups of other domains, in nanoseconds.
const OTHER_DOMAINS_PERIOD_NS: u64 = 10_000_000_000;

/// What a context remembers between two [`Reclaimer`]s.
#[derive(Default)]
pub(crate) struct ReclaimState {
    /// When the context may next clean up the other domains, in ns of CLOCK_MONOTONIC.
    next_visit: AtomicU64,
    /// A wait for a reaper has timed out, and the domain has had a reaper ever since. That reaper may be stopped.
    is_reaper_stuck: AtomicBool,
}

/// Whether the time `next` has been reached. If so, sets it to `period` from now.
fn is_due(next: &AtomicU64, period: u64) -> bool {
    let now = mono_ns();
    let is_due = next.load(Ordering::Relaxed) <= now;
    if is_due {
        next.store(now + period, Ordering::Relaxed);
    }
    is_due
}

/// Joins a domain. Makes room if the registry has to be created or to grow in a full file system.
pub(crate) fn join(options: &JoinOptions) -> Result<Arc<Registry>, JoinError> {
    let mut joined = Registry::join(options);
    for _ in 0..MAX_ATTEMPTS {
        let Err(JoinError::Create(CreateError::NoSpace { needed, .. })) = joined else { break };
        let wanted = needed + JOIN_MARGIN_BYTES;
        let is_enough = [Unread::Keep, Unread::Evict]
            .into_iter()
            .any(|unread| domains(options).any(|domain| evict_in(&domain, Room::InFiles, wanted, unread, 0)));
        // Even if eviction has failed, retry once: the registry may need less.
        joined = Registry::join(options);
        if !is_enough {
            break;
        }
    }
    joined
}

/// The domains of this user or group, which share the file system.
fn domains(own: &JoinOptions) -> impl Iterator<Item = JoinOptions> {
    let entries = std::fs::read_dir(DomainDir::parent_of(&own.root, own.access)).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some(JoinOptions { domain: entry.file_name().into_string().ok()?, ..own.clone() }))
}

/// Evicts in a domain that this context is not in, until `wanted` bytes are free. Returns whether they are. Removes the
/// domain if all its processes were killed. Waits for no process.
fn evict_in(domain: &JoinOptions, room: Room, wanted: u64, unread: Unread, unused_for: u64) -> bool {
    let Some(registry) = Registry::visit(domain) else {
        // Nothing can be done about a domain that cannot be removed.
        if let Ok(Some(abandoned)) = AbandonedDomain::find(&domain.root, domain.access, &domain.domain) {
            let _ = abandoned.remove();
        }
        return false;
    };
    registry.sweep_now();
    let mut evictable = Evictable::find(&registry, &Peers::new(registry.dir().clone()), room, unused_for);
    evictable.evict_unneeded(wanted);
    if unread == Unread::Evict && room.has(registry.dir(), wanted, evictable.unread_bytes()) {
        evictable.evict_unread(wanted);
    }
    evictable.free_bytes() >= wanted
}

/// Frees shared memory for one call that needs it.
pub(crate) struct Reclaimer<'a> {
    registry: &'a Registry,
    peers: &'a Peers,
    closed: &'a ClosedWriters,
    join_options: &'a JoinOptions,
    state: &'a ReclaimState,
    /// The size of the failed allocation in bytes.
    size: u64,
    room: Room,
    attempts: u64,
    is_hopeless: bool,
}

impl<'a> Reclaimer<'a> {
    pub(crate) fn new(
        registry: &'a Registry,
        peers: &'a Peers,
        closed: &'a ClosedWriters,
        join_options: &'a JoinOptions,
        state: &'a ReclaimState,
        size: u64,
    ) -> Self {
        Self {
            registry,
            peers,
            closed,
            join_options,
            state,
            size,
            room: Room::Anywhere,
            attempts: 0,
            is_hopeless: false,
        }
    }

    /// Makes the room in the file system itself.
    pub(crate) fn in_files(self) -> Self {
        Self { room: Room::InFiles, ..self }
    }

    fn free_bytes(&self) -> u64 {
        self.room.free_bytes(self.registry.dir())
    }

    /// Frees memory after an allocation has failed. Returns whether the caller should try the allocation again.
    #[cold]
    pub(crate) fn make_room(&mut self) -> bool {
        if self.is_hopeless || self.attempts == MAX_ATTEMPTS {
            return false;
        }
        self.attempts += 1;
        self.registry.shortage().report();
        self.free_ended(Unread::Keep);
        // If the file system has no size limit, the allocation failed for another reason, such as a quota.
        let can_fit = self.room.space(self.registry.dir()).is_some_and(|space| self.size < space.total);
        self.is_hopeless = !can_fit || !self.evict(self.size + self.attempts * MARGIN_BYTES);
        // Even if eviction has failed, retry once: the allocation may fit without the margin.
        true
    }

    /// Evicts until `wanted` bytes are free. Returns false if that cannot succeed.
    fn evict(&self, wanted: u64) -> bool {
        let fits_with = |more: u64| self.room.has(self.registry.dir(), wanted, more);
        if fits_with(0) {
            return true;
        }
        let mut evictable = Evictable::find(self.registry, self.peers, self.room, 0);
        evictable.evict_unneeded(wanted);
        if self.attempts == 1 && !fits_with(0) {
            self.evict_in_other_domains(wanted, Unread::Keep, 0);
        }
        // If the unread samples would not be enough, also drop those of dead processes and destroyed endpoints.
        if !fits_with(evictable.unread_bytes()) {
            self.free_ended(Unread::Evict);
            // The samples of ended publishers may be free by now, and must not count twice.
            evictable = Evictable::find(self.registry, self.peers, self.room, 0);
            evictable.evict_unneeded(wanted);
        }
        let unread = evictable.unread_bytes();
        // Evict unread samples only if that makes the allocation fit.
        if fits_with(unread) {
            evictable.evict_unread(wanted);
            return true;
        }
        if !fits_with(unread.saturating_add(evictable.busy_bytes())) {
            return (self.is_starting() && self.evict_in_other_domains(wanted, Unread::Evict, 0))
                || (self.size <= MAX_STARTUP_BLOCK_BYTES && self.registry.drop_half_of_ended());
        }
        // The blocks that others are reading or evicting would be enough, so wait for them.
        std::thread::sleep(RETRY_DELAY);
        true
    }

    /// Whether the room is for the registry, or for the first small segments of this context.
    fn is_starting(&self) -> bool {
        let owned = || self.registry.dir().bytes_of_files(&ContextFile::prefix(self.registry.context_id()));
        self.room == Room::InFiles || self.size.saturating_add(owned()) <= MAX_STARTUP_BLOCK_BYTES
    }

    /// Like [`evict_in`], for all other domains. Also removes the System V segments that no domain has any more.
    fn evict_in_other_domains(&self, wanted: u64, unread: Unread, unused_for: u64) -> bool {
        if self.registry.dir().capacity().overflows() {
            Orphans::find(Duration::ZERO).remove();
        }
        let mut others = domains(self.join_options).filter(|other| other.domain != self.join_options.domain);
        others.any(|other| self.free_bytes() >= wanted || evict_in(&other, self.room, wanted, unread, unused_for))
    }

    /// Frees what no reader needs, before any allocation has failed. Of the large blocks, that is only those that were
    /// not used for `unused_for` nanoseconds. Returns the blocks that are left.
    pub(crate) fn free_unneeded(&self, unused_for: u64) -> Evictable<'a> {
        self.free_ended(Unread::Keep);
        let mut evictable = Evictable::find(self.registry, self.peers, self.room, unused_for);
        evictable.evict_unneeded(u64::MAX);
        let is_tight = self.registry.dir().space().is_some_and(shares::is_tight);
        if is_tight && is_due(&self.state.next_visit, OTHER_DOMAINS_PERIOD_NS) {
            self.evict_in_other_domains(u64::MAX, Unread::Keep, OTHER_DOMAINS_PERIOD_NS);
        }
        evictable
    }

    /// Frees the memory of dead processes, and of this context's destroyed endpoints.
    fn free_ended(&self, unread: Unread) {
        let end = Deadline::after(reaper_timeout());
        self.registry.sweep_with(unread);
        if self.must_wait_for_reaper(end) {
            while self.must_wait_for_reaper(end) {
                std::thread::sleep(RETRY_DELAY);
            }
            // The reaper may have died, and have left its work to this process.
            self.registry.sweep_with(unread);
        }
        self.closed.collect(unread);
    }

    /// Whether to wait for another process that is reaping. A stopped reaper delays a context only once. A real-time
    /// thread never waits, nor does a thread that may be blocking one by holding a publisher's lock.
    fn must_wait_for_reaper(&self, end: Deadline) -> bool {
        let has_reaper = self.registry.shortage().has_other_reaper();
        let is_stuck = has_reaper && (end.passed() || self.state.is_reaper_stuck.load(Ordering::Relaxed));
        self.state.is_reaper_stuck.store(is_stuck, Ordering::Relaxed);
        has_reaper && !is_stuck && !is_real_time() && !is_real_time_thread_blocked()
    }
}
