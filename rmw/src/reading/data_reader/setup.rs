//! The part of a data reader that threads use without its lock: what is fixed when it joins, and a few flags.

use std::sync::{Arc, OnceLock};

use shoal_registry::{Durability, HotCell, HotQos, Kind, KnownCell, Qos, Registry, Reliability, SlotId, TopicHash};
use shoal_shm::lock::ForkSafe;
use shoal_shm::ring;
use shoal_shm::sync::{AtomicBool, CachedFlags, Ordering};
use shoal_shm::unread::Watermarks;

use crate::domain::callbacks::interface::ArrivalTotal;
use crate::domain::context::Context;
use crate::domain::losses::{LossCause, Losses};
use crate::domain::matching::{Channel, kept};
use crate::domain::read_ahead::subscriber::Subscriber;
use crate::values::clock::mono_ns;
use crate::values::options::Start;

pub(crate) struct ReaderSetup {
    pub(crate) context: Arc<Context>,
    pub(crate) slot: SlotId,
    pub(crate) channel: Channel,
    /// The kind of endpoint that the reader reads from: publishers or clients.
    pub(crate) writer_kind: Kind,
    pub(crate) qos: Qos,
    /// Which earlier samples the reader gets: none, the latched ones, or all that the data writers still have.
    pub(crate) start: Start,
    /// How many unread samples the reader keeps, of all data writers together.
    pub(crate) depth: u32,
    /// How many unread samples the reader keeps of each data writer.
    pub(crate) depth_per_writer: u32,
    /// The reader gets the history of each key from a publisher with keys.
    pub(crate) has_key_history: bool,
    /// The reader applies the lifespan of its own QoS profile.
    pub(crate) applies_lifespan: bool,
    pub(crate) ignore_local: bool,
    pub(crate) tap: TapScope,
    /// Losses are not logged, because the reader's user (a tool) reports them itself.
    pub(crate) hides_losses: bool,
    /// Samples that the depth replaces are logged as a warning.
    pub(crate) expects_all: bool,
    /// When the reader joined, in ns of CLOCK_MONOTONIC.
    pub(crate) joined_at: u64,
    /// How many contexts had left the domain when the reader last dropped its mappings of their memory.
    pub(crate) departures: CachedFlags,
    /// The reader records the events of streams, such as their ends.
    pub(crate) watches_streams: AtomicBool,
    /// The user has requested these events. Without this flag, only the configuration file has.
    pub(crate) user_asks_for_streams: AtomicBool,
    /// The user claims items of work queues instead of taking samples.
    pub(crate) shares_work: AtomicBool,
    /// The reader lacked memory for the table that tells data writers how far it has read, or a file descriptor for a
    /// journal. Nothing wakes the reader when that shortage ends, so it polls.
    pub(crate) must_retry: AtomicBool,
    /// Dropping the reader must not free its registry slot. The context frees the slot later, because the responses of
    /// a service may have to outlive the service.
    pub(crate) is_retired: AtomicBool,
    /// The samples that were counted for the user's callback.
    pub(crate) arrived: ArrivalTotal,
    pub(crate) unread: Arc<UnreadSamples>,
    pub(crate) losses: Arc<Losses>,
    /// Exists from the first take of a long message on.
    pub(crate) read_ahead: OnceLock<Arc<Subscriber>>,
}

/// How the subscription of a tap differs from others in the publishers that it reads.
#[derive(Clone, Default)]
pub struct TapScope {
    /// Publishers that were created at this time or later are read from their first sample, even if they have ended. In
    /// ns of CLOCK_MONOTONIC.
    pub since: Option<u64>,
    /// The QoS profiles of the tap's earlier subscriptions. This one ignores the publishers that match any of those.
    pub earlier: Vec<Qos>,
}

impl ReaderSetup {
    /// The settings of a subscription that has no options beyond its QoS profile.
    pub(crate) fn new(context: &Arc<Context>, slot: SlotId, channel: Channel, qos: Qos) -> Self {
        let depth = kept(qos.history, qos.depth);
        Self {
            context: context.clone(),
            slot,
            channel,
            writer_kind: Kind::Publisher,
            qos,
            start: Start::of(&qos),
            depth,
            depth_per_writer: depth,
            has_key_history: true,
            applies_lifespan: true,
            ignore_local: false,
            tap: TapScope::default(),
            hides_losses: false,
            expects_all: false,
            joined_at: mono_ns(),
            departures: CachedFlags::default(),
            watches_streams: AtomicBool::new(false),
            user_asks_for_streams: AtomicBool::new(false),
            shares_work: AtomicBool::new(false),
            must_retry: AtomicBool::new(false),
            is_retired: AtomicBool::new(false),
            arrived: ArrivalTotal::default(),
            unread: Arc::new(UnreadSamples::new(channel.topic)),
            losses: Losses::new(context.registry(), slot, context.loss_log()),
            read_ahead: OnceLock::new(),
        }
    }

    pub(super) fn is_subscription(&self) -> bool {
        self.writer_kind == Kind::Publisher
    }

    /// Whether the data writers can see that the reader's context was shut down. They do before the context says so.
    #[cold]
    pub(super) fn has_shut_down(&self) -> bool {
        let graph = self.context.registry().graph();
        graph.hot(self.slot.index).is_some_and(|reader| graph.has_shut_down(reader))
    }

    #[cold]
    pub(super) fn report_loss(&self, count: u64, cause: LossCause) {
        let is_tolerated = cause == LossCause::OnTheWay && self.qos.reliability == Reliability::BestEffort;
        self.losses.add(self.context.registry(), count, cause, !is_tolerated && !self.hides_losses);
    }

    pub(super) fn watches_streams(&self) -> bool {
        self.watches_streams.load(Ordering::Relaxed)
    }

    pub(super) fn set_must_retry(&self, must_retry: bool) {
        if must_retry {
            self.context.set_reason_to_poll(&self.must_retry);
        } else {
            self.must_retry.store(false, Ordering::Relaxed);
        }
    }

    /// A counter that is incremented whenever a data writer of the topic appears, changes or leaves.
    pub(super) fn writers_generation(&self) -> u64 {
        self.context.registry().graph().writers_generation(self.channel.topic)
    }

    /// Whether both the reader and a data writer with this QoS profile are latched.
    fn wants_history(&self, offered: HotQos) -> bool {
        self.start == Start::Latched && offered.durability() == Durability::TransientLocal
    }

    /// Whether the reader starts at the first sample of a data writer that it joins, to find the history of each key.
    /// The caller has loaded the data writer's head.
    pub(super) fn wants_key_history(&self, writer: &HotCell) -> bool {
        let offered = writer.qos();
        self.wants_history(offered) && self.has_key_history && offered.is_keyed() && !offered.is_journaled()
    }

    /// The last sample that the reader skips if it joins a data writer whose newest sample is `head`. The reader gets
    /// at most `window` samples of history.
    pub(super) fn start_at(&self, offered: HotQos, head: u64, window: u64) -> u64 {
        let retained = match (self.start, offered.durability()) {
            (Start::Oldest, _) => head,
            (Start::Latched, Durability::TransientLocal) => kept(offered.history(), offered.depth()).into(),
            _ => 0,
        };
        head - window.min(retained).min(head)
    }

    /// Like [`start_at`](Self::start_at), for a reader that has joined the data writer before.
    ///
    /// DDS does not announce a writer's depth, so its proxy has depth 0, and repeats the history only for a new reader.
    /// A rejoining reader instead gets what the proxy still has, up to the reader's own depth.
    pub(super) fn restart_at(&self, offered: HotQos, head: u64, window: u64) -> u64 {
        if self.has_unknown_history(offered) {
            return head.saturating_sub(window.min(self.depth.into()));
        }
        self.start_at(offered, head, window)
    }

    /// Whether the reader wants the history of a writer that has no depth, such as the proxy of a DDS writer.
    pub(super) fn has_unknown_history(&self, offered: HotQos) -> bool {
        self.wants_history(offered) && kept(offered.history(), offered.depth()) == 0
    }
}

/// The watermarks that a reader shares with waits, which find unread samples without the reader's lock. A wait may keep
/// them after the reader and its context have ended.
#[repr(C)]
pub(crate) struct UnreadSamples {
    topic: TopicHash,
    pub(super) watermarks: Watermarks,
}

impl UnreadSamples {
    fn new(topic: TopicHash) -> Self {
        Self { topic, watermarks: Watermarks::default() }
    }

    /// Call this when the reader is dropped. If a wait's cache still has the watermarks, they are parked in a global
    /// list for a later call to free. The cache must not free them, because it may belong to a real-time thread.
    pub(super) fn end(self: &Arc<Self>) {
        static ENDED: ForkSafe<Vec<Arc<UnreadSamples>>> = ForkSafe::new(Vec::new());
        self.watermarks.hide();
        if Arc::strong_count(self) > 1 {
            let mut ended = ENDED.lock();
            ended.retain(|other| Arc::strong_count(other) > 1);
            ended.push(self.clone());
        }
    }

    /// Whether a take would surely find a sample of the marked `classes`. If false, the caller checks under the lock.
    #[inline(always)]
    pub(crate) fn surely_exist(&self, registry: &Registry, classes: u64) -> bool {
        let head = |slot| ring::newest(registry.slot_words().cell(KnownCell::new(slot)).head());
        self.watermarks.has_sample(classes, registry.graph().writers_generation(self.topic), head)
    }
}
