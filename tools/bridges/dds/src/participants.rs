//! The bridge's DDS participants.
//!
//! The local nodes are spread over several participants, which ignore each other. All endpoints of a node are in one
//! participant, because ROS finds an endpoint's node through its participant. A participant has a *place* in the list,
//! which its replacement takes over together with its nodes.
//!
//! After a discovery server was killed and restarted, Fast DDS takes the server's first messages for repetitions. So old
//! participants may miss new ones, on both sides. Such a *forgotten* participant therefore keeps its nodes and their
//! peers, as an old process would, and new nodes get a new participant.

use crate::announcement;
use crate::discovery::{own_participant, Discovery, Graph};
use crate::entity::ParticipantId;
use crate::error::{Error, Result};
use crate::events::{Event, Inbox};
use crate::fast_dds::{add_announcer, add_own, DdsNode, DdsWriter, Participant, ParticipantFactory, Silence};
use crate::imports::DDS_NODE;
use crate::views::Views;
use crate::writer::WriterFactory;
use parking_lot::Mutex;
use shoal_bridge_core::member::Site;
use shoal_bridge_core::time::{now, Time};
use std::sync::Arc;
use std::time::Duration;

/// Each participant costs every peer a discovery of its own. So there is another one only for so many more nodes.
const NODES_PER_PARTICIPANT: usize = 16;

/// A peer with `ROS_STATIC_PEERS` looks only for the first four participants of a computer.
const MAX_PARTICIPANTS: usize = 4;

/// A participant that was added takes no nodes for this long, in which it discovers the peers.
const WARM_UP: Duration = Duration::from_secs(1);

struct Place {
    silence: Option<Silence>,
    _discovery: Discovery,
    /// Tells other bridges that the participant belongs to a bridge.
    own_node: Arc<DdsNode>,
    participant: Participant,
    id: ParticipantId,
    view: Graph,
    /// From when the participant may take nodes. `None`: it does.
    warm_at: Option<Time>,
    is_forgotten: bool,
}

pub(crate) struct Participants {
    places: Vec<Place>,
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
    /// Opens the participants for so many nodes. They are silent until they are [revealed](Self::reveal).
    pub(crate) fn open(factory: ParticipantFactory, site: Site, inbox: Inbox, nodes: usize) -> Result<Self> {
        let mut participants = Self {
            places: Vec::new(),
            views: Views::default(),
            has_new_view: false,
            first_node: Arc::default(),
            limit: MAX_PARTICIPANTS,
            factory,
            site,
            inbox,
        };
        let first = participants.open_place(0)?;
        participants.places.push(first);
        participants.grow(nodes);
        Ok(participants)
    }

    fn open_place(&self, index: usize) -> Result<Place> {
        let participant = self.factory.create()?;
        let namespace = if index == 0 { "/".into() } else { format!("/_{index}") };
        let own_node = participant.create_node(&namespace, &format!("{DDS_NODE}_0{:x}", self.site))?;
        let id = own_participant(&own_node)?;
        let silence = Some(Silence::of(id));
        if self.places.iter().any(|place| place.id == id) {
            return Err(Error::Setting("an XML profile gives each participant the same GUID".into()));
        }
        for writer in own_node.writers(announcement::TOPIC)?.iter().filter(|it| it.guid.participant() == id) {
            add_announcer(writer.guid);
        }
        // Otherwise each participant would store and compare the endpoints of all the others.
        for earlier in add_own(id) {
            own_node.ignore(earlier)?;
        }
        for place in &self.places {
            place.own_node.ignore(id)?;
        }
        let inbox = self.inbox.clone();
        let _discovery = Discovery::start(&own_node, move |graph| inbox.send(Event::Graph(id, graph)))?;
        if index == 0 {
            *self.first_node.lock() = Some(own_node.clone());
        }
        Ok(Place {
            _discovery,
            own_node,
            participant,
            id,
            view: Graph::empty(),
            silence,
            warm_at: None,
            is_forgotten: false,
        })
    }

    /// Adds participants if there are too few for so many nodes.
    pub(crate) fn grow(&mut self, nodes: usize) {
        while self.places.len() < nodes.div_ceil(NODES_PER_PARTICIPANT).min(self.limit) {
            match self.open_place(self.places.len()) {
                Ok(place) if self.places.iter().all(|other| other.silence.is_some()) => self.places.push(place),
                Ok(place) => self.places.push(Place { silence: None, warm_at: Some(now() + WARM_UP), ..place }),
                Err(reason) => {
                    log::info!("the nodes share {} DDS participants: {reason}", self.places.len());
                    self.limit = self.places.len();
                }
            }
        }
    }

    /// Puts a new, silent participant in a place. The old one ends with its last endpoint.
    pub(crate) fn replace(&mut self, index: usize) -> Result<()> {
        self.places[index] = self.open_place(index)?;
        self.has_new_view = true;
        Ok(())
    }

    /// Lets the peers discover the silent participants.
    pub(crate) fn reveal(&mut self) {
        for place in &mut self.places {
            place.silence = None;
        }
    }

    /// Makes each participant announce its nodes, which it does whenever it gets or loses an endpoint.
    pub(crate) fn announce_again(&self) -> Result<()> {
        self.places.iter().try_for_each(|place| own_participant(&place.own_node).map(drop))
    }

    /// Notes that a discovery server has forgotten a participant. Returns its place if that is news.
    pub(crate) fn note_forgotten(&mut self, id: ParticipantId) -> Option<usize> {
        let index = self.places.iter().position(|place| place.id == id && !place.is_forgotten)?;
        self.places[index].is_forgotten = true;
        Some(index)
    }

    /// The places of the forgotten participants.
    pub(crate) fn forgotten(&self) -> Vec<usize> {
        (0..self.places.len()).filter(|index| self.places[*index].is_forgotten).collect()
    }

    pub(crate) fn has_peers(&self, place: usize) -> bool {
        !self.places[place].view.participants().is_empty()
    }

    /// Adds a participant for new nodes if all others are forgotten.
    pub(crate) fn keep_one_open(&mut self) -> Result<()> {
        if self.places.iter().all(|place| place.is_forgotten) {
            let place = self.open_place(self.places.len())?;
            self.places.push(Place { silence: None, ..place });
        }
        Ok(())
    }

    pub(crate) fn count(&self) -> usize {
        self.places.len()
    }

    /// The places for new nodes. A node expects that its first message reaches the subscriptions that it sees, so its
    /// participant has to know them.
    pub(crate) fn open_places(&mut self, now: Time) -> Vec<usize> {
        for place in &mut self.places {
            place.warm_at.take_if(|warm_at| *warm_at <= now && self.views.is_complete(&place.view));
        }
        let is_open = |index: &usize| self.places[*index].warm_at.is_none() && !self.places[*index].is_forgotten;
        (0..self.places.len()).filter(is_open).collect()
    }

    pub(crate) fn create_node(&self, place: usize, namespace: &str, name: &str) -> Result<Arc<DdsNode>> {
        self.places[place].participant.create_node(namespace, name)
    }

    pub(crate) fn own_node(&self) -> &Arc<DdsNode> {
        &self.places[0].own_node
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
        self.places.iter().try_for_each(|place| place.own_node.update_interfaces())
    }

    pub(crate) fn set_view(&mut self, id: ParticipantId, view: Graph) {
        if let Some(place) = self.places.iter_mut().find(|place| place.id == id) {
            place.view = view;
            self.has_new_view = true;
        }
    }

    /// The merged graph, if it may have changed since the last call.
    pub(crate) fn new_graph(&mut self, now: Time) -> Option<Graph> {
        if !std::mem::take(&mut self.has_new_view) && self.graph_due().is_none_or(|due| now < due) {
            return None;
        }
        Some(self.views.merge(now, &Vec::from_iter(self.places.iter().map(|place| &place.view))))
    }

    /// When the graph changes even if no participant sees a change.
    pub(crate) fn graph_due(&self) -> Option<Time> {
        self.views.due()
    }

    /// The place of a participant that keeps missing a peer which the others see, and that peer.
    pub(crate) fn take_blind_view(&mut self, now: Time) -> Option<(usize, ParticipantId)> {
        self.views.take_blind_view(now)
    }
}
