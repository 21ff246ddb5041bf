//! Forwards the requests of DDS clients to local services.
//!
//! Each local service has a DDS service as its mirror, and each DDS client has a stand-in client in the domain. A request
//! names either the reader or the writer of its client, and DDS does not say which reader belongs to which writer. So any
//! stand-in of the same participant and service sends the request.

use crate::entity::{Endpoint, Gid, Guid, ParticipantId};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::fast_dds::{DdsNode, DdsService, RequestId};
use crate::inward::peer_name;
use crate::payload::{CycloneHeader, Payload};
use shoal_bridge_core::rejections::{Excess, Rejections};
use shoal_rmw::{Client, Node};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// At most this many requests wait for the stand-in of their client, and for at most this long.
const EARLY: usize = 1024;
const LONGEST_EARLY: Duration = Duration::from_secs(10);

/// At most this many unanswered requests are kept for one client. The oldest one is given up first.
pub(crate) const UNANSWERED: usize = 4096;

struct Mirror {
    service: DdsService,
    /// The name in the domain.
    name: String,
}

/// What is needed to answer a request.
struct Unanswered {
    id: RequestId,
    cyclone_header: Option<CycloneHeader>,
}

struct StandIn {
    client: Arc<Client>,
    /// The name of the service in the domain. A request reaches all local services of this name, and any may respond.
    service: String,
    /// By the numbers that the stand-in has given to the requests.
    unanswered: BTreeMap<i64, Unanswered>,
}

pub(crate) struct Requests {
    /// By the GIDs of the local services.
    mirrors: HashMap<Gid, Mirror>,
    /// The local services of each name. A stand-in's request reaches all of them, so only the first mirror forwards.
    by_name: HashMap<String, Vec<Gid>>,
    stand_ins: HashMap<Guid, StandIn>,
    /// The stand-ins of each participant for each service.
    by_participant: HashMap<(ParticipantId, String), Vec<Guid>>,
    early: VecDeque<(Instant, Gid, RequestId, Payload)>,
    own: ParticipantId,
    inbox: Inbox,
    /// The quota for one message, in bytes.
    longest: usize,
    rejections: Arc<Rejections>,
}

/// Removes `value` from the list under `key`, and the list if it is empty then.
pub(crate) fn unlist<K: Eq + std::hash::Hash, V: PartialEq>(lists: &mut HashMap<K, Vec<V>>, key: &K, value: &V) {
    lists.get_mut(key).into_iter().for_each(|list| list.retain(|other| other != value));
    if lists.get(key).is_some_and(Vec::is_empty) {
        lists.remove(key);
    }
}

impl Requests {
    pub(crate) fn new(own: ParticipantId, inbox: Inbox, longest: usize, rejections: Arc<Rejections>) -> Self {
        let (mirrors, by_name, stand_ins, by_participant, early) = Default::default();
        Self { mirrors, by_name, stand_ins, by_participant, early, own, inbox, longest, rejections }
    }

    /// `name` is the name in the domain, and `endpoint` has the name on DDS.
    pub(crate) fn add_service(&mut self, gid: Gid, name: &str, node: &Arc<DdsNode>, endpoint: &Endpoint) -> Result<()> {
        let (inbox, own) = (self.inbox.clone(), self.own);
        let service = DdsService::new(node, endpoint, move |id, request| {
            // The mirror of a local client also reaches this mirror, but the local service has that request already.
            if id.client.participant() != own {
                inbox.send(Event::DdsRequest(gid, id, request));
            }
        })?;
        self.mirrors.insert(gid, Mirror { service, name: name.to_owned() });
        self.by_name.entry(name.to_owned()).or_default().push(gid);
        Ok(())
    }

    pub(crate) fn remove_service(&mut self, gid: &Gid) {
        let Some(name) = self.mirrors.get(gid).map(|mirror| mirror.name.clone()) else { return };
        // A local service may leave right after its last response.
        let waiting = self.stand_ins.iter().filter(|(_, it)| it.service == name && !it.unanswered.is_empty());
        waiting.map(|(guid, _)| *guid).collect::<Vec<_>>().into_iter().for_each(|guid| self.forward_responses(guid));
        self.mirrors.remove(gid);
        unlist(&mut self.by_name, &name, gid);
        if !self.by_name.contains_key(&name) {
            self.stand_ins.values_mut().filter(|it| it.service == name).for_each(|it| it.unanswered.clear());
        }
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_client(&mut self, guid: Guid, node: &Arc<Node>, endpoint: &Endpoint) -> Result<()> {
        let client = Client::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        client.on_new_response(self.inbox.callback(move || Event::LocalResponses(guid)))?;
        self.stand_ins.insert(guid, StandIn { client, service: endpoint.name.clone(), unanswered: BTreeMap::new() });
        self.by_participant.entry((guid.participant(), endpoint.name.clone())).or_default().push(guid);
        for (arrived, service, id, request) in std::mem::take(&mut self.early) {
            self.forward_request(arrived, service, id, request);
        }
        Ok(())
    }

    pub(crate) fn remove_client(&mut self, guid: Guid, name: &str) {
        let key = (guid.participant(), name.to_owned());
        unlist(&mut self.by_participant, &key, &guid);
        // The stand-in may have sent the requests of another client of its participant. So it is kept for those.
        let heir = self.by_participant.get(&key).and_then(|others| others.first().copied());
        if let (Some(removed), Some(heir)) = (self.stand_ins.remove(&guid), heir) {
            if !removed.unanswered.is_empty()
                && removed.client.on_new_response(self.inbox.callback(move || Event::LocalResponses(heir))).is_ok()
            {
                self.stand_ins.insert(heir, removed);
                self.forward_responses(heir);
            }
        }
    }

    /// Forwards a request that the mirror of `service` has received at the time `arrived`.
    pub(crate) fn forward_request(&mut self, arrived: Instant, service: Gid, id: RequestId, mut request: Payload) {
        let is_first = |mirror: &&Mirror| self.by_name.get(&mirror.name).and_then(|all| all.first()) == Some(&service);
        let (Some(mirror), participant) = (self.mirrors.get(&service).filter(is_first), id.client.participant()) else {
            return;
        };
        if request.0.len() > self.longest {
            return self.rejections.exceed(&peer_name(participant), Excess::Message);
        }
        let sender = self.by_participant.get(&(participant, mirror.name.clone())).and_then(|all| all.first());
        let Some(stand_in) = sender.and_then(|guid| self.stand_ins.get_mut(guid)) else {
            self.early.drain(..(self.early.len() + 1).saturating_sub(EARLY));
            return self.early.push_back((arrived, service, id, request));
        };
        let cyclone_header = participant.is_cyclone().then(|| request.remove_cyclone_header()).flatten();
        match stand_in.client.send(&request.outgoing(None)) {
            Ok(sequence) => {
                if stand_in.unanswered.len() == UNANSWERED {
                    stand_in.unanswered.pop_first();
                }
                stand_in.unanswered.insert(sequence, Unanswered { id, cyclone_header });
            }
            Err(reason) => log::warn!("a request to {:?} is lost: {reason}", mirror.name),
        };
    }

    /// Forwards the responses that the stand-in of a DDS client has received.
    pub(crate) fn forward_responses(&mut self, guid: Guid) {
        let Some(StandIn { client, service, unanswered }) = self.stand_ins.get_mut(&guid) else { return };
        let first = self.by_name.get(service).and_then(|all| self.mirrors.get(all.first()?));
        let mut forward_one = || -> Result<bool> {
            let mut response = Payload::default();
            let Some(info) = client.take_serialized(&mut response.0)? else { return Ok(false) };
            if let Some((Unanswered { id, cyclone_header }, mirror)) = unanswered.remove(&info.sequence).zip(first) {
                cyclone_header.into_iter().for_each(|header| response.insert_cyclone_header(header));
                if let Err(reason) = mirror.service.respond(id, &mut response) {
                    log::warn!("a response to {} is lost: {reason}", peer_name(guid.participant()));
                }
            }
            Ok(true)
        };
        while forward_one().inspect_err(|reason| log::warn!("cannot read a response: {reason}")).unwrap_or(false) {}
    }

    /// Drops the requests whose client has got no stand-in.
    pub(crate) fn expire(&mut self) {
        self.early.retain(|(arrived, ..)| arrived.elapsed() < LONGEST_EARLY);
    }
}
