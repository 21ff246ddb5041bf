//! The bridge's DDS participants.
//!
//! The local nodes are spread over several participants, which ignore each other. All endpoints of a node are in one
//! participant, because ROS finds an endpoint's node through its participant. A replacement takes over the index and
//! the nodes of a participant.
//!
//! After a discovery server was killed and restarted, Fast DDS discards the server's first messages as duplicates. So
//! old participants may miss new ones, on both sides. A participant that the server has *forgotten* like this keeps its
//! nodes and their peers, as an old process would, and new nodes get a new participant.

use crate::announcement;
use crate::discovery::{Discovery, Graph, own_participant};
use crate::entity::ParticipantId;
use crate::error::{Error, Result};
use crate::events::{Event, Inbox};
use crate::fast_dds::{DdsNode, DdsWriter, Mute, Participant, ParticipantFactory, add_own, with_queues};
use crate::views::Views;
use crate::writer::WriterFactory;
use parking_lot::Mutex;
use shoal_bridge_core::member::{DDS_NODE, Site};
use shoal_bridge_core::time::{Time, now};
use std::sync::Arc;
use std::time::Duration;

/// Each peer has to discover each participant separately, so the bridge adds one only per this many nodes.
const NODES_PER_PARTICIPANT: usize = 16;

/// A peer with `ROS_STATIC_PEERS` looks only for the first four participants of a computer.
const MAX_PARTICIPANTS: usize = 4;

/// A participant that was added takes no nodes for this long, in which it discovers the peers.
const WARM_UP: Duration = Duration::from_secs(1);

struct Entry {
    /// Until this is dropped, the participant sends no datagrams, and peers cannot discover it.
    mute: Option<Mute>,
    _discovery: Discovery,
    /// Tells other bridges that the participant belongs to a bridge.
    own_node: Arc<DdsNode>,
    participant: Participant,
    id: ParticipantId,
    /// The DDS graph as this participant has discovered it. `Views` merges those of all participants.
    view: Graph,
    /// The earliest time at which the participant may take nodes. `None`: it has warmed up.
    warm_at: Option<Time>,
    is_forgotten: bool,
}

pub(crate) struct Participants {
    entries: Vec<Entry>,
    views: Views,
    has_new_view: bool,
    /// The own node of the first participant, for endpoints whose local node has left.
    first_node: Arc<Mutex<Option<Arc<DdsNode>>>>,
    /// Lower than [`MAX_PARTICIPANTS`] once Fast DDS has refused a participant.
    limit: usize,
    factory: ParticipantFactory,
    site: Site,
    inbox: Inbox,
}

impl Participants {
    /// Opens enough participants for this many nodes. They send nothing until they are [unmuted](Self::unmute).
    pub(crate) fn open(factory: ParticipantFactory, site: Site, inbox: Inbox, nodes: usize) -> Result<Self> {
        let mut participants = Self {
            entries: Vec::new(),
            views: Views::default(),
            has_new_view: false,
            first_node: Arc::default(),
            limit: MAX_PARTICIPANTS,
            factory,
            site,
            inbox,
        };
        let first = participants.open_participant(0)?;
        participants.entries.push(first);
        participants.grow(nodes);
        Ok(participants)
    }

    fn open_participant(&self, index: usize) -> Result<Entry> {
        let participant = self.factory.create()?;
        let namespace = if index == 0 { "/".into() } else { format!("/_{index}") };
        let own_node = participant.create_node(&namespace, &format!("{DDS_NODE}_{:x}", self.site))?;
        let id = own_participant(&own_node)?;
        let mute = Some(Mute::of(id));
        if self.entries.iter().any(|entry| entry.id == id) {
            return Err(Error::Setting("an XML profile gives each participant the same GUID".into()));
        }
        for writer in own_node.writers(announcement::TOPIC)?.iter().filter(|it| it.guid.participant() == id) {
            with_queues(|queues| queues.announcement_filter.writers.insert(writer.guid));
        }
        // The participants ignore each other, or each would store and match the endpoints of all the others.
        for earlier in add_own(id) {
            own_node.ignore(earlier)?;
        }
        for entry in &self.entries {
            entry.own_node.ignore(id)?;
        }
        let inbox = self.inbox.clone();
        let _discovery = Discovery::start(&own_node, move |graph| inbox.send(Event::Graph(id, graph)))?;
        if index == 0 {
            *self.first_node.lock() = Some(own_node.clone());
        }
        let view = Graph::empty();
        Ok(Entry { _discovery, own_node, participant, id, view, mute, warm_at: None, is_forgotten: false })
    }

    /// Adds participants until there are enough for this many nodes. A new one stays muted only if all others are.
    pub(crate) fn grow(&mut self, nodes: usize) {
        while self.entries.len() < nodes.div_ceil(NODES_PER_PARTICIPANT).min(self.limit) {
            match self.open_participant(self.entries.len()) {
                Ok(entry) if self.entries.iter().all(|other| other.mute.is_some()) => self.entries.push(entry),
                Ok(entry) => self.entries.push(Entry { mute: None, warm_at: Some(now() + WARM_UP), ..entry }),
                Err(reason) => {
                    log::info!("the nodes share {} DDS participants: {reason}", self.entries.len());
                    self.limit = self.entries.len();
                }
            }
        }
    }

    /// Replaces a participant with a new, muted one. The old one ends with its last endpoint.
    pub(crate) fn replace(&mut self, index: usize) -> Result<()> {
        self.entries[index] = self.open_participant(index)?;
        self.has_new_view = true;
        Ok(())
    }

    /// Lets the peers discover the muted participants.
    pub(crate) fn unmute(&mut self) {
        for entry in &mut self.entries {
            entry.mute = None;
        }
    }

    /// Makes each participant publish its node list again, by creating and dropping a temporary writer.
    pub(crate) fn announce_again(&self) -> Result<()> {
        self.entries.iter().try_for_each(|entry| own_participant(&entry.own_node).map(drop))
    }

    pub(crate) fn index(&self, id: ParticipantId) -> Option<usize> {
        self.entries.iter().position(|entry| entry.id == id)
    }

    /// Records that a discovery server has forgotten a participant. Returns its index, unless that was known.
    pub(crate) fn record_forgotten(&mut self, id: ParticipantId) -> Option<usize> {
        let index = self.index(id).filter(|index| !self.entries[*index].is_forgotten)?;
        self.entries[index].is_forgotten = true;
        Some(index)
    }

    pub(crate) fn forgotten(&self) -> Vec<usize> {
        (0..self.entries.len()).filter(|index| self.entries[*index].is_forgotten).collect()
    }

    pub(crate) fn has_peers(&self, index: usize) -> bool {
        !self.entries[index].view.participants().is_empty()
    }

    /// Adds a participant for new nodes if all others are forgotten.
    pub(crate) fn keep_one_open(&mut self) -> Result<()> {
        if self.entries.iter().all(|entry| entry.is_forgotten) {
            let entry = self.open_participant(self.entries.len())?;
            self.entries.push(Entry { mute: None, ..entry });
        }
        Ok(())
    }

    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }

    /// The indices of the participants that accept new nodes. A node expects its first message to reach the
    /// subscriptions that it sees, so a participant warms up until it has discovered all of them.
    pub(crate) fn open_for_nodes(&mut self, now: Time) -> Vec<usize> {
        for entry in &mut self.entries {
            entry.warm_at.take_if(|warm_at| *warm_at <= now && self.views.is_complete(&entry.view));
        }
        let is_open = |index: &usize| self.entries[*index].warm_at.is_none() && !self.entries[*index].is_forgotten;
        (0..self.entries.len()).filter(is_open).collect()
    }

    pub(crate) fn create_node(&self, index: usize, namespace: &str, name: &str) -> Result<Arc<DdsNode>> {
        self.entries[index].participant.create_node(namespace, name)
    }

    pub(crate) fn own_node(&self) -> &Arc<DdsNode> {
        &self.entries[0].own_node
    }

    /// Creates writers in the [own node](Self::own_node), whichever participant has it then.
    pub(crate) fn own_writers(&self) -> WriterFactory {
        let first_node = self.first_node.clone();
        Arc::new(move |endpoint| {
            let node = first_node.lock().clone().ok_or_else(|| Error::Dds("the bridge is not on DDS".into()))?;
            let mut writer = DdsWriter::new(&node, endpoint)?;
            writer.on_matches(|| {})?;
            Ok(Box::new(writer))
        })
    }

    /// Makes all participants use the network addresses that this computer has now.
    pub(crate) fn update_addresses(&self) -> Result<()> {
        self.entries.iter().try_for_each(|entry| entry.own_node.update_interfaces())
    }

    pub(crate) fn set_view(&mut self, id: ParticipantId, view: Graph) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.id == id) {
            entry.view = view;
            self.has_new_view = true;
        }
    }

    /// The merged graph, if it may have changed since the last call.
    pub(crate) fn new_graph(&mut self, now: Time) -> Option<Graph> {
        let has_new_view = std::mem::take(&mut self.has_new_view);
        if !has_new_view && self.graph_due().is_none_or(|due| now < due) {
            return None;
        }
        Some(self.views.merge(now, &Vec::from_iter(self.entries.iter().map(|entry| &entry.view))))
    }

    /// When the graph changes even if no participant sees a change.
    pub(crate) fn graph_due(&self) -> Option<Time> {
        self.views.due()
    }

    /// The index of a participant that keeps missing a peer which the others see, and that peer.
    pub(crate) fn take_partitioned_view(&mut self, now: Time) -> Option<(usize, ParticipantId)> {
        self.views.take_partitioned_view(now)
    }
}
