//! The publishers of a player.
//!
//! Each topic starts with one publisher. A latched topic gets another for each further recorded publisher (*sender*),
//! so that each has its own history, and a late joiner receives the same messages as it would have live.

use super::options::PlayOptions;
use super::versions;
use crate::file::sender::Sender;
use crate::read::topics::Topic;
use crate::topic::{Serialized, handover, is_valid};
use shoal_rmw::tools::installed_keys;
use shoal_rmw::{Durability, Error, History, Node, Outcome, Publisher, Qos, Result, TypeHash, TypeInfo};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// While waiting for acknowledgments, the player checks this often whether the user has stopped it.
const POLL_PERIOD: Duration = Duration::from_millis(50);

/// How long the player waits for a KEEP_ALL subscription that takes nothing.
const MAX_STALL: Duration = Duration::from_secs(10);

const MAX_PUBLISHERS: usize = 256;

pub(super) struct PlayedTopic {
    pub(super) name: String,
    /// Empty if the first publisher could not be created.
    pub(super) publishers: Vec<Arc<Publisher>>,
    /// The index in `publishers` for each sender. Other senders use the first publisher.
    by_sender: HashMap<Option<Sender>, usize>,
    /// The topic and type for creating further publishers. `None`: the topic gets no more.
    template: Option<(Topic, TypeInfo)>,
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

impl PlayedTopic {
    pub(super) fn new(
        node: &Arc<Node>,
        name: String,
        type_name: &str,
        hash: TypeHash,
        qos: Qos,
    ) -> Result<PlayedTopic> {
        let ty = TypeInfo { name: type_name.to_owned(), hash, fixed_size: None, loanable_size: None };
        let publisher = Publisher::new(node, &name, ty, qos)?;
        Ok(PlayedTopic::with(name, Some(publisher), String::new()))
    }

    fn with(name: String, publisher: Option<Arc<Publisher>>, reason: String) -> PlayedTopic {
        PlayedTopic {
            name,
            publishers: publisher.into_iter().collect(),
            by_sender: HashMap::new(),
            template: None,
            bytes: 0,
            unsent: 0,
            reason,
            has_failed: false,
            moves_clock: false,
        }
    }

    /// A topic whose publisher could not be created. Its messages are counted as unsent.
    pub(super) fn refused(name: String, reason: Error) -> PlayedTopic {
        PlayedTopic::with(name, None, reason.to_string())
    }

    /// Creates the publisher of a bag topic under `name`. `installed` is the type's hash on this machine. Also returns
    /// a warning if nodes will not receive the topic, or receive it as another version of its type.
    pub(super) fn of_bag(
        node: &Arc<Node>,
        topic: &Topic,
        name: &str,
        installed: Option<TypeHash>,
        options: &PlayOptions,
    ) -> Result<(PlayedTopic, Option<String>)> {
        let (hash, mut note) = versions::choose(node.context(), topic, name, installed, options)?;
        if !is_valid(name) {
            let text = format!("no node can subscribe to '{name}', which is not a valid ROS name");
            note = Some(text + "; rename it with --remap");
        }
        let ty = TypeInfo { name: topic.type_name.clone(), hash, fixed_size: None, loanable_size: None };
        let is_recorded_version = topic.hash.is_none_or(|recorded| recorded == hash);
        let keys = if is_recorded_version { topic.keys.clone() } else { installed_keys(&ty).map(Arc::new) };
        let keys = keys.or_else(|| node.context().key_fields(name, &ty).map(Arc::new));
        if let Some(keys) = &keys {
            node.context().describe_keys(keys)?;
        }
        if let Some(schema) = topic.schema.as_ref().filter(|_| topic.hash == Some(hash)) {
            handover::offer_definition(node.context(), &hash, schema);
        }
        let topic = Topic { keys, ..topic.clone() };
        let mut offer = PlayedTopic::with(name.to_owned(), Some(create(node, name, &topic, &ty, None)?), String::new());
        if topic.has_recorded_qos() || topic.offer().durability == Durability::TransientLocal {
            offer.template = Some((topic, ty));
        }
        Ok((offer, note))
    }

    /// Assigns a publisher to a new sender: the first publisher if it is still unassigned and has the right QoS, and
    /// otherwise a new one. Returns a warning for the first sender that has to share a publisher.
    pub(super) fn admit(&mut self, node: &Arc<Node>, sender: Option<Sender>) -> Option<String> {
        let (topic, ty) = self.template.as_ref()?;
        if self.by_sender.contains_key(&sender) {
            return None;
        }
        if topic.offer_of(sender) == topic.offer() && self.by_sender.values().all(|index| *index != 0) {
            self.by_sender.insert(sender, 0);
            return None;
        }
        let created = if self.publishers.len() < MAX_PUBLISHERS {
            create(node, &self.name, topic, ty, sender).map_err(|error| error.to_string())
        } else {
            Err(format!("the player has at most {MAX_PUBLISHERS} for a topic"))
        };
        match created {
            Ok(publisher) => {
                self.by_sender.insert(sender, self.publishers.len());
                self.publishers.push(publisher);
                None
            }
            Err(reason) => {
                self.template = None;
                let name = &self.name;
                Some(format!("{name} may lack a latched message, because its publishers share a history: {reason}"))
            }
        }
    }

    /// Publishes a serialized message. Returns false if publishing failed. With KEEP_ALL, this waits for reliable
    /// KEEP_ALL subscriptions that are far behind.
    pub(super) fn send(&mut self, sender: Option<Sender>, data: &[u8], is_stopped: &dyn Fn() -> bool) -> bool {
        let index = self.by_sender.get(&sender).copied().unwrap_or(0);
        let mut until = None;
        let sent = loop {
            let Some(publisher) = self.publishers.get(index) else { break Err(self.reason.clone()) };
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
        self.publishers.first().is_some_and(|publisher| publisher.qos().history == History::KeepAll)
    }

    /// Whether the topic's subscriptions have missed a message because publishing failed.
    pub(super) fn has_gap(&self) -> bool {
        !self.publishers.is_empty() && self.unsent > 0
    }

    /// Finishes the stream, so that subscriptions see that no more messages follow.
    pub(super) fn finish(&self) -> Result<()> {
        self.publishers.iter().try_for_each(|publisher| publisher.stream().finish())
    }

    pub(super) fn has_readers(&self) -> bool {
        let count = self.publishers.first().map(|publisher| publisher.matched_subscriptions());
        matches!(count, Some(Ok(1..)))
    }

    /// Waits until all reliable subscriptions have taken every message. Returns how many subscriptions have not.
    pub(super) fn wait_for_acked(&self, until: Option<Instant>, is_over: &dyn Fn() -> bool) -> Result<usize> {
        let mut all_behind = HashSet::new();
        for publisher in &self.publishers {
            loop {
                let left = until.map_or(POLL_PERIOD, |until| until.saturating_duration_since(Instant::now()));
                let (outcome, behind) = publisher.stream().flush(Some(left.min(POLL_PERIOD)))?;
                if outcome == Outcome::Ready || left.is_zero() || is_over() {
                    all_behind.extend(behind.iter().map(|lag| lag.gid));
                    break;
                }
            }
        }
        Ok(all_behind.len())
    }
}

fn create(
    node: &Arc<Node>,
    name: &str,
    topic: &Topic,
    ty: &TypeInfo,
    sender: Option<Sender>,
) -> Result<Arc<Publisher>> {
    let publisher = Publisher::new(node, name, ty.clone(), topic.offer_of(sender))?;
    if let Some(keys) = &topic.keys {
        publisher.keep_by_key(keys.clone())?;
    }
    Ok(publisher)
}
