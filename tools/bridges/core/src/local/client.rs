//! The requests of remote clients on their way to local services.

use crate::endpoint::Endpoint;
use crate::time::Time;
use shoal_rmw::{Client, Node, Outgoing, Result};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// At most this many unanswered requests are kept for one client. The oldest one is given up first.
pub const MAX_UNANSWERED: usize = 4096;

/// At most this many requests wait for the proxy of their client, and for at most this long.
const MAX_EARLY_REQUESTS: usize = 1024;
const EARLY_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The response of a local service.
pub struct Response<Reply> {
    /// What was passed to [`ProxyClient::send`] with the request.
    pub reply: Reply,
    /// The serialized response, with its header.
    pub bytes: Vec<u8>,
    /// When the service sent it, in nanoseconds since 1970.
    pub source_timestamp: i64,
}

/// The local client that represents a remote one. `Reply` is what the bridge needs to send a response back.
pub struct ProxyClient<Reply> {
    client: Arc<Client>,
    service: String,
    /// By the numbers that the proxy has given to the requests.
    unanswered: BTreeMap<i64, Reply>,
    has_warned: bool,
}

impl<Reply> ProxyClient<Reply> {
    /// `endpoint` has its name in the domain.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(node: &Arc<Node>, endpoint: &Endpoint) -> Result<Self> {
        let client = Client::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        Ok(Self { client, service: endpoint.name.clone(), unanswered: BTreeMap::new(), has_warned: false })
    }

    /// The client in the domain, for a wait or a callback.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The name of the service in the domain.
    pub fn service(&self) -> &str {
        &self.service
    }

    /// Sends a request to the local services.
    ///
    /// # Errors
    /// Returns `reply` if nothing was sent, usually because shared memory is full. The reason was logged.
    pub fn send(&mut self, request: &dyn Outgoing, reply: Reply) -> std::result::Result<(), Reply> {
        let sequence = match self.client.send(request) {
            Ok(sequence) => sequence,
            Err(reason) => {
                self.warn(format_args!("cannot pass on a request from the network: {reason}"));
                return Err(reply);
            }
        };
        self.unanswered.insert(sequence, reply);
        if self.unanswered.len() > MAX_UNANSWERED {
            self.unanswered.pop_first();
            self.warn(format_args!("a remote client has over {MAX_UNANSWERED} open calls; the oldest get no response"));
        } else {
            self.has_warned = false;
        }
        Ok(())
    }

    fn warn(&mut self, what: std::fmt::Arguments<'_>) {
        if !self.has_warned {
            self.has_warned = true;
            log::warn!("{:?}: {what}", self.service);
        }
    }

    /// Takes the next response to an unanswered request. If several services respond, only the first response counts.
    pub fn take_response(&mut self) -> Option<Response<Reply>> {
        loop {
            let mut bytes = Vec::new();
            let taken = self.client.take_serialized(&mut bytes);
            let info = taken.inspect_err(|reason| log::warn!("cannot read a response of {:?}: {reason}", self.service));
            let info = info.ok()??;
            if let Some(reply) = self.unanswered.remove(&info.sequence) {
                return Some(Response { reply, bytes, source_timestamp: info.source_timestamp });
            }
        }
    }

    /// Whether a request is unanswered.
    pub fn is_waiting(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// The unanswered requests, oldest first.
    pub fn unanswered(&mut self) -> impl Iterator<Item = &mut Reply> {
        self.unanswered.values_mut()
    }

    /// Gives up the unanswered requests, because the service has left. The caller has taken its last responses.
    pub fn give_up(&mut self) -> Vec<Reply> {
        std::mem::take(&mut self.unanswered).into_values().collect()
    }
}

/// The requests that have arrived before the bridge has discovered their clients.
pub struct EarlyRequests<Request>(VecDeque<(Time, Request)>);

impl<Request> Default for EarlyRequests<Request> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<Request> EarlyRequests<Request> {
    /// Keeps a request that has arrived at the time `arrived`.
    pub fn push(&mut self, arrived: Time, request: Request) {
        self.0.push_back((arrived, request));
    }

    /// Takes all requests, oldest first, each with the time of its arrival.
    pub fn take(&mut self) -> VecDeque<(Time, Request)> {
        std::mem::take(&mut self.0)
    }

    /// Drops the requests that have waited for too long or exceed the limit, and logs that.
    pub fn expire(&mut self, now: Time) {
        let before = self.0.len();
        self.0.drain(..before.saturating_sub(MAX_EARLY_REQUESTS));
        self.0.retain(|(arrived, _)| now - *arrived < EARLY_REQUEST_TIMEOUT);
        if self.0.len() < before {
            log::warn!(
                "dropped {} requests of remote clients, because the bridge has not discovered these or shared memory was full",
                before - self.0.len()
            );
        }
    }
}
