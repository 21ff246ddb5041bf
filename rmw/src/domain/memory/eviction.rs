//! Evicts blocks from any context of the domain, whether its process is running, idle, stopped or dead.
//!
//! Each context [offers](shoal_shm::offer) its large blocks. This module evicts them in this order:
//! 1. Blocks that nobody will read, including expired samples. The longest unused block goes first.
//! 2. Expendable samples that have been unread for a second. A sample is expendable if each reader that wants it is
//!    best effort, or has a depth that the whole file system could not hold.
//! 3. The samples of a KEEP_LAST history that no reader waits for, except the newest.
//! 4. Other unread samples.
//! 5. What an ended publisher has left for a KEEP_ALL reader that does not ask for stream events.
//!
//! Steps 2 to 5 are the [`Rank`]s. Within a rank, the oldest sample of the longest queue goes first. A queue is the
//! samples of one [`Route`]: one sender and its addressees. Samples that QoS promises to deliver are never evicted.
//!
//! A sender that has only reached its share evicts less (`shorten_queues`), and only from queues longer than its own.
//! It evicts their expendable samples, once those have been unread for a second or their publisher has ended. It evicts
//! their older history only to keep a sample of a higher rank.
//!
//! Of a live publisher's samples below 32 KiB, others can evict only expired history, and a volatile publisher's
//! samples of at least two pages beyond the first 64 KiB of a burst.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};
use std::rc::Rc;

use shoal_registry::{Rank, Registry, SlotId};
use shoal_shm::eviction::Offers;
use shoal_shm::offer::{EvictableBlock, LARGE, Route};
use shoal_shm::segment::{ContextFile, DomainDir, Limit, Space};

use crate::domain::memory::peer_mappings::Peers;
use crate::domain::memory::sample_ranks::SampleRanker;
use crate::domain::memory::shares::Usage;
use crate::values::clock::mono_ns;

/// For this many nanoseconds, an expendable sample is ranked as `Queued`, so that a reader that keeps up still gets it.
const FRESH_SAMPLE_NS: u64 = 1_000_000_000;

/// Where a caller needs free space.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Room {
    /// In any kind of segment.
    Anywhere,
    /// In the file system itself, as the registry does.
    InFiles,
}

impl Room {
    /// `u64::MAX` if there is no limit.
    pub(super) fn free_bytes(self, dir: &DomainDir) -> u64 {
        self.space(dir).map_or(u64::MAX, |space| space.free)
    }

    /// Whether `wanted` bytes would be free after `evicted` bytes were freed.
    pub(super) fn has(self, dir: &DomainDir, wanted: u64, evicted: u64) -> bool {
        let free = self.free_bytes(dir);
        let excess = if free == 0 && self == Room::Anywhere { dir.excess() } else { 0 };
        free.saturating_add(evicted) >= wanted.saturating_add(excess)
    }

    pub(super) fn space(self, dir: &DomainDir) -> Option<Space> {
        match self {
            Room::Anywhere => dir.space(),
            Room::InFiles => dir.space_for_files(),
        }
    }

    /// The offered blocks whose eviction makes this room.
    fn candidates(self, registry: &Registry) -> Vec<Candidate> {
        let (dir, shortage) = (registry.dir(), registry.shortage());
        let limit = if self == Room::InFiles { Limit::FileSystem } else { dir.limit() };
        let counts = |index| limit != Limit::ControlGroup || shortage.is_in_own_control_group(index);
        let mut all = Vec::new();
        for (index, id) in shortage.owners().filter(|(index, _)| counts(*index)) {
            let mut in_files = HashMap::new();
            let mut is_in_file = |segment| {
                *in_files.entry(segment).or_insert_with(|| !dir.is_system_v(&ContextFile::Segment(segment).name(id)))
            };
            for offers in Offers::of(dir, index, id).map(Rc::new) {
                let useful = offers.read().filter(|(_, it)| limit != Limit::FileSystem || is_in_file(it.block.segment));
                all.extend(useful.map(|(entry, offer)| Candidate { offers: offers.clone(), entry, offer }));
            }
        }
        all
    }
}

/// A block that may be evicted.
struct Candidate {
    /// The owner's table of offered blocks. `entry` is the block's index in that table.
    offers: Rc<Offers>,
    entry: usize,
    offer: EvictableBlock,
}

/// The samples of one route that a reader still wants but QoS does not promise. Oldest first, so in ascending rank.
#[derive(Default)]
struct Queue {
    samples: VecDeque<(Rank, Candidate)>,
    bytes: u64,
    /// The sender has ended.
    has_ended: bool,
}

impl Queue {
    /// The rank at which the oldest sample is evicted.
    fn rank(&self, now: u64) -> Option<Rank> {
        let (rank, oldest) = self.samples.front()?;
        let is_fresh = *rank == Rank::Expendable && now.saturating_sub(oldest.offer.used_at) < FRESH_SAMPLE_NS;
        Some(if is_fresh { Rank::Queued } else { *rank })
    }

    /// How many bytes of this queue may be evicted, so that another queue can keep a sample of the rank `other`.
    fn bytes_evictable_for(&self, other: Rank, idle_since: u64) -> u64 {
        let samples =
            self.samples.iter().enumerate().take_while(|(index, _)| self.is_evictable_for(*index, other, idle_since));
        samples.fold(0, |sum, (_, (_, candidate))| sum.saturating_add(candidate.offer.len))
    }

    /// Whether the sample at `index` may be evicted for a sample of the rank `other`, once the older samples are gone.
    fn is_evictable_for(&self, index: usize, other: Rank, idle_since: u64) -> bool {
        let Some((rank, sample)) = self.samples.get(index) else { return false };
        let is_idle = sample.offer.used_at <= idle_since;
        match *rank {
            Rank::Expendable if self.has_ended => is_idle || other > Rank::Expendable,
            // A live sender keeps its newest message.
            Rank::Expendable => is_idle && index + 1 < self.samples.len(),
            Rank::History => other > Rank::History,
            Rank::Queued | Rank::Left | Rank::Promised => false,
        }
    }
}

/// The blocks that could be evicted at one moment.
pub(crate) struct Evictable<'a> {
    registry: &'a Registry,
    room: Room,
    /// A block is idle if it was last used at this time or before, in ns of CLOCK_MONOTONIC.
    idle_since: u64,
    /// The blocks without a wanted sample that are idle, or whose publisher has no subscription. Least recently used
    /// first.
    unneeded: Vec<Candidate>,
    unread: HashMap<Route, Queue>,
    /// The bytes of the blocks that readers hold or that other processes are evicting, which may be free soon.
    busy: u64,
    /// The bytes of the large samples that QoS promises to deliver.
    promised: u64,
}

impl<'a> Evictable<'a> {
    /// Finds the blocks. Those that were last used at least `unused_for` nanoseconds ago count as idle.
    pub(super) fn find(registry: &'a Registry, peers: &Peers, room: Room, unused_for: u64) -> Self {
        let mut all = room.candidates(registry);
        let now = mono_ns();
        // An owner protects a block for a while by giving it a `used_at` in the future.
        all.retain(|candidate| candidate.offer.used_at <= now);
        let idle_since = now.saturating_sub(unused_for);
        all.sort_by_key(|Candidate { offer, .. }| (offer.used_at, offer.sample.map(|sample| sample.sequence)));
        let mut found =
            Self { registry, room, idle_since, unneeded: Vec::new(), unread: HashMap::new(), busy: 0, promised: 0 };
        let mut ranker = SampleRanker::new(registry, peers);
        // Find the senders without readers, whose blocks are unneeded even if they were just used. A spare block
        // records no sender, so blocks are matched by owner and size.
        let mut without_readers = HashSet::new();
        for Candidate { offers, offer, .. } in &all {
            if offer.sample.is_some_and(|sample| ranker.has_no_reader(sample.route, offer.len)) {
                without_readers.insert((Rc::as_ptr(offers), offer.len));
            }
        }
        for candidate in all {
            let has_no_readers = without_readers.contains(&(Rc::as_ptr(&candidate.offers), candidate.offer.len));
            found.add(candidate, has_no_readers, &mut ranker);
        }
        found
    }

    /// Classifies a block as promised, busy, unread or unneeded. `has_no_readers`: its sender has no readers.
    fn add(&mut self, candidate: Candidate, has_no_readers: bool, ranker: &mut SampleRanker<'_>) {
        let EvictableBlock { len, sample, used_at, .. } = candidate.offer;
        let evictor = candidate.offer.evictor();
        // A block that an evictor has claimed needs no rank: that evictor has already decided to drop the sample.
        let rank = match (sample, evictor) {
            (Some(sample), None) => ranker.rank_of(&sample, used_at, len),
            _ => None,
        };
        if rank == Some(Rank::Promised) {
            // Small samples and the copies in a key table count as pinned, because only their owner can drop them.
            let is_in_ring = sample.is_some_and(|sample| sample.route.addressee != sample.route.sender);
            if len >= LARGE && is_in_ring {
                self.promised = self.promised.saturating_add(len);
            }
            return;
        }
        let is_held = candidate
            .offers
            .chunk_id(&candidate.offer)
            .is_some_and(|id| self.registry.hazard_scan().hazard_held_by_any(id));
        if is_held || evictor.is_some_and(|evictor| self.registry.shortage().is_evictor_alive(evictor)) {
            self.busy = self.busy.saturating_add(len);
        } else if let Some((sample, rank)) = sample.zip(rank) {
            let queue = self.unread.entry(sample.route).or_default();
            queue.has_ended = ranker.has_ended(sample.route, len);
            queue.bytes = queue.bytes.saturating_add(len);
            queue.samples.push_back((rank, candidate));
        } else if used_at <= self.idle_since || has_no_readers {
            self.unneeded.push(candidate);
        }
    }

    /// The bytes of the samples that are wanted and not promised.
    pub(super) fn unread_bytes(&self) -> u64 {
        self.unread.values().fold(0, |sum, queue| sum.saturating_add(queue.bytes))
    }

    /// The bytes of the [expendable](Rank::Expendable) samples of all publishers but one.
    pub(crate) fn expendable_of_others(&self, publisher: SlotId) -> u64 {
        let others = self.unread.iter().filter(|(route, _)| route.sender != publisher.word());
        let samples = others.flat_map(|(_, queue)| &queue.samples).filter(|(rank, _)| *rank == Rank::Expendable);
        samples.fold(0, |sum, (_, candidate)| sum.saturating_add(candidate.offer.len))
    }

    pub(super) fn free_bytes(&self) -> u64 {
        self.room.free_bytes(self.registry.dir())
    }

    pub(super) fn busy_bytes(&self) -> u64 {
        self.busy
    }

    /// How much of the domain's memory is evictable, and how much is pinned. Small expendable samples count as pinned,
    /// so that their [limit](super::shares::limit_of_small_expendable) holds whether or not they are offered.
    pub(super) fn usage(&self, space: Space) -> Usage {
        let unread = self.unread.values().flat_map(|queue| &queue.samples);
        let unread = unread.filter(|(rank, sample)| *rank != Rank::Expendable || sample.offer.len >= LARGE);
        let blocks = unread.map(|(_, sample)| sample).chain(&self.unneeded);
        let evictable = blocks.map(|candidate| candidate.offer.len).fold(0, u64::saturating_add);
        let offered = evictable.saturating_add(self.busy).saturating_add(self.promised);
        // The domain may also have memory that counts against another limit.
        let used = self.registry.dir().bytes_of_files("").min(space.total.saturating_sub(space.free));
        Usage { evictable, pinned: used.saturating_sub(offered) }
    }

    /// Evicts blocks that nobody will read, until the file system has `wanted` free bytes.
    pub(super) fn evict_unneeded(&mut self, wanted: u64) {
        for candidate in std::mem::take(&mut self.unneeded) {
            if self.free_bytes() >= wanted {
                return;
            }
            self.evict(&candidate);
        }
    }

    /// Evicts samples that are not promised, until the file system has `wanted` free bytes.
    pub(super) fn evict_unread(&mut self, wanted: u64) {
        while !self.unread.is_empty() && self.free_bytes() < wanted {
            self.evict_next(mono_ns());
        }
    }

    /// Makes room for a sample of `rank` by shortening other queues, but none below `length` bytes. An active publisher
    /// shortens its own queue when memory gets short, but an idle one cannot. `fits_with(more)` returns whether the
    /// sample would fit if `more` further bytes were free.
    pub(crate) fn shorten_queues(mut self, length: u64, mut rank: Rank, fits_with: &dyn Fn(u64) -> bool) {
        let surplus = self
            .unread
            .values()
            .map(|queue| queue.bytes_evictable_for(rank, self.idle_since).min(queue.bytes.saturating_sub(length)));
        if !fits_with(surplus.fold(0, u64::saturating_add)) {
            // Even evicting all of that would not be enough. Lower the rank, so that no history is lost in vain.
            rank = rank.min(Rank::History);
        }
        loop {
            self.unread.retain(|_, queue| queue.bytes > length && queue.is_evictable_for(0, rank, self.idle_since));
            if self.unread.is_empty() || fits_with(0) {
                return;
            }
            // With this time, no expendable sample is protected by `FRESH_SAMPLE_NS`.
            self.evict_next(u64::MAX);
        }
    }

    /// Evicts the oldest sample of the queue with the lowest rank; among equal ranks, of the longest queue.
    fn evict_next(&mut self, now: u64) {
        let next = self.unread.iter_mut().min_by_key(|(_, queue)| (queue.rank(now), Reverse(queue.bytes)));
        let Some((&route, queue)) = next else { return };
        let Some((_, oldest)) = queue.samples.pop_front() else {
            self.unread.remove(&route);
            return;
        };
        queue.bytes = queue.bytes.saturating_sub(oldest.offer.len);
        if self.evict(&oldest) {
            self.count_drop(route);
        }
    }

    fn evict(&self, Candidate { offers, entry, offer }: &Candidate) -> bool {
        let registry = self.registry;
        offers.evict(registry.dir(), *entry, offer, registry.shortage().evictor(), |id| {
            registry.hazard_scan().hazard_held_by_any(id)
        })
    }

    /// Counts the drop at the sender, where `shoal why` sees it at once. The readers count their losses when they take.
    fn count_drop(&self, route: Route) {
        let sender = SlotId::of_word(route.sender).filter(|slot| self.registry.graph().slot_state(*slot).is_some());
        if let Some(state) = sender.and_then(|slot| self.registry.graph().writer(slot.index)) {
            state.count_drop();
        }
    }
}
