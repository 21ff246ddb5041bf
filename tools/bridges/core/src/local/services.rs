//! The requests of local clients on their way to remote services.
//!
//! Each remote service has a proxy. A request on the network reaches all remote services of its group, which is their
//! name or key. Each proxy of the group gets a copy of a local request, so only the first proxy forwards.
//!
//! A call is open from the moment that its request is taken until the bridge closes it. An open call waits to be sent,
//! or was sent and waits for its response.

use super::action::Recovery;
use super::client::MAX_UNANSWERED;
use crate::endpoint::Endpoint;
use crate::time::Time;
use shoal_rmw::{Callback, Gid, Node, Outgoing, Result, Service, ServiceInfo};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// Identifies a call: the GID of the local client, and the client's number for the request.
pub type CallId = (Gid, i64);

/// An open call.
#[derive(Clone)]
pub struct Call {
    /// The group of the services.
    pub group: Arc<str>,
    /// The client, the number and the timestamp of the request.
    pub info: ServiceInfo,
    /// The serialized request, with its header.
    pub request: Arc<Vec<u8>>,
    /// When the bridge took the request from the domain.
    pub taken: Time,
    /// When the request was first sent to the network.
    pub first_sent: Option<Time>,
}

impl Call {
    /// The ID of the call.
    pub fn id(&self) -> CallId {
        (self.info.client, self.info.sequence)
    }

    /// What to do if the response is lost.
    pub fn recovery(&self) -> Recovery {
        Recovery::of(&self.group, &self.request)
    }

    /// Whether a service may get the request twice.
    pub fn may_repeat(&self) -> bool {
        self.recovery() == Recovery::Repeat
    }
}

/// What the bridge has done with a call that waits to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// The request was sent, and the call waits for its response.
    Sent,
    /// The request cannot be sent yet. The later requests of its client wait too, so that they stay in order.
    Later,
    /// The call is closed without a response. The bridge has logged the reason, if the user needs one.
    GivenUp,
}

/// The proxies of the remote services, and the open calls. `Id` identifies a remote service.
pub struct ProxyServices<Id> {
    groups: HashMap<Arc<str>, Vec<(Id, Arc<Service>)>>,
    unsent: BTreeMap<CallId, Call>,
    sent: BTreeMap<CallId, Call>,
}

impl<Id> Default for ProxyServices<Id> {
    fn default() -> Self {
        Self { groups: HashMap::new(), unsent: BTreeMap::new(), sent: BTreeMap::new() }
    }
}

fn calls_of(calls: &BTreeMap<CallId, Call>, client: Gid) -> impl Iterator<Item = &Call> {
    calls.range((client, i64::MIN)..=(client, i64::MAX)).map(|(_, call)| call)
}

/// Takes the next request of a proxy.
fn take(now: Time, group: &Arc<str>, service: &Service) -> Option<Call> {
    let mut request = Vec::new();
    let taken = service.take_serialized(&mut request);
    let info = taken.inspect_err(|reason| log::warn!("cannot read a request to {group:?}: {reason}")).ok()??;
    Some(Call { group: group.clone(), info, request: request.into(), taken: now, first_sent: None })
}

impl<Id: PartialEq> ProxyServices<Id> {
    /// Creates the proxy of a remote service. `endpoint` has its name in the domain. `on_request` has to make the
    /// bridge call [`take_requests`](Self::take_requests).
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn add(
        &mut self,
        group: &str,
        id: Id,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        on_request: Option<Callback>,
    ) -> Result<()> {
        let service = Service::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        service.on_new_request(on_request)?;
        self.groups.entry(group.into()).or_default().push((id, service));
        Ok(())
    }

    /// Works like [`add`](Self::add) for the first proxy of a group that an earlier bridge has offered. Returns the
    /// requests that the clients still have, which that bridge may or may not have taken. The caller
    /// [reopens](Self::reopen) those that it wants.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn resume(
        &mut self,
        now: Time,
        group: &str,
        id: Id,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        on_request: Option<Callback>,
    ) -> Result<Vec<Call>> {
        let service = Service::with_earlier_requests(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        let group = Arc::from(group);
        let earlier = std::iter::from_fn(|| take(now, &group, &service)).collect();
        service.on_new_request(on_request)?;
        self.groups.entry(group).or_default().push((id, service));
        Ok(earlier)
    }

    /// Opens a call that an earlier proxy has taken, unless it is open. Before its response, the caller lets the
    /// [forwarder](Self::forwarder) [take the client over](Service::take_over).
    pub fn reopen(&mut self, call: Call) {
        if !self.sent.contains_key(&call.id()) {
            self.unsent.entry(call.id()).or_insert(call);
        }
    }

    /// Removes the proxy of a remote service. Another proxy of the group takes over the open calls. Without one the
    /// calls are closed, and returned.
    pub fn remove(&mut self, now: Time, group: &str, id: &Id) -> Vec<Call> {
        // Each proxy has a copy of a request that is not taken yet. The next proxy must not forward its copy, too.
        self.take_requests(now, group);
        let Some(proxies) = self.groups.get_mut(group) else { return Vec::new() };
        proxies.retain(|(other, _)| other != id);
        let open = self.sent.values().chain(self.unsent.values()).filter(|call| *call.group == *group);
        let open: Vec<_> = open.map(Call::id).collect();
        if let Some((_, successor)) = proxies.first() {
            for client in open.iter().map(|(client, _)| *client).collect::<HashSet<_>>() {
                successor.take_over(client);
            }
            return Vec::new();
        }
        self.groups.remove(group);
        open.into_iter().filter_map(|call| self.close(call)).collect()
    }

    /// The remote services of a group. The proxy of the first one forwards.
    pub fn members(&self, group: &str) -> impl Iterator<Item = &Id> {
        self.groups.get(group).into_iter().flatten().map(|(id, _)| id)
    }

    /// The proxy that forwards the requests of a group, and passes on the responses.
    pub fn forwarder(&self, group: &str) -> Option<&Arc<Service>> {
        self.groups.get(group)?.first().map(|(_, service)| service)
    }

    /// Opens a call for each request that the proxies of a group have received. Returns the new calls.
    pub fn take_requests(&mut self, now: Time, group: &str) -> Vec<CallId> {
        let Some((group, proxies)) = self.groups.get_key_value(group) else { return Vec::new() };
        let mut calls = Vec::new();
        for (index, (_, service)) in proxies.iter().enumerate() {
            let requests: Vec<_> = std::iter::from_fn(|| take(now, group, service)).collect();
            // The other proxies have copies of the same requests, which are only drained.
            if index == 0 {
                calls = requests;
            }
        }
        let ids = calls.iter().map(Call::id).collect();
        for call in calls {
            self.reopen(call);
        }
        ids
    }

    /// Whether a call waits to be sent.
    pub fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Passes each unsent call to `attempt`, each client's in order. `attempt` also gets `self`, without that call.
    pub fn send(&mut self, now: Time, mut attempt: impl FnMut(&Self, &Call) -> Attempt) {
        let mut from = (Gid::default(), i64::MIN);
        while let Some(id) = self.unsent.range(from..).next().map(|(id, _)| *id) {
            let Some(mut call) = self.unsent.remove(&id) else { return };
            from = id;
            match attempt(self, &call) {
                Attempt::Sent => {
                    call.first_sent.get_or_insert(now);
                    self.sent.insert(id, call);
                }
                Attempt::Later => {
                    self.unsent.insert(id, call);
                    // Skip the remaining calls of this client.
                    from = (id.0, i64::MAX);
                    if id.1 == i64::MAX {
                        return;
                    }
                }
                Attempt::GivenUp => {}
            }
        }
    }

    /// Makes a call wait to be sent again, because it has ended on the network without a response.
    pub fn repeat(&mut self, id: CallId) {
        if let Some(call) = self.sent.remove(&id) {
            self.unsent.insert(id, call);
        }
    }

    /// Closes a call, and returns it if it was open.
    pub fn close(&mut self, id: CallId) -> Option<Call> {
        self.sent.remove(&id).or_else(|| self.unsent.remove(&id))
    }

    /// Passes a response to the client of an open call, and closes the call. A call without a proxy stays open.
    ///
    /// # Errors
    /// There is no shared memory for the response. The call stays open then.
    pub fn respond(&mut self, id: CallId, response: &dyn Outgoing) -> Result<()> {
        let call = self.sent.get(&id).or_else(|| self.unsent.get(&id));
        if let Some(service) = call.and_then(|call| self.forwarder(&call.group)) {
            service.respond(id.0, id.1, response)?;
            self.close(id);
        }
        Ok(())
    }

    /// All open calls.
    pub fn open_calls(&self) -> impl Iterator<Item = &Call> {
        self.sent.values().chain(self.unsent.values())
    }

    /// The calls that wait to be sent.
    pub fn unsent_calls(&self) -> impl Iterator<Item = &Call> {
        self.unsent.values()
    }

    /// The number of a client's oldest open call.
    pub fn oldest_of(&self, client: Gid) -> Option<i64> {
        let oldest = [&self.sent, &self.unsent].map(|calls| calls_of(calls, client).next());
        oldest.into_iter().flatten().map(|call| call.info.sequence).min()
    }

    /// Closes the sent calls of clients that have left. Also closes the oldest calls of a client that has too many, and
    /// logs that.
    pub fn tidy(&mut self, is_present: impl Fn(&Gid) -> bool) {
        self.sent.retain(|(client, _), _| is_present(client));
        for calls in [&mut self.sent, &mut self.unsent] {
            for client in calls.keys().map(|(client, _)| *client).collect::<HashSet<_>>() {
                let surplus = calls_of(calls, client).count().saturating_sub(MAX_UNANSWERED);
                let oldest: Vec<_> = calls_of(calls, client).take(surplus).map(Call::id).collect();
                let closed: Vec<_> = oldest.iter().filter_map(|id| calls.remove(id)).collect();
                if let Some(Call { group, .. }) = closed.first() {
                    log::warn!("a client of {group:?} has over {MAX_UNANSWERED} open calls; {surplus} get no response");
                }
            }
        }
    }
}
