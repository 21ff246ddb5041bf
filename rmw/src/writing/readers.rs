//! The readers that match a data writer: how many samples each reader needs, how far it has read, and how it is woken.
//!
//! A data writer need not map a reader's memory to send to it: the registry has the [marks](shoal_shm::unread), the
//! sleep flags and the hazards. Only acknowledgements are in the reader's own memory ([`shoal_shm::credit`]). A reader
//! is *drained* if it has no mark for the data writer's class, and so has read everything.
//!
//! `reader` builds the entry of each matched reader. Before a send, `decide_wanted` and `wanted` compute how many
//! samples have to stay. After the commit, `notify` marks and wakes the readers.

use shoal_registry::{
    Durability, Found, HotCell, HotQos, KEEP_ALL_DEPTH, Kind, KnownCell, Qos, Rank, ReaderFacts, Registry, Reliability,
    SlotId, SlotState, WriterFacts, gid, retention,
};
use shoal_shm::crash_point;
use shoal_shm::credit::read_by;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::ring::Writer;
use shoal_shm::unread::{self, Recheck};

use crate::domain::callbacks::on_send::doorbells_to_ring;
use crate::domain::context::Context;
use crate::domain::matching::{Channel, FLAG_IGNORE_LOCAL, are_both_remote, is_lossless, kept, requested_is_met};
use crate::domain::memory::peer_mappings::PeerViews;
use crate::domain::wakeup::unread_marks::{arrived_key, class_bit, is_drained, released_key};
use crate::values::lists::reserve_spare;
use crate::values::messages::AudienceMember;
use crate::writing::claim::{Claim, ExpectedReaders, Identity};

/// A data writer as its readers see it.
pub(crate) struct WriterInfo {
    pub(crate) slot: SlotId,
    pub(crate) channel: Channel,
    pub(crate) qos: Qos,
    /// The kind of endpoint that reads the data writer: subscriptions or services.
    pub(crate) readers: Kind,
    /// It is a remote or forwarded publisher, and so may [relay](crate::values::messages::Outgoing::relayed) messages.
    pub(crate) relays: bool,
}

impl WriterInfo {
    /// This data writer's bit in the marks of its readers.
    pub(crate) fn bit(&self) -> u64 {
        class_bit(self.slot)
    }

    /// Whether the data writer is reliable and KEEP_ALL. A reader with the same QoS then gets every sample.
    pub(crate) fn is_lossless(&self) -> bool {
        is_lossless(&self.qos)
    }
}

pub(crate) struct MatchedReader {
    pub(crate) slot: SlotId,
    cell: KnownCell,
    /// How many samples the ring keeps while the reader has unread ones, including the next sample.
    wanted: u32,
    /// How many samples a lossless remote reader has not confirmed, including the next one. Its marks cannot show that,
    /// because some samples of a stream are always in transit. `u64::MAX` for other readers.
    unconfirmed: u64,
    /// The index of the reader's context in the context table. `context_id` is that context's random ID.
    context: u16,
    pub(crate) context_id: u64,
    /// The reader has finished joining, so it gets every sample that is sent from now on.
    pub(crate) joined: bool,
    /// The last sample that was committed before the data writer found this reader.
    found_after: u64,
    pub(crate) reliable: bool,
    /// The depth that the reader announces in the registry.
    depth: u32,
    /// The inputs of [`retention`]. With a filter, `unread` is the count at the last send; otherwise it is the most
    /// that any ring keeps.
    facts: ReaderFacts,
    /// What the reader wants beyond its depth. It begins after the last sample that the reader reports as arrived.
    claim: Option<Claim>,
    /// The reader wants the publisher to wait instead of leaving it more than `depth` unread samples.
    waited_for: bool,
    /// Both the reader and the data writer are reliable and KEEP_ALL, so the reader must not miss a sample.
    pub(crate) lossless: bool,
    /// For a reliable subscription on another computer: its site, which stays the same when the
    /// process that represents it here restarts.
    remote: Option<u64>,
    /// The reader joined after this sample, so it needs no earlier sample even if it has not acknowledged any. Unlike
    /// `found_after`, this is 0 for a reader that gets history.
    start: u64,
    /// The reader is a late joiner that may not have read the history in the data writer's key table yet.
    needs_key_history: bool,
    /// The reader had read up to this sample when it was asked for acknowledgements. This is used while the reader has
    /// no table of acknowledgements. It is 0 if unknown, also after each scan.
    pub(crate) known: u64,
    /// The mappings of the reader's memory, which contains its table of acknowledgements.
    pub(crate) views: PeerViews,
    /// The current scan has found the reader.
    is_found: bool,
}

impl MatchedReader {
    /// Whether the reader's marks are reliable: it has joined, or a commit up to sample `head` has marked it. A passive
    /// subscription never counts as joined.
    fn has_reliable_marks(&self, head: u64) -> bool {
        self.joined || self.found_after < head
    }

    /// Whether the reader is reliable and KEEP_ALL, whatever the data writer is.
    pub(crate) fn keeps_all(&self) -> bool {
        self.facts.is_lossless
    }

    /// The last sample that the reader's user has consumed. `None`: the reader is gone. A reader that has acknowledged
    /// nothing needs all samples since it joined.
    pub(crate) fn done(&mut self, context: &Context, info: &WriterInfo) -> Option<u64> {
        self.acknowledged(context, info.slot.word())
    }

    /// Like [`done`](Self::done), but includes the samples that the reader's filter has rejected or copied.
    pub(crate) fn released(&mut self, context: &Context, info: &WriterInfo) -> Option<u64> {
        self.acknowledged(context, released_key(info.slot, context.registry().slot_words().cell(self.cell)))
    }

    /// The sample number under `key` in the reader's table of acknowledgements, but at least `start`. The key names the
    /// data writer, and which kind of progress is meant. `None`: the reader is gone.
    fn acknowledged(&mut self, context: &Context, key: u64) -> Option<u64> {
        let registry = context.registry();
        let table = registry.graph().reader(self.slot.index)?.ack_table();
        let reported = read_by(&self.views.memory(context.peers()), table, key);
        registry.graph().slot_state(self.slot).map(|_| reported.unwrap_or(0).max(self.start))
    }

    /// Updates `unconfirmed` for a remote reader. It may need samples from before `start`, and it reports a number beyond
    /// the `head` while it has forgotten the data writer, which it may still take back. Both count as no progress.
    fn count_unconfirmed(&mut self, context: &Context, info: &WriterInfo, head: u64) {
        let Some(state) = context.registry().graph().reader(self.slot.index) else { return };
        let memory = self.views.memory(context.peers());
        let reported = |key| read_by(&memory, state.ack_table(), key).filter(|last| *last <= head).unwrap_or(0);
        self.unconfirmed = head + 1 - reported(info.slot.word()).min(reported(arrived_key(info.slot)));
    }

    /// How many samples the reader claims, including the next one of `size` bytes.
    #[cold]
    fn claimed(&mut self, context: &Context, info: &WriterInfo, ring: &Writer, size: usize, share: u64) -> u32 {
        let Some((claim, state)) = self.claim.zip(context.registry().graph().reader(self.slot.index)) else { return 0 };
        let table = state.ack_table();
        let arrived = read_by(&self.views.memory(context.peers()), table, arrived_key(info.slot)).unwrap_or(0);
        // A remote subscription may be older than its local relay, so it may need samples from before `start`.
        let start = if self.remote.is_some() { 0 } else { self.start };
        claim.starting_at(arrived.max(start).saturating_add(1)).samples(ring, size, share)
    }
}

/// The matched data readers of one data writer, as of one value of its topic's generation.
#[derive(Default)]
pub(crate) struct Readers {
    generation: Option<u64>,
    list: Vec<MatchedReader>,
    deepest: u32,
    /// Readers for which the publisher has waited until its time-out, and which have not caught up since.
    given_up: Vec<SlotId>,
    /// What every reliable KEEP_ALL reader had read when the data writer last checked their acknowledgements.
    known_acknowledged: u64,
    /// The last sample after whose commit the data writer checked for new readers.
    checked_after: u64,
    expected: ExpectedReaders,
    /// The claim of each remote reader. It is computed only once, so that a temporary shortage does not lower it.
    in_transit: Option<Claim>,
    /// How many extra samples to keep, because a bridge sends duplicates that do not count against a reader's depth.
    pub(super) copies: u32,
    /// The chunks that the publisher's own user reads after sending them, as pairs of the loan's number and the chunk's
    /// id.
    pub(super) read_by_user: Vec<(u64, u64)>,
}

impl Readers {
    /// Scans the registry again if the readers of the topic have changed since the last scan.
    #[inline(always)]
    pub(crate) fn refresh_if_changed(&mut self, registry: &Registry, info: &WriterInfo) {
        // The generation is read first, so that the next call sees a change that happens during the scan.
        let now = registry.graph().readers_generation(info.channel.topic);
        self.refresh(registry, info, now);
    }

    /// After the commit of sample `head`: finds the readers that the sample must reach. A reader that registers later
    /// finds the new head itself.
    #[inline(always)]
    pub(crate) fn refresh_after_commit(&mut self, registry: &Registry, info: &WriterInfo, head: u64) {
        let now = registry.graph().readers_after_commit(info.channel.topic);
        self.refresh(registry, info, now);
        self.checked_after = head;
    }

    /// Marks and wakes all matched readers. Call this after committing sample `head`, and after ending a session or the
    /// whole stream of samples at `head`.
    #[inline(always)]
    pub(crate) fn notify(&mut self, registry: &Registry, info: &WriterInfo, head: u64) {
        self.refresh_after_commit(registry, info, head);
        self.announce(registry, info.bit());
    }

    #[inline(always)]
    fn refresh(&mut self, registry: &Registry, info: &WriterInfo, now: u64) {
        if self.generation != Some(now) {
            // At generation 0 the topic never had a reader, so the lists need no memory yet.
            if now != 0 || self.generation.is_some() {
                self.refresh_slow(registry, info);
            }
            self.generation = Some(now);
        }
    }

    #[cold]
    fn refresh_slow(&mut self, registry: &Registry, info: &WriterInfo) {
        let (known, capacity) = (self.list.len(), self.list.capacity());
        self.list.sort_unstable_by_key(|reader| reader.slot.index);
        for reader in &mut self.list {
            reader.is_found = false;
        }
        let Channel { topic, match_key } = info.channel;
        registry.for_each_peer(info.readers, topic, match_key, |found| {
            if !is_matched(registry, info, &found) {
                return;
            }
            let at = self.list[..known].binary_search_by_key(&found.slot.index, |reader| reader.slot.index);
            let at = at.ok().filter(|at| self.list[*at].slot == found.slot);
            let reader = self.reader(registry, info, &found, at);
            match at {
                Some(at) => self.list[at] = reader,
                None => self.list.push(reader),
            }
        });
        self.expect_successors(registry);
        self.list.retain(|reader| reader.is_found);
        self.list.sort_unstable_by_key(|reader| reader.context);
        self.deepest = self.list.iter().map(|reader| reader.depth).max().unwrap_or(0);
        self.known_acknowledged = 0;
        self.given_up.retain(|slot| self.list.iter().any(|reader| reader.slot == *slot));
        self.review_expected();
        reserve_spare(&mut self.list, capacity);
    }

    /// The entry of a matched reader. A reader that is in the list already, at `known`, keeps its start and its mappings.
    fn reader(
        &mut self,
        registry: &Registry,
        info: &WriterInfo,
        found: &Found<'_>,
        known: Option<usize>,
    ) -> MatchedReader {
        let (requested, context_id) = (found.hot.qos().towards(info.is_lossless()), found.hot.ctx_id());
        let is_latched = [info.qos.durability, requested.durability()] == [Durability::TransientLocal; 2];
        let mut needs_key_history = is_latched && self.checked_after > 0 && !requested.is_remote();
        let mut found_after = self.checked_after;
        let (start, views) = match known.map(|at| &mut self.list[at]) {
            Some(known) => {
                needs_key_history = known.needs_key_history;
                found_after = known.found_after;
                (known.start, std::mem::take(&mut known.views))
            }
            _ if is_latched => (0, PeerViews::new(context_id)),
            // The check after the commit of sample `checked_after` did not find the reader. The reader therefore joined
            // after that commit, and starts there or later.
            _ => (self.checked_after, PeerViews::new(context_id)),
        };
        let reliable = requested.reliability() == Reliability::Reliable;
        let is_remote = reliable && requested.is_remote() && info.readers == Kind::Subscription;
        let facts = ReaderFacts::of(requested, KEEP_ALL_DEPTH.into());
        let own_qos = requested.has_filter().then(|| registry.graph().qos_of(found.slot)).flatten();
        let lossless = info.is_lossless() && facts.is_lossless;
        // A reader with a filter claims the samples that it has not filtered, and a remote one those in transit.
        let unfiltered = own_qos.map(|qos| if lossless { KEEP_ALL_DEPTH } else { kept(qos.history, qos.depth) });
        let in_transit = is_remote.then(|| *self.in_transit.get_or_insert_with(|| Claim::in_transit(registry.dir())));
        let claim = unfiltered.map(Claim::unfiltered).into_iter().chain(in_transit).reduce(Claim::and);
        MatchedReader {
            slot: found.slot,
            cell: KnownCell::new(found.slot.index),
            wanted: 0,
            unconfirmed: u64::MAX,
            context: found.hot.owner().0,
            context_id,
            joined: found.has_joined(),
            found_after,
            reliable,
            depth: kept(requested.history(), requested.depth()).max(1),
            facts,
            claim,
            waited_for: requested.is_waited_for(),
            lossless,
            remote: is_remote.then(|| registry.graph().site_of(found.slot)).flatten(),
            start,
            needs_key_history,
            known: 0,
            views,
            is_found: true,
        }
    }

    /// Keeps the claims of remote readers whose bridge process has died, because a bridge is usually restarted.
    fn expect_successors(&mut self, registry: &Registry) {
        for before in self.list.iter().filter(|reader| !reader.is_found) {
            let Some((site, claim)) = before.remote.zip(before.claim) else { continue };
            let stays = self.list.iter().any(|now| now.is_found && now.remote == before.remote);
            if !stays && !registry.context_runs(before.context, before.context_id) {
                self.expected.add(Identity::Remote(site), claim);
            }
        }
    }

    /// Keeps the first samples until the running followers have subscribed. Call this after entering the graph.
    pub(crate) fn expect_followers(&mut self, registry: &Registry, info: &WriterInfo, topic: &str) {
        for context in registry.followers().announce(info.slot, topic) {
            self.expected.add(Identity::Follower(context), Claim::FIRST_SAMPLES);
        }
    }

    fn review_expected(&mut self) {
        self.expected.review(|identity| match identity {
            Identity::Follower(id) => {
                self.list.iter().any(|it| it.context_id == id && it.has_reliable_marks(self.checked_after))
            }
            Identity::Remote(site) => self.list.iter().any(|it| it.remote == Some(site)),
        });
    }

    /// Whether samples are kept for a reader that has yet to join.
    pub(crate) fn expects_more(&self) -> bool {
        !self.expected.is_empty()
    }

    /// Enters into `facts` how many samples the expected and the remote readers claim, including the next one of `size`
    /// bytes. They stay regardless of the marks.
    pub(crate) fn count_backlog(
        &mut self,
        facts: &mut WriterFacts,
        context: &Context,
        info: &WriterInfo,
        ring: &Writer,
        size: usize,
        share: u64,
    ) {
        self.review_expected();
        let (first_samples, mut in_transit) = self.expected.samples(ring, size, share);
        for reader in self.list.iter_mut().filter(|reader| reader.remote.is_some()) {
            in_transit = in_transit.max(reader.claimed(context, info, ring, size, share));
            if reader.lossless {
                reader.count_unconfirmed(context, info, ring.head());
            }
        }
        facts.awaits_bridge = in_transit > 0;
        facts.awaits_follower = first_samples > 0;
        facts.backlog = in_transit.max(first_samples).into();
    }

    /// Whether the samples up to `target` have arrived on the computers of all reliable remote readers. Those readers
    /// report replaced samples as arrived too, so this waits for the `head`, which nothing has replaced.
    pub(crate) fn have_arrived(&mut self, context: &Context, info: &WriterInfo, target: u64, head: u64) -> bool {
        let mut remote = self.list.iter_mut().filter(|reader| reader.joined && reader.remote.is_some());
        remote.all(|reader| {
            let has_taken = reader.acknowledged(context, info.slot.word()).is_none_or(|last| last >= target);
            has_taken || reader.acknowledged(context, arrived_key(info.slot)).is_none_or(|last| last >= head)
        })
    }

    /// Makes the readers that have not read everything up to `head` poll again, and wakes them. The caller keeps the
    /// data writer from committing meanwhile.
    pub(crate) fn request_recheck(&mut self, registry: &Registry, bit: u64, head: u64) {
        for reader in &mut self.list {
            let hot = registry.slot_words().cell(reader.cell);
            match unread::request_recheck(hot.pending(), hot.draining(), bit) {
                Recheck::HasReadAll => reader.known = head,
                Recheck::Marked => {
                    registry.graph().set_ready(reader.slot, hot);
                    registry.waker().wake(reader.context);
                }
                Recheck::WasMarked => {}
            }
        }
    }

    /// The readers of a publisher whose class is `bit`.
    pub(crate) fn members(&self, registry: &Registry, bit: u64) -> Vec<AudienceMember> {
        let member = |reader: &MatchedReader| {
            let hot = registry.graph().hot(reader.slot.index)?;
            let wants_all = reader.lossless || reader.waited_for || reader.depth >= KEEP_ALL_DEPTH;
            Some(AudienceMember {
                gid: gid(reader.context_id, Kind::Subscription, hot.owner().1),
                depth: (!wants_all).then_some(reader.depth),
                has_unread: !is_drained(hot, bit),
            })
        };
        self.list.iter().filter_map(member).collect()
    }

    /// The readers that have read all samples of the class `bit`, sorted by context.
    pub(super) fn drained<'a>(
        &'a self,
        registry: &'a Registry,
        bit: u64,
    ) -> impl Iterator<Item = (SlotId, &'a HotCell)> {
        let cells = self.list.iter().map(|reader| (reader.slot, registry.slot_words().cell(reader.cell)));
        cells.filter(move |(_, cell)| is_drained(cell, bit))
    }

    pub(crate) fn list_mut(&mut self) -> &mut [MatchedReader] {
        &mut self.list
    }

    /// The largest depth of a matched reader, or 0 if there is no reader.
    pub(crate) fn deepest(&self) -> u32 {
        self.deepest
    }

    /// The largest depth (at least 1) among the readers that are not expendable. `None`: no reader is expendable.
    pub(crate) fn non_expendable_depth(&self) -> Option<usize> {
        self.list.iter().find(|reader| reader.facts.rank == Rank::Expendable)?;
        let others = self.list.iter().filter(|reader| reader.facts.rank != Rank::Expendable);
        Some(others.map(|reader| reader.facts.depth as usize).max().unwrap_or(1))
    }

    /// A sample up to which every reliable KEEP_ALL reader has read. The readers' tables are read only if the last
    /// result was below `enough`.
    pub(crate) fn min_acknowledged(&mut self, context: &Context, info: &WriterInfo, enough: u64) -> u64 {
        if self.known_acknowledged < enough {
            let lossless = self.list.iter_mut().filter(|reader| reader.lossless);
            self.known_acknowledged =
                lossless.filter_map(|reader| reader.released(context, info)).min().unwrap_or(u64::MAX);
        }
        self.known_acknowledged
    }

    /// The readers that may not miss a sample.
    pub(crate) fn lossless(&self) -> impl Iterator<Item = &MatchedReader> {
        self.list.iter().filter(|reader| reader.lossless)
    }

    /// The generation of the list. `None` while a reader is still joining, and may need history that no mark shows yet.
    pub(crate) fn generation_if_joined(&self) -> Option<u64> {
        self.generation.filter(|_| self.list.iter().all(|reader| reader.has_reliable_marks(self.checked_after)))
    }

    pub(crate) fn any_lossy(&self) -> bool {
        self.list.iter().any(|reader| !reader.lossless)
    }

    pub(crate) fn known_acknowledged(&self) -> u64 {
        self.known_acknowledged
    }

    /// Checks the readers that want the publisher to wait. Returns the lowest sequence number that one of them has to
    /// reach to have room for sample `head` + 1, or `None` if all have room. A reader that the publisher has stopped
    /// waiting for counts again once it has room.
    pub(crate) fn awaited_sequence(&mut self, context: &Context, info: &WriterInfo, head: u64) -> Option<u64> {
        let registry = context.registry();
        let mut wanted = None;
        for reader in self.list.iter_mut().filter(|reader| reader.waited_for) {
            let cell = registry.slot_words().cell(reader.cell);
            let floor = (head + 1).saturating_sub(reader.depth.into());
            let has_room = floor == 0
                || is_drained(cell, info.bit())
                || reader.done(context, info).is_none_or(|done| done >= floor);
            if has_room {
                self.given_up.retain(|slot| *slot != reader.slot);
            } else if !self.given_up.contains(&reader.slot) {
                wanted = Some(wanted.map_or(floor, |wanted: u64| wanted.min(floor)));
            }
        }
        wanted
    }

    /// Waits no longer for the readers that are behind now. Such a reader is disconnected from the publisher at its
    /// next take or wait.
    pub(crate) fn give_up(&mut self, context: &Context, info: &WriterInfo, head: u64) {
        self.given_up = self.list.iter().filter(|reader| reader.waited_for).map(|reader| reader.slot).collect();
        // This call removes the readers that have room from `given_up`.
        self.awaited_sequence(context, info, head);
    }

    pub(crate) fn any_waited_for(&self) -> bool {
        self.list.iter().any(|reader| reader.waited_for)
    }

    pub(crate) fn any_with(&self, registry: &Registry, has_property: fn(HotQos) -> bool) -> bool {
        self.list.iter().any(|reader| has_property(registry.slot_words().cell(reader.cell).qos()))
    }

    /// Records how many samples the readers with a filter have not filtered, including the next one of `size` bytes.
    pub(crate) fn count_unfiltered(
        &mut self,
        context: &Context,
        info: &WriterInfo,
        ring: &Writer,
        size: usize,
        share: u64,
    ) {
        let words = context.registry().slot_words();
        for reader in self.list.iter_mut().filter(|reader| reader.claim.is_some()) {
            let cell = words.cell(reader.cell);
            if cell.qos().has_filter() && !is_drained(cell, info.bit()) {
                reader.facts.unread = reader.claimed(context, info, ring, size, share).into();
            }
        }
    }

    /// Decides how many samples each reader wants, up to `limit`.
    pub(crate) fn decide_wanted(&mut self, facts: &WriterFacts, limit: u32) {
        for reader in &mut self.list {
            let unread = reader.facts.unread.min(reader.unconfirmed);
            let wanted = retention(facts, &ReaderFacts { unread, ..reader.facts }).wanted();
            let wanted = wanted.saturating_add(self.copies.into());
            reader.wanted = wanted.min(limit.into()).max(1) as u32;
        }
    }

    /// The generation of the list, if what the readers want cannot change until the list does.
    pub(crate) fn generation_if_steady(&self) -> Option<u64> {
        let varies = |reader: &MatchedReader| reader.waited_for || reader.claim.is_some();
        self.generation.filter(|_| !self.expects_more() && !self.list.iter().any(varies))
    }

    /// How many samples the ring keeps for the readers that have unread samples, including the next one. 0: all readers
    /// have read everything.
    #[inline(always)]
    pub(crate) fn wanted(&self, registry: &Registry, bit: u64) -> u32 {
        let mut wanted = 0;
        for reader in &self.list {
            if reader.wanted > wanted && !is_drained(registry.slot_words().cell(reader.cell), bit) {
                wanted = reader.wanted;
            }
        }
        wanted
    }

    /// The largest depth of a reader that has unread samples of this data writer's class. 0: there is no such reader.
    pub(crate) fn deepest_unread(&self, registry: &Registry, bit: u64) -> u32 {
        let has_unread = |reader: &&MatchedReader| !is_drained(registry.slot_words().cell(reader.cell), bit);
        self.list.iter().filter(has_unread).map(|reader| reader.depth).max().unwrap_or(0)
    }

    /// The rank of the ring's oldest sample, by the rule that another process uses to evict it. `None`: neither a
    /// reader nor the history needs that sample.
    pub(super) fn rank_of_oldest(
        &self,
        registry: &Registry,
        bit: u64,
        ring: &Writer,
        writer: &WriterFacts,
        file_system_bytes: u64,
    ) -> Option<Rank> {
        let newer = (ring.kept() as u64).checked_sub(1)?;
        let sent_at = ring.sent_at(ring.head() - newer)?;
        let sample_bytes = ring.chunks().next().flatten().map_or(0, |block| block.len);
        let mut kept = retention(writer, &ReaderFacts::default());
        for reader in &self.list {
            let has_not_read = !is_drained(registry.slot_words().cell(reader.cell), bit)
                && registry.graph().reader(reader.slot.index).is_some_and(|state| state.newest() < sent_at);
            if has_not_read {
                let facts = reader.facts.in_shortage(reader.depth, sample_bytes, file_system_bytes);
                kept = kept.and(retention(writer, &facts));
            }
        }
        kept.rank_of(newer)
    }

    /// Like [`deepest_unread`](Self::deepest_unread), for the readers that need the key table. A reader that wants
    /// every sample reads the ring instead. It needs the table (for rare keys) only until it first catches up.
    pub(crate) fn deepest_unread_by_key(&mut self, registry: &Registry, bit: u64) -> u32 {
        let mut deepest = 0;
        for reader in &mut self.list {
            if is_drained(registry.slot_words().cell(reader.cell), bit) {
                reader.needs_key_history = false;
            } else if reader.depth < KEEP_ALL_DEPTH || reader.needs_key_history {
                let unread = reader.facts.unread.min(reader.facts.depth.into());
                deepest = deepest.max(reader.depth).max(unread as u32);
            }
        }
        deepest
    }

    /// Marks the data writer's class as pending with each reader, and wakes the threads that wait for those readers.
    /// For readers of its own context, the sending thread runs the callbacks itself: see
    /// [`CallbackGuard`](crate::domain::callbacks::on_send::CallbackGuard).
    #[inline(always)]
    fn announce(&self, registry: &Registry, bit: u64) {
        let words = registry.slot_words();
        for reader in &self.list {
            unread::mark(words.cell(reader.cell).pending(), bit);
        }
        crash_point!("publish.marked");
        if self.list.len() > 1 {
            self.set_all_ready(registry);
        }
        let waker = registry.waker();
        let mut doorbells = 0;
        for (index, reader) in self.list.iter().enumerate() {
            doorbells |= doorbells_to_ring(registry, waker, reader.slot, words.cell(reader.cell));
            // The list is sorted by context, and each doorbell is rung once.
            if self.list.get(index + 1).is_none_or(|next| next.context != reader.context) {
                waker.wake_mask(reader.context, std::mem::take(&mut doorbells));
            }
        }
    }

    /// Lets all callback threads find the marks before any reader is woken. A woken reader may preempt this thread and
    /// answer, and its answer must not be reported before the sample that has caused it.
    #[inline(never)]
    fn set_all_ready(&self, registry: &Registry) {
        for reader in &self.list {
            let cell = registry.slot_words().cell(reader.cell);
            if cell.doorbells() & DoorbellId::CALLBACKS.name() != 0 {
                registry.graph().set_ready(reader.slot, cell);
            }
        }
    }

    /// Whether this chunk is still being read: by a matched reader, a reader whose context has left, or the publisher's
    /// own user. New readers are found first, because a reader that is not in the list yet may already be reading
    /// history.
    #[inline]
    pub(crate) fn is_held(&mut self, registry: &Registry, info: &WriterInfo, chunk: u64) -> bool {
        self.refresh_if_changed(registry, info);
        let mut checked = None;
        let by_reader = self.list.iter().any(|reader| {
            let again = checked == Some(reader.context);
            checked = Some(reader.context);
            !again && registry.hazard_scan().hazard_held(reader.context, chunk)
        });
        by_reader || self.is_read_by_user(chunk) || registry.hazard_scan().orphan_hazard_held(chunk)
    }

    /// Whether the publisher's own user reads this chunk after sending it.
    pub(crate) fn is_read_by_user(&self, chunk: u64) -> bool {
        self.read_by_user.iter().any(|(_, read)| *read == chunk)
    }
}

/// Whether the data writer's samples reach this reader.
fn is_matched(registry: &Registry, info: &WriterInfo, found: &Found<'_>) -> bool {
    if !matches!(found.state, SlotState::Joining | SlotState::Live) || registry.graph().has_shut_down(found.hot) {
        return false;
    }
    let is_ignored = found.hot.ctx_id() == registry.context_id() && ignores_local(registry, found.slot);
    !is_ignored
        && !are_both_remote(registry, info.slot, found.hot)
        && requested_is_met(registry, &info.qos, found.slot, found.hot)
}

fn ignores_local(registry: &Registry, data_reader: SlotId) -> bool {
    registry.graph().flags_of(data_reader).is_some_and(|flags| flags & FLAG_IGNORE_LOCAL != 0)
}
