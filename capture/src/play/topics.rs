//! The topics of a bag, and which channel of a file belongs to which.

use super::types::{self, Hash};
use super::{digest, profile};
use crate::file::index::Index;
use crate::record::selection::Selection;
use mcap::records::{Channel, Record};
use shoal_rmw::{Durability, Qos};
use std::collections::{BTreeMap, BTreeSet};

/// A topic that is played.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Topic {
    pub(super) name: String,
    pub(super) type_name: String,
    /// `None`: the bag says neither it nor the definition of the type.
    pub(super) hash: Option<Hash>,
    /// With which it was offered.
    pub(super) profiles: Vec<Qos>,
}

impl Topic {
    fn is_latched(&self) -> bool {
        self.offer().durability == Durability::TransientLocal
    }

    /// The profile with which it is played.
    pub(super) fn offer(&self) -> Qos {
        profile::offer(&self.name, &self.type_name, &self.profiles)
    }
}

/// The topics of all files.
pub(super) struct Topics {
    wanted: Selection,
    /// Profiles that the user wants, by the name of the topic.
    pub(super) offers: BTreeMap<String, Qos>,
    /// Messages before this time are only wanted if they are latched.
    pub(super) start: u64,
    /// Those that are played. A topic with several types comes several times.
    pub(super) list: Vec<Topic>,
    latched: Vec<bool>,
    /// Names of all topics.
    pub(super) names: BTreeSet<String>,
    /// What cannot be played.
    pub(super) troubles: Vec<String>,
}

impl Topics {
    pub(super) fn new(wanted: Selection) -> Topics {
        let (list, latched, names, troubles) = (Vec::new(), Vec::new(), BTreeSet::new(), Vec::new());
        Topics { wanted, offers: BTreeMap::new(), start: 0, list, latched, names, troubles }
    }

    /// The number of a channel's topic. `None`: it is not played.
    fn number(&mut self, channel: Channel, type_name: &str, defined: Option<Hash>) -> Option<usize> {
        let Channel { topic: name, message_encoding, metadata, .. } = channel;
        let is_new = self.names.insert(name.clone());
        if !self.wanted.has(&name) {
            return None;
        }
        if message_encoding != "cdr" || type_name.is_empty() {
            let why = match type_name.is_empty() {
                true => "the bag does not say its type".to_owned(),
                false => format!("its messages are '{}', and nodes read 'cdr'", message_encoding.escape_debug()),
            };
            if is_new {
                self.troubles.push(format!("{} cannot be played: {why}", name.escape_debug()));
            }
            return None;
        }
        let text = |name| metadata.get(name).map_or("", String::as_str);
        let hash = types::read(text("topic_type_hash")).or(defined);
        let profiles = match self.offers.get(&name) {
            Some(wanted) => vec![*wanted],
            None => profile::read(text("offered_qos_profiles")),
        };
        let is_same = |known: &Topic| known.name == name && known.type_name == type_name && known.hash == hash;
        let at = self.list.iter().position(is_same).unwrap_or(self.list.len());
        if at == self.list.len() {
            self.list.push(Topic { name, type_name: type_name.to_owned(), hash, profiles: Vec::new() });
            self.latched.push(false);
        }
        // A later file may know more publishers.
        let known = &mut self.list[at];
        if profiles.len() > known.profiles.len() {
            known.profiles = profiles;
        }
        self.latched[at] = known.is_latched();
        Some(at)
    }

    pub(super) fn is_latched(&self, topic: usize) -> bool {
        self.latched[topic]
    }

    /// Topics that were asked for by name, and are not there.
    pub(super) fn missing(&self) -> Vec<String> {
        self.wanted.names().iter().filter(|name| !self.names.contains(*name)).cloned().collect()
    }
}

/// The channels of one file.
pub(super) struct Channels<'a> {
    pub(super) topics: &'a mut Topics,
    /// What the file has described so far.
    index: Index,
    /// The hash of each type's definition.
    hashes: BTreeMap<u16, Option<Hash>>,
    numbers: BTreeMap<u16, Option<usize>>,
}

impl<'a> Channels<'a> {
    pub(super) fn new(topics: &'a mut Topics) -> Channels<'a> {
        Channels { topics, index: Index::default(), hashes: BTreeMap::new(), numbers: BTreeMap::new() }
    }

    /// Notes a type or a channel. If the index refuses a new channel, the player says so at the channel's messages.
    pub(super) fn describe(&mut self, record: Option<Record<'_>>) {
        let Some(record) = record else { return };
        let new = match &record {
            Record::Channel(channel) if !self.numbers.contains_key(&channel.id) => Some(channel.clone()),
            _ => None,
        };
        let (Ok(()), Some(channel)) = (self.index.describe(record), new) else { return };
        let (id, hash) = (channel.id, self.hash(channel.schema_id));
        let (_, type_name) = self.index.topic(id);
        self.numbers.insert(id, self.topics.number(channel, type_name, hash));
    }

    fn hash(&mut self, schema: u16) -> Option<Hash> {
        let (header, text) = self.index.schemas.get(&schema).filter(|(header, _)| header.encoding == "ros2msg")?;
        *self.hashes.entry(schema).or_insert_with(|| digest::of(&header.name, std::str::from_utf8(text).ok()?))
    }

    /// How many channels are known.
    pub(super) fn count(&self) -> usize {
        self.numbers.len()
    }

    /// Whether a message up to this time may be wanted.
    pub(super) fn may_want(&self, channel: u16, last: u64) -> bool {
        match self.numbers.get(&channel) {
            Some(Some(topic)) => last >= self.topics.start || self.topics.is_latched(*topic),
            Some(None) => false,
            None => true,
        }
    }

    /// The topic of a message, if it is wanted. `None`: the file does not say to what it belongs.
    pub(super) fn topic(&self, channel: u16, time: u64) -> Option<Option<usize>> {
        let number = self.numbers.get(&channel)?;
        Some(number.filter(|_| self.may_want(channel, time)))
    }
}
