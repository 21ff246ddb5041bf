//! Collects the topics of the bags that are read, and maps each file's MCAP channels to them.
//!
//! This also decides which messages are wanted: those of selected topics from the start time on, and earlier ones of
//! latched topics. A *sender* is a recorded publisher that the bag identifies.

use super::listing::{Edit, Listing};
use crate::file::index::{Index, Schema};
use crate::file::sender::Sender;
use crate::topic::overrides::Overrides;
use crate::topic::selection::{Seen, Selection};
use crate::topic::yaml::Node;
use crate::topic::{full_topic, installed, offer, types};
use mcap::records::{Channel, Record};
use shoal_message::TypeModel;
use shoal_message::msg::full_type_name;
use shoal_rmw::tools::installed_keys;
use shoal_rmw::{Durability, Key, KeyFields, Qos, TypeHash, TypeInfo};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// A topic of the bags that are read. For CDR messages, the name and the type are in their full ROS form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) type_name: String,
    /// The type hash. `None`: the bag has neither the hash nor a type definition from which to compute it.
    pub(crate) hash: Option<TypeHash>,
    /// The QoS profiles of the recorded publishers.
    pub(crate) profiles: Vec<Qos>,
    /// The user's QoS override, which replaces `profiles`.
    pub(crate) overridden: Option<Qos>,
    /// The user has edited `profiles` in `metadata.yaml`. They then also replace the QoS of individual senders.
    pub(crate) has_edited_profiles: bool,
    /// For example `cdr`.
    pub(crate) encoding: String,
    pub(crate) schema: Option<Schema>,
    /// The key fields of the type, from the bag's definition or else from the installed one.
    pub(crate) keys: Option<Arc<KeyFields>>,
}

impl Topic {
    /// The QoS profile with which the player publishes the topic.
    pub(crate) fn offer(&self) -> Qos {
        match self.overridden {
            Some(wanted) => Qos { history: wanted.history, ..offer::offer(&self.name, &self.type_name, &[wanted]) },
            None => offer::offer(&self.name, &self.type_name, &self.profiles),
        }
    }

    /// The QoS profile with which the player publishes the messages of one sender.
    pub(crate) fn offer_of(&self, sender: Option<Sender>) -> Qos {
        let offer = self.offer();
        if !self.has_recorded_qos() {
            return offer;
        }
        match sender {
            None => offer,
            Some(Sender { depth: 0, lifespan, .. }) => Qos { durability: Durability::Volatile, lifespan, ..offer },
            Some(Sender { depth, lifespan, .. }) => {
                Qos { durability: Durability::TransientLocal, depth: depth.min(u16::MAX.into()), lifespan, ..offer }
            }
        }
    }

    pub(crate) fn has_recorded_qos(&self) -> bool {
        self.overridden.is_none() && !self.has_edited_profiles
    }

    /// How many of the newest messages before the start are needed, if they share one history. One more than the depth
    /// is read, so that the player notices when messages were replaced.
    pub(super) fn needed_before_start(&self) -> u64 {
        match self.keys {
            Some(_) => u64::MAX,
            None => u64::from(self.offer().depth) + 1,
        }
    }

    /// How many ns before the start the topic's messages are still needed.
    fn lookback(&self) -> u64 {
        let offer = self.offer();
        match offer.durability {
            Durability::TransientLocal if self.has_recorded_qos() => offer.lifespan as u64,
            Durability::TransientLocal => u64::MAX,
            _ => 0,
        }
    }

    /// `None`: the type has no keys.
    pub(crate) fn key_of(&self, message: &[u8]) -> Option<Key> {
        self.keys.as_ref().map(|fields| fields.key(message))
    }

    /// Includes the QoS profiles that another file, or the bag's metadata, has for the topic.
    fn add_profiles(&mut self, profiles: Vec<Qos>) {
        if self.profiles.is_empty() {
            self.profiles = profiles;
        } else if !profiles.is_empty() && profiles != self.profiles {
            let known = offer::offer(&self.name, &self.type_name, &self.profiles);
            self.profiles = vec![offer::widened(known, offer::offer(&self.name, &self.type_name, &profiles))];
        }
    }

    /// An MCAP channel record with the topic's name, encoding and type hash.
    pub(crate) fn channel(&self) -> Channel {
        let (topic, message_encoding) = (self.name.clone(), self.encoding.clone());
        let metadata = self.hash.iter().map(|hash| ("topic_type_hash".to_owned(), types::text(hash))).collect();
        Channel { id: 0, schema_id: 0, topic, message_encoding, metadata }
    }
}

pub(crate) struct Topics {
    pub(crate) wanted: Selection,
    /// Whether to leave out topics that ROS nodes cannot read, such as JSON topics.
    is_for_nodes: bool,
    pub(crate) overrides: Overrides,
    pub(crate) custom_data: Vec<(String, Node)>,
    /// Messages before this log time are read only if their topic is latched.
    pub(crate) start: u64,
    /// A file may repeat latched messages of earlier files.
    pub(super) has_repeats: bool,
    /// The selected topics. A topic with several types has an entry for each type.
    pub(crate) list: Vec<Topic>,
    /// The index of each topic in `list`, by name, type, hash and encoding.
    places: HashMap<(String, String, Option<TypeHash>, String), usize>,
    /// Caches the key fields by type name, hash, and whether the bag has the IDL, because finding them reads files.
    keys: HashMap<(String, Option<TypeHash>, bool), Option<Arc<KeyFields>>>,
    /// The [`Topic::lookback`] of each topic in `list`.
    lookbacks: Vec<u64>,
    /// All topics of the bags, selected or not.
    pub(crate) seen: Seen,
    /// One sentence for each selected topic that is left out.
    pub(crate) problems: Vec<String>,
    /// The warnings about `metadata.yaml` that were already added to `problems`.
    warned: HashSet<String>,
}

impl Topics {
    pub(crate) fn new(wanted: Selection, is_for_nodes: bool) -> Topics {
        Topics {
            wanted,
            is_for_nodes,
            overrides: Overrides::default(),
            custom_data: Vec::new(),
            start: 0,
            has_repeats: false,
            list: Vec::new(),
            places: HashMap::new(),
            keys: HashMap::new(),
            lookbacks: Vec::new(),
            seen: Seen::new(),
            problems: Vec::new(),
            warned: HashSet::new(),
        }
    }

    /// The index in `list` of a channel's topic. `None`: the topic is not selected. `edit` is what `metadata.yaml` has
    /// changed of the channel. `defined` is the type hash computed from the schema.
    fn number(
        &mut self,
        channel: &Channel,
        schema: Option<&Schema>,
        edit: Edit,
        defined: Option<TypeHash>,
    ) -> Option<usize> {
        let (name, encoding) = (full_topic(&channel.topic), channel.message_encoding.clone());
        let type_name = schema.map_or("", |(header, _)| &header.name);
        let type_name = if encoding == "cdr" { full_type_name(type_name) } else { type_name.to_owned() };
        let is_new = self.seen.insert((name.clone(), type_name.clone()));
        if !self.wanted.has(&name, &type_name) {
            return None;
        }
        self.problems.extend(edit.warning.filter(|warning| self.warned.insert(warning.clone())));
        if edit.is_removed {
            return None;
        }
        if self.is_for_nodes
            && let Some(why) = unreadable(&encoding, &type_name)
        {
            self.problems.extend(is_new.then(|| format!("{} cannot be played: {why}", name.escape_debug())));
            return None;
        }
        // The topic is selected and readable. Find its type hash, QoS profiles and key fields.
        let text = |name| channel.metadata.get(name).map_or("", String::as_str);
        let recorded = types::recorded(text("topic_type_hash"));
        let is_defined = |hash: &TypeHash| Some(*hash) == defined || schema.is_some_and(|found| defines(found, hash));
        // Use the hash computed from the schema, unless the recorded hash belongs to a different definition.
        let hash = recorded.filter(|hash| defined.is_none() || !is_defined(hash)).or(defined);
        let profiles = offer::read(text("offered_qos_profiles"));
        let overridden = self.overrides.get(&name).map(|wanted| wanted.qos);
        let mut schema = schema.cloned();
        if let Some((header, _)) = &mut schema {
            header.name.clone_from(&type_name);
        }
        let find_keys =
            || self.is_for_nodes.then(|| keys_of(&type_name, hash, schema.as_ref())).flatten().map(Arc::new);
        let is_idl = schema.as_ref().is_some_and(|(header, _)| header.encoding == "ros2idl");
        let keys = self.keys.entry((type_name.clone(), hash, is_idl)).or_insert_with(find_keys).clone();
        let custom_data_key = offer::custom_data_key(&name, &type_name);
        let has_edited_profiles = edit.profiles.is_some();
        let mut topic =
            Topic { name, type_name, hash, profiles, overridden, has_edited_profiles, encoding, schema, keys };
        // For a topic with several publishers, the bag's `custom_data` may have a further QoS profile.
        for (_, value) in self.custom_data.iter().filter(|(key, _)| *key == custom_data_key && !has_edited_profiles) {
            topic.add_profiles(offer::read(value.text()));
        }
        Some(self.add(topic))
    }

    fn add(&mut self, topic: Topic) -> usize {
        let key = (topic.name.clone(), topic.type_name.clone(), topic.hash, topic.encoding.clone());
        let at = *self.places.entry(key).or_insert(self.list.len());
        match self.list.get_mut(at) {
            Some(known) => known.add_profiles(topic.profiles),
            None => self.list.push(topic),
        }
        self.lookbacks.resize(self.list.len(), 0);
        self.lookbacks[at] = self.list[at].lookback();
        at
    }

    /// Whether a topic is latched, so that its messages from before `start` are needed.
    pub(crate) fn is_latched(&self, topic: usize) -> bool {
        self.lookbacks[topic] > 0
    }

    /// The earliest log time at which a message of this topic may still be needed.
    pub(super) fn earliest(&self, topic: usize) -> u64 {
        // A file may repeat a latched message up to one lifespan after the original. Only the original shows its age.
        let lifespans = if self.has_repeats { 2 } else { 1 };
        self.start.saturating_sub(self.lookbacks[topic].saturating_mul(lifespans))
    }
}

fn keys_of(type_name: &str, hash: Option<TypeHash>, schema: Option<&Schema>) -> Option<KeyFields> {
    let in_idl = schema.filter(|(header, _)| header.encoding == "ros2idl");
    let recorded = in_idl.and_then(|(header, text)| types::recorded_model(type_name, &header.encoding, text));
    let ty = TypeInfo { name: type_name.into(), hash: hash.unwrap_or_default(), fixed_size: None, loanable_size: None };
    recorded.and_then(KeyFields::of).or_else(|| installed_keys(&ty))
}

/// Why ROS nodes cannot read messages of this encoding and type. `None`: they can.
fn unreadable(encoding: &str, type_name: &str) -> Option<String> {
    match (encoding, type_name) {
        (_, "") => Some("the bag does not say its type".to_owned()),
        ("cdr", _) => None,
        _ => Some(format!("its messages are '{}', and nodes read 'cdr'", encoding.escape_debug())),
    }
}

/// By topic index: the log time before which all messages of a latched topic were replaced by newer ones.
pub(super) type ReplacedBefore = BTreeMap<usize, u64>;

/// The schemas and channels that have been read from one file so far.
#[derive(Default)]
pub(super) struct FileChannels {
    index: Index,
    /// The topics as `metadata.yaml` lists them. A user's edits there override the file's channels.
    pub(super) listing: Arc<Listing>,
    /// The type hash computed from each schema, by schema ID and type name.
    hashes: BTreeMap<(u16, String), Option<TypeHash>>,
    /// By the file's channel ID: the index in `Topics::list`. `None`: the topic is not selected.
    numbers: BTreeMap<u16, Option<usize>>,
    pub(super) replaced_before: ReplacedBefore,
}

impl FileChannels {
    pub(super) fn new(listing: &Arc<Listing>) -> FileChannels {
        FileChannels { listing: listing.clone(), ..FileChannels::default() }
    }
}

/// The channels of one file, and the topics to which they belong.
pub(super) struct Channels<'a> {
    pub(super) known: &'a mut FileChannels,
    pub(super) topics: &'a mut Topics,
}

impl Channels<'_> {
    /// Registers a schema or channel record. If the index rejects a channel, the error is reported later, at the
    /// channel's messages.
    pub(super) fn describe(&mut self, record: Option<Record<'_>>) {
        let Some(record) = record else { return };
        let new = match &record {
            Record::Channel(channel) if !self.known.numbers.contains_key(&channel.id) => Some(channel.clone()),
            _ => None,
        };
        let (Ok(()), Some(mut channel)) = (self.known.index.describe(record), new) else { return };
        let FileChannels { index, listing, hashes, numbers, .. } = &mut *self.known;
        let mut schema = index.schemas.get(&channel.schema_id).cloned();
        // A summary may list a channel without its schema. Such a channel is registered later, when a chunk repeats it.
        if schema.is_none() && channel.schema_id != 0 {
            return;
        }
        let edit = listing.apply(&mut channel, &mut schema);
        let defined = schema.as_ref().and_then(|schema| {
            let key = (channel.schema_id, schema.0.name.clone());
            *hashes.entry(key).or_insert_with(|| model_of(schema).map(|model| model.hash()))
        });
        numbers.insert(channel.id, self.topics.number(&channel, schema.as_ref(), edit, defined));
    }

    pub(super) fn count(&self) -> usize {
        self.known.numbers.len()
    }

    /// Whether a message of this channel with a log time up to `last` may be selected. True for an unknown channel.
    pub(super) fn may_want(&self, channel: u16, last: u64) -> bool {
        match self.known.numbers.get(&channel) {
            Some(Some(_)) if last >= self.topics.start => true,
            Some(Some(topic)) => {
                let is_replaced = self.known.replaced_before.get(topic).is_some_and(|time| last < *time);
                last >= self.topics.earliest(*topic) && !is_replaced
            }
            Some(None) => false,
            None => true,
        }
    }

    /// The topic index of a message. `Some(None)`: the message is not selected. `None`: the file does not describe the
    /// message's channel.
    pub(super) fn topic(&self, channel: u16, time: u64) -> Option<Option<usize>> {
        let number = self.known.numbers.get(&channel)?;
        Some(if self.may_want(channel, time) { *number } else { None })
    }
}

fn model_of((header, text): &Schema) -> Option<TypeModel> {
    let name = full_type_name(&header.name);
    // rosbag2 stores an empty definition when it cannot find a type's definition.
    if text.is_empty() && installed::hash(&name).is_some() {
        return None;
    }
    types::recorded_model(&name, &header.encoding, text)
}

/// Whether a hash is that of a schema's type definition.
fn defines(schema: &Schema, hash: &TypeHash) -> bool {
    model_of(schema).is_some_and(|model| types::is_hash_of(hash, &model, &schema.1))
}
