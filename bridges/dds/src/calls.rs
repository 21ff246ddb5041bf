//! Forwards the requests of local clients to DDS services.
//!
//! Each local client has a mirror on DDS, and each DDS service has a stand-in service in the domain. A request is written
//! once, and DDS repeats it until the service has it. So it is executed at most once.

use crate::entity::Guid;
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::payload::Payload;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::client::MAX_UNANSWERED;
use shoal_bridge_core::local::services::{Attempt, CallId, ProxyServices};
use shoal_bridge_core::time::{least, Time};
use shoal_rmw::{Error, Gid, Node};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// A request waits for the mirror of its client for at most this long.
const LONGEST_EARLY: Duration = Duration::from_secs(10);

/// The mirror of a client that has left with open calls stays for this long, so that DDS can deliver the requests.
const LINGER: Duration = Duration::from_secs(2);

/// The pause before a response that has found no shared memory is tried again.
const RETRY: Duration = Duration::from_millis(100);

/// A client on DDS. It reports each response as [`Event::DdsResponse`].
pub(crate) trait Caller {
    /// The time before which a request could be lost.
    fn ready_at(&self) -> Time;
    /// Returns the number of the request.
    fn send(&mut self, request: Payload) -> Result<i64>;
}

struct Mirror {
    caller: Box<dyn Caller>,
    /// The client's numbers for its requests, by their numbers on DDS.
    unanswered: BTreeMap<i64, i64>,
    /// When the mirror is removed. `None`: its client is in the graph.
    leaves_at: Option<Time>,
}

pub(crate) struct Calls {
    /// By the GIDs of the local clients.
    mirrors: HashMap<Gid, Mirror>,
    /// Grouped by their names in the domain.
    stand_ins: ProxyServices<Guid>,
    /// The responses for which there was no shared memory, and when they were last tried.
    undelivered: Vec<(CallId, Payload, Time)>,
    inbox: Inbox,
}

impl Calls {
    pub(crate) fn new(inbox: Inbox) -> Self {
        Self { mirrors: HashMap::new(), stand_ins: ProxyServices::default(), undelivered: Vec::new(), inbox }
    }

    /// The DDS service that gets the requests to this name in the domain.
    pub(crate) fn service(&self, name: &str) -> Option<Guid> {
        self.stand_ins.members(name).next().copied()
    }

    pub(crate) fn add_client(&mut self, gid: Gid, caller: Box<dyn Caller>) {
        self.mirrors.insert(gid, Mirror { caller, unanswered: BTreeMap::new(), leaves_at: None });
    }

    pub(crate) fn remove_client(&mut self, now: Time, gid: &Gid) {
        if self.stand_ins.oldest_of(*gid).is_none() {
            self.mirrors.remove(gid);
        } else if let Some(mirror) = self.mirrors.get_mut(gid) {
            mirror.leaves_at = Some(now + LINGER);
        }
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_service(&mut self, guid: Guid, node: &Arc<Node>, endpoint: &Endpoint) -> Result<()> {
        let name = Arc::<str>::from(&*endpoint.name);
        let on_request = self.inbox.callback(move || Event::LocalRequests(name.clone()));
        Ok(self.stand_ins.add(&endpoint.name, guid, node, endpoint, on_request)?)
    }

    /// The caller has handled the responses that arrived before the service left.
    pub(crate) fn remove_service(&mut self, now: Time, guid: Guid, name: &str) {
        let unanswered = self.stand_ins.remove(now, name, &guid).len();
        if unanswered > 0 {
            log::warn!("the DDS service {name:?} has left or is out of reach, so {unanswered} calls get no response");
        }
    }

    /// Takes the requests that the stand-ins with this name have received.
    pub(crate) fn take_requests(&mut self, now: Time, name: &str) {
        self.stand_ins.take_requests(now, name);
    }

    pub(crate) fn has_unsent(&self) -> bool {
        self.stand_ins.has_unsent()
    }

    /// The clients that have requests but no mirror, each with the name of its service.
    pub(crate) fn clients_without_mirror(&self) -> HashMap<Gid, Arc<str>> {
        let unsent = self.stand_ins.open_calls().filter(|call| call.first_sent.is_none());
        let waiting = unsent.filter(|call| !self.mirrors.contains_key(&call.info.client));
        waiting.map(|call| (call.info.client, call.group.clone())).collect()
    }

    /// Sends the requests whose clients have a mirror. Returns when there is more to do without an event.
    pub(crate) fn send_requests(&mut self, now: Time) -> Option<Time> {
        let mut due = None;
        self.stand_ins.send(now, |_, call| {
            let Some(mirror) = self.mirrors.get_mut(&call.info.client) else {
                if now - call.taken < LONGEST_EARLY {
                    return Attempt::Later;
                }
                log::warn!("a request to {:?} is lost, because its client is not on DDS", call.group);
                return Attempt::GivenUp;
            };
            if mirror.caller.ready_at() > now {
                due = least([due, Some(mirror.caller.ready_at())]);
                return Attempt::Later;
            }
            match mirror.caller.send(Payload(call.request.to_vec())) {
                Ok(sequence) => {
                    mirror.unanswered.insert(sequence, call.info.sequence);
                    if mirror.unanswered.len() > MAX_UNANSWERED {
                        mirror.unanswered.pop_first();
                    }
                    Attempt::Sent
                }
                Err(reason) => {
                    log::warn!("a request to {:?} is lost: {reason}", call.group);
                    Attempt::GivenUp
                }
            }
        });
        due
    }

    pub(crate) fn forward_response(&mut self, now: Time, client: Gid, sequence: i64, response: Payload) {
        let Some(sequence) = self.mirrors.get_mut(&client).and_then(|it| it.unanswered.remove(&sequence)) else {
            return;
        };
        if !self.deliver((client, sequence), &response) {
            if self.undelivered.is_empty() {
                log::warn!("shared memory is full, so a response from DDS waits until there is room");
            }
            self.undelivered.push(((client, sequence), response, now));
        }
    }

    /// Returns false if the response has to wait for shared memory.
    fn deliver(&mut self, call: CallId, response: &Payload) -> bool {
        match self.stand_ins.respond(call, &response.outgoing(None)) {
            Ok(()) => {}
            Err(Error::Alloc { .. }) => return false,
            Err(reason) => {
                log::warn!("a response from DDS is lost: {reason}");
                self.stand_ins.close(call);
            }
        }
        true
    }

    /// Delivers the responses that have waited for shared memory. Returns when to try again.
    pub(crate) fn retry_responses(&mut self, now: Time) -> Option<Time> {
        for (call, response, tried) in std::mem::take(&mut self.undelivered) {
            if now < tried + RETRY {
                self.undelivered.push((call, response, tried));
            } else if !self.deliver(call, &response) {
                self.undelivered.push((call, response, now));
            }
        }
        self.undelivered.iter().map(|(_, _, tried)| *tried + RETRY).min()
    }

    /// Removes the mirrors and the calls of clients that have left.
    pub(crate) fn expire(&mut self, now: Time) {
        self.mirrors.retain(|_, mirror| mirror.leaves_at.is_none_or(|end| now < end));
        self.stand_ins.tidy(|client| self.mirrors.contains_key(client));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{at, endpoint, nodes, payload};
    use shoal_rmw::{GuardCondition, Kind, Qos};
    use shoal_test_fixtures::services::response;
    use shoal_test_fixtures::{client, Bytes};
    use std::cell::RefCell;
    use std::rc::Rc;

    /// The bodies of the requests that were sent.
    type Sent = Rc<RefCell<Vec<Vec<u8>>>>;

    struct FakeCaller(Sent, Time);

    impl Caller for FakeCaller {
        fn ready_at(&self) -> Time {
            self.1
        }

        fn send(&mut self, request: Payload) -> Result<i64> {
            self.0.borrow_mut().push(request.body().to_vec());
            Ok(100 + self.0.borrow().len() as i64)
        }
    }

    fn calls_with_services(remote: &Arc<Node>, count: u8) -> Calls {
        let mut calls = Calls::new(Inbox::new(GuardCondition::new(remote.context())).0);
        for number in 0..count {
            calls.add_service(Guid([number; 16]), remote, &endpoint(Kind::Service, Qos::DEFAULT)).expect("a stand-in");
        }
        calls
    }

    #[test]
    fn a_request_waits_for_its_mirror_is_sent_once_and_is_answered_after_the_first_service_has_left() {
        let (local, remote) = nodes();
        let (mut calls, client, sent) = (calls_with_services(&remote, 2), client(&local, "/t"), Sent::default());
        let sequence = client.send(&Bytes(vec![1])).expect("sent");
        calls.take_requests(at(0), "/t");
        assert_eq!(calls.send_requests(at(0)), None);
        calls.add_client(client.gid(), Box::new(FakeCaller(sent.clone(), at(200))));
        assert_eq!(calls.send_requests(at(100)), Some(at(200)));
        assert!(sent.borrow().is_empty());
        calls.send_requests(at(200));
        calls.remove_service(at(300), Guid([0; 16]), "/t");
        calls.take_requests(at(300), "/t");
        calls.send_requests(at(300));
        assert_eq!(*sent.borrow(), [[1]]);
        calls.forward_response(at(400), client.gid(), 101, payload(2));
        calls.forward_response(at(400), client.gid(), 101, payload(3));
        assert_eq!([response(&client), response(&client)], [Some((vec![2], sequence)), None]);
    }

    #[test]
    fn the_request_of_a_client_that_has_left_is_sent_and_its_mirror_goes_later() {
        let (local, remote) = nodes();
        let (mut calls, client, sent) = (calls_with_services(&remote, 1), client(&local, "/t"), Sent::default());
        let gid = client.gid();
        client.send(&Bytes(vec![1])).expect("sent");
        calls.take_requests(at(0), "/t");
        drop(client);
        assert_eq!(Vec::from_iter(calls.clients_without_mirror()), [(gid, "/t".into())]);
        calls.add_client(gid, Box::new(FakeCaller(sent.clone(), at(200))));
        calls.remove_client(at(0), &gid);
        calls.expire(at(200));
        calls.send_requests(at(200));
        assert_eq!(*sent.borrow(), [[1]]);
        calls.expire(at(0) + LINGER);
        assert_eq!((calls.mirrors.len(), calls.stand_ins.open_calls().count()), (0, 0));
    }
}
