//! Forwards the requests of remote clients to local services. Each remote client has a *stand-in*: a local client that
//! represents it.

use crate::domain::message::Arrived;
use crate::error::Result;
use crate::format::attachment::{Attachment, Gid};
use crate::format::token::EndpointToken;
use crate::routes::inbox::{Event, Inbox};
use shoal_rmw::{Client, Node, Waitable};
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::query::{Query, Queryable};
use zenoh::sample::Locality;
use zenoh::{Session, Wait};

/// At most this many requests are kept while the Zenoh liveliness token that announces their client has not arrived.
const EARLY: usize = 256;

/// A request waits at most this long for the token of its client.
const LONGEST_EARLY: Duration = Duration::from_secs(10);

/// How many unanswered requests are kept of one client. The oldest is given up first.
const UNANSWERED: usize = 4096;

/// A remote client and its stand-in.
struct Remote {
    key: String,
    client: Arc<Client>,
    /// The unanswered requests, each with the sequence number that the stand-in has given it.
    unanswered: VecDeque<(i64, Query, Attachment)>,
}

impl Remote {
    fn ask(&mut self, query: Query, attachment: Attachment) {
        let Some(request) = query.payload().and_then(|payload| Arrived::new(payload, None)) else { return };
        match self.client.send(&request) {
            Ok(sequence) => {
                if self.unanswered.len() == UNANSWERED {
                    self.unanswered.pop_front();
                }
                self.unanswered.push_back((sequence, query, attachment));
            }
            Err(reason) => log::warn!("a request to {:?} is lost: {reason}", self.key),
        }
    }

    fn answer(&mut self) {
        loop {
            let mut response = Vec::new();
            let info = match self.client.take_serialized(&mut response) {
                Ok(Some(info)) => info,
                Ok(None) => break,
                Err(reason) => {
                    log::warn!("cannot read a response of {:?}: {reason}", self.key);
                    break;
                }
            };
            let asked = self.unanswered.iter().position(|(sequence, ..)| *sequence == info.sequence);
            let Some((_, query, attachment)) = asked.and_then(|at| self.unanswered.remove(at)) else { continue };
            let attachment = Attachment { source_timestamp: info.source_timestamp, ..attachment };
            if let Err(reason) = query.reply(&self.key, response).attachment(attachment.to_bytes()).wait() {
                log::warn!("a response of {:?} is lost: {reason}", self.key);
            }
        }
    }
}

/// The local services that are offered to the network, and the remote clients.
#[derive(Default)]
pub(crate) struct Requests {
    /// The queryable of each local service, by Zenoh key.
    services: HashMap<String, Queryable<()>>,
    clients: HashMap<Gid, Remote>,
    /// The clients that another bridge of this domain represents with a stand-in. That bridge receives their requests,
    /// too.
    elsewhere: HashSet<Gid>,
    /// Requests that came before the token of their client.
    early: VecDeque<(Instant, Query, Attachment)>,
}

impl Requests {
    /// Listens for requests to exactly these services.
    pub(crate) fn follow(&mut self, session: &Session, served: &HashSet<String>, inbox: &Inbox) {
        self.services.retain(|key, _| served.contains(key));
        for client in self.clients.values_mut().filter(|it| !it.unanswered.is_empty() && !served.contains(&it.key)) {
            // The service may have responded just before it left. Dropping the other queries tells the remote client at
            // once that no response will come.
            client.answer();
            client.unanswered.clear();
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
                    Ok(service) => drop(self.services.insert(key.clone(), service)),
                    Err(reason) => log::warn!("cannot offer {key} to the network: {reason}"),
                }
            }
        }
    }

    /// Creates the stand-in of a remote client.
    pub(crate) fn add(&mut self, key: &str, gid: Gid, node: &Arc<Node>, endpoint: &EndpointToken) -> Result<()> {
        let client = Client::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        self.clients.insert(gid, Remote { key: key.to_owned(), client, unanswered: VecDeque::new() });
        self.elsewhere.remove(&gid);
        self.ask_again();
        Ok(())
    }

    pub(crate) fn remove(&mut self, gid: &Gid) {
        self.clients.remove(gid);
        self.elsewhere.remove(gid);
    }

    /// Records that another bridge of this domain serves this client. This bridge drops the client's requests without a
    /// response.
    pub(crate) fn leave(&mut self, gid: Gid) {
        if self.elsewhere.insert(gid) {
            self.ask_again();
        }
    }

    fn ask_again(&mut self) {
        let early = std::mem::take(&mut self.early);
        early.into_iter().for_each(|(at, query, attachment)| self.ask_as(at, query, attachment));
    }

    /// Forwards a request to the local service.
    pub(crate) fn ask(&mut self, query: Query) {
        match Attachment::of(query.attachment()) {
            Some(attachment) => self.ask_as(Instant::now(), query, attachment),
            None => log::debug!("a request to {} says nothing of its client", query.key_expr()),
        }
    }

    fn ask_as(&mut self, at: Instant, query: Query, attachment: Attachment) {
        match self.clients.get_mut(&attachment.gid) {
            Some(client) if *query.key_expr().as_str() == client.key => client.ask(query, attachment),
            // Drop a query whose key is not that of its client's service. The access rules have checked only the
            // query's key, so it must not reach another service.
            Some(_) => {}
            None if self.elsewhere.contains(&attachment.gid) => {}
            None => {
                if self.early.len() == EARLY {
                    self.early.pop_front();
                }
                self.early.push_back((at, query, attachment));
            }
        }
    }

    /// Forwards the responses of local services to the network.
    pub(crate) fn answer(&mut self) {
        self.clients.values_mut().filter(|remote| !remote.unanswered.is_empty()).for_each(Remote::answer);
        self.early.retain(|(at, ..)| at.elapsed() < LONGEST_EARLY);
    }

    /// The stand-in clients that wait for a response. A response wakes the main loop.
    pub(crate) fn waitables(&self) -> impl Iterator<Item = Waitable<'_>> {
        self.clients
            .values()
            .filter(|remote| !remote.unanswered.is_empty())
            .map(|remote| Waitable::Client(&remote.client))
    }
}
