//! Creates and removes the mirrors on DDS, until they match the graph of the domain. An [`Export`] is a local node or
//! endpoint that needs a mirror. The mirror of an endpoint is handed to [`Routes`], which moves its messages and calls.
//! The nodes are spread over several DDS participants, and an `index` selects one of those.
//!
//! On DDS, the endpoints of one topic and participant must all have the same type. An endpoint of another type stays
//! off DDS until the others have left, which `shoal why` reports. If that endpoint is a latched publisher, its history
//! reaches volatile readers too, once it appears on DDS.

use crate::error::{Error, Result};
use crate::events::{Event, Inbox};
use crate::exports::Export;
use crate::fast_dds::{DdsNode, DdsService, DdsWriter, is_own};
use crate::nodes::Nodes;
use crate::outgoing_calls::callers::new_caller;
use crate::participants::Participants;
use crate::routes::Routes;
use crate::writer::WriterFactory;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::{Durability, Gid, Kind};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// Creating a DDS endpoint is slow. An update stops after this time, so that the main loop can serve calls.
const TIME_SLICE: Duration = Duration::from_millis(100);

/// The pause before the bridge tries again to create a mirror. DDS refuses an endpoint, for example, as long as another
/// mirror uses the same topic with another type.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A mirror that exists, or that could not be created.
struct Mirrored {
    export: Export,
    /// The mirror is a client that uses the request format of Cyclone DDS.
    is_for_cyclone: bool,
    /// `None`: the mirror exists.
    failure: Option<Failure>,
}

struct Failure {
    reason: String,
    retry: Time,
}

pub(crate) struct Mirrors {
    mirrored: HashMap<Gid, Mirrored>,
    nodes: Nodes,
    pub(crate) participants: Participants,
    inbox: Inbox,
    /// All latched publishers had their writers at the end of the last update.
    pub(crate) has_latched_writers: bool,
    /// When a reader was last created for a topic that DDS nodes use.
    pub(crate) newest_reader: Time,
}

fn is_latched_publisher(export: &Export) -> bool {
    let Export::Endpoint { endpoint, .. } = export else { return false };
    endpoint.kind == Kind::Publisher && endpoint.qos.durability == Durability::TransientLocal
}

impl Mirrors {
    pub(crate) fn new(participants: Participants, inbox: Inbox) -> Self {
        Self {
            mirrored: HashMap::new(),
            nodes: Nodes::default(),
            participants,
            inbox,
            has_latched_writers: false,
            newest_reader: Time::default(),
        }
    }

    /// The name in the domain of a mirrored endpoint.
    pub(crate) fn name_of(&self, gid: &Gid) -> Option<&str> {
        self.mirrored.get(gid).map(|mirrored| mirrored.export.name())
    }

    pub(crate) fn exports(&self) -> impl Iterator<Item = &Export> {
        self.mirrored.values().map(|mirrored| &mirrored.export)
    }

    /// The names in the domain of the endpoints that are not on DDS, each with the reason.
    pub(crate) fn troubles(&self) -> impl Iterator<Item = (String, String)> + '_ {
        self.mirrored.values().filter_map(|Mirrored { export, failure, .. }| {
            Some((export.name().to_owned(), format!("a local endpoint is not on DDS: {}", failure.as_ref()?.reason)))
        })
    }

    /// Creates and removes mirrors for one time slice. `in_use` are the names that DDS nodes use. Returns the time at
    /// which to update again even if no graph changes.
    pub(crate) fn update(
        &mut self,
        mut wanted: Vec<(Gid, Export)>,
        in_use: &HashSet<&str>,
        routes: &mut Routes,
    ) -> Option<Time> {
        self.participants.grow(wanted.iter().filter(|(_, export)| matches!(export, Export::Node { .. })).count());
        let living: HashSet<_> = wanted.iter().map(|(gid, _)| *gid).collect();
        self.nodes.record_departures(|gid| living.contains(gid));
        let end = now() + TIME_SLICE;
        // A large system takes a while to appear on DDS. The endpoints that DDS nodes are waiting for come first. Latched
        // writers are next, because whatever is published before they exist reaches all readers as a new message.
        wanted.sort_by_key(|(_, export)| match export {
            Export::Node { .. } => 0,
            Export::Endpoint { name, .. } if in_use.contains(&**name) => 1,
            _ if is_latched_publisher(export) => 2,
            Export::Endpoint { .. } => 3,
        });
        for (gid, export) in &wanted {
            // A client has to use the request format of its DDS server's vendor. `None`: no client, or no known server.
            let service = export.is_of(Kind::Client).then(|| routes.outgoing_calls.service(export.name())).flatten();
            let is_for_cyclone = service.map(|service| service.participant().is_cyclone());
            let is_needed = match self.mirrored.get(gid) {
                // The mirror of a client for the wrong vendor must not send, so it is replaced even if the time is up.
                Some(mirrored) if is_for_cyclone.is_some_and(|wanted| wanted != mirrored.is_for_cyclone) => true,
                Some(Mirrored { failure: Some(failure), .. }) => (failure.retry..end).contains(&now()),
                Some(_) => false,
                None => now() < end,
            };
            if is_needed {
                self.replace(*gid, export, is_for_cyclone == Some(true), routes);
                if export.is_of(Kind::Subscription) && in_use.contains(export.name()) {
                    self.newest_reader = now();
                }
            }
        }
        let mut latched = wanted.iter().filter(|(_, export)| is_latched_publisher(export));
        self.has_latched_writers = latched.all(|(gid, _)| self.mirrored.contains_key(gid));
        // Removal gets a second time slice. If the first one is used up, the returned time is due at once.
        let gone: Vec<_> = self.mirrored.keys().filter(|gid| !living.contains(*gid)).copied().collect();
        for gid in gone.iter().take_while(|_| now() < end + TIME_SLICE) {
            self.remove(gid, routes);
        }
        if now() >= end {
            return Some(end);
        }
        self.mirrored.values().filter_map(|mirrored| Some(mirrored.failure.as_ref()?.retry)).min()
    }

    /// Whether the replacement of a participant could separate a node from a peer.
    pub(crate) fn is_in_use(&self, index: usize) -> bool {
        self.nodes.uses_participant(index) && self.participants.has_peers(index)
    }

    /// Replaces a participant, and returns the mirrors that the old one had. The next updates create them again.
    pub(crate) fn replace_participant(&mut self, index: usize, routes: &mut Routes) -> Result<Vec<(Gid, Export)>> {
        self.participants.replace(index)?;
        self.nodes.forget_departed(index);
        routes.outward.forget_journals();
        // Time zero selects all nodes of the participant.
        Ok(self.withdraw(&self.nodes.added_since(index, Time::default()), routes))
    }

    /// Takes the nodes that were added from this time on out of a participant. The next updates create them in another.
    pub(crate) fn move_new_nodes(&mut self, index: usize, time: Time, routes: &mut Routes) {
        let nodes = self.nodes.added_since(index, time);
        self.withdraw(&nodes, routes);
        self.nodes.forget_participants(&nodes);
    }

    /// Removes the mirrors of these nodes and of their endpoints, and returns them.
    fn withdraw(&mut self, nodes: &HashSet<Gid>, routes: &mut Routes) -> Vec<(Gid, Export)> {
        let mut moved = Vec::new();
        for (gid, Mirrored { export, .. }) in &self.mirrored {
            let node = if let Export::Endpoint { node, .. } = export { node } else { gid };
            if nodes.contains(node) {
                moved.push((*gid, export.clone()));
            }
        }
        for (gid, export) in &moved {
            self.remove(gid, routes);
            if export.is_of(Kind::Publisher) {
                routes.outward.withdraw_writer(*gid, export.name());
            }
        }
        self.has_latched_writers = false;
        moved
    }

    fn replace(&mut self, gid: Gid, export: &Export, is_for_cyclone: bool, routes: &mut Routes) {
        let has_warned = self.mirrored.get(&gid).is_some_and(|mirrored| mirrored.failure.is_some());
        self.remove(&gid, routes);
        let mut failure = None;
        if let Err(reason) = self.create(gid, export, is_for_cyclone, routes) {
            if !has_warned {
                log::warn!("cannot show {:?} on DDS for now: {}", export.name(), reason.to_string().escape_debug());
            }
            failure = Some(Failure { reason: reason.to_string(), retry: now() + RETRY_DELAY });
        }
        self.mirrored.insert(gid, Mirrored { export: export.clone(), is_for_cyclone, failure });
    }

    fn create(&mut self, gid: Gid, export: &Export, is_for_cyclone: bool, routes: &mut Routes) -> Result<()> {
        let (node, name, endpoint) = match export {
            Export::Node { namespace, name } => return self.nodes.add(gid, namespace, name, &mut self.participants),
            Export::Endpoint { node, name, endpoint } => (node, name, endpoint),
        };
        let node = self.nodes.get(node).ok_or_else(|| Error::Dds("its node is not on DDS".into()))?;
        match endpoint.kind {
            Kind::Publisher => routes.outward.add_writer(now(), gid, name, &self.writers(gid, node), endpoint)?,
            Kind::Subscription => routes.inward.add_reader(now(), gid, name, node, endpoint)?,
            Kind::Service => {
                let service = Box::new(self.service(gid, node, endpoint)?);
                routes.incoming_calls.add_service(gid, Endpoint { name: name.clone(), ..endpoint.clone() }, service);
            }
            Kind::Client => {
                let caller = new_caller(gid, node, endpoint, is_for_cyclone, self.inbox.clone())?;
                routes.outgoing_calls.add_client(gid, caller);
            }
            Kind::Node => {}
        }
        Ok(())
    }

    /// The writers for a local publisher, which report when a remote reader matches.
    fn writers(&self, gid: Gid, node: &Arc<DdsNode>) -> WriterFactory {
        let (node, inbox, main_loop) = (node.clone(), self.inbox.clone(), std::thread::current().id());
        Arc::new(move |endpoint| {
            let mut writer = DdsWriter::new(&node, endpoint)?;
            let inbox = inbox.clone();
            writer.on_matches(move || {
                // The bridge's own readers match while the main loop creates them.
                if std::thread::current().id() != main_loop {
                    inbox.send(Event::Matched(gid));
                }
            })?;
            Ok(Box::new(writer))
        })
    }

    fn service(&self, gid: Gid, node: &Arc<DdsNode>, endpoint: &Endpoint) -> Result<DdsService> {
        let inbox = self.inbox.clone();
        DdsService::new(node, endpoint, move |id, request| {
            // The mirror of a local client also reaches this mirror, but the local service has that request already.
            if !is_own(id.client.participant()) {
                inbox.send(Event::DdsRequest(gid, id, request));
            }
        })
    }

    fn remove(&mut self, gid: &Gid, routes: &mut Routes) {
        match self.mirrored.remove(gid).map(|mirrored| mirrored.export) {
            Some(Export::Endpoint { name, endpoint, .. }) => match endpoint.kind {
                Kind::Publisher => routes.outward.remove_writer(gid, &name),
                Kind::Subscription => routes.inward.remove_reader(gid, &name),
                Kind::Service => routes.incoming_calls.remove_service(now(), gid),
                Kind::Client | Kind::Node => routes.outgoing_calls.remove_client(now(), gid),
            },
            Some(Export::Node { .. }) => self.nodes.remove(gid),
            None => {}
        }
    }
}
