//! Publishers. Their features beyond ROS are in `extensions`.

use std::ops::Range;
use std::ptr::NonNull;
use std::sync::Arc;

use shoal_message::KeyFields;
use shoal_registry::{ArrayUse, Durability, Gid, Kind, Qos, Reliability, gid};

use crate::domain::callbacks::on_send::CallbackGuard;
use crate::domain::context::ContextPublisher;
use crate::entities::endpoint::{EndpointSpec, register};
use crate::entities::events::status::EventKind;
use crate::entities::events::{Event, EventCallbacks, Events};
use crate::entities::node::Node;
use crate::values::error::Result;
use crate::values::messages::{Loanable, Outgoing, SharedBytes, Stamp, TypeInfo};
use crate::writing::data_writer::DataWriter;
use crate::writing::loan::LoanedBuffer;
use crate::writing::readers::WriterInfo;

/// Sends the samples of one topic.
pub struct Publisher {
    // This field is dropped first: no callback may read the events after `data_writer` has released its slot in the
    // registry.
    on_events: EventCallbacks,
    data_writer: DataWriter,
    gid: Gid,
    pub(super) events: Arc<Events>,
    loanable: Loanable,
    // Keeps the node in the graph as long as its publisher exists.
    _node: Arc<Node>,
}

impl Publisher {
    /// Creates a publisher and enters it into the graph.
    ///
    /// If `SHOAL_CONFIG` gives the topic a journal, the publisher is TRANSIENT_LOCAL, whatever `qos` says. A publisher
    /// that represents a remote publisher has no journal here.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full. Or the topic's journal cannot be written.
    pub fn new(node: &Arc<Node>, topic: &str, ty: TypeInfo, mut qos: Qos) -> Result<Arc<Self>> {
        let journal = if node.is_remote() { None } else { node.context().config().journal(topic) };
        if journal.is_some() {
            qos.durability = Durability::TransientLocal;
        }
        // A lenient best-effort publisher also matches reliable subscriptions. A proxy is never lenient, because a
        // bridge does not fetch best-effort messages for a reliable subscription.
        qos.is_lenient = qos.reliability == Reliability::BestEffort && !node.is_proxy();
        let registered =
            register(node, EndpointSpec { kind: Kind::Publisher, name: topic, ty: &ty, qos: &qos, flags: 0 })?;
        let context = node.context();
        let info = WriterInfo {
            slot: registered.slot,
            channel: registered.channel,
            qos,
            readers: Kind::Subscription,
            relays: node.is_proxy(),
        };
        let gid = gid(context.registry().context_id(), Kind::Publisher, registered.endpoint);
        let data_writer = DataWriter::new(context, info, ty.fixed_size);
        if let Some(options) = journal {
            data_writer.begin_journal(&options)?;
        }
        context.registry().slots().publish(registered.slot);
        // The publisher is in the graph now. Keep its first samples until running recorders have subscribed.
        data_writer.expect_followers(topic);
        let events = Events::of_publisher(topic, &data_writer);
        let loanable = Loanable::of(&ty);
        let on_events = EventCallbacks::default();
        let publisher = Arc::new(Self { on_events, data_writer, gid, events, loanable, _node: node.clone() });
        let for_context: Arc<dyn ContextPublisher> = publisher.clone();
        context.add_publisher(Arc::downgrade(&for_context));
        Ok(publisher)
    }

    /// Makes the depth of the history, and of each subscription, count for each key. Call this before the first
    /// publish.
    ///
    /// # Errors
    /// The publisher has sent a message already, or there is no shared memory.
    pub fn keep_by_key(&self, fields: Arc<KeyFields>) -> Result<()> {
        self.data_writer.keep_by_key(fields)
    }

    /// Sends one sample to every matched subscription. Returns its sequence number, from 1.
    ///
    /// # Errors
    /// The message cannot be serialized, or there is no shared memory for it; nothing was sent then.
    pub fn publish(&self, message: &dyn Outgoing) -> Result<u64> {
        self.send_with(|| self.data_writer.send(message))
    }

    /// Lends memory for one message. The user writes the message there, and then passes the memory to
    /// [`publish_loan`](Self::publish_loan) or [`return_loan`](Self::return_loan). The memory starts on a cache line,
    /// and is not cleared.
    ///
    /// # Errors
    /// The type cannot be loaned, or there is no shared memory.
    pub fn borrow_loan(&self) -> Result<NonNull<u8>> {
        self.data_writer.borrow_loan(self.loanable.size()?).map(LoanedBuffer::at)
    }

    /// Works like [`publish`](Self::publish), but sends a message on loan, zero-copy.
    ///
    /// # Errors
    /// The message is not on loan from this publisher. Or [`publish`](Self::publish) would fail: then the loan is
    /// returned.
    pub fn publish_loan(&self, at: *const u8) -> Result<u64> {
        self.publish_loan_stamped(at, &|_| ())
    }

    /// Works like [`publish_loan`](Self::publish_loan), and calls `stamped` just before readers can find the message,
    /// like [`Outgoing::stamped`].
    ///
    /// # Errors
    /// As [`publish_loan`](Self::publish_loan).
    pub fn publish_loan_stamped(&self, at: *const u8, stamped: &dyn Fn(Stamp)) -> Result<u64> {
        let size = self.loanable.size()?;
        self.send_with(|| self.data_writer.send_loan(at, size, stamped))
    }

    /// Lends memory for a serialized message of at most `size` bytes. The user writes the message there, and then
    /// passes the memory to [`publish_buffer`](Self::publish_buffer) or [`return_buffer`](Self::return_buffer). The
    /// memory starts on a cache line, and is not cleared.
    ///
    /// # Errors
    /// There is no shared memory, or the context was shut down.
    pub fn borrow_buffer(&self, size: usize) -> Result<LoanedBuffer> {
        self.data_writer.borrow_loan(size)
    }

    /// Works like [`publish`](Self::publish), for a message that the user has serialized into the bytes `body` of
    /// memory from [`borrow_buffer`](Self::borrow_buffer). Calls `stamped` just before readers can find the message,
    /// like [`Outgoing::stamped`].
    ///
    /// # Errors
    /// As [`publish`](Self::publish). The user still has the memory if [`is_on_loan`](Self::is_on_loan) returns true.
    pub fn publish_buffer(&self, buffer: LoanedBuffer, body: Range<usize>, stamped: &dyn Fn(Stamp)) -> Result<u64> {
        self.send_with(|| self.data_writer.send_part(buffer, body, stamped))
    }

    /// Lets the user go on reading this memory after [`publish_buffer`](Self::publish_buffer), until
    /// [`return_buffer`](Self::return_buffer).
    ///
    /// # Errors
    /// The memory is not on loan, or this is a forked child.
    pub fn keep_buffer(&self, buffer: LoanedBuffer) -> Result<()> {
        self.data_writer.keep_loan(buffer)
    }

    /// The memory from [`borrow_buffer`](Self::borrow_buffer), which stays mapped after the loan has ended.
    ///
    /// # Errors
    /// The memory is not on loan.
    pub fn bytes_of_buffer(&self, buffer: LoanedBuffer) -> Result<SharedBytes> {
        self.data_writer.bytes_of_loan(buffer)
    }

    /// Reports to tools that inspect the domain whether this publisher sends its arrays zero-copy or copies them.
    pub fn set_array_use(&self, used: ArrayUse) {
        self.data_writer.context().registry().own(self.data_writer.slot()).set_array_use(used);
    }

    /// What [`set_array_use`](Self::set_array_use) has reported last.
    pub fn array_use(&self) -> ArrayUse {
        self.data_writer.hot().qos().array_use()
    }

    /// Whether this loan of memory from [`borrow_buffer`](Self::borrow_buffer) has not ended yet.
    pub fn is_on_loan(&self, buffer: LoanedBuffer) -> bool {
        self.data_writer.is_on_loan(buffer)
    }

    /// Takes the memory back, if the user still has it. This also works after the context was shut down.
    pub fn return_buffer(&self, buffer: LoanedBuffer) {
        self.data_writer.return_loan(buffer);
    }

    /// Whether the publisher must not be destroyed now, because the user has messages on loan, or another thread is in
    /// a callback of this publisher.
    pub fn is_in_use(&self) -> bool {
        self.data_writer.has_loans() || self.on_events.are_called()
    }

    /// Takes back a message on loan that was not sent. This also works after the context was shut down.
    ///
    /// # Errors
    /// The message is not on loan from this publisher.
    pub fn return_loan(&self, at: *const u8) -> Result<()> {
        self.loanable.size()?;
        self.data_writer.loan_at(at).map(|lent| self.data_writer.return_loan(lent))
    }

    /// Calls `send`. Sending also asserts the publisher's liveliness, and starts a new deadline period.
    #[inline(always)]
    pub(super) fn send_with(&self, send: impl FnOnce() -> Result<u64>) -> Result<u64> {
        let context = self.data_writer.context();
        // Check the domain's files if another process has found that they were removed.
        context.registry().file_check().check_alert();
        // When it is dropped, this guard runs the callbacks of readers in the same context.
        let _calls = CallbackGuard(context);
        let has_events = self.events.depend_on_sends();
        let revived = has_events && self.assert_before_send();
        let sent = send();
        if has_events {
            self.after_send(sent.is_ok(), revived);
        }
        sent
    }

    /// Returns whether the publisher was not alive until now.
    #[cold]
    fn assert_before_send(&self) -> bool {
        self.data_writer.context().is_usable() && self.events.assert_liveliness()
    }

    #[cold]
    fn after_send(&self, is_sent: bool, revived: bool) {
        if !self.data_writer.context().is_usable() {
            return;
        }
        if is_sent {
            self.events.published(revived);
        } else if revived {
            self.announce_revival();
        }
    }

    pub(crate) fn data_writer(&self) -> &DataWriter {
        &self.data_writer
    }

    /// Waits until each reliable subscription can take what was sent before this call, for at most `budget` (`None`:
    /// for ever). A subscription of this computer always can, so this waits only for the bridges' acknowledgements.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn wait_for_arrival(&self, budget: Option<std::time::Duration>) -> Result<shoal_shm::wait::Outcome> {
        self.data_writer.wait_for_arrival(budget)
    }

    /// Asserts that the publisher is alive. An AUTOMATIC publisher does not need this: it is alive as long as its
    /// process is.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn assert_liveliness(&self) -> Result<()> {
        self.assert_liveliness_since(0)
    }

    /// Asserts that the publisher was alive `age` nanoseconds ago. The lease counts from that moment.
    pub(crate) fn assert_liveliness_since(&self, age: u64) -> Result<()> {
        self.data_writer.context().check()?;
        if self.events.assert_liveliness_since(age) {
            self.announce_revival();
        }
        Ok(())
    }

    /// Wakes the threads that watch this publisher's liveliness, when it has become alive without sending a sample.
    #[cold]
    fn announce_revival(&self) {
        let registry = self.data_writer.context().registry();
        registry.announcer().wake_matched(self.data_writer.slot());
        registry.doorbell().wake();
    }

    /// The publisher's GID, unique in the domain.
    pub fn gid(&self) -> Gid {
        self.gid
    }

    /// An event of this publisher. After the first call for a kind of event, peers wake this context when they cause
    /// that event.
    pub fn event(&self, kind: EventKind) -> Event<'_> {
        self.events.event(kind, self.data_writer.context(), &self.on_events)
    }

    /// The publisher's QoS profile.
    pub fn qos(&self) -> &Qos {
        self.data_writer.qos()
    }

    /// Number of subscriptions that match now.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn matched_subscriptions(&self) -> Result<usize> {
        self.events.matched_peers(self.data_writer.context())
    }
}
