//! What a bridge needs to represent remote subscriptions ([`Relay`]) and remote publishers ([`AsProxy`]).

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use shoal_registry::{FLAG_UNKNOWN_HISTORY, Gid, HotQos, Kind, Qos, SlotId};

use crate::domain::context::Context;
use crate::entities::endpoint::{EndpointSpec, register};
use crate::entities::node::Node;
use crate::entities::publisher::Publisher;
use crate::reading::data_reader::DataReader;
use crate::reading::data_reader::relay::{Peeked, PublisherProgress, RelayReader, Replaced};
use crate::reading::data_reader::setup::ReaderSetup;
use crate::values::clock::mono_ns;
use crate::values::error::Result;
use crate::values::messages::TypeInfo;

/// Represents a subscription on another computer. Publishers see an ordinary subscription.
///
/// A relay reads samples without taking them, as often as the network needs. The samples count as taken when the
/// relay's user [confirms](Self::confirm) them. So a publisher that waits for its subscriptions, or asks how far they
/// are behind, sees the progress of the remote subscription.
pub struct Relay {
    reader: RelayReader,
    // Keeps the node in the graph as long as the relay exists.
    _node: Arc<Node>,
}

impl Relay {
    /// Joins a topic. `node` is [remote](Node::new_remote).
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(node: &Arc<Node>, topic: &str, ty: &TypeInfo, qos: Qos) -> Result<Self> {
        let relay = Self::hidden(node, topic, ty, qos)?;
        relay.show();
        Ok(relay)
    }

    /// Makes a hidden relay enter the graph.
    pub fn show(&self) {
        let reader = self.data_reader();
        reader.context().registry().slots().publish(reader.slot());
    }

    /// Joins a topic without entering the graph. Publishers keep samples for this relay and wake it, but do not count
    /// it as a subscription. `qos` should be best effort, so that no publisher waits for it.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn hidden(node: &Arc<Node>, topic: &str, ty: &TypeInfo, qos: Qos) -> Result<Self> {
        Self::join(node, topic, ty, qos, 0)
    }

    /// Works like [`hidden`](Self::hidden), for a subscription that may be KEEP_ALL. If it is reliable, reliable
    /// KEEP_ALL publishers wait for the relay. Other publishers keep the depth of `qos` for it.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn with_unknown_history(node: &Arc<Node>, topic: &str, ty: &TypeInfo, qos: Qos) -> Result<Self> {
        Self::join(node, topic, ty, qos, FLAG_UNKNOWN_HISTORY)
    }

    fn join(node: &Arc<Node>, topic: &str, ty: &TypeInfo, qos: Qos, flags: u64) -> Result<Self> {
        let registered = register(node, EndpointSpec { kind: Kind::Subscription, name: topic, ty, qos: &qos, flags })?;
        let setup = ReaderSetup {
            // The bridge decides itself how much history it reads.
            has_key_history: false,
            // A bridge reads through one relay for all remote subscriptions, and each of them applies its own lifespan.
            applies_lifespan: false,
            ..ReaderSetup::new(node.context(), registered.slot, registered.channel, qos)
        };
        let reader = RelayReader::new(DataReader::join(setup, None, None)?)?;
        Ok(Self { reader, _node: node.clone() })
    }

    /// Whether a [`poll`](Self::poll) would find something. Publishers that come or go wake only a thread that also
    /// waits for the graph.
    pub fn has_changes(&self) -> bool {
        self.reader.has_changes()
    }

    /// The matching publishers that may have changed since the last poll.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn poll(&mut self) -> Result<Vec<PublisherProgress>> {
        self.reader.poll()
    }

    /// How many samples were dropped with their ended publishers before a [`poll`](Self::poll) has reported them.
    /// Each poll updates this count.
    pub fn lost(&self) -> u64 {
        self.reader.lost_of_ended()
    }

    /// Appends to `out` the first of these samples that the publisher still has, with its encapsulation header.
    /// `Ok(None)`: the publisher has none of them.
    ///
    /// # Errors
    /// This process cannot map the sample now, or the context was shut down.
    pub fn peek(&self, publisher: SlotId, samples: RangeInclusive<u64>, out: &mut Vec<u8>) -> Result<Option<Peeked>> {
        self.reader.peek(publisher, *samples.start(), *samples.end(), out)
    }

    /// How many of these samples a late joiner would count as lost, because the publisher has dropped them from its
    /// history.
    ///
    /// # Errors
    /// This process cannot map the samples now, or the context was shut down.
    pub fn count_missing_history(&self, publisher: SlotId, samples: RangeInclusive<u64>) -> Result<u64> {
        self.reader.count_missing_history(publisher, samples)
    }

    /// For a [publisher with keys](PublisherProgress::is_keyed): the samples directly after sample `after` that are not
    /// among the `depth` newest of their keys. Samples after `last` do not count.
    ///
    /// # Errors
    /// This process cannot map the samples now, or the context was shut down.
    pub fn replaced(&self, publisher: SlotId, after: u64, last: u64, depth: u64) -> Result<Replaced> {
        self.reader.replaced(publisher, after, last, depth)
    }

    /// Reports the last sample that the remote subscription has `taken`, and the last sample that has `arrived` on its
    /// computer. For a reliable relay the publisher keeps the samples that have not arrived, even beyond the depth of
    /// the QoS profile.
    pub fn confirm(&self, publisher: SlotId, taken: u64, arrived: u64) {
        self.reader.confirm(publisher, Some(taken), arrived);
    }

    /// Reports to the publishers whether the remote subscription has a content filter. If so, they keep the samples
    /// that have not [arrived](Self::confirm) beyond its depth, also if it is best effort.
    pub fn set_has_filter(&self, has_filter: bool) {
        let reader = self.data_reader();
        if reader.context().is_usable() {
            reader.context().registry().own(reader.slot()).set_has_filter(has_filter);
        }
    }

    /// Stops reading a publisher. That publisher no longer waits for this relay.
    pub fn forget(&self, publisher: SlotId) {
        self.reader.confirm(publisher, None, u64::MAX);
    }

    /// Whether a publisher has ended, and its samples were freed. Before the relay has confirmed all of them, that
    /// happens only beyond the budget of ended publishers.
    pub fn is_freed(&self, publisher: SlotId) -> bool {
        self.context().registry().graph().slot_state(publisher).is_none()
    }

    /// The QoS profile of a publisher, even if that publisher has left with unread samples.
    pub fn qos_of(&self, publisher: SlotId) -> Option<Qos> {
        self.context().registry().graph().detail(publisher).map(|detail| detail.qos)
    }

    /// How long ago a publisher with manual liveliness last asserted its liveliness. `None`: the publisher never did.
    pub fn asserted_ago(&self, publisher: SlotId) -> Option<Duration> {
        let last = self.context().registry().graph().writer(publisher.index)?.last_assertion();
        (last != 0).then(|| Duration::from_nanos(mono_ns().saturating_sub(last)))
    }

    /// The QoS profile of the remote subscription.
    pub fn qos(&self) -> &Qos {
        self.data_reader().qos()
    }

    /// The context that the relay belongs to.
    pub fn context(&self) -> &Arc<Context> {
        self.data_reader().context()
    }

    pub(crate) fn data_reader(&self) -> &DataReader {
        &self.reader.data_reader
    }
}

/// A local publisher that represents a publisher on another computer.
#[derive(Clone, Copy)]
pub struct AsProxy<'a>(&'a Publisher);

impl Publisher {
    /// The functions with which a bridge makes this publisher represent a publisher on another computer.
    pub fn as_proxy(&self) -> AsProxy<'_> {
        AsProxy(self)
    }
}

impl AsProxy<'_> {
    /// Reports to subscriptions that the publisher's [stream](crate::StreamWriter) has broken off, as the death of the
    /// process would, unless the stream is finished. Drop the publisher after this.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn mark_broken(&self) -> Result<()> {
        self.0.data_writer().mark_broken()
    }

    /// Reports to subscriptions that `count` messages of the original publisher will never come. They count them as
    /// lost.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn count_lost(&self, count: u64) -> Result<()> {
        self.0.data_writer().count_lost_on_the_way(|record| record.count_lost_on_the_way(count))
    }

    /// Works like [`count_lost`](Self::count_lost) for history, which only transient-local subscriptions get.
    /// Subscriptions that existed `counted_ago` have already counted these messages.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn count_lost_history(&self, count: u64, counted_ago: Option<Duration>) -> Result<()> {
        let ago = counted_ago.map_or(u64::MAX, |ago| ago.as_nanos().try_into().unwrap_or(u64::MAX));
        let counted_at = mono_ns().saturating_sub(ago);
        self.0.data_writer().count_lost_on_the_way(|record| record.count_lost_history(count, counted_at))
    }

    /// Records how many of all counted losses are older than the original publisher's history. A late joiner counts the
    /// others as lost.
    pub fn set_lost_before_history(&self, count: u64) {
        self.0.data_writer().shared_state().proxy_losses().set_lost_before_history(count);
    }

    /// From the next message on, keeps at most this many messages for late joiners. They count the rest of the history
    /// that the QoS profile promises as lost.
    pub fn limit_history(&self, messages: u32) {
        self.0.data_writer().limit_history(messages);
    }

    /// From the next message on, keeps `count` extra messages for each lagging subscription. That makes up for messages
    /// that some subscriptions skip, because they have them already or do not want history.
    pub fn keep_copies(&self, count: u32) {
        self.0.data_writer().keep_copies(count);
    }

    /// Whether the QoS word of any matched subscription has this property.
    pub fn any_subscription(&self, has_property: fn(HotQos) -> bool) -> bool {
        self.0.data_writer().any_reader(has_property)
    }

    /// Asserts that the original publisher was alive `age` ago. The lease counts from then, even if its liveliness is
    /// AUTOMATIC.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn assert_liveliness(&self, age: Duration) -> Result<()> {
        self.0.assert_liveliness_since(age.as_nanos().try_into().unwrap_or(u64::MAX))
    }

    /// The reliable subscriptions that have not consumed everything, each with the last sample that it has consumed.
    ///
    /// # Errors
    /// The context was shut down.
    pub fn behind(&self) -> Result<Vec<(Gid, u64)>> {
        self.0.data_writer().behind()
    }

    /// How many messages the slowest subscription has not taken. Zero unless all are reliable and KEEP_ALL.
    pub fn lossless_lag(&self) -> u64 {
        self.0.data_writer().lossless_lag().unwrap_or(0)
    }

    /// Whether a consumer has acknowledged this item of the publisher's work queue.
    pub fn is_acknowledged(&self, item: u64) -> bool {
        self.0.data_writer().is_acknowledged(item)
    }
}
