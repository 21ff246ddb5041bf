//! Subscriptions. Their features beyond ROS are in `extensions`.

use std::sync::Arc;

use shoal_message::filter::SampleFilter;
use shoal_registry::{ArrayUse, FLAG_PASSIVE, Gid, Kind, Qos, Registry, Reliability, gid};
use shoal_shm::doorbell::DoorbellId;

use crate::domain::callbacks::handle::CallbackHandle;
use crate::domain::callbacks::interface::{Callback, CallbackKind};
use crate::domain::context::Context;
use crate::domain::matching::FLAG_IGNORE_LOCAL;
use crate::entities::endpoint::{EndpointSpec, register_as};
use crate::entities::events::status::EventKind;
use crate::entities::events::{Event, EventCallbacks, Events};
use crate::entities::node::Node;
use crate::reading::data_reader::DataReader;
use crate::reading::data_reader::callbacks::BackgroundFilter;
use crate::reading::data_reader::fate::Fates;
use crate::reading::data_reader::setup::{ReaderSetup, TapScope};
use crate::reading::data_reader::take::Taken;
use crate::reading::loan::{Copier, Holder, Loan, SubscriptionLoans};
use crate::values::error::{Error, Result};
use crate::values::messages::{BufferSink, Loanable, MessageInfo, SharedBytes, Sink, TypeInfo};
use crate::values::options::Start;

/// The options of a subscription beyond its QoS profile.
#[derive(Clone, Debug, Default)]
pub struct SubscriptionOptions {
    /// Take no samples that publishers of the same context sent, neither live ones nor history.
    pub ignore_local_publications: bool,
    /// Take only samples that pass this content filter. The filter also applies to history.
    pub filter: Option<Arc<dyn SampleFilter>>,
    /// The subscription's GID, if the caller has needed it earlier.
    pub reserved: Option<ReservedGid>,
    /// Log a warning when the depth replaces messages. With the largest depth, also count those messages as lost.
    pub expects_all: bool,
}

/// The GID of one subscription that a node will create.
#[derive(Clone, Copy, Debug)]
pub struct ReservedGid {
    gid: Gid,
    endpoint: u32,
}

impl ReservedGid {
    /// Reserves a GID. It needs no release if no subscription uses it.
    pub fn new(node: &Node) -> Self {
        let endpoint = node.context().next_endpoint();
        Self { gid: gid(node.context().registry().context_id(), Kind::Subscription, endpoint), endpoint }
    }

    /// The GID itself.
    pub fn gid(self) -> Gid {
        self.gid
    }
}

/// Receives the samples of one topic.
pub struct Subscription {
    // The callbacks are dropped first: none may use the data reader after the reader has released its slot in the
    // registry.
    on_new: CallbackHandle,
    pub(super) on_stream: CallbackHandle,
    filtering: CallbackHandle,
    on_events: EventCallbacks,
    /// The loans are dropped, and so returned, before the data reader leaves the graph.
    loans: SubscriptionLoans,
    loanable: Loanable,
    data_reader: DataReader,
    gid: Gid,
    events: Arc<Events>,
    // Keeps the node in the graph as long as its subscription exists.
    _node: Arc<Node>,
}

impl Subscription {
    /// Joins a topic. With TRANSIENT_LOCAL, the samples that matching publishers keep can be taken at once, even if the
    /// publishers' processes are stopped.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(
        node: &Arc<Node>,
        topic: &str,
        ty: TypeInfo,
        qos: Qos,
        options: SubscriptionOptions,
    ) -> Result<Arc<Self>> {
        Self::starting(node, topic, ty, qos, options, Start::of(&qos))
    }

    /// Works like [`new`](Self::new), but `start` decides which earlier samples the subscription gets. The durability
    /// of `qos` only decides which publishers match. So a VOLATILE subscription can read latched samples, and is
    /// compatible with every publisher's durability.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn starting(
        node: &Arc<Node>,
        topic: &str,
        ty: TypeInfo,
        qos: Qos,
        options: SubscriptionOptions,
        start: Start,
    ) -> Result<Arc<Self>> {
        Self::join(node, topic, ty, qos, options, start, None)
    }

    /// `tap` is `Some` for a subscription with which a tool, such as the recorder, reads all publishers of a topic. It
    /// ignores the bounds in the configuration file, and leaves it to the tool to report losses.
    pub(crate) fn join(
        node: &Arc<Node>,
        topic: &str,
        ty: TypeInfo,
        mut qos: Qos,
        options: SubscriptionOptions,
        start: Start,
        tap: Option<TapScope>,
    ) -> Result<Arc<Self>> {
        let bounds = if tap.is_some() { None } else { node.context().config().bounds(topic) };
        let hides_losses = tap.is_some();
        let tap = tap.unwrap_or_default();
        let ignore_local = options.ignore_local_publications;
        let mut flags = if ignore_local { FLAG_IGNORE_LOCAL } else { 0 };
        // A lenient subscription matches best-effort publishers although it is reliable. A proxy is never lenient.
        qos.is_lenient &= !node.is_proxy();
        // No other node counts a passive subscription, so it does not enter the graph below.
        if node.is_passive_for(topic) {
            flags |= FLAG_PASSIVE;
            qos.reliability = Reliability::BestEffort;
        }
        let ReservedGid { gid, endpoint } = options.reserved.unwrap_or_else(|| ReservedGid::new(node));
        let spec = EndpointSpec { kind: Kind::Subscription, name: topic, ty: &ty, qos: &qos, flags };
        let registered = register_as(node, endpoint, spec)?;
        let context = node.context();
        let setup = ReaderSetup {
            start,
            ignore_local,
            tap,
            hides_losses,
            expects_all: options.expects_all,
            ..ReaderSetup::new(context, registered.slot, registered.channel, qos)
        };
        let limits = bounds.map(|bounds| bounds.limits(setup.depth)).transpose()?;
        let has_filter = options.filter.is_some();
        let data_reader = DataReader::join(setup, options.filter, limits)?;
        if !node.is_passive_for(topic) {
            context.registry().slots().publish(registered.slot);
        }
        if limits.is_some_and(|limits| limits.sheds) {
            // The user learns from a stream event that the subscription was shed.
            data_reader.record_streams();
        }
        let subscription = Arc::new(Self {
            on_new: CallbackHandle::new(context, registered.slot, CallbackKind::Messages),
            on_stream: CallbackHandle::new(context, registered.slot, CallbackKind::StreamState),
            filtering: CallbackHandle::new(context, registered.slot, CallbackKind::StreamState),
            on_events: EventCallbacks::default(),
            loans: SubscriptionLoans::default(),
            loanable: Loanable::of(&ty),
            gid,
            events: Events::of_subscription(topic, &data_reader),
            data_reader,
            _node: node.clone(),
        });
        if has_filter {
            subscription.filter_in_background(true)?;
        }
        Ok(subscription)
    }

    /// Sets whether the context's callback thread filters each sample when it arrives.
    fn filter_in_background(&self, is_on: bool) -> Result<()> {
        if is_on {
            self.data_reader.warn_of_bounds_with_filter();
        }
        // The callback thread polls only entities that have a callback, so set one that is never called.
        let never_called: Callback = Arc::new(|_| {});
        let callback = is_on.then_some(never_called);
        match self.filtering.set(callback, || Arc::new(BackgroundFilter(self.data_reader.clone()))) {
            Err(Error::ShutDown | Error::Forked) => Ok(()),
            set => set,
        }
    }

    /// Takes the oldest unread sample; `Ok(None)`: there is none.
    ///
    /// # Errors
    /// The error of `sink`, the function that receives the sample. The sample is consumed anyway. A sample that
    /// `sink` cannot deserialize is no error: it counts as lost, and `sink` gets the next one.
    pub fn take(&self, sink: Sink<'_>) -> Result<Option<MessageInfo>> {
        Ok(self.data_reader.take(sink)?.map(|taken| self.info(&taken)))
    }

    /// Works like [`take`](Self::take), for a sink that deserializes. While this subscription's thread waits for the
    /// next long message, it may copy that message's array, and the sink then gets the copy.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn take_decoded(&self, sink: BufferSink<'_>) -> Result<Option<MessageInfo>> {
        Ok(self.data_reader.take_decoded(sink)?.map(|taken| self.info(&taken)))
    }

    /// Works like [`take`](Self::take), but zero-copy: the function `holder` may keep a sample of at least `min_size`
    /// bytes in its publisher's memory for any time. That is possible if the sample has the native byte order and its
    /// own chunk, and if this context does not hold too many samples already.
    ///
    /// # Errors
    /// The holder's own error. The sample is consumed anyway.
    pub fn take_held(&self, min_size: usize, holder: Holder<'_>) -> Result<Option<MessageInfo>> {
        self.registry().keep_payloads();
        Ok(self.data_reader.take_held(Some(min_size), holder)?.map(|taken| self.info(&taken)))
    }

    /// Takes the oldest unread sample as it was sent, and appends it to `out`: the encapsulation header, then the body.
    /// The sample is copied only once. `Ok(None)`: there is none, and `out` is unchanged.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn take_serialized(&self, out: &mut Vec<u8>) -> Result<Option<MessageInfo>> {
        self.take(&mut |sample| {
            sample.append_to(out);
            Ok(())
        })
    }

    /// Reports to tools that inspect the domain whether this subscription takes long arrays of numbers zero-copy or
    /// copies them.
    pub fn set_array_use(&self, used: ArrayUse) {
        self.registry().own(self.data_reader.slot()).set_array_use(used);
    }

    /// Whether the subscription must not be destroyed now, because the user has messages on loan, or another thread is
    /// in a callback of this subscription.
    pub fn is_in_use(&self) -> bool {
        !self.loans.is_empty() || self.on_new.is_called() || self.on_stream.is_called() || self.on_events.are_called()
    }

    /// Takes the oldest unread sample as a loan, zero-copy if possible. The caller allows zero-copy with `in_place`,
    /// which is right only if any bytes are a valid message of the type. The publisher must have written the sample
    /// into a loan, or the sample must be too long for a slot of the ring buffer. Otherwise, or if this context has too
    /// many messages on loan already, `copy` makes a private copy.
    ///
    /// The message may be read until it is given to [`return_loan`](Self::return_loan) or the subscription is gone. The
    /// message never changes in that time, whatever happens to its publisher. The user must not write to it.
    ///
    /// # Errors
    /// The type cannot be loaned; or `copy`'s own error, with which the sample is consumed anyway.
    pub fn take_loan(&self, in_place: bool, copy: Copier<'_>) -> Result<Option<(*const u8, MessageInfo)>> {
        let size = self.loanable.size()?;
        let mut loan = None;
        let taken = self.data_reader.take_held(in_place.then_some(size), &mut |message, held| {
            loan = Some(match held {
                Some(held) if message.body.as_ptr().addr() % 8 == 0 => Loan::ZeroCopy(held),
                // `held` protects the message until the copy is made.
                _ => Loan::Copied(copy(message)?),
            });
            Ok(())
        })?;
        let (Some(taken), Some(loan)) = (taken, loan) else { return Ok(None) };
        Ok(Some((self.loans.add(loan), self.info(&taken))))
    }

    /// Returns a message on loan. This also works after the context was shut down.
    ///
    /// # Errors
    /// The message is not on loan from this subscription.
    pub fn return_loan(&self, at: *const u8) -> Result<()> {
        self.loanable.size()?;
        self.loans.end(at)
    }

    /// The messages that are on loan in shared memory. None in a forked child, which must not take its parent's locks.
    pub fn loans_in_shared_memory(&self) -> Vec<SharedBytes> {
        if self.context().is_forked() {
            return Vec::new();
        }
        self.loans.shared_bytes()
    }

    #[inline]
    pub(super) fn info(&self, taken: &Taken) -> MessageInfo {
        MessageInfo {
            source_timestamp: taken.meta.source_timestamp,
            received_timestamp: taken.received,
            publication_sequence: taken.sequence,
            reception_sequence: taken.reception,
            gid: gid(taken.context_id, Kind::Publisher, taken.endpoint),
            from_this_context: taken.context_id == self.data_reader.context().registry().context_id(),
        }
    }

    /// Whether [`take`](Self::take) would find a sample now.
    pub fn has_data(&self) -> bool {
        self.data_reader.has_data()
    }

    /// Makes publishers that send to this subscription wake the threads that sleep on `doorbell`, a futex word.
    pub(crate) fn listen(&self, doorbell: DoorbellId) {
        self.data_reader.listen(doorbell);
    }

    /// Replaces the content filter, or removes it (`None`). The new filter also decides about samples that passed the
    /// old filter and were not taken yet. Samples that did not pass are gone.
    ///
    /// # Errors
    /// This subscription [shares work](crate::WorkQueue::share), or no thread can be started.
    pub fn set_filter(&self, filter: Option<Arc<dyn SampleFilter>>) -> Result<()> {
        let has_filter = filter.is_some();
        self.data_reader.set_filter(filter)?;
        self.filter_in_background(has_filter)
    }

    /// How many samples have been delivered, replaced, lost and so on.
    pub fn fates(&self) -> Fates {
        self.data_reader.fates()
    }

    /// Sets the callback for new samples, or clears it (`None`). The first call of the callback counts the samples that
    /// are already waiting and were not reported. This function returns once the previous callback is no longer
    /// running, unless it is called from that callback.
    ///
    /// If the subscription [shares work](crate::WorkQueue::share), the callback is called for items that are free to
    /// claim, and again each time that an item becomes free.
    ///
    /// # Errors
    /// The context was shut down (clearing still works) or belongs to a parent process; no thread can be started.
    pub fn on_new_message(&self, callback: Option<Callback>) -> Result<()> {
        self.on_new.set(callback, || Arc::new(self.data_reader.clone()))
    }

    /// The subscription's GID, unique in the domain.
    pub fn gid(&self) -> Gid {
        self.gid
    }

    pub(crate) fn data_reader(&self) -> &DataReader {
        &self.data_reader
    }

    pub(crate) fn registry(&self) -> &Arc<Registry> {
        self.data_reader.context().registry()
    }

    /// An event of this subscription. After the first call for a kind of event, peers wake this context when they cause
    /// that event.
    pub fn event(&self, kind: EventKind) -> Event<'_> {
        self.events.event(kind, self.data_reader.context(), &self.on_events)
    }

    /// The context that the subscription belongs to.
    pub fn context(&self) -> &Arc<Context> {
        self.data_reader.context()
    }

    /// The subscription's QoS profile.
    pub fn qos(&self) -> &Qos {
        self.data_reader.qos()
    }

    /// Number of publishers that match now.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn matched_publishers(&self) -> Result<usize> {
        self.events.matched_peers(self.data_reader.context())
    }
}
