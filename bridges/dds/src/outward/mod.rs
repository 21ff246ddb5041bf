//! Topics from the domain to DDS.
//!
//! Each local publisher has a DDS writer as its mirror, and each DDS reader has a relay as its stand-in. The bridge reads
//! a message through one of the matching relays and writes it once, and DDS delivers it to all readers. A topic without
//! DDS readers has no relay, and costs nothing.
//!
//! - `mirror`: the writers
//! - `publication`: sends the messages of one publisher
//! - `topic`: the thread of one topic

mod mirror;
mod publication;
mod topic;

use crate::entity::{Endpoint, Gid, Guid};
use crate::error::Result;
use crate::fast_dds::DdsNode;
use mirror::{Mirror, Mirrors};
use shoal_bridge_core::options::Options;
use shoal_bridge_core::policy::{Policy, TopicSetting};
use shoal_bridge_core::rules::Rules;
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::{Node, Qos, Relay};
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use topic::{RemoteReader, TopicThread};

pub(crate) struct Outward {
    /// The topics that have DDS readers, by their names in the domain.
    topics: HashMap<String, TopicThread>,
    mirrors: Arc<Mirrors>,
    own_node: Arc<DdsNode>,
    rules: Rules,
    settings: Vec<TopicSetting>,
    pub(crate) counters: Counters,
}

impl Outward {
    /// `node` is the bridge's own node on DDS, and `context` the ID of its context in the domain.
    pub(crate) fn new(options: &Options, node: &Arc<DdsNode>, context: u64) -> Self {
        let (mirrors, rules, settings) =
            (Arc::new(Mirrors::new(context)), options.view.rules.clone(), options.topics.clone());
        Self { topics: HashMap::new(), mirrors, own_node: node.clone(), rules, settings, counters: Counters::default() }
    }

    /// `topic` is the name in the domain, and `endpoint` has the name on DDS.
    pub(crate) fn add_writer(&mut self, gid: Gid, topic: &str, node: &Arc<DdsNode>, endpoint: &Endpoint) -> Result<()> {
        let mirror = Mirror::new(node, endpoint.clone(), &Policy::of(&self.settings, topic, None));
        self.mirrors.insert(gid, mirror.as_ref().ok().cloned());
        self.topics.get(topic).into_iter().for_each(TopicThread::wake);
        mirror.map(drop)
    }

    /// The writer stays until the thread of its topic has sent the publisher's last messages.
    pub(crate) fn remove_writer(&mut self, gid: &Gid, topic: &str) {
        self.mirrors.remove(gid);
        self.topics.get(topic).into_iter().for_each(TopicThread::wake);
    }

    /// Sets the publishers of the domain that must not cross.
    pub(crate) fn hide(&mut self, publishers: HashSet<Gid>) {
        self.mirrors.hide(publishers);
    }

    /// `endpoint` has the name in the domain, and `dds_name` is the name on DDS.
    pub(crate) fn add_reader(
        &mut self,
        guid: Guid,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        dds_name: String,
    ) -> Result<()> {
        let name = &endpoint.name;
        // DDS does not announce a reader's depth. The publisher has to keep a burst until the bridge has written it.
        let qos = Qos { depth: RELAY_DEPTH, ..endpoint.qos };
        let relay = Relay::new(node, name, &endpoint.type_info(), qos)?;
        let thread = match self.topics.entry(name.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let (policy, counter) = (Policy::of(&self.settings, name, None), self.counters.of(name));
                new.insert(TopicThread::start(node.context(), self.mirrors.clone(), policy, counter)?)
            }
        };
        let fallback_node = (!self.rules.depend_on_node(name)).then(|| self.own_node.clone());
        thread.add(
            guid,
            RemoteReader { relay, endpoint: Endpoint { name: dds_name, ..endpoint.clone() }, fallback_node },
        );
        Ok(())
    }

    pub(crate) fn remove_reader(&mut self, guid: Guid, topic: &str) {
        if self.topics.get_mut(topic).is_some_and(|thread| !thread.remove(guid)) {
            self.topics.remove(topic);
        }
    }
}

/// The history depth of a relay.
const RELAY_DEPTH: u32 = 100;
