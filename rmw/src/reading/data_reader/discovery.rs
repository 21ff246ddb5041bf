//! Finding the data writers of the topic in the registry, and deciding where the reader starts to read each.
//! [`shoal_shm::unread`] explains marks and classes.
//!
//! A `Source` is the reader's state for one data writer. A *tap* is the set of subscriptions with which a tool, such as
//! the recorder, reads all publishers of a topic. A tap reads a publisher that was created after the time `tap.since`
//! from its first sample, even if that publisher has ended.

use std::time::{Duration, Instant};

use shoal_registry::{Durability, Found, KEEP_ALL_DEPTH, Qos, SlotState};
use shoal_shm::ring;

use super::remote_losses::RemoteLosses;
use super::samples::Samples;
use super::setup::ReaderSetup;
use super::sources::{ALL_CLASSES, Source, SourceId, SourceStatus, Sources};
use super::streams::Streams;
use crate::domain::matching::{FLAG_FORWARDED, are_both_remote, kept, offer_is_enough};
use crate::values::options::Start;

/// A reader with at least this many sources may scan only the marked classes, if those are at most [`FEW_CLASSES`].
const MANY_SOURCES: usize = 64;
const FEW_CLASSES: u32 = 16;

/// How long a reader with many sources may overlook new data writers that have not sent anything yet.
const FULL_SCAN_PERIOD: Duration = Duration::from_millis(100);

/// The parts of a reader that a scan of the registry changes.
pub(super) struct Scan<'a> {
    pub(super) sources: &'a mut Sources,
    pub(super) samples: &'a mut Samples,
    pub(super) streams: &'a mut Streams,
    /// When a reader with many sources last scanned all classes.
    pub(super) last_full: &'a mut Option<Instant>,
}

impl Scan<'_> {
    /// The first scan. It decides how many earlier samples (history) the reader gets from each data writer.
    pub(super) fn join(self) {
        let Sources { setup, generation, .. } = &*self.sources;
        let registry = &self.sources.registry;
        debug_assert!(generation.is_none(), "an earlier scan has taken existing data writers for new ones");
        if let Some(dropped) = registry.own(setup.slot).dropped().filter(|_| setup.tap.since.is_none()) {
            // The samples of data writers that have closed before now are no loss for this reader.
            dropped.ignore_closed_by(registry.graph().graph_generation());
        }
        let history = self.sources.window.max_unread();
        self.full(Some(history));
    }

    /// Scans all classes. A data writer that is new now was created after the reader, which gets all its samples.
    pub(super) fn all(self) {
        self.full(None);
    }

    pub(super) fn if_changed(self) {
        if self.has_changed() {
            self.all();
        }
    }

    /// Scans after data writers have marked these classes. While a large system starts, the topic changes all the time.
    /// So a reader with many sources scans only the marked classes, and all classes once per [`FULL_SCAN_PERIOD`].
    #[cold]
    pub(super) fn after_marks(mut self, classes: u64) {
        let is_large = self.sources.len() >= MANY_SOURCES && classes.count_ones() <= FEW_CLASSES;
        let needs_all = self.sources.has_acks() || self.sources.setup.watches_streams();
        let is_due = || self.last_full.is_none_or(|at| at.elapsed() >= FULL_SCAN_PERIOD);
        if !is_large || needs_all || is_due() {
            return self.all();
        }
        let needs_acks = self.classes(classes, None);
        if needs_acks {
            self.all();
        }
    }

    fn has_changed(&self) -> bool {
        self.sources.generation != Some(self.sources.setup.writers_generation())
    }

    #[cold]
    fn full(mut self, history: Option<u64>) {
        // The generation is read first, so that a change during the scan causes another scan.
        self.sources.generation = Some(self.sources.setup.writers_generation());
        if self.classes(ALL_CLASSES, history) {
            self.sources.enable_acks();
        }
        *self.last_full = (self.sources.len() >= MANY_SOURCES).then(Instant::now);
        self.sources.rebuild_acks_if_stale();
    }

    /// Updates the sources of some classes. Returns whether one of their data writers requests acknowledgements.
    #[cold]
    fn classes(&mut self, classes: u64, history: Option<u64>) -> bool {
        let Scan { sources, samples, streams, .. } = self;
        let on_gone = |setup: &ReaderSetup, gone: &[Source], remaining: &[Source]| {
            for source in gone {
                streams.on_source_gone(setup, source);
                samples.journals.on_source_gone(source);
                samples.forget_keys(source);
            }
            let has = |sources: &[Source], context| sources.iter().any(|source| source.context_id == context);
            let is_needed = |context| !has(gone, context) || has(remaining, context);
            samples.views.retain(is_needed);
            samples.loan_views.retain(is_needed);
        };
        let result = sources.scan(classes, |setup, found| new_source(setup, found, history), on_gone);
        sources.has_remote = sources.iter().any(|source| source.is_remote);
        sources.has_lifespan = sources.iter().any(|source| source.lifespan.is_some());
        sources.find_keyed();
        streams.make_room(sources);
        if result.has_journal {
            samples.journals.read_notices(sources);
        }
        result.needs_acks
    }
}

/// The source for a data writer that a scan has found. `history` is `Some` while the reader joins, and limits how many
/// earlier samples the reader gets.
fn new_source(setup: &ReaderSetup, found: &Found<'_>, history: Option<u64>) -> Source {
    let (registry, offered, context_id) = (setup.context.registry(), found.hot.qos(), found.hot.ctx_id());
    // `is_new`: the reader belongs to a tap, and the data writer was created after the tap began.
    let is_new = setup.tap.since.is_some_and(|since| registry.graph().creation_time(found.slot.index) >= since);
    // The reader skips the samples up to `start`, and those up to `join_bound` are history.
    let (start, join_bound) = history.map_or((0, 0), |history| {
        // Claiming the reader's slot has incremented the topic's generation. Before a data writer announces a sample
        // after `head`, it therefore scans again and finds this reader.
        let head = ring::head_after_registering(found.hot.head());
        // A tap reads a publisher that was created after it from the first sample on.
        let start = if is_new { 0 } else { setup.start_at(found.hot.qos(), head, history) };
        (start, head)
    });
    // With the history of each key, the reader starts at sample 0, and skips replaced samples as it takes.
    let has_key_history = history.is_some() && !is_new && setup.wants_key_history(found.hot);
    let start = if has_key_history { 0 } else { start };
    let is_latched = offered.durability() == Durability::TransientLocal;
    // A tap with a short queue reads a new publisher as if it had subscribed first, so its depth counts for each key.
    let is_read_by_key = is_new && is_latched && found.hot.qos().is_keyed() && setup.depth < KEEP_ALL_DEPTH;
    let join_bound = if is_read_by_key { 0 } else { join_bound };

    let mut source = Source::new(SourceId::Writer(found.slot), context_id, start, join_bound);
    source.has_key_history = has_key_history;
    source.expects_history = is_new;
    let (context, endpoint) = found.hot.owner();
    source.context = context;
    source.endpoint = endpoint;
    source.is_remote =
        offered.is_remote() || registry.graph().flags_of(found.slot).is_some_and(|it| it & FLAG_FORWARDED != 0);
    // A late joiner counts only those of a proxy's earlier losses that are missing from the history it would get.
    if let Some(history) = history.filter(|_| source.is_remote && !is_new) {
        let window = if setup.start != Start::Now && is_latched { history } else { 0 };
        let proxy = registry.graph().writer(found.slot.index);
        source.remote_losses = proxy.map(|it| RemoteLosses::at_join(it.proxy_losses(), window)).unwrap_or_default();
    }
    if is_latched {
        source.latched = Some(kept(offered.history(), offered.depth()));
    }

    // History ends with its publisher, and the registry may still list a publisher that was killed a moment ago. So
    // check that the publisher is alive. The journal of a dead publisher becomes a source of its own.
    let has_history = start < join_bound || found.hot.qos().is_journaled();
    let is_dead = || has_history && !registry.context_alive(source.context, context_id);
    let is_closed = !matches!(found.state, SlotState::Joining | SlotState::Live) || !registry.graph().has_owner(found);
    let is_ignored = (setup.ignore_local && context_id == registry.context_id())
    || are_both_remote(registry, setup.slot, found.hot)
    || (history.is_some() && !is_new && (is_closed || is_dead()))
    || !offer_is_enough(registry, found.slot, found.hot, &setup.qos)
    // An earlier subscription of the same tap reads this data writer.
    || setup.tap.earlier.iter().any(|earlier| offer_is_enough(registry, found.slot, found.hot, earlier));
    if is_ignored {
        source.status = SourceStatus::Ignored;
    }

    let qos = offered.has_lifespan().then(|| registry.graph().qos_of(found.slot)).flatten();
    // As on Fast DDS, a subscription may shorten the lifespan.
    let applies = setup.applies_lifespan && setup.is_subscription() && setup.qos.lifespan != Qos::INFINITE;
    let lifespans = qos.map(|qos| qos.lifespan).into_iter().chain(applies.then_some(setup.qos.lifespan));
    source.lifespan = lifespans.filter_map(|ns| u64::try_from(ns).ok()).min();
    // The user gets no events for days that ended before the reader joined. A publisher that ends
    // a day after this count finds the reader in the registry, and marks it.
    source.days_before =
        history.and_then(|_| registry.endings().days_after(found.slot, context_id, 0)).map_or(0, |days| days.count);
    source
}
