//! Forwards the requests of local clients to remote services, and sends them again until they are answered. Each remote
//! service has a *proxy*: a local service that represents it.

use super::attempts::{Attempts, QueryNumber};
use super::checkpoint::{self, group_id, inherit, timestamp, Checkpoints, Progress};
use super::query::{self, warn_of_no_response};
use crate::domain::files::LeftFile;
use crate::domain::stand_in::RemovalCause;
use crate::error::Result;
use crate::format::attachment::Attachment;
use crate::format::call::{CallHeader, GET_RESULT, LONGEST_CALL};
use crate::link::callers::Callers;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::services::{Attempt, Call, CallId, ProxyServices};
use shoal_bridge_core::time::{self, least, Time};
use shoal_rmw::{Context, Gid, Node};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// How often the bridge tries to send a request that has no route.
const PAUSE: Duration = Duration::from_millis(100);

/// A request is given up when so many queries have ended without a reply although its service was reachable. A long one
/// is given up sooner, because it may exceed a quota of the other side.
const MAX_FAILURES: u32 = 30;
const MAX_FAILURES_OF_LONG: u32 = 3;
const LONG_REQUEST: usize = 64 << 10;

/// The checkpoint is written at most this long after a change. New requests wait only so long that writing takes one
/// part in `SAVE_SHARE` of the bridge's time.
const SAVE_DELAY: Duration = Duration::from_millis(20);
const SAVE_SHARE: u32 = 4;

#[derive(Clone, Copy, PartialEq)]
struct RemoteService {
    gid: Gid,
    /// The service is behind a bridge, which recognizes a repeated request.
    has_bridge: bool,
}

impl RemoteService {
    fn of(entity: &Entity) -> Self {
        Self { gid: entity.gid, has_bridge: entity.site().is_some() }
    }
}

/// The services on the network, and the open calls.
pub(crate) struct Calls {
    context: Arc<Context>,
    /// Grouped by Zenoh key.
    services: ProxyServices<RemoteService>,
    /// The services that the network no longer announces. They may return when their link is up again.
    absent: HashSet<Gid>,
    /// The keys of the services with requests that are not taken yet.
    asked: HashSet<String>,
    attempts: Attempts,
    /// The calls whose services have left while a response may still be on its way, with the keys of the services.
    orphans: HashMap<CallId, Arc<str>>,
    /// When to try to send the calls that wait.
    send_at: Option<Time>,
    progress: Progress,
    save_at: Option<Time>,
    earliest_save: Time,
    /// The last attempt to write the checkpoint has failed.
    cannot_save: bool,
    inherited: Checkpoints,
    /// How long the calls of an earlier bridge wait for their services.
    patience: Duration,
}

fn is_result(call: &Call) -> bool {
    call.group.contains(GET_RESULT)
}

fn give_up(call: &Call, reason: &str) -> Attempt {
    warn_of_no_response(&call.group, reason);
    Attempt::GivenUp
}

impl Calls {
    pub(crate) fn new(context: Arc<Context>, patience: Duration) -> Self {
        Self {
            context,
            services: ProxyServices::default(),
            absent: HashSet::new(),
            asked: HashSet::new(),
            attempts: Attempts::default(),
            orphans: HashMap::new(),
            send_at: None,
            progress: Progress::default(),
            save_at: None,
            earliest_save: Time::default(),
            cannot_save: false,
            inherited: Checkpoints::default(),
            patience,
        }
    }

    /// Reads the checkpoints of bridges that are no longer in the graph. A client waits for the result of an action
    /// without limit, so those calls are opened at once.
    pub(crate) fn inherit<'a>(&mut self, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        self.inherited.find(&self.context, now, files);
        for call in self.inherited.take_calls(is_result) {
            self.reopen(now, call);
        }
        self.expire_inherited(now);
    }

    fn expire_inherited(&mut self, now: Time) {
        for call in self.inherited.expire(&self.context, now - self.patience) {
            give_up(&call, "the bridge has restarted, and has not reached the service again within --patience");
        }
    }

    fn reopen(&mut self, now: Time, call: Call) {
        if call.request.is_empty() {
            give_up(&call, "the bridge has restarted, and the request was too long to be kept for that");
            return;
        }
        self.services.reopen(call);
        self.send_at = Some(now);
        self.save_at.get_or_insert(now + SAVE_DELAY);
    }

    /// Creates the proxy of a remote service.
    pub(crate) fn add(
        &mut self,
        now: Time,
        entity: &Entity,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        inbox: &Inbox,
    ) -> Result<()> {
        let (key, id) = (entity.topic.clone(), RemoteService::of(entity));
        let on_request = inbox.callback(move || Event::Asked(key.clone()));
        let (key, created) = (&*entity.topic, timestamp());
        if self.progress.adding_since.is_none() {
            // A client may call as soon as it sees the proxy, so the next bridge has to know of it before that.
            self.progress.adding_since = Some(created);
            self.write_checkpoint();
        }
        self.save_at.get_or_insert(now + SAVE_DELAY);
        let is_first = self.services.forwarder(key).is_none();
        let Some(handover) = self.inherited.take_group(key).filter(|_| is_first) else {
            self.services.add(key, id, node, endpoint, on_request)?;
            self.progress.offered.entry(group_id(key)).or_insert(created);
            return Ok(());
        };
        let mut calls = self.services.resume(now, key, id, node, endpoint, on_request)?;
        for (client, sequence) in calls.iter().map(Call::id) {
            self.progress.taken.insert(client, sequence);
        }
        handover.keep_unknown(&mut calls);
        self.progress.offered.insert(group_id(key), handover.since);
        let calls =
            calls.into_iter().map(|call| if call.info.source_timestamp < created { inherit(now, call) } else { call });
        for call in self.inherited.take_calls(|call| *call.group == *key).into_iter().chain(calls) {
            self.reopen(now, call);
        }
        Ok(())
    }

    /// Removes the proxy of a remote service.
    pub(crate) fn remove(&mut self, now: Time, entity: &Entity, cause: RemovalCause) {
        self.absent.remove(&entity.gid);
        self.take_of(now, &entity.topic);
        for call in self.services.remove(now, &entity.topic, &RemoteService::of(entity)) {
            if is_result(&call) || cause == RemovalCause::Replaced && call.first_sent.is_none() {
                self.reopen(now, call);
            } else if cause == RemovalCause::CutOff {
                give_up(&call, "its link has not come back within --patience");
            } else if self.attempts.is_open(call.id()) {
                self.orphans.insert(call.id(), call.group);
            } else {
                give_up(&call, "the service has left");
            }
        }
        if self.services.forwarder(&entity.topic).is_none() {
            self.progress.offered.remove(&group_id(&entity.topic));
            self.save_at.get_or_insert(now + SAVE_DELAY);
        }
    }

    /// Records that the Zenoh liveliness token of a service is absent. Requests wait while it is.
    pub(crate) fn note_absence(&mut self, service: &Entity) {
        self.absent.insert(service.gid);
    }

    /// Records that the token of an entity is back. The queries that were sent to a service before are lost.
    pub(crate) fn note_return(&mut self, now: Time, entity: &Entity) {
        if self.absent.remove(&entity.gid) {
            for call in self.services.open_calls().filter(|call| *call.group == *entity.topic) {
                self.attempts.repeat(now, call.id());
            }
        }
    }

    /// Records when a link was last lost.
    pub(crate) fn note_lost_link(&mut self, now: Time, lost: Time) {
        self.attempts.doubt(now, lost);
    }

    /// Records that the service with this key has pending requests.
    pub(crate) fn note(&mut self, key: String) {
        self.asked.insert(key);
    }

    /// Closes a call whose query has ended, or arranges that its request is sent again.
    pub(crate) fn end_query(&mut self, now: Time, call: CallId, number: QueryNumber, is_settled: bool) {
        if is_settled {
            self.services.close(call);
            self.attempts.forget(call);
            self.orphans.remove(&call);
            self.save_at.get_or_insert(now + SAVE_DELAY);
        } else {
            self.attempts.note_failure(now, call, number);
        }
    }

    fn take_of(&mut self, now: Time, key: &str) {
        for (client, sequence) in self.services.take_requests(now, key) {
            self.progress.taken.insert(client, sequence);
            self.send_at = Some(now);
            self.save_at = least([self.save_at, Some(self.earliest_save)]);
        }
    }

    /// Takes the new requests. Returns whether any call is due for [`send`](Self::send).
    pub(crate) fn take(&mut self, now: Time) -> bool {
        for key in std::mem::take(&mut self.asked) {
            self.take_of(now, &key);
        }
        for call in self.attempts.take_due(now) {
            self.services.repeat(call);
            self.send_at = Some(now);
            if let Some(key) = self.orphans.remove(&call) {
                warn_of_no_response(&key, "the service has left");
            }
        }
        self.send_at.is_some_and(|at| at <= now)
    }

    /// The clients that have left before their requests were sent, each with the key of its service.
    pub(crate) fn departed_clients(&self, exports: &Exports) -> HashMap<Gid, Arc<str>> {
        let departed = self.services.unsent_calls().filter(|call| !exports.knows(&call.info.client));
        let wanted = departed.filter(|call| call.first_sent.is_none() && !is_result(call));
        wanted.map(|call| (call.info.client, call.group.clone())).collect()
    }

    /// Sends the calls that wait. The bridge has announced the graph as it was when they were taken, because a remote
    /// bridge needs to know their clients. With `has_room` false, the links are too busy.
    pub(crate) fn send(&mut self, now: Time, has_room: bool, callers: &mut Callers, exports: &Exports, inbox: &Inbox) {
        self.services.send(now, |services, call| {
            let client = call.info.client;
            let is_repeated = call.first_sent.is_some();
            let is_wanted = exports.knows(&client) || !is_repeated && !is_result(call);
            let Some(gid) = exports.client(&client).filter(|_| is_wanted) else {
                if exports.knows(&client) || is_result(call) {
                    return Attempt::GivenUp;
                }
                return give_up(call, "its client has left, and it may not have been executed");
            };
            let is_tracked = !is_result(call) && services.members(&call.group).all(|service| service.has_bridge);
            let limit = if call.request.len() > LONG_REQUEST { MAX_FAILURES_OF_LONG } else { MAX_FAILURES };
            if !is_result(call) {
                if is_repeated && !is_tracked {
                    return give_up(call, "it was lost, or its response was, and rmw_zenoh_cpp would execute it twice");
                } else if self.attempts.failures(call.id()) >= limit {
                    return give_up(call, "the other side refuses it, or its bridge is too old to take it again");
                } else if now - call.taken > LONGEST_CALL {
                    return give_up(call, "its service cannot be reached");
                }
            }
            let is_present = services.members(&call.group).any(|service| !self.absent.contains(&service.gid));
            let Some(service) = services.forwarder(&call.group).filter(|_| is_present && has_room) else {
                return Attempt::Later;
            };
            if call.taken < now {
                // Another proxy may have taken the request.
                service.take_over(client);
            }
            let sequence = call.info.sequence;
            let header = CallHeader {
                attachment: Attachment { sequence, source_timestamp: call.info.source_timestamp, gid },
                oldest_open: is_tracked.then(|| services.oldest_of(client).map_or(sequence, |it| it.min(sequence))),
                repeated_after: call.first_sent.filter(|_| is_tracked).map(|sent| now - sent),
            };
            if query::send(callers, inbox, service, call, header, self.attempts.next_number()) {
                self.attempts.note_sent(now, call.id(), is_tracked || is_result(call));
                Attempt::Sent
            } else {
                Attempt::Later
            }
        });
        self.send_at = self.services.has_unsent().then(|| now + PAUSE);
    }

    /// When [`take`](Self::take) or [`save_if_due`](Self::save_if_due) has something to do without a new request.
    pub(crate) fn due(&self) -> Option<Time> {
        least([self.attempts.due(), self.save_at, self.send_at])
    }

    /// Forgets the clients that have left, and writes the checkpoint so that its age shows that this bridge is alive.
    pub(crate) fn tidy(&mut self, now: Time, exports: &Exports) {
        self.expire_inherited(now);
        // The client of a call that waits may be newer than the bridge's view of the graph.
        let waiting: HashSet<_> = self.services.open_calls().map(|call| call.info.client).collect();
        self.services.tidy(|client| exports.knows(client));
        self.progress.taken.retain(|client, _| exports.knows(client) || waiting.contains(client));
        let open: HashSet<_> = self.services.open_calls().map(Call::id).collect();
        self.attempts.retain(|call| open.contains(call) || self.orphans.contains_key(call));
        self.save();
    }

    pub(crate) fn save_if_due(&mut self, now: Time) {
        if self.save_at.is_some_and(|at| at <= now) {
            self.save();
        }
    }

    /// Writes the checkpoint, from which the next bridge continues the calls.
    pub(crate) fn save(&mut self) {
        let begun = time::now();
        self.save_at = None;
        self.progress.adding_since = None;
        self.write_checkpoint();
        if !self.cannot_save {
            self.inherited.remove_used(&self.context);
        }
        self.earliest_save = begun + SAVE_DELAY.min((time::now() - begun) * SAVE_SHARE);
    }

    fn write_checkpoint(&mut self) {
        let failure = checkpoint::write(&self.context, &self.progress, self.services.open_calls()).err();
        if let Some(reason) = failure.as_ref().filter(|_| !self.cannot_save) {
            log::warn!("cannot record the open calls, so a restart of the bridge would lose them: {reason}");
        }
        self.cannot_save = failure.is_some();
    }
}
