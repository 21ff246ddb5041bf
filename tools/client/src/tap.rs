//! A tap reads every publisher of one topic and type, whatever QoS they offer. Recorders and viewers use it.
//!
//! On one computer, a best-effort, volatile subscription does that: it matches every publisher, so no node warns of an
//! incompatible QoS, and it can still read history. But a bridge fetches messages with the QoS that subscriptions
//! request. So a tap also requests the reliability and durability that each publisher behind a bridge offers. That may
//! take up to four subscriptions. Each publisher is read by the first of them that matches it. The tap of a
//! [passive node](Node::new_passive) requests nothing of a bridge, and so has one subscription.

use std::sync::Arc;

use shoal_registry::{Durability, Qos, Reliability, qos_compatible};
use shoal_rmw::tools::{Origin, Start, TapScope, installed_keys};
use shoal_rmw::{LagBounds, MessageInfo, Node, Result, Subscription, TypeInfo};

use crate::first_messages::FoundPublisher;

/// The settings of a [`Tap`].
#[derive(Clone, Copy, Debug)]
pub struct TapOptions {
    /// Where the tap starts to read the publishers that were created before `since`.
    pub start: Start,
    /// Publishers that were created at this time or later are read from their first message, even if they have ended.
    /// See [`FirstMessages::since`](crate::FirstMessages::since).
    pub since: Option<u64>,
    /// How many unread messages are kept.
    pub depth: u32,
    /// The strongest reliability that the tap requests from a bridge.
    pub reliability: Reliability,
}

/// Reads every publisher of one topic and type. No publisher waits for it.
pub struct Tap {
    node: Arc<Node>,
    topic: String,
    ty: TypeInfo,
    options: TapOptions,
    bounds: Option<LagBounds>,
    subscriptions: Vec<Arc<Subscription>>,
}

impl Tap {
    /// A tap without a subscription. [`cover`](Self::cover) subscribes.
    pub fn new(node: &Arc<Node>, topic: &str, ty: TypeInfo, options: TapOptions) -> Tap {
        if let Some(Err(reason)) = installed_keys(&ty).map(|keys| node.context().describe_keys(&keys)) {
            log::warn!("{topic}: {reason}");
        }
        Tap { node: node.clone(), topic: topic.to_owned(), ty, options, bounds: None, subscriptions: Vec::new() }
    }

    /// Adds the subscriptions that these publishers of the tap's topic and type need. Call this after each change of the
    /// graph. Without publishers, the tap subscribes to what a journal has.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn cover(&mut self, publishers: &[FoundPublisher]) -> Result<()> {
        let weakest = self.request(Reliability::BestEffort, Durability::Volatile);
        let is_requested = |publisher: &&FoundPublisher| publisher.is_bridged && !self.node.is_passive_for(&self.topic);
        let bridged = publishers.iter().filter(is_requested).map(|it| it.detail.qos);
        let mut requests: Vec<Qos> = bridged.map(|offer| self.request(offer.reliability, offer.durability)).collect();
        // Subscribe with the strongest QoS first, so that each publisher is read by the subscription that matches what
        // its bridge fetches.
        requests.sort_by_key(|qos| std::cmp::Reverse((qos.durability, qos.reliability)));
        for request in requests {
            if self.subscriptions.iter().all(|known| *known.qos() != request) {
                self.subscribe(request)?;
            }
        }
        let is_read = |publisher: &FoundPublisher| {
            self.subscriptions.iter().any(|known| qos_compatible(&publisher.detail.qos, known.qos()).is_ok())
        };
        if self.subscriptions.is_empty() || !publishers.iter().all(is_read) {
            self.subscribe(weakest)?;
        }
        Ok(())
    }

    fn request(&self, reliability: Reliability, durability: Durability) -> Qos {
        let durability = if self.options.start == Start::Now { Durability::Volatile } else { durability };
        let reliability = reliability.min(self.options.reliability);
        Qos { depth: self.options.depth, reliability, durability, ..Qos::default() }
    }

    fn subscribe(&mut self, qos: Qos) -> Result<()> {
        let earlier = self.subscriptions.iter().map(|known| *known.qos()).collect();
        let scope = TapScope { since: self.options.since, earlier };
        let subscription =
            Subscription::of_tap(&self.node, &self.topic, self.ty.clone(), qos, self.options.start, scope)?;
        if let Some(bounds) = self.bounds {
            subscription.bounds().set(bounds)?;
        }
        self.subscriptions.push(subscription);
        Ok(())
    }

    /// The subscriptions, to wait for. The list only grows.
    pub fn subscriptions(&self) -> &[Arc<Subscription>] {
        &self.subscriptions
    }

    /// Takes the oldest unread message of the subscription with this index, and appends it to `out`, as
    /// [`Subscription::take_serialized`] does.
    ///
    /// # Errors
    /// As [`Subscription::take_serialized`].
    pub fn take(&self, index: usize, out: &mut Vec<u8>) -> Result<Option<(MessageInfo, Origin)>> {
        let Some(subscription) = self.subscriptions.get(index) else { return Ok(None) };
        subscription.take_with_origin(out)
    }

    /// Limits how far the tap may be behind each publisher.
    ///
    /// # Errors
    /// As [`SubscriptionBounds::set`](shoal_rmw::SubscriptionBounds::set).
    pub fn set_bounds(&mut self, bounds: LagBounds) -> Result<()> {
        self.bounds = Some(bounds);
        self.subscriptions.iter().try_for_each(|subscription| subscription.bounds().set(bounds))
    }

    /// How many messages the tap has missed: those that were overwritten, dropped for lack of memory, or expired.
    pub fn lost(&self) -> u64 {
        self.subscriptions.iter().map(|subscription| subscription.skipped()).sum()
    }
}
