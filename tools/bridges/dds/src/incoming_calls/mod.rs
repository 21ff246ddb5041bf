//! Forwards the requests of DDS clients to local services.
//!
//! Each local service has a DDS service as its mirror, and each DDS client has a proxy client in the domain. A request
//! names either the reader or the writer of its client, and DDS does not report which reader belongs to which writer.
//! So the bridge groups requests by *sender*, a participant and a service name. Any proxy of the sender forwards them.
//!
//! Start at [`IncomingCalls::forward_request`]. [`action_calls`] lets the calls of actions survive an interruption.

pub(crate) mod action_calls;

use crate::entity::{Guid, ParticipantId, RequestId, peer_name};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::payload::Payload;
use crate::writer::Responder;
use action_calls::{ActionCalls, Reply, Step};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::action;
use shoal_bridge_core::local::client::{EarlyRequests, ProxyClient};
use shoal_bridge_core::local::recorded::warn_of_no_response;
use shoal_bridge_core::losses;
use shoal_bridge_core::rejections::{Excess, Rejections};
use shoal_bridge_core::time::Time;
use shoal_rmw::action_names::{CANCEL_GOAL, SEND_GOAL};
use shoal_rmw::{Gid, Kind, Node};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// If a request has waited for this long and its client is not in the graph, the client has left.
const DISCOVERY_TIMEOUT: Duration = Duration::from_millis(500);

/// The proxy of a client that has left stays for this long, so that a busy service still finds it in the graph.
const PROXY_LINGER: Duration = Duration::from_secs(5);

struct ServiceMirror {
    responder: Box<dyn Responder>,
    /// With the name in the domain.
    endpoint: Endpoint,
}

struct Request {
    /// The name of the service in the domain.
    service: String,
    /// What the response needs in order to reach its caller: the request's ID, and the header of Cyclone DDS.
    reply: Reply,
    body: Payload,
}

impl Request {
    fn sender(&self) -> (ParticipantId, String) {
        (self.reply.id.client.participant(), self.service.clone())
    }
}

pub(crate) struct IncomingCalls {
    /// By the GIDs of the local services.
    mirrors: HashMap<Gid, ServiceMirror>,
    /// The mirrors of services that have left. Each stays until its last response has left the send queues.
    leaving: Vec<Box<dyn Responder>>,
    /// The local services of each name. A proxy's request reaches all of them, so only the first mirror forwards.
    by_name: HashMap<String, Vec<Gid>>,
    proxies: HashMap<Guid, ProxyClient<Reply>>,
    /// The proxies of each participant for each service.
    by_sender: HashMap<(ParticipantId, String), Vec<Guid>>,
    /// The proxies of clients that were never discovered, each with its service and the time of its removal.
    temporary: Vec<(Guid, String, Time)>,
    temporary_count: u32,
    /// The proxies of clients that have left with open calls, each with the time of its removal.
    departed: Vec<(ProxyClient<Reply>, Time)>,
    /// The requests that wait for the proxy of their client, or for shared memory.
    waiting: EarlyRequests<Request>,
    /// The senders of these requests, and since when.
    waiting_senders: HashMap<(ParticipantId, String), Time>,
    action_calls: ActionCalls,
    inbox: Inbox,
    max_message_bytes: usize,
    rejections: Arc<Rejections>,
}

fn remove_from_list<K: Eq + std::hash::Hash, V: PartialEq>(lists: &mut HashMap<K, Vec<V>>, key: &K, value: &V) {
    let Some(list) = lists.get_mut(key) else { return };
    list.retain(|other| other != value);
    if list.is_empty() {
        lists.remove(key);
    }
}

impl IncomingCalls {
    pub(crate) fn new(
        action_calls: ActionCalls,
        inbox: Inbox,
        max_message_bytes: usize,
        rejections: Arc<Rejections>,
    ) -> Self {
        Self {
            mirrors: HashMap::new(),
            leaving: Vec::new(),
            by_name: HashMap::new(),
            proxies: HashMap::new(),
            by_sender: HashMap::new(),
            temporary: Vec::new(),
            temporary_count: 0,
            departed: Vec::new(),
            waiting: EarlyRequests::default(),
            waiting_senders: HashMap::new(),
            action_calls,
            inbox,
            max_message_bytes,
            rejections,
        }
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_service(&mut self, gid: Gid, endpoint: Endpoint, responder: Box<dyn Responder>) {
        self.by_name.entry(endpoint.name.clone()).or_default().push(gid);
        self.mirrors.insert(gid, ServiceMirror { responder, endpoint });
    }

    pub(crate) fn remove_service(&mut self, now: Time, gid: &Gid) {
        let Some(name) = self.mirrors.get(gid).map(|mirror| mirror.endpoint.name.clone()) else { return };
        // A local service may leave right after its last response, so forward those while the mirror exists.
        let waiting = self.proxies.iter().filter(|(_, it)| it.service() == name && it.is_waiting());
        let waiting: Vec<_> = waiting.map(|(guid, _)| *guid).collect();
        for guid in &waiting {
            self.forward_responses(now, *guid);
        }
        self.leaving.extend(self.mirrors.remove(gid).map(|mirror| mirror.responder).filter(|it| it.is_sending()));
        remove_from_list(&mut self.by_name, &name, gid);
        if !self.by_name.contains_key(&name) {
            self.action_calls.interrupt(now, |client| self.proxies.get(&client).is_some_and(|it| it.service() == name));
            for proxy in self.proxies.values_mut().filter(|it| it.service() == name) {
                proxy.give_up();
            }
        }
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_client(&mut self, guid: Guid, node: &Arc<Node>, endpoint: &Endpoint) -> Result<()> {
        let proxy = ProxyClient::new(node, endpoint)?;
        proxy.client().on_new_response(self.inbox.callback(move || Event::LocalResponses(guid)))?;
        self.proxies.insert(guid, proxy);
        self.by_sender.entry((guid.participant(), endpoint.name.clone())).or_default().push(guid);
        self.send_waiting();
        Ok(())
    }

    pub(crate) fn remove_client(&mut self, now: Time, guid: Guid, name: &str) {
        self.action_calls.interrupt(now, |client| client == guid);
        let sender = (guid.participant(), name.to_owned());
        remove_from_list(&mut self.by_sender, &sender, &guid);
        let Some(removed) = self.proxies.remove(&guid).filter(ProxyClient::is_waiting) else { return };
        // The open calls may belong to another client of the same sender. So this proxy replaces that client's proxy.
        let Some(successor) = self.by_sender.get(&sender).and_then(|others| others.first().copied()) else {
            return self.departed.push((removed, now + PROXY_LINGER));
        };
        if removed.client().on_new_response(self.inbox.callback(move || Event::LocalResponses(successor))).is_ok() {
            self.proxies.insert(successor, removed);
            self.forward_responses(now, successor);
        }
    }

    /// The participants whose requests have no proxy to send them, each with the client that it needs.
    pub(crate) fn undiscovered_clients(&self, now: Time) -> Vec<(ParticipantId, Endpoint)> {
        let overdue = self.waiting_senders.iter().filter(|(_, since)| now - **since >= DISCOVERY_TIMEOUT);
        let undiscovered = overdue.map(|(sender, _)| sender).filter(|sender| !self.by_sender.contains_key(sender));
        let client = |(participant, name): &(ParticipantId, String)| {
            let service = &first_mirror(&self.by_name, &self.mirrors, name)?.endpoint;
            Some((*participant, Endpoint { kind: Kind::Client, ..service.clone() }))
        };
        undiscovered.filter_map(client).collect()
    }

    /// Sends the waiting requests of a client that has left before the bridge discovered it.
    pub(crate) fn add_temporary_client(
        &mut self,
        now: Time,
        participant: ParticipantId,
        node: &Arc<Node>,
        endpoint: &Endpoint,
    ) -> Result<()> {
        // Make up a GUID. It cannot collide, because no real reader or writer has an entity ID whose last byte is zero.
        self.temporary_count = self.temporary_count.wrapping_add(1);
        let guid = participant.guid((self.temporary_count << 8).to_be_bytes());
        self.add_client(guid, node, endpoint)?;
        self.temporary.push((guid, endpoint.name.clone(), now + PROXY_LINGER));
        Ok(())
    }

    /// Forwards a request that the mirror of `service` has received.
    pub(crate) fn forward_request(&mut self, now: Time, service: Gid, id: RequestId, mut body: Payload) {
        let Some(name) = self.mirrors.get(&service).map(|mirror| &mirror.endpoint.name) else { return };
        if self.by_name.get(name).and_then(|all| all.first()) != Some(&service) {
            return;
        }
        let participant = id.client.participant();
        if body.0.len() > self.max_message_bytes {
            return self.rejections.exceed_with_message(&peer_name(participant), Excess::Message, name, body.0.len());
        }
        let cyclone_header = participant.is_cyclone().then(|| body.remove_cyclone_header()).flatten();
        let reply = Reply { id, cyclone_header };
        self.action_calls.record_request(now, name, reply, &body.0);
        self.send(now, Request { service: name.clone(), reply, body });
    }

    /// Sends a request, or keeps it. It never overtakes a waiting request of the same sender.
    fn send(&mut self, arrived: Time, request: Request) {
        let sender = request.sender();
        let guid = self.by_sender.get(&sender).and_then(|all| all.first());
        let proxy = guid.and_then(|guid| self.proxies.get_mut(guid));
        let may_send = !self.waiting_senders.contains_key(&sender);
        let is_sent =
            may_send && proxy.is_some_and(|proxy| proxy.send(&request.body.outgoing(None), request.reply).is_ok());
        if !is_sent {
            self.waiting_senders.entry(sender).or_insert(arrived);
            self.waiting.push(arrived, request);
        }
    }

    fn send_waiting(&mut self) {
        self.waiting_senders.clear();
        for (arrived, request) in self.waiting.take() {
            self.send(arrived, request);
        }
    }

    /// Forwards the responses that the proxy of a DDS client has received.
    pub(crate) fn forward_responses(&mut self, now: Time, guid: Guid) {
        while let Some(response) = self.proxies.get_mut(&guid).and_then(ProxyClient::take_response) {
            self.respond(now, guid, response.reply, Payload(response.bytes));
        }
    }

    fn respond(&mut self, now: Time, proxy: Guid, reply: Reply, mut response: Payload) {
        let Some(service) = self.proxies.get(&proxy).map(ProxyClient::service) else { return };
        self.action_calls.record_response(now, reply.id, &response.0);
        if let Some(header) = reply.cyclone_header {
            response.insert_cyclone_header(header);
        }
        let mirror = first_mirror(&self.by_name, &self.mirrors, service);
        if let Some(Err(reason)) = mirror.map(|mirror| mirror.responder.respond(reply.id, &mut response)) {
            log::warn!("a response of {service:?} to {} is lost: {reason}", peer_name(proxy.participant()));
        }
    }

    /// Finds the *missed* requests of action clients: those that never reached this bridge, as during its restart.
    /// `acknowledged` returns the number of a client's last request that has arrived or never will.
    pub(crate) fn find_missed(&mut self, now: Time, acknowledged: impl Fn(&Guid) -> Option<u64>) {
        for (client, _) in self.proxies.iter().filter(|(_, it)| action::service_of(it.service()).is_some()) {
            if let Some(last) = acknowledged(client) {
                self.action_calls.record_acknowledged(now, *client, last as i64);
            }
        }
    }

    fn give_up(&mut self, service: &str, reply: Reply, reason: &str) {
        warn_of_no_response(service, reason);
        self.action_calls.give_up(reply.id);
    }

    /// Rejects a missed goal or cancel, which has had no effect. The client would otherwise wait forever.
    fn fail_missed(&mut self, now: Time, service: String, reply: Reply) {
        let client = reply.id.client;
        match action::service_of(&service) {
            Some(SEND_GOAL) => {
                losses::warn(now, &service, "a goal of a DDS client was lost, and is rejected");
                self.respond(now, client, reply, Payload(action::rejected_goal()));
            }
            Some(CANCEL_GOAL) => {
                losses::warn(now, &service, "a cancel of a DDS client was lost, and is rejected. The goal continues");
                self.respond(now, client, reply, Payload(action::rejected_cancel()));
            }
            _ => self.give_up(&service, reply, "it was lost, and the bridge does not know its goal"),
        }
    }

    /// Continues the calls of action clients that are reachable again. A missed request is not failed if another local
    /// service could answer it, or if `may_be_answered_elsewhere` returns true for its client and service.
    pub(crate) fn continue_interrupted(&mut self, now: Time, may_be_answered_elsewhere: impl Fn(Guid, &str) -> bool) {
        let is_reachable = |client| self.proxies.get(&client).is_some_and(|it| self.by_name.contains_key(it.service()));
        for (reply, step, is_last_time) in self.action_calls.take_due(now, is_reachable) {
            let client = reply.id.client;
            let service = self.proxies[&client].service().to_owned();
            match step {
                Step::Request(body) => self.send(now, Request { service, reply, body: Payload(body) }),
                Step::LookUp(goal) => {
                    match action::acceptance(self.proxies[&client].client().context(), &service, &goal) {
                        Some(response) => self.respond(now, client, reply, Payload(response)),
                        None if is_last_time => self.give_up(&service, reply, action::NOT_LISTED),
                        None => {}
                    }
                }
                Step::Respond(response) => self.respond(now, client, reply, Payload(response)),
                Step::Missed if self.by_name[&service].len() > 1 || may_be_answered_elsewhere(client, &service) => {
                    self.action_calls.give_up(reply.id);
                }
                // A response to Cyclone DDS needs a header from the request, which the bridge never got.
                Step::Missed if client.participant().is_cyclone() => {
                    self.give_up(&service, reply, "it was lost, and Cyclone DDS needs its header");
                }
                Step::Missed => self.fail_missed(now, service, reply),
            }
        }
    }

    /// Tries the waiting requests again, and drops what has expired.
    pub(crate) fn expire(&mut self, now: Time) {
        self.waiting.expire(now);
        self.send_waiting();
        self.leaving.retain(|responder| responder.is_sending());
        let ended = self.temporary.iter().filter(|(_, _, end)| *end <= now);
        for (guid, name) in ended.map(|(guid, name, _)| (*guid, name.clone())).collect::<HashSet<_>>() {
            self.remove_client(now, guid, &name);
        }
        self.departed.retain(|(_, end)| *end > now);
        self.temporary.retain(|(_, _, end)| *end > now);
    }
}

fn first_mirror<'a>(
    by_name: &HashMap<String, Vec<Gid>>,
    mirrors: &'a HashMap<Gid, ServiceMirror>,
    name: &str,
) -> Option<&'a ServiceMirror> {
    mirrors.get(by_name.get(name)?.first()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{at, endpoint, nodes, payload};
    use shoal_rmw::{GuardCondition, Qos};
    use shoal_test_fixtures::service;
    use shoal_test_fixtures::services::{echo, request};
    use std::cell::RefCell;
    use std::rc::Rc;

    const CLIENT: Guid = Guid([5; 16]);

    /// The number of each answered request, and the body of its response.
    type Responses = Rc<RefCell<Vec<(i64, Vec<u8>)>>>;

    impl Responder for Responses {
        fn respond(&self, request: RequestId, response: &mut Payload) -> Result<()> {
            self.borrow_mut().push((request.sequence, response.body().to_vec()));
            Ok(())
        }

        fn is_sending(&self) -> bool {
            false
        }
    }

    /// Two mirrors of the same name, which both receive two requests.
    fn with_two_requests(remote: &Arc<Node>, responses: &Responses) -> IncomingCalls {
        let action_calls = ActionCalls::open(remote.context().clone(), 0, at(0));
        let mut requests =
            IncomingCalls::new(action_calls, Inbox::new(GuardCondition::new(remote.context())).0, 100, Arc::default());
        for gid in [Gid([1; 16]), Gid([2; 16])] {
            requests.add_service(gid, endpoint(Kind::Service, Qos::DEFAULT), Box::new(responses.clone()));
            for number in [7, 8] {
                let id = RequestId { client: CLIENT, sequence: number.into() };
                requests.forward_request(at(0), gid, id, payload(number));
            }
        }
        requests
    }

    #[test]
    fn requests_that_come_before_their_client_are_executed_once_and_in_order() {
        let (local, remote) = nodes();
        let (service, responses) = (service(&local, "/t"), Responses::default());
        let mut requests = with_two_requests(&remote, &responses);
        requests.add_client(CLIENT, &remote, &endpoint(Kind::Client, Qos::DEFAULT)).expect("a proxy");
        assert_eq!(echo(&service), 2);
        requests.forward_responses(at(0), CLIENT);
        assert_eq!(*responses.borrow(), [(7, vec![7]), (8, vec![8])]);
    }

    #[test]
    fn the_requests_of_a_client_that_was_never_discovered_are_executed() {
        let (local, remote) = nodes();
        let service = service(&local, "/t");
        let mut requests = with_two_requests(&remote, &Responses::default());
        assert!(requests.undiscovered_clients(at(1)).is_empty());
        for (participant, client) in requests.undiscovered_clients(at(1000)) {
            requests.add_temporary_client(at(1000), participant, &remote, &client).expect("a proxy");
        }
        requests.expire(at(1000) + PROXY_LINGER);
        let executed: Vec<_> = std::iter::from_fn(|| request(&service)).map(|(body, _)| body).collect();
        assert_eq!(executed, [[7], [8]]);
        requests.expire(at(60_000));
        assert!(requests.proxies.is_empty() && requests.by_sender.is_empty() && requests.departed.is_empty());
    }
}
