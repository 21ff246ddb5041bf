//! Requests of the domain to services on the network. For each service there, one in the domain stands for it.

use crate::domain::message::Arrived;
use crate::error::Result;
use crate::format::attachment::{Attachment, Gid};
use crate::format::token::EndpointToken;
use crate::link::post::Post;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox, Request};
use shoal_rmw::{Node, Service, ServiceInfo};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::query::{ConsolidationMode, QueryTarget, Reply};
use zenoh::sample::Locality;
use zenoh::Wait;

/// How long a service may take to answer.
const LONGEST: Duration = Duration::from_secs(600);

/// After this time the result of an action is asked for again. Zenoh keeps a timer that long, also for an answered query.
const RESULT: Duration = Duration::from_secs(6 * 3600);

/// What the service of an action is called that answers when the action has ended.
const GET_RESULT: &str = "/_action/get_result/";

/// The pause before the result of an action is asked for again.
const AGAIN: Duration = Duration::from_secs(1);

/// The services on the network.
#[derive(Default)]
pub(crate) struct Calls {
    /// By key. Several may have the same key; by their GIDs, then.
    services: HashMap<String, BTreeMap<Gid, Arc<Service>>>,
    /// The keys of those that have requests.
    asked: HashSet<String>,
    /// Requests of clients that the bridge has not shown to the network yet. A bridge there would drop them.
    early: Vec<(Instant, Request)>,
    /// Requests for the results of actions that a lost link has cut off. Unlike others, they may be repeated.
    unanswered: Vec<(Instant, Request)>,
}

impl Calls {
    /// Shows a service in the domain.
    pub(crate) fn add(
        &mut self,
        key: &str,
        gid: Gid,
        node: &Arc<Node>,
        endpoint: &EndpointToken,
        inbox: &Inbox,
    ) -> Result<()> {
        let service = Service::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        let (inbox, asked) = (inbox.clone(), key.to_owned());
        service.on_new_request(Some(Arc::new(move |_| inbox.tell(Event::Asked(asked.clone())))))?;
        self.take(key);
        self.services.entry(key.to_owned()).or_default().insert(gid, service);
        Ok(())
    }

    pub(crate) fn remove(&mut self, key: &str, gid: &Gid) {
        self.take(key);
        let Some(services) = self.services.get_mut(key) else { return };
        services.remove(gid);
        if services.is_empty() {
            self.services.remove(key);
        }
    }

    /// A service with this key has requests.
    pub(crate) fn note(&mut self, key: String) {
        self.asked.insert(key);
    }

    pub(crate) fn repeat(&mut self, request: Request) {
        self.unanswered.push((Instant::now(), request));
    }

    /// Whether requests wait for a look at the graph.
    pub(crate) fn are_early(&self) -> bool {
        !self.early.is_empty()
    }

    /// Passes requests on.
    pub(crate) fn forward(&mut self, post: &Post, exports: &Exports, inbox: &Inbox) {
        if !post.has_room_for_calls() {
            return;
        }
        std::mem::take(&mut self.asked).iter().for_each(|key| self.take(key));
        let service = |request: &Request| self.services.get(&request.key)?.values().next();
        for (at, request) in std::mem::take(&mut self.early) {
            match (exports.client(&request.info.client), service(&request)) {
                _ if !exports.knows(&request.info.client) && exports.surveyed < Some(at) => {
                    self.early.push((at, request))
                }
                (Some(client), Some(service)) => call(post, inbox, client, service, request),
                _ => {}
            }
        }
        self.unanswered.retain(|(_, request)| exports.knows(&request.info.client));
        for (at, request) in std::mem::take(&mut self.unanswered) {
            match (exports.client(&request.info.client), service(&request)) {
                (Some(client), Some(service)) if at.elapsed() > AGAIN => {
                    service.take_over(request.info.client);
                    call(post, inbox, client, service, request);
                }
                _ => self.unanswered.push((at, request)),
            }
        }
    }

    fn take(&mut self, key: &str) {
        for (place, service) in self.services.get(key).into_iter().flat_map(BTreeMap::values).enumerate() {
            let requests = std::iter::from_fn(|| {
                let mut body = Vec::new();
                let taken = service.take_serialized(&mut body);
                let info =
                    taken.inspect_err(|reason| log::warn!("cannot read a request to {key}: {reason}")).ok()??;
                Some((Instant::now(), Request { key: key.to_owned(), info, body: body.into() }))
            });
            // A request on the network reaches all services with this key, so one of them passes it on.
            self.early.extend(requests.filter(|_| place == 0));
        }
    }
}

/// A request on the network. Zenoh drops it when no more answers can come.
struct Call {
    request: Request,
    /// It stays, because the end of a service may pass its last response.
    service: Arc<Service>,
    is_answered: AtomicBool,
    inbox: Inbox,
}

fn call(post: &Post, inbox: &Inbox, client: Gid, service: &Arc<Service>, request: Request) {
    let Request { key, info: ServiceInfo { sequence, source_timestamp, .. }, body } = request.clone();
    let call = Call { request, service: service.clone(), is_answered: false.into(), inbox: inbox.clone() };
    let session = post.session.clone();
    post.calls.add(move || {
        let asked = session
            .get(&key)
            .payload(body)
            .attachment(Attachment { sequence, source_timestamp, gid: client }.to_bytes())
            .target(QueryTarget::AllComplete)
            .consolidation(ConsolidationMode::None)
            .allowed_destination(Locality::Remote)
            .timeout(if key.contains(GET_RESULT) { RESULT } else { LONGEST })
            .callback(move |reply| call.answer(reply))
            .wait();
        if let Err(reason) = asked {
            log::warn!("cannot pass on a request to {key}: {reason}");
        }
    });
}

impl Call {
    /// Gives a response to the client that asked.
    fn answer(&self, reply: Reply) {
        let Request { key, info, .. } = &self.request;
        match reply.into_result() {
            Ok(response) => {
                let Some(response) = Arrived::new(response.payload(), None) else { return };
                self.is_answered.store(true, Ordering::Relaxed);
                if let Err(reason) = self.service.respond(info.client, info.sequence, &response) {
                    log::warn!("a response of {key} is lost: {reason}");
                }
            }
            Err(reason) => {
                log::warn!("{key} does not answer: {:?}", reason.payload().try_to_string().unwrap_or_default())
            }
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if !*self.is_answered.get_mut() && self.request.key.contains(GET_RESULT) {
            self.inbox.tell(Event::Unanswered(self.request.clone()));
        }
    }
}
