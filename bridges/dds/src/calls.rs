//! Forwards the requests of local clients to DDS services.
//!
//! Each local client has a mirror on DDS, and each DDS service has a stand-in service in the domain. Fast DDS and Cyclone
//! DDS identify calls in different ways, so the mirror is created for the vendor of the service.

use crate::entity::{Endpoint, Gid, Guid, CYCLONE_DISCOVERY};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::fast_dds::{DdsClient, DdsNode, DdsReader, DdsWriter};
use crate::payload::Payload;
use crate::requests::{unlist, UNANSWERED};
use shoal_rmw::{Node, Service, ServiceInfo};
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// At most this many requests wait for the mirror of their client, and for at most this long.
const EARLY: usize = 4096;
const LONGEST_EARLY: Duration = Duration::from_secs(10);

enum Caller {
    FastDds(DdsClient),
    /// A plain writer and reader. The bridge writes the header of `rmw_cyclonedds_cpp` itself.
    Cyclone {
        requests: DdsWriter,
        _replies: DdsReader,
        client_id: [u8; 8],
        sequence: i64,
    },
}

impl Caller {
    fn for_cyclone(gid: Gid, node: &Arc<DdsNode>, client: &Endpoint, inbox: Inbox) -> Result<Self> {
        let half = |prefix: &str, suffix: &str, type_suffix: &str| Endpoint {
            name: format!("{prefix}{}{suffix}", client.name),
            type_name: format!("{}_{type_suffix}", client.type_name),
            ..client.clone()
        };
        // The process ID keeps a restarted bridge from taking the replies to its predecessor's requests.
        let client_id = xxhash_rust::xxh3::xxh3_64_with_seed(&gid, std::process::id().into()).to_le_bytes();
        let _replies = DdsReader::new(node, &half("rr", "Reply", "Response"), move |_, mut reply| {
            let Some(header) = reply.remove_cyclone_header().filter(|header| header.starts_with(&client_id)) else {
                return;
            };
            let sequence = std::array::from_fn(|index| header[client_id.len() + index]);
            inbox.send(Event::DdsResponse(gid, i64::from_le_bytes(sequence), reply));
        })?;
        let requests = DdsWriter::new(node, &half("rq", "Request", "Request"))?;
        Ok(Self::Cyclone { requests, _replies, client_id, sequence: 0 })
    }

    /// The time before which a request could be lost. `None`: the caller is ready.
    fn ready_at(&self) -> Option<Instant> {
        let Self::Cyclone { requests, .. } = self else { return None };
        Some(requests.created + CYCLONE_DISCOVERY).filter(|ready| *ready > Instant::now())
    }

    /// Returns the number of the request.
    fn send(&mut self, mut request: Payload) -> Result<i64> {
        match self {
            Self::FastDds(client) => client.send(&request),
            Self::Cyclone { requests, client_id, sequence, .. } => {
                *sequence += 1;
                let parts = [*client_id, sequence.to_le_bytes()];
                request.insert_cyclone_header(std::array::from_fn(|index| parts.as_flattened()[index]));
                requests.write(&request).map(|()| *sequence)
            }
        }
    }
}

/// A request that a stand-in has taken.
struct Request {
    taken: Instant,
    /// The name of the service in the domain. The request reaches all DDS services of this name, and any may respond.
    service: Arc<str>,
    info: ServiceInfo,
}

struct Mirror {
    caller: Caller,
    /// By the numbers that the requests have on DDS.
    unanswered: BTreeMap<i64, Request>,
}

pub(crate) struct Calls {
    /// By the GIDs of the local clients.
    mirrors: HashMap<Gid, Mirror>,
    /// Each with its name in the domain.
    stand_ins: HashMap<Guid, (Arc<str>, Arc<Service>)>,
    /// The DDS services of each name. A request on DDS reaches all of them, so only the first stand-in forwards.
    by_name: HashMap<Arc<str>, Vec<Guid>>,
    /// The requests that are not sent yet, oldest first.
    waiting: VecDeque<(Request, Payload)>,
    inbox: Inbox,
}

impl Calls {
    pub(crate) fn new(inbox: Inbox) -> Self {
        let (mirrors, stand_ins, by_name, waiting) = Default::default();
        Self { mirrors, stand_ins, by_name, waiting, inbox }
    }

    /// Whether the DDS service with this name in the domain runs on Cyclone DDS. `None`: there is no such service.
    pub(crate) fn is_on_cyclone(&self, name: &str) -> Option<bool> {
        Some(self.by_name.get(name)?.first()?.participant().is_cyclone())
    }

    /// `endpoint` has the name on DDS.
    pub(crate) fn add_client(
        &mut self,
        gid: Gid,
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
        for_cyclone: bool,
    ) -> Result<()> {
        let inbox = self.inbox.clone();
        let caller = if for_cyclone {
            Caller::for_cyclone(gid, node, endpoint, inbox)?
        } else {
            let on_response = move |sequence, response| inbox.send(Event::DdsResponse(gid, sequence, response));
            Caller::FastDds(DdsClient::new(node, endpoint, on_response)?)
        };
        self.mirrors.insert(gid, Mirror { caller, unanswered: BTreeMap::new() });
        Ok(())
    }

    pub(crate) fn remove_client(&mut self, gid: &Gid) {
        self.mirrors.remove(gid);
    }

    /// `endpoint` has the name in the domain.
    pub(crate) fn add_service(&mut self, guid: Guid, node: &Arc<Node>, endpoint: &Endpoint) -> Result<()> {
        let service = Service::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        service.on_new_request(self.inbox.callback(move || Event::LocalRequests(guid)))?;
        let name = Arc::<str>::from(&*endpoint.name);
        self.stand_ins.insert(guid, (name.clone(), service));
        self.by_name.entry(name).or_default().push(guid);
        Ok(())
    }

    /// The caller has handled the responses that arrived before the service left.
    pub(crate) fn remove_service(&mut self, guid: Guid) {
        let Some((name, _)) = self.stand_ins.get(&guid).cloned() else { return };
        // Each stand-in has a copy of a request that is not taken yet. The next one must not forward its copy, too.
        self.by_name[&name].clone().into_iter().for_each(|stand_in| self.take_requests(stand_in));
        self.stand_ins.remove(&guid);
        unlist(&mut self.by_name, &name, &guid);
        if let Some(heir) = self.first_stand_in(&name) {
            let sent = self.mirrors.values().flat_map(|mirror| mirror.unanswered.values());
            let open = sent.chain(self.waiting.iter().map(|(request, _)| request)).filter(|it| it.service == name);
            let clients: HashSet<_> = open.map(|request| request.info.client).collect();
            clients.into_iter().for_each(|client| heir.take_over(client));
        } else {
            self.waiting.retain(|(request, _)| request.service != name);
            self.mirrors.values_mut().for_each(|mirror| mirror.unanswered.retain(|_, request| request.service != name));
        }
    }

    /// The stand-in that forwards the requests to this name, and passes on the responses.
    fn first_stand_in(&self, name: &str) -> Option<&Arc<Service>> {
        Some(&self.stand_ins.get(self.by_name.get(name)?.first()?)?.1)
    }

    /// Takes the requests that the stand-in of a DDS service has received.
    pub(crate) fn take_requests(&mut self, guid: Guid) {
        let Some((name, service)) = self.stand_ins.get(&guid) else { return };
        let is_first = self.by_name.get(name).and_then(|all| all.first()) == Some(&guid);
        loop {
            let mut body = Payload::default();
            let taken = service.take_serialized(&mut body.0);
            let Ok(Some(info)) = taken.inspect_err(|reason| log::warn!("cannot read a request to {name:?}: {reason}"))
            else {
                return;
            };
            if is_first {
                self.waiting.drain(..(self.waiting.len() + 1).saturating_sub(EARLY));
                self.waiting.push_back((Request { taken: Instant::now(), service: name.clone(), info }, body));
            }
        }
    }

    /// Sends the requests whose clients have a mirror. Returns when there is more to do without an event.
    pub(crate) fn send_requests(&mut self) -> Option<Instant> {
        let mut unready = HashMap::new();
        for (request, body) in std::mem::take(&mut self.waiting) {
            let client = request.info.client;
            let mirror = self.mirrors.get_mut(&client);
            // A mirror's readiness is checked once, so that the requests of a client stay in order.
            let ready_at =
                *unready.entry(client).or_insert_with(|| mirror.as_ref().and_then(|it| it.caller.ready_at()));
            match mirror.filter(|_| ready_at.is_none()) {
                Some(mirror) => mirror.send(request, body),
                None if request.taken.elapsed() < LONGEST_EARLY => self.waiting.push_back((request, body)),
                None => {}
            }
        }
        unready.into_values().flatten().min()
    }

    pub(crate) fn forward_response(&mut self, client: Gid, sequence: i64, response: &Payload) {
        let request = self.mirrors.get_mut(&client).and_then(|mirror| mirror.unanswered.remove(&sequence));
        let Some(Request { service, info, .. }) = request else { return };
        let Some(service) = self.first_stand_in(&service) else { return };
        if let Err(reason) = service.respond(info.client, info.sequence, &response.outgoing(None)) {
            log::warn!("a response from DDS is lost: {reason}");
        }
    }
}

impl Mirror {
    fn send(&mut self, request: Request, body: Payload) {
        match self.caller.send(body) {
            Ok(sequence) => {
                if self.unanswered.len() == UNANSWERED {
                    self.unanswered.pop_first();
                }
                self.unanswered.insert(sequence, request);
            }
            Err(reason) => log::warn!("a request to DDS is lost: {reason}"),
        }
    }
}
