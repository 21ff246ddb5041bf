//! Forwards the requests of remote clients to local services, through a proxy of each client.
//!
//! The caller's bridge repeats a request until it gets a reply. `Executed` ensures that the service gets it only once.
//! A request arrives as a Zenoh query, and may be faster than the liveliness token that announces its client.

use super::executed::{Answer, Executed, Verdict};
use crate::domain::Arrived;
use crate::error::Result;
use crate::format::attachment::{ALREADY_ANSWERED, Attachment, CallHeader, asks_for_result};
use crate::format::token::EndpointToken;
use crate::routes::inbox::{Event, Inbox};
use shoal_bridge_core::endpoint::Serialized;
use shoal_bridge_core::local::action::{Recovery, acceptance};
use shoal_bridge_core::local::client::{EarlyRequests, ProxyClient, Response};
use shoal_bridge_core::time::{Time, timestamp};
use shoal_rmw::{Context, Gid, Node, Waitable};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use zenoh::query::{Query, Queryable};
use zenoh::sample::Locality;
use zenoh::{Session, Wait};

/// A request that a local service has not answered yet.
struct Pending {
    header: CallHeader,
    /// The latest query that carried this request. Earlier queries ended when their links were lost.
    query: Query,
}

/// A remote client and its proxy.
struct Remote {
    key: String,
    proxy: ProxyClient<Pending>,
}

fn reply(Pending { header, query }: &Pending, Answer { payload, source_timestamp }: Answer) {
    let attachment = Attachment { source_timestamp, ..header.attachment };
    if let Err(reason) = query.reply(query.key_expr(), payload).attachment(attachment.to_bytes()).wait() {
        log::warn!("a response of {:?} is lost: {reason}", query.key_expr().as_str());
    }
}

/// Reports to the caller's bridge why no response will come, so that it does not repeat the request. For other callers
/// it is enough that the query ends.
fn refuse(Pending { header, query }: Pending, reason: &str) {
    if header.oldest_open.is_some() {
        // If this fails, the caller's bridge repeats the request.
        let _ = query.reply_err(reason).wait();
    }
}

/// Continues a call that may have been executed, and whose response this bridge does not have.
fn recover(proxy: &mut ProxyClient<Pending>, request: Pending) {
    let bytes = request.query.payload().map(|payload| payload.to_bytes().into_owned()).unwrap_or_default();
    match Recovery::of(proxy.service(), &bytes) {
        Recovery::Repeat => {
            // If this fails, the caller's bridge repeats the request.
            let _ = proxy.send(&Serialized::new(&bytes, None), request);
        }
        Recovery::LookUp => {
            // Without a reply, the caller's bridge repeats the request for a while.
            if let Some(response) = acceptance(proxy.client().context(), proxy.service(), &bytes) {
                reply(&request, Answer { payload: response.into(), source_timestamp: timestamp() });
            }
        }
        Recovery::GiveUp => refuse(request, "it may have been executed, but the bridge there has lost the response"),
    }
}

/// The local services that are offered to the network, and the remote clients.
pub(crate) struct IncomingCalls {
    /// The queryable of each local service, by Zenoh key.
    services: HashMap<String, Queryable<()>>,
    clients: HashMap<Gid, Remote>,
    /// The clients that another bridge of this domain represents. That bridge receives their requests, too.
    elsewhere: HashSet<Gid>,
    /// Requests that came before the token of their client.
    early: EarlyRequests<Pending>,
    executed: Executed,
    /// The responses that were taken, and are not sent yet.
    responses: Vec<(Pending, Answer)>,
}

impl IncomingCalls {
    /// `longest_outage` is how long the bridges wait for a link.
    pub(crate) fn new(context: Arc<Context>, now: Time, longest_outage: Duration) -> Self {
        Self {
            services: HashMap::new(),
            clients: HashMap::new(),
            elsewhere: HashSet::new(),
            early: EarlyRequests::default(),
            // Allow twice the time, because the caller's bridge may be configured to wait longer than this one.
            executed: Executed::new(context, now, longest_outage.saturating_mul(2)),
            responses: Vec::new(),
        }
    }

    /// Listens for requests to exactly these services.
    pub(crate) fn set_services(&mut self, now: Time, session: &Session, served: &HashSet<String>, inbox: &Inbox) {
        if self.services.keys().any(|key| !served.contains(key)) {
            // A service may have responded just before it left.
            self.take_responses(now);
            self.send_responses();
            self.services.retain(|key, _| served.contains(key));
        }
        for remote in self.clients.values_mut().filter(|it| it.proxy.is_waiting() && !served.contains(&it.key)) {
            for pending in remote.proxy.give_up() {
                refuse(pending, "the service has left");
            }
        }
        for key in served {
            if !self.services.contains_key(key) {
                let (inbox, own) = (inbox.clone(), session.zid());
                let pass_on = move |query: Query| {
                    if query.source_info().is_none_or(|source| source.source_id().zid() != own) {
                        inbox.send(Event::Request(query));
                    }
                };
                let service = session.declare_queryable(key.clone()).complete(true).allowed_origin(Locality::Remote);
                match service.callback(pass_on).wait() {
                    Ok(service) => {
                        self.services.insert(key.clone(), service);
                    }
                    Err(reason) => log::warn!("cannot offer {key} to the network: {reason}"),
                }
            }
        }
    }

    pub(crate) fn add(&mut self, key: &str, gid: Gid, node: &Arc<Node>, endpoint: &EndpointToken) -> Result<()> {
        let proxy = ProxyClient::new(node, &endpoint.endpoint())?;
        self.clients.insert(gid, Remote { key: key.to_owned(), proxy });
        self.elsewhere.remove(&gid);
        self.forward_early();
        Ok(())
    }

    pub(crate) fn remove(&mut self, gid: &Gid) {
        self.clients.remove(gid);
        self.elsewhere.remove(gid);
    }

    /// Records that a client was destroyed, and so will repeat no request.
    pub(crate) fn on_client_left(&mut self, now: Time, gid: &Gid) {
        self.executed.on_client_left(now, gid);
    }

    /// Records that another bridge of this domain serves this client. This bridge drops the client's requests without a
    /// response.
    pub(crate) fn hand_over(&mut self, gid: Gid) {
        if self.elsewhere.insert(gid) {
            self.executed.hand_over(&gid);
            self.forward_early();
        }
    }

    fn forward_early(&mut self) {
        for (arrived, request) in self.early.take() {
            self.forward(arrived, request);
        }
    }

    pub(crate) fn on_query(&mut self, now: Time, query: Query) {
        match CallHeader::of(&query) {
            Some(header) => self.forward(now, Pending { header, query }),
            None => log::debug!("a request to {} says nothing of its client", query.key_expr()),
        }
        self.early.expire(now);
    }

    fn forward(&mut self, arrived: Time, request: Pending) {
        let header = request.header;
        let Some(Remote { key, proxy }) = self.clients.get_mut(&header.attachment.gid) else {
            if !self.elsewhere.contains(&header.attachment.gid) {
                self.early.push(arrived, request);
            }
            return;
        };
        // Drop a query whose key is not that of its client's service. The access rules have checked only the query's
        // key, so it must not reach another service.
        if request.query.key_expr().as_str() != key {
            return;
        }
        let verdict = self.executed.check(arrived, &header);
        // If the service is still working on this request, only replace the query. That includes an action's
        // `get_result`, which is repeated as a new request: if the service got it twice, then with a small depth the
        // first response could replace the one that the client waits for.
        if verdict == Verdict::Executed || asks_for_result(key) {
            let is_same = |it: &&mut Pending| it.header.attachment.sequence == header.attachment.sequence;
            if let Some(pending) = proxy.unanswered().find(is_same) {
                *pending = request;
                return;
            }
        }
        match verdict {
            Verdict::Execute => {
                let Some(payload) = request.query.payload().cloned() else { return };
                let Some(message) = Arrived::new(&payload, None) else { return };
                self.executed.record(&header);
                if proxy.send(&message, request).is_err() {
                    // The query ends without a reply, so the caller's bridge repeats the request.
                    self.executed.withdraw(&header);
                }
            }
            Verdict::Executed => recover(proxy, request),
            Verdict::Answered(answer) => reply(&request, answer),
            Verdict::Closed => refuse(request, ALREADY_ANSWERED),
        }
    }

    /// Takes the responses of local services. Returns whether any wait for [`send_responses`](Self::send_responses).
    pub(crate) fn take_responses(&mut self, now: Time) -> bool {
        for remote in self.clients.values_mut().filter(|remote| remote.proxy.is_waiting()) {
            while let Some(Response { reply, bytes, source_timestamp }) = remote.proxy.take_response() {
                let answer = Answer { payload: bytes.into(), source_timestamp };
                self.executed.keep(now, &reply.header, &answer);
                self.responses.push((reply, answer));
            }
        }
        !self.responses.is_empty()
    }

    pub(crate) fn send_responses(&mut self) {
        for (pending, answer) in self.responses.drain(..) {
            reply(&pending, answer);
        }
    }

    pub(crate) fn tidy(&mut self, now: Time) {
        self.early.expire(now);
        self.executed.tidy(now);
    }

    /// The proxies that wait for a response. A response wakes the main loop.
    pub(crate) fn waitables(&self) -> impl Iterator<Item = Waitable<'_>> {
        let waiting = self.clients.values().filter(|remote| remote.proxy.is_waiting());
        waiting.map(|remote| Waitable::Client(remote.proxy.client()))
    }
}
