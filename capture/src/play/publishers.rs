//! The publishers of a player.

use super::versions::changed_fields;
use crate::read::topics::Topic;
use crate::topic::name::is_valid;
use crate::topic::serialized::Serialized;
use shoal_rmw::{Error, History, Node, Outcome, Publisher, Qos, Result, TypeHash, TypeInfo};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// While waiting for acknowledgments, the player checks this often whether the user has stopped it.
const POLL_PERIOD: Duration = Duration::from_millis(50);

/// How long the player waits for a KEEP_ALL subscription that takes nothing.
const MAX_STALL: Duration = Duration::from_secs(10);

/// A topic that is played.
pub(super) struct Offer {
    pub(super) name: String,
    /// `None`: the publisher could not be created.
    pub(super) publisher: Option<Arc<Publisher>>,
    /// The size of all messages that were sent.
    pub(super) bytes: u64,
    /// How many messages could not be sent. `reason` is the error of the first one.
    pub(super) unsent: u64,
    pub(super) reason: String,
    /// The last message was not sent, so the next one is tried only once.
    has_failed: bool,
    /// Whether `/clock` is published before each message of this topic.
    pub(super) moves_clock: bool,
}

impl Offer {
    pub(super) fn new(node: &Arc<Node>, name: String, type_name: &str, hash: TypeHash, qos: Qos) -> Result<Offer> {
        let ty = TypeInfo { name: type_name.to_owned(), hash, fixed_size: None, loanable_size: None };
        let publisher = Publisher::new(node, &name, ty, qos)?;
        Ok(Offer::with(name, Some(publisher), String::new()))
    }

    fn with(name: String, publisher: Option<Arc<Publisher>>, reason: String) -> Offer {
        Offer { name, publisher, bytes: 0, unsent: 0, reason, has_failed: false, moves_clock: false }
    }

    /// A topic whose publisher could not be created. Its messages are counted as unsent.
    pub(super) fn refused(name: String, reason: Error) -> Offer {
        Offer::with(name, None, reason.to_string())
    }

    /// Creates the publisher of a bag topic under `name`. `installed` is the type's hash on this machine. Also returns
    /// a warning if nodes will not receive the topic.
    pub(super) fn of_bag(
        node: &Arc<Node>,
        topic: &Topic,
        name: &str,
        installed: Option<TypeHash>,
    ) -> Result<(Offer, Option<String>)> {
        let type_name = &topic.type_name;
        let note = match (topic.hash, installed) {
            _ if !is_valid(name) => Some(format!(
                "no node can subscribe to '{name}', which is not a valid ROS name; rename it with --remap"
            )),
            (Some(recorded), Some(known)) if recorded != known => Some(format!(
                "{name}: {type_name} has changed since it was recorded, so nodes that use the type as it is here do \
                 not get it{}",
                changed_fields(topic).map(|fields| format!(": {fields}")).unwrap_or_default()
            )),
            (None, None) => Some(format!(
                "{name}: the bag does not say which version of {type_name} this is, and the type is not installed \
                 here, so nodes do not get it; source the workspace that has the type"
            )),
            _ => None,
        };
        let hash = topic.hash.or(installed).unwrap_or_default();
        let ty = TypeInfo { name: type_name.clone(), hash, fixed_size: None, loanable_size: None };
        let keys = topic.keys.clone().or_else(|| node.context().key_fields(name, &ty).map(Arc::new));
        if let Some(keys) = &keys {
            node.context().describe_keys(keys)?;
        }
        let offer = Offer::new(node, name.to_owned(), type_name, hash, topic.offer())?;
        if let (Some(publisher), Some(keys)) = (offer.publisher.as_ref(), keys) {
            publisher.keep_by_key(keys)?;
        }
        Ok((offer, note))
    }

    /// Publishes a serialized message. Returns false if publishing failed. With KEEP_ALL, this waits for reliable
    /// KEEP_ALL subscriptions that are far behind.
    pub(super) fn send(&mut self, data: &[u8], is_stopped: &dyn Fn() -> bool) -> bool {
        let mut until = None;
        let sent = loop {
            let Some(publisher) = &self.publisher else { break Err(self.reason.clone()) };
            let sent = publisher.publish(&Serialized(data));
            let is_held_up = matches!(sent, Err(Error::Timeout(_))) && !self.has_failed && !is_stopped();
            if !is_held_up || *until.get_or_insert_with(|| Instant::now() + MAX_STALL) <= Instant::now() {
                break sent.map_err(|error| error.to_string());
            }
        };
        self.has_failed = sent.is_err();
        let Err(reason) = sent else {
            self.bytes += data.len() as u64;
            return true;
        };
        if self.unsent == 0 {
            self.reason = reason;
        }
        self.unsent += 1;
        false
    }

    /// Whether subscriptions can hold up the player.
    pub(super) fn keeps_all(&self) -> bool {
        self.publisher.as_ref().is_some_and(|publisher| publisher.qos().history == History::KeepAll)
    }

    /// Whether the topic's subscriptions have missed a message because publishing failed.
    pub(super) fn has_gap(&self) -> bool {
        self.publisher.is_some() && self.unsent > 0
    }

    /// Finishes the stream, so that subscriptions see that no more messages follow.
    pub(super) fn finish(&self) -> Result<()> {
        self.publisher.as_ref().map_or(Ok(()), |publisher| publisher.stream().finish())
    }

    pub(super) fn has_readers(&self) -> bool {
        let count = self.publisher.as_ref().map(|publisher| publisher.matched_subscriptions());
        matches!(count, Some(Ok(1..)))
    }

    /// Waits until all reliable subscriptions have taken every message. Returns how many subscriptions have not.
    pub(super) fn wait_for_acked(&self, until: Option<Instant>, is_over: &dyn Fn() -> bool) -> Result<usize> {
        let Some(publisher) = &self.publisher else { return Ok(0) };
        loop {
            let left = until.map_or(POLL_PERIOD, |until| until.saturating_duration_since(Instant::now()));
            let (outcome, behind) = publisher.stream().flush(Some(left.min(POLL_PERIOD)))?;
            if outcome == Outcome::Ready || left.is_zero() || is_over() {
                return Ok(behind.len());
            }
        }
    }
}
