//! Forwards the requests of local clients to DDS services.
//!
//! Each local client has a mirror on DDS, and each DDS service has a proxy service in the domain. A request is written
//! once, and DDS retransmits it until the service has it. So it is executed at most once. If a DDS lease expires or the
//! bridge restarts meanwhile, the call's [`Recovery`] decides: repeat it, look a goal up, or give up.
//!
//! A local client may be destroyed before the bridge has read its request. With `--forward` or a `node:` rule, that
//! request may reach only local services.
//!
//! Start at [`OutgoingCalls::send_requests`]. The mirrors themselves are in [`callers`].

pub(crate) mod callers;
#[cfg(test)]
mod tests;

use crate::checkpoint::{Checkpoint, SentRequests};
use crate::entity::{Guid, REMATCH_DELAY, peer_name};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::payload::Payload;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::files::left_behind;
use shoal_bridge_core::local::action::{self, Recovery};
use shoal_bridge_core::local::client::MAX_UNANSWERED;
use shoal_bridge_core::local::recorded::{RecordedCalls, warn_of_no_response};
use shoal_bridge_core::local::services::{Attempt, Call, CallId};
use shoal_bridge_core::rejections::{Excess, Rejections};
use shoal_bridge_core::time::{Time, least};
use shoal_rmw::{Context, Error, Gid, Node};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// A request waits for the mirror of its client for at most this long.
const MIRROR_TIMEOUT: Duration = Duration::from_secs(10);

/// A request that is older than this is no longer sent, unless it asks for a result or cancels one goal.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// A returning service drops its responses until it has rediscovered the client's mirror, and DDS does not report when
/// that is. So the requests that are safe to repeat are sent once more, this long after the service has returned.
const RESEND_DELAY: Duration = Duration::from_secs(5);

/// The mirror of a client that has left with open calls stays for this long, so that DDS can deliver the requests.
const LINGER: Duration = Duration::from_secs(2);

/// The pause before a response that has found no shared memory is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A client on DDS. It reports each response as [`Event::DdsResponse`].
pub(crate) trait Caller {
    /// The earliest time at which a request can be sent without the risk that the service misses it.
    fn ready_at(&self) -> Time;
    /// Returns the number of the request.
    fn send(&mut self, request: Payload) -> Result<i64>;
}

struct ClientMirror {
    caller: Box<dyn Caller>,
    /// Which of the client's requests this or an earlier bridge has written to DDS.
    sent: SentRequests,
    /// The client's numbers for its requests, by their numbers on DDS.
    unanswered: BTreeMap<i64, i64>,
    /// When the mirror is removed. `None`: its client is in the graph.
    leaves_at: Option<Time>,
}

impl ClientMirror {
    fn send(&mut self, call: &Call) -> Attempt {
        self.sent.record(call.info.sequence);
        let sequence = match self.caller.send(Payload(call.request.to_vec())) {
            Ok(sequence) => sequence,
            Err(reason) => return give_up(call, &reason.to_string()),
        };
        self.unanswered.insert(sequence, call.info.sequence);
        if self.unanswered.len() > MAX_UNANSWERED {
            self.unanswered.pop_first();
        }
        Attempt::Sent
    }
}

fn is_goal_to(name: &str, call: &Call) -> bool {
    *call.group == *name && call.recovery() == Recovery::LookUp
}

fn give_up(call: &Call, reason: &str) -> Attempt {
    warn_of_no_response(&call.group, reason);
    Attempt::GivenUp
}

pub(crate) struct OutgoingCalls {
    /// By the GIDs of the local clients.
    mirrors: HashMap<Gid, ClientMirror>,
    /// The proxy services and their open calls, saved for the next bridge. A *group* is a service name in the domain.
    open: RecordedCalls<Guid>,
    /// The services that have returned after an interruption with calls pending, and when.
    returned: HashMap<Arc<str>, Time>,
    /// The goals whose response may be lost, and until when the bridge waits for one before it looks them up.
    pending_goals: HashMap<CallId, Time>,
    /// The goals that were looked up in vain, and since when.
    unlisted_goals: HashMap<CallId, Time>,
    context: Arc<Context>,
    /// The responses for which there was no shared memory, and when they were last tried.
    undelivered: Vec<(CallId, Payload, Time)>,
    started: Time,
    checkpoint: Checkpoint,
    inbox: Inbox,
    max_message_bytes: usize,
    rejections: Arc<Rejections>,
}

impl OutgoingCalls {
    /// Takes over the calls of the earlier bridges to this DDS domain. None of those bridges still runs.
    pub(crate) fn new(
        now: Time,
        context: &Arc<Context>,
        dds_domain: usize,
        checkpoint: Checkpoint,
        inbox: Inbox,
        max_message_bytes: usize,
        rejections: Arc<Rejections>,
    ) -> Self {
        let mut open =
            RecordedCalls::new(context.clone(), format!("dds-calls-{dds_domain}"), str::to_owned, SEND_TIMEOUT);
        open.inherit(now, left_behind(&context.dir().names().unwrap_or_default(), &HashSet::new()));
        Self {
            mirrors: HashMap::new(),
            open,
            returned: HashMap::new(),
            pending_goals: HashMap::new(),
            unlisted_goals: HashMap::new(),
            context: context.clone(),
            undelivered: Vec::new(),
            started: now,
            checkpoint,
            inbox,
            max_message_bytes,
            rejections,
        }
    }

    /// The DDS service that gets the requests to this name in the domain.
    pub(crate) fn service(&self, name: &str) -> Option<Guid> {
        self.open.services.members(name).next().copied()
    }

    pub(crate) fn add_client(&mut self, gid: Gid, caller: Box<dyn Caller>) {
        let sent = SentRequests::load(&self.checkpoint, gid);
        self.mirrors.insert(gid, ClientMirror { caller, sent, unanswered: BTreeMap::new(), leaves_at: None });
        // The responses to an earlier mirror are lost.
        self.recover(|call| call.info.client == gid);
    }

    /// Marks some calls as unsent again. `send_requests` then handles each according to its [`Recovery`].
    fn recover(&mut self, is_concerned: impl Fn(&Call) -> bool) {
        let calls: Vec<_> = self.open.services.open_calls().filter(|call| is_concerned(call)).map(Call::id).collect();
        for call in calls {
            self.open.services.repeat(call);
        }
    }

    pub(crate) fn remove_client(&mut self, now: Time, gid: &Gid) {
        if self.open.services.oldest_of(*gid).is_none() {
            self.mirrors.remove(gid);
        } else if let Some(mirror) = self.mirrors.get_mut(gid) {
            mirror.leaves_at = Some(now + LINGER);
        }
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_service(&mut self, now: Time, guid: Guid, node: &Arc<Node>, endpoint: &Endpoint) -> Result<()> {
        let name = Arc::<str>::from(&*endpoint.name);
        let on_request = self.inbox.callback(move || Event::LocalRequests(name.clone()));
        let name = &*endpoint.name;
        let is_first = self.service(name).is_none();
        self.open.add(now, name, guid, node, endpoint, on_request)?;
        // Calls may have waited while no service had this name. Let the new proxy respond to their clients.
        if is_first {
            for call in self.open.services.unsent_calls().filter(|call| *call.group == *name) {
                if let Some(proxy) = self.open.services.forwarder(name) {
                    proxy.take_over(call.info.client);
                }
                self.returned.insert(call.group.clone(), now);
            }
        }
        Ok(())
    }

    /// Call this after handling the responses that arrived before the service left.
    pub(crate) fn remove_service(&mut self, now: Time, guid: Guid, name: &str) {
        let mut unanswered = 0;
        for call in self.open.remove(now, name, &guid) {
            if call.recovery() == Recovery::LookUp {
                self.open.reopen(now, call);
            } else {
                unanswered += 1;
            }
        }
        if unanswered > 0 {
            log::warn!("the DDS service {name:?} has left or is out of reach, so {unanswered} calls get no response");
        }
        let waiting = self.open.services.unsent_calls().filter(|call| *call.group == *name).count();
        if waiting > 0 && self.service(name).is_none() {
            log::warn!("the DDS service {name:?} is out of reach, so {waiting} calls get no response until it returns");
        }
        // A restarted server appears on DDS before the old one's lease expires, so a successor may exist already.
        self.recover(|call| *call.group == *name && call.may_repeat());
        if self.service(name).is_none() {
            self.recover(|call| is_goal_to(name, call));
        } else {
            self.await_other_server(now, name);
        }
    }

    /// Continues the calls to a service that has stayed in the graph, but had lost the bridge and dropped its responses.
    pub(crate) fn resume(&mut self, now: Time, name: &str) {
        self.returned.insert(name.into(), now);
        self.await_other_server(now, name);
    }

    /// Gives a server `RESEND_DELAY` to answer the open goals to this name. After that, `expire` recovers them.
    fn await_other_server(&mut self, now: Time, name: &str) {
        let goals = self.open.services.open_calls().filter(|call| is_goal_to(name, call));
        self.pending_goals.extend(goals.map(|call| (call.id(), now + RESEND_DELAY)));
    }

    /// Takes the requests that the proxies with this name have received.
    pub(crate) fn take_requests(&mut self, now: Time, name: &str) {
        if self.open.take_requests(now, name) && action::service_of(name).is_some() {
            // Save at once: after a crash, the next bridge could recover only each client's last request by itself.
            self.open.save();
        }
    }

    /// Whether a request waits whose service is on DDS.
    pub(crate) fn has_unsent(&self) -> bool {
        self.open.services.unsent_calls().any(|call| self.service(&call.group).is_some())
    }

    /// Records the open calls for the next bridge. Returns when to do so again.
    pub(crate) fn save_if_due(&mut self, now: Time) -> Option<Time> {
        self.open.save_if_due(now);
        self.open.due()
    }

    /// The clients that have requests but no mirror, each with the name of its service.
    pub(crate) fn clients_without_mirror(&self) -> HashMap<Gid, Arc<str>> {
        let unsent = self.open.services.open_calls().filter(|call| call.first_sent.is_none());
        let waiting = unsent.filter(|call| !self.mirrors.contains_key(&call.info.client));
        waiting.map(|call| (call.info.client, call.group.clone())).collect()
    }

    /// Sends the requests whose clients have a mirror. Returns when there is more to do without an event.
    pub(crate) fn send_requests(&mut self, now: Time) -> Option<Time> {
        let mut due = None;
        let mut own_responses = Vec::new();
        self.open.services.send(now, |proxies, call| {
            if proxies.forwarder(&call.group).is_none() {
                return Attempt::Later;
            }
            let Some(mirror) = self.mirrors.get_mut(&call.info.client) else { return Attempt::Later };
            let rematched = self.returned.get(&call.group).map_or(now, |at| *at + REMATCH_DELAY);
            let ready = mirror.caller.ready_at().max(rematched);
            if ready > now {
                due = least([due, Some(ready)]);
                return Attempt::Later;
            }
            // Only a repeatable request (for a result, or to cancel one goal) is sent twice or late. Otherwise the
            // bridge answers a goal itself: as accepted if the server lists it, or as rejected if it was never sent.
            let was_sent = call.first_sent.is_some() && mirror.sent.may_include(&call.info);
            let response = match call.recovery() {
                Recovery::Repeat => return mirror.send(call),
                _ if !was_sent && now - call.taken < SEND_TIMEOUT => return mirror.send(call),
                Recovery::LookUp if was_sent => match action::acceptance(&self.context, &call.group, &call.request) {
                    Some(response) => response,
                    None if now - *self.unlisted_goals.entry(call.id()).or_insert(now) < action::LISTING_TIMEOUT => {
                        self.pending_goals.insert(call.id(), now);
                        return Attempt::Sent;
                    }
                    None => return give_up(call, action::NOT_LISTED),
                },
                Recovery::LookUp => {
                    log::warn!("a goal to {:?} is rejected, because it could not be sent in time", call.group);
                    action::rejected_goal()
                }
                Recovery::GiveUp if was_sent => {
                    return give_up(call, "it may have been executed before an interruption");
                }
                Recovery::GiveUp => return give_up(call, "it could not be sent in time"),
            };
            own_responses.push((call.id(), Payload(response)));
            Attempt::Sent
        });
        for (call, response) in own_responses {
            self.respond(now, call, response);
        }
        due
    }

    pub(crate) fn forward_response(&mut self, now: Time, client: Gid, sequence: i64, response: Payload) {
        let Some(sequence) = self.mirrors.get_mut(&client).and_then(|it| it.unanswered.remove(&sequence)) else {
            return;
        };
        if response.0.len() > self.max_message_bytes {
            self.refuse_response(now, (client, sequence), response.0.len());
        } else {
            self.respond(now, (client, sequence), response);
        }
    }

    fn refuse_response(&mut self, now: Time, call: CallId, length: usize) {
        self.open.record_change(now);
        let Some(call) = self.open.services.close(call) else { return };
        warn_of_no_response(&call.group, "the response exceeds the quota 'message'");
        if let Some(service) = self.service(&call.group) {
            let peer = peer_name(service.participant());
            self.rejections.exceed_with_message(&peer, Excess::Message, &call.group, length);
        }
    }

    fn respond(&mut self, now: Time, call: CallId, response: Payload) {
        self.open.record_change(now);
        if !self.deliver(call, &response) {
            if self.undelivered.is_empty() {
                log::warn!("shared memory is full, so a response from DDS waits until there is room");
            }
            self.undelivered.push((call, response, now));
        }
    }

    /// Returns false if the response has to wait for shared memory.
    fn deliver(&mut self, call: CallId, response: &Payload) -> bool {
        match self.open.services.respond(call, &response.outgoing(None)) {
            Ok(()) => {}
            Err(Error::Alloc { .. }) => return false,
            Err(reason) => {
                log::warn!("a response from DDS is lost: {reason}");
                self.open.services.close(call);
            }
        }
        true
    }

    /// Delivers the responses that have waited for shared memory. Returns when to try again.
    pub(crate) fn retry_responses(&mut self, now: Time) -> Option<Time> {
        for (call, response, tried) in std::mem::take(&mut self.undelivered) {
            if now < tried + RETRY_DELAY {
                self.undelivered.push((call, response, tried));
            } else if !self.deliver(call, &response) {
                self.undelivered.push((call, response, now));
            }
        }
        self.undelivered.iter().map(|(_, _, tried)| *tried + RETRY_DELAY).min()
    }

    /// Removes the mirrors and the calls of clients that have left, and repeats the calls whose [`RESEND_DELAY`] is over.
    pub(crate) fn expire(&mut self, now: Time) {
        self.mirrors.retain(|_, mirror| mirror.leaves_at.is_none_or(|end| now < end));
        self.open.services.send(now, |_, call| {
            if self.mirrors.contains_key(&call.info.client) || now - call.taken.max(self.started) < MIRROR_TIMEOUT {
                return Attempt::Later;
            }
            give_up(call, "its client is not on DDS")
        });
        self.open.tidy(now, |client| self.mirrors.contains_key(client));
        self.unlisted_goals.retain(|goal, _| self.open.services.open_calls().any(|call| call.id() == *goal));
        for (goal, until) in std::mem::take(&mut self.pending_goals) {
            if now < until {
                self.pending_goals.insert(goal, until);
            } else {
                self.recover(|call| call.id() == goal);
            }
        }
        for (name, at) in std::mem::take(&mut self.returned) {
            if now < at + RESEND_DELAY {
                self.returned.insert(name, at);
            } else {
                self.recover(|call| call.group == name && call.may_repeat());
            }
        }
    }
}
