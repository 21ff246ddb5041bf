//! Forwards the requests of local clients to remote services. Each remote service has a *stand-in*: a local service
//! that represents it.

use crate::domain::message::Arrived;
use crate::error::Result;
use crate::format::attachment::{Attachment, Gid};
use crate::format::token::EndpointToken;
use crate::link::callers::Callers;
use crate::link::outbox::Outbox;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox, Request};
use shoal_rmw::{Node, Service, ServiceInfo};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::ThreadId;
use std::time::{Duration, Instant};
use zenoh::query::{ConsolidationMode, QueryTarget, Reply};
use zenoh::sample::{Locality, SourceInfo};
use zenoh::{Session, Wait};

/// How long a service may take to answer.
const LONGEST: Duration = Duration::from_secs(600);

/// After this time the result of an action is asked for again.
const RESULT: Duration = Duration::from_secs(6 * 3600);

/// This text in a key identifies the service that returns the result of an action.
const GET_RESULT: &str = "/_action/get_result/";

/// The pause before requests are sent again: the first value while any request is younger than [`NO_ROUTE`], and the
/// second value otherwise.
const AGAIN: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(1)];

/// Zenoh computes its routes shortly after a router has connected. A request that finds no route is retried for this
/// long.
const NO_ROUTE: Duration = Duration::from_secs(5);

/// The services on the network.
#[derive(Default)]
pub(crate) struct Calls {
    /// The stand-in services, by Zenoh key and then by GID, because several remote services may have the same key.
    services: HashMap<String, BTreeMap<Gid, Arc<Service>>>,
    /// The keys of the services with pending requests.
    asked: HashSet<String>,
    /// Requests that were taken and not sent yet. A request stays here until the bridge has read the graph and
    /// announced its client, because a remote bridge drops the requests of unknown clients.
    early: Vec<Request>,
    /// Requests that have to be sent again. `again` is the time for that.
    unanswered: Vec<Request>,
    again: Option<Instant>,
}

impl Calls {
    /// Creates the stand-in of a remote service.
    pub(crate) fn add(
        &mut self,
        key: &str,
        gid: Gid,
        node: &Arc<Node>,
        endpoint: &EndpointToken,
        inbox: &Inbox,
    ) -> Result<()> {
        let service = Service::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        let asked = key.to_owned();
        service.on_new_request(inbox.callback(move || Event::Asked(asked.clone())))?;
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

    /// Records that the service with this key has pending requests.
    pub(crate) fn note(&mut self, key: String) {
        self.asked.insert(key);
    }

    pub(crate) fn repeat(&mut self, request: Request) {
        self.unanswered.push(Request { is_repeated: true, ..request });
    }

    /// Whether any request waits until the bridge has read the graph again.
    pub(crate) fn are_early(&self) -> bool {
        !self.early.is_empty()
    }

    /// Forwards the pending requests, and returns the time at which to call again.
    pub(crate) fn forward(
        &mut self,
        (outbox, callers): (&Outbox, &mut Callers),
        exports: &Exports,
        inbox: &Inbox,
    ) -> Option<Instant> {
        if self.asked.is_empty() && self.early.is_empty() && self.unanswered.is_empty() || !outbox.has_room_for_calls()
        {
            return None;
        }
        std::mem::take(&mut self.asked).iter().for_each(|key| self.take(key));
        self.unanswered
            .retain(|request| exports.knows(&request.info.client) && (is_result(request) || is_young(request)));
        if self.again.take_if(|at| *at <= Instant::now()).is_some() {
            self.early.splice(..0, self.unanswered.drain(..));
        }
        for request in std::mem::take(&mut self.early) {
            let client = request.info.client;
            // The requests of a client stay in order.
            let waits = self.unanswered.iter().any(|earlier| earlier.info.client == client && !is_result(earlier));
            match (exports.client(&client), self.services.get(&request.key).and_then(|all| all.values().next())) {
                _ if !exports.knows(&client) && exports.surveyed < Some(request.taken) => self.early.push(request),
                (Some(gid), Some(service)) if !waits => {
                    self.unanswered.extend(call(callers, inbox, gid, service, request))
                }
                (Some(_), _) if waits || request.is_repeated => self.unanswered.push(request),
                _ => {}
            }
        }
        let pause = AGAIN[usize::from(!self.unanswered.iter().any(is_young))];
        self.again = (!self.unanswered.is_empty()).then(|| self.again.unwrap_or(Instant::now() + pause));
        self.again
    }

    fn take(&mut self, key: &str) {
        for (place, service) in self.services.get(key).into_iter().flat_map(BTreeMap::values).enumerate() {
            let requests = std::iter::from_fn(|| {
                let mut body = Vec::new();
                let taken = service.take_serialized(&mut body);
                let info =
                    taken.inspect_err(|reason| log::warn!("cannot read a request to {key:?}: {reason}")).ok()??;
                Some(Request {
                    key: key.to_owned(),
                    info,
                    body: body.into(),
                    taken: Instant::now(),
                    is_repeated: false,
                })
            });
            // A query reaches all remote services with this key, so only the first stand-in forwards its requests.
            self.early.extend(requests.filter(|_| place == 0));
        }
    }
}

fn is_result(request: &Request) -> bool {
    request.key.contains(GET_RESULT)
}

fn is_young(request: &Request) -> bool {
    request.taken.elapsed() < NO_ROUTE
}

/// A request that was sent to the network. Zenoh drops the `Call` when no more responses can come.
struct Call {
    request: Request,
    /// Keeps the stand-in alive, because the news that the remote service has gone can arrive before its last response.
    service: Arc<Service>,
    is_answered: AtomicBool,
    /// The thread that is currently passing the request to Zenoh. If that thread drops the `Call`, Zenoh had no route
    /// and sent nothing, and the flag is set.
    sender: Weak<(ThreadId, AtomicBool)>,
    inbox: Inbox,
    _session: Arc<Session>,
}

/// Sends a request. Returns the request if Zenoh has no route for it.
fn call(
    callers: &mut Callers,
    inbox: &Inbox,
    client: Gid,
    service: &Arc<Service>,
    request: Request,
) -> Option<Request> {
    let Request { key, info: ServiceInfo { sequence, source_timestamp, .. }, body, .. } = request.clone();
    if request.is_repeated {
        service.take_over(request.info.client);
    }
    let thread = Arc::new((std::thread::current().id(), AtomicBool::new(false)));
    let asked = callers.next().and_then(|session| {
        let (service, inbox, sender) = (service.clone(), inbox.clone(), Arc::downgrade(&thread));
        let call = Call {
            request: request.clone(),
            service,
            is_answered: false.into(),
            sender,
            inbox,
            _session: session.clone(),
        };
        session
            .get(&key)
            .payload(body)
            .attachment(Attachment { sequence, source_timestamp, gid: client }.to_bytes())
            // Marks the query, so that the bridge recognizes its own requests.
            .source_info(SourceInfo::new(session.id(), 0))
            .target(QueryTarget::AllComplete)
            .consolidation(ConsolidationMode::None)
            .allowed_destination(Locality::Remote)
            .timeout(if key.contains(GET_RESULT) { RESULT } else { LONGEST })
            .callback(move |reply| call.answer(reply))
            .wait()
    });
    if let Err(reason) = asked {
        log::warn!("cannot pass on a request to {key:?}: {reason}");
    }
    thread.1.load(Ordering::Relaxed).then_some(Request { is_repeated: true, ..request })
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
                    log::warn!("a response of {key:?} is lost: {reason}");
                }
            }
            Err(reason) => {
                log::warn!("{key:?} does not answer: {:?}", reason.payload().try_to_string().unwrap_or_default())
            }
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        match self.sender.upgrade().filter(|sender| sender.0 == std::thread::current().id()) {
            _ if *self.is_answered.get_mut() => {}
            Some(sender) => sender.1.store(true, Ordering::Relaxed),
            None if is_result(&self.request) => self.inbox.send(Event::Unanswered(self.request.clone())),
            None => {}
        }
    }
}
