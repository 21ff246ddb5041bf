//! Forwards the requests of local clients to remote services, and sends them again until they are answered.
//!
//! A request must be executed at most once. So it is repeated only if it is idempotent, or if all services with its
//! Zenoh key (`Call::group`) are behind bridges, which recognize duplicates. An action's `get_result` request is
//! idempotent and may wait for hours, so the limits on failures and time do not apply to it.
//!
//! Each attempt to send a request is a Zenoh *query*, and `Attempts` tracks them. `is_deduplicated` means that the
//! receiving bridges recognize a repeated request. Start at `take`, then read `send` and `end_query`.
//!
//! A request is sent only after the bridge has announced all endpoints that were created earlier on its computer,
//! because the service may publish to one of them. The request of a client that exits at once crosses only once. Such a
//! client may appear in the node `_unknown` for a while, and with a `node:` rule its requests might not cross.

use super::attempts::{Attempts, QueryNumber};
use super::query::{self, warn_of_no_response};
use crate::domain::RemovalCause;
use crate::error::Result;
use crate::format::attachment::{Attachment, CallHeader, LONGEST_CALL, asks_for_result};
use crate::link::session::Callers;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::files::LeftFile;
use shoal_bridge_core::local::action::{NOT_LISTED, Recovery};
use shoal_bridge_core::local::recorded::RecordedCalls;
use shoal_bridge_core::local::services::{Attempt, Call, CallId, ProxyServices};
use shoal_bridge_core::member::Site;
use shoal_bridge_core::time::{Time, least};
use shoal_rmw::{Context, Gid, Node, Service};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// How often the bridge tries to send a request that has no route.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A request is given up after this many queries have ended without a reply although its service was reachable. A long
/// request is given up sooner, because it may exceed a quota of the other side.
const MAX_FAILURES: u32 = 30;
const MAX_FAILURES_OF_LONG: u32 = 3;
const LONG_REQUEST: usize = 64 << 10;

type Services = ProxyServices<RemoteService>;

#[derive(Clone, Copy, PartialEq)]
struct RemoteService {
    gid: Gid,
    /// The site of a service behind a bridge. That bridge recognizes a repeated request.
    site: Option<Site>,
}

impl RemoteService {
    fn of(entity: &Entity) -> Self {
        Self { gid: entity.gid, site: entity.site() }
    }
}

/// Which remote services are reachable, and since when.
#[derive(Default)]
struct Presence {
    /// The services that the network no longer announces. They may return when their link is up again.
    absent: HashSet<Gid>,
    /// The arrival times of services that joined a key that was already served, as after a reboot. Requests that were
    /// taken before that time must not reach them.
    late_services: HashMap<Gid, Time>,
}

impl Presence {
    /// What happens to a call that must not be sent to these services now. `None`: it may be sent.
    fn hold_back(&self, services: &Services, call: &Call, is_deduplicated: bool) -> Option<Attempt> {
        let present = || services.members(&call.group).filter(|service| !self.absent.contains(&service.gid));
        let is_newer = |it: &RemoteService| self.late_services.get(&it.gid).is_some_and(|at| *at > call.taken);
        let is_known_duplicate = is_deduplicated && call.first_sent.is_some();
        for newer in present().filter(|service| is_newer(service) && !call.may_repeat()) {
            // A query reaches all services of the key. A newer one is safe from it only if its bridge has already
            // received the request for an older service, and so does not execute it again.
            let is_older_there = |it: &RemoteService| is_known_duplicate && it.site == newer.site && !is_newer(it);
            if !services.members(&call.group).any(is_older_there) {
                return Some(give_up(call, "it would reach a service that is newer than the request"));
            }
            if !present().any(is_older_there) {
                return Some(Attempt::Later);
            }
        }
        present().next().is_none().then_some(Attempt::Later)
    }
}

/// The services on the network, and the open calls.
pub(crate) struct OutgoingCalls {
    /// Grouped by Zenoh key.
    open: RecordedCalls<RemoteService>,
    presence: Presence,
    keys_with_requests: HashSet<String>,
    attempts: Attempts,
    /// The key and the service proxy of each open query. This keeps the proxy alive, because the withdrawal of a remote
    /// service can overtake its last response.
    awaiting_response: HashMap<CallId, (Arc<str>, Arc<Service>)>,
    /// The calls whose services have left while a response may still be on its way, with the keys of the services.
    orphans: HashMap<CallId, Arc<str>>,
    /// When to try to send the calls that wait.
    send_at: Option<Time>,
}

fn is_get_result(call: &Call) -> bool {
    asks_for_result(&call.group)
}

fn give_up(call: &Call, reason: &str) -> Attempt {
    warn_of_no_response(&call.group, reason);
    Attempt::GivenUp
}

/// The GID of a call's client on the network. If the client has left, its request is still sent once, unless it only
/// fetches a result.
fn network_gid(call: &Call, exports: &Exports) -> Option<Gid> {
    if !exports.knows(&call.info.client) && (call.first_sent.is_some() || is_get_result(call)) {
        return None;
    }
    exports.client(&call.info.client)
}

fn reason_to_give_up(now: Time, call: &Call, is_deduplicated: bool, failures: u32) -> Option<&'static str> {
    let max_failures = if call.request.len() > LONG_REQUEST { MAX_FAILURES_OF_LONG } else { MAX_FAILURES };
    if is_get_result(call) {
        None
    } else if call.first_sent.is_some() && !is_deduplicated && !call.may_repeat() {
        Some("it was lost, or its response was, and rmw_zenoh_cpp would execute it twice")
    } else if failures >= MAX_FAILURES && call.recovery() == Recovery::LookUp {
        Some(NOT_LISTED)
    } else if failures >= max_failures {
        Some("the other side refuses it")
    } else if now - call.taken > LONGEST_CALL {
        Some("its service cannot be reached")
    } else {
        None
    }
}

fn header(now: Time, services: &Services, call: &Call, gid: Gid, is_deduplicated: bool) -> CallHeader {
    let sequence = call.info.sequence;
    let oldest_open = || services.oldest_of(call.info.client).map_or(sequence, |oldest| oldest.min(sequence));
    CallHeader {
        attachment: Attachment { sequence, source_timestamp: call.info.source_timestamp, gid },
        oldest_open: is_deduplicated.then(oldest_open),
        repeated_after: call.first_sent.filter(|_| is_deduplicated).map(|sent| now - sent),
    }
}

impl OutgoingCalls {
    pub(crate) fn new(context: Arc<Context>, patience: Duration) -> Self {
        Self {
            open: RecordedCalls::new(context, "calls".into(), query::name_of, patience),
            presence: Presence::default(),
            keys_with_requests: HashSet::new(),
            attempts: Attempts::default(),
            awaiting_response: HashMap::new(),
            orphans: HashMap::new(),
            send_at: None,
        }
    }

    /// Reads the checkpoints of bridges that are no longer in the graph.
    pub(crate) fn inherit<'a>(&mut self, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        self.open.inherit(now, files);
        self.send_soon(now);
    }

    fn send_soon(&mut self, now: Time) {
        if self.open.services.has_unsent() {
            self.send_at = Some(now);
        }
    }

    pub(crate) fn add(
        &mut self,
        now: Time,
        entity: &Entity,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        inbox: &Inbox,
    ) -> Result<()> {
        let (key, id) = (entity.topic.clone(), RemoteService::of(entity));
        let on_request = inbox.callback(move || Event::LocalRequest(key.clone()));
        // A group that has a proxy already (its forwarder) is served by another service, so this one is late.
        let has_others = self.open.services.forwarder(&entity.topic).is_some();
        self.open.add(now, &entity.topic, id, node, endpoint, on_request)?;
        if has_others {
            self.presence.late_services.insert(entity.gid, now);
        }
        self.send_soon(now);
        Ok(())
    }

    pub(crate) fn remove(&mut self, now: Time, entity: &Entity, cause: RemovalCause) {
        self.presence.absent.remove(&entity.gid);
        self.presence.late_services.remove(&entity.gid);
        for call in self.open.remove(now, &entity.topic, &RemoteService::of(entity)) {
            if cause == RemovalCause::Replaced && call.first_sent.is_none() {
                self.open.reopen(now, call);
            } else if cause == RemovalCause::CutOff {
                give_up(&call, "its link has not come back within --patience");
            } else if self.attempts.is_open(call.id()) {
                self.orphans.insert(call.id(), call.group);
            } else {
                give_up(&call, "the service has left");
            }
        }
        if cause == RemovalCause::CutOff && self.open.services.forwarder(&entity.topic).is_none() {
            self.awaiting_response.retain(|_, (key, _)| **key != *entity.topic);
        }
        self.send_soon(now);
    }

    /// Records that the Zenoh liveliness token of a service is absent. Requests wait while it is.
    pub(crate) fn on_service_absent(&mut self, service: &Entity) {
        self.presence.absent.insert(service.gid);
    }

    /// Records that the token of an entity is back. For a service, repeats the open queries, which were lost.
    pub(crate) fn on_token_returned(&mut self, now: Time, entity: &Entity) {
        let was_absent = self.presence.absent.remove(&entity.gid);
        if was_absent {
            for call in self.open.services.open_calls().filter(|call| *call.group == *entity.topic) {
                self.attempts.repeat(now, call.id());
            }
        }
    }

    pub(crate) fn on_link_lost(&mut self, now: Time, lost: Time) {
        self.attempts.repeat_near_link_loss(now, lost);
    }

    /// Records that the proxy of the service with this key has requests to take.
    pub(crate) fn on_request(&mut self, key: String) {
        self.keys_with_requests.insert(key);
    }

    /// Closes a call whose query has ended, or arranges that its request is sent again.
    pub(crate) fn end_query(&mut self, now: Time, call: CallId, number: QueryNumber, is_answered: bool) {
        if is_answered {
            self.open.services.close(call);
            self.attempts.forget(call);
            self.orphans.remove(&call);
            self.open.record_change(now);
        } else {
            self.attempts.record_failure(now, call, number);
        }
        if !self.attempts.is_open(call) {
            self.awaiting_response.remove(&call);
        }
    }

    /// Takes the new requests. Returns whether any call is due for [`send`](Self::send).
    pub(crate) fn take(&mut self, now: Time) -> bool {
        for key in std::mem::take(&mut self.keys_with_requests) {
            let has_new_calls = self.open.take_requests(now, &key);
            if has_new_calls {
                self.open.record_urgent_change();
                self.send_at = Some(now);
            }
        }
        for call in self.attempts.take_due(now) {
            self.open.services.repeat(call);
            self.send_at = Some(now);
            if let Some(key) = self.orphans.remove(&call) {
                warn_of_no_response(&key, "the service has left");
            }
        }
        self.send_at.is_some_and(|at| at <= now)
    }

    /// The clients that have left before their requests were sent, each with the key of its service.
    pub(crate) fn departed_clients(&self, exports: &Exports) -> HashMap<Gid, Arc<str>> {
        let departed = self.open.services.unsent_calls().filter(|call| !exports.knows(&call.info.client));
        let wanted = departed.filter(|call| call.first_sent.is_none() && !is_get_result(call));
        wanted.map(|call| (call.info.client, call.group.clone())).collect()
    }

    /// Sends the waiting calls, or postpones them if the links are too busy (`has_room` is false). The caller must
    /// first announce the graph as it was when the calls were taken, because the remote bridge has to know their
    /// clients.
    pub(crate) fn send(&mut self, now: Time, has_room: bool, callers: &mut Callers, exports: &Exports, inbox: &Inbox) {
        self.open.services.send(now, |services, call| {
            let client = call.info.client;
            let Some(gid) = network_gid(call, exports) else {
                if exports.knows(&client) || is_get_result(call) {
                    return Attempt::GivenUp;
                }
                return give_up(call, "its client has left, and it may not have been executed");
            };
            let is_deduplicated = !is_get_result(call) && services.members(&call.group).all(|it| it.site.is_some());
            if let Some(reason) = reason_to_give_up(now, call, is_deduplicated, self.attempts.failures(call.id())) {
                return give_up(call, reason);
            }
            if let Some(attempt) = self.presence.hold_back(services, call, is_deduplicated) {
                return attempt;
            }
            if !has_room {
                return Attempt::Later;
            }
            let Some(service) = services.forwarder(&call.group) else { return Attempt::Later };
            if call.taken < now {
                // The request was taken in an earlier pass, possibly by another proxy. This proxy must be able to
                // respond.
                service.take_over(client);
            }
            let header = header(now, services, call, gid, is_deduplicated);
            let was_sent = query::send(callers, inbox, service, call, header, self.attempts.next_number());
            if !was_sent {
                return Attempt::Later;
            }
            self.attempts.record_sent(now, call.id(), is_deduplicated || call.may_repeat());
            self.awaiting_response.insert(call.id(), (call.group.clone(), service.clone()));
            Attempt::Sent
        });
        self.send_at = self.open.services.has_unsent().then(|| now + RETRY_INTERVAL);
    }

    /// When [`take`](Self::take) or [`save_if_due`](Self::save_if_due) has something to do without a new request.
    pub(crate) fn due(&self) -> Option<Time> {
        least([self.attempts.due(), self.open.due(), self.send_at])
    }

    /// Forgets the clients that have left, and writes the checkpoint so that its age shows that this bridge is alive.
    pub(crate) fn tidy(&mut self, now: Time, exports: &Exports) {
        self.open.tidy(now, |client| exports.knows(client));
        let open: HashSet<_> = self.open.services.open_calls().map(Call::id).collect();
        self.attempts.retain(|call| open.contains(call) || self.orphans.contains_key(call));
        self.awaiting_response.retain(|call, _| self.attempts.is_open(*call));
    }

    pub(crate) fn save_if_due(&mut self, now: Time) {
        self.open.save_if_due(now);
    }

    /// Writes the checkpoint, from which the next bridge continues the calls.
    pub(crate) fn save(&mut self) {
        self.open.save();
    }
}
