//! The domain's nodes and endpoints, as the network sees them.
//!
//! Each node and endpoint is announced with a Zenoh liveliness token. The tokens are derived from the identities in the
//! domain, so two bridges of one domain declare the same tokens. An endpoint has two GIDs: its own in the domain, and
//! one on the network, which is computed from its token. The *rules* are the user's `--allow` and `--deny` options.

use super::tokens::{self, session_name};
use crate::format::frame::{self, Site};
use crate::format::token::{self, EndpointToken, NodeToken, Token};
use shoal_bridge_core::local::graph::TypeHashes;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::view::View;
use shoal_bridge_feed::interface::LocalSubscription;
use shoal_rmw::tools::Demand;
use shoal_rmw::{Detail, Gid, Kind, PolicyKind, Qos, TypeHash, qos_compatible};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;
use zenoh::liveliness::LivelinessToken;
use zenoh::session::{EntityGlobalId, ZenohId};
use zenoh::{Session, Wait};

/// The node name of an endpoint that was destroyed before the bridge saw it in the graph.
const UNKNOWN_NODE: &str = "_unknown";

/// A client that has left is announced for this long after its last request was sent.
const DEPARTED_LINGER: Duration = Duration::from_secs(10);

/// A client that has left before its requests were sent. A remote bridge executes only requests of announced clients.
struct DepartedClient {
    /// The client's GID on the network.
    gid: Gid,
    _token: LivelinessToken,
    until: Time,
}

/// The identity that a local publisher's messages have on the network.
pub(crate) struct ExportedPublisher {
    pub(crate) token: String,
    pub(crate) gid: Gid,
    /// Zenoh's ID for the publisher. It consists of the publisher's context ID and its number in that context.
    pub(crate) source: EntityGlobalId,
    pub(crate) qos: Qos,
}

/// The context ID in a local GID, and the endpoint's number in that context.
fn split_gid(gid: &Gid) -> (u64, u32) {
    let bits = u128::from_le_bytes(gid.0);
    (bits as u64, (bits >> 64) as u32)
}

/// The local entities that the bridge announces to the network.
#[derive(Default)]
pub(crate) struct Exports {
    site: Site,
    /// The Zenoh key and the declared token of each entity, by its GID in the domain. `None`: the declaration failed.
    announced: HashMap<Gid, (String, Option<LivelinessToken>)>,
    /// By their GIDs in the domain.
    departed: HashMap<Gid, DepartedClient>,
    /// The GIDs of all entities in the domain, including those that the rules hide.
    known: HashSet<Gid>,
    view: View,
    /// The type hashes of the local endpoints. They are recorded only with `has_humble_peer`.
    hashes: TypeHashes,
    /// The network has endpoints without type hashes, so each topic and service also gets a key without a hash.
    pub(crate) has_humble_peer: bool,
    /// The subscriptions of the domain, by the keys of their topics.
    pub(crate) read: HashMap<String, Vec<LocalSubscription>>,
    /// The QoS of the domain's publishers, by the names of their topics.
    offers: HashMap<String, Vec<Qos>>,
    /// The topics and services whose names on the network do not get the namespace that the bridge adds to others.
    pub(crate) not_namespaced: BTreeSet<String>,
    /// The keys of the domain's services.
    pub(crate) served: HashSet<String>,
}

impl Exports {
    pub(crate) fn new(site: Site, view: &View) -> Self {
        Self { site, view: view.clone(), ..Self::default() }
    }

    /// Records the current graph. `entries` is everything in the domain, and `own` is the part that the network may
    /// see.
    pub(crate) fn update(
        &mut self,
        view: &View,
        entries: &[Detail],
        own: &[(&Detail, Token)],
        demands: &HashMap<Gid, Demand>,
    ) {
        self.known = entries.iter().map(|entry| entry.gid).collect();
        self.read = HashMap::new();
        self.served = HashSet::new();
        self.hashes = TypeHashes::default();
        self.offers = HashMap::new();
        self.not_namespaced = BTreeSet::new();
        for (entity, token) in own {
            let Some(endpoint) = &token.endpoint else { continue };
            let humble =
                self.has_humble_peer.then(|| EndpointToken { type_hash: TypeHash::default(), ..endpoint.clone() });
            let keys = humble.iter().chain([endpoint]).map(|endpoint| tokens::key(view, endpoint));
            match entity.kind {
                Kind::Service => self.served.extend(keys),
                Kind::Subscription => {
                    let (id, demand) = (frame::id(&token::gid(&token.to_key())), demands.get(&entity.gid).cloned());
                    let reader = LocalSubscription { gid: entity.gid, id, qos: entity.qos, demand };
                    for key in keys {
                        self.read.entry(key).or_default().push(reader.clone());
                    }
                }
                Kind::Publisher => self.offers.entry(entity.name.clone()).or_default().push(entity.qos),
                Kind::Node | Kind::Client => {}
            }
            if view.namespace.as_str().is_some() && endpoint.name == entity.name {
                self.not_namespaced.insert(entity.name.clone());
            }
            if self.has_humble_peer {
                self.hashes.record(entity);
            }
        }
    }

    /// Declares a token for each entity in `own`, and withdraws all other tokens.
    pub(crate) fn announce(&mut self, session: &Session, own: &[(&Detail, Token)]) {
        let living: HashSet<_> = own.iter().map(|(entity, _)| entity.gid).collect();
        self.announced.retain(|gid, _| living.contains(gid));
        for (entity, token) in own {
            self.announced.entry(entity.gid).or_insert_with(|| {
                let key = token.to_key();
                let declared = session.liveliness().declare_token(key.clone()).wait();
                if let Err(reason) = &declared {
                    log::warn!("cannot show {:?} to the network: {reason}", entity.name);
                }
                (key, declared.ok())
            });
        }
    }

    /// Announces a client that has left, unless a rule might deny its node. `service` is the token of its service.
    pub(crate) fn announce_departed_client(&mut self, now: Time, session: &Session, gid: Gid, service: &Token) {
        let until = now + DEPARTED_LINGER;
        if let Some(client) = self.departed.get_mut(&gid) {
            client.until = until;
            return;
        }
        if !self.is_unseen_but_allowed(&gid, None) {
            return;
        }
        let (context, number) = split_gid(&gid);
        let node = self.unknown_node(context, &service.node);
        let client = |service: EndpointToken| EndpointToken { id: number.to_string(), kind: Kind::Client, ..service };
        let key = Token { node, endpoint: service.endpoint.clone().map(client) }.to_key();
        match session.liveliness().declare_token(key.clone()).wait() {
            Ok(_token) => {
                self.departed.insert(gid, DepartedClient { gid: token::gid(&key), _token, until });
            }
            Err(reason) => log::warn!("cannot show {key:?} to the network: {reason}"),
        }
    }

    /// Withdraws the tokens of the clients that have left, once their requests have had time to arrive.
    pub(crate) fn tidy(&mut self, now: Time) {
        self.departed.retain(|_, client| now < client.until);
    }

    pub(crate) fn readers(&self, key: &str) -> &[LocalSubscription] {
        self.read.get(key).map_or(&[], Vec::as_slice)
    }

    /// The type hash that an endpoint of ROS 2 Humble, which has no type hashes, needs to match the local endpoints.
    /// `endpoint` has its name in the domain.
    pub(crate) fn hash_for(&self, endpoint: &EndpointToken) -> Option<TypeHash> {
        self.hashes.get(&endpoint.name, &endpoint.type_name)
    }

    /// A remote subscription's QoS, weakened until it matches every exported publisher of its topic. In
    /// `rmw_zenoh_cpp`, a subscription matches publishers of any QoS.
    pub(crate) fn fitting_qos(&self, topic: &str, mut qos: Qos) -> Qos {
        for offer in self.offers.get(topic).into_iter().flatten() {
            while let Err(policy) = qos_compatible(offer, &qos) {
                match policy {
                    PolicyKind::Reliability => qos.reliability = offer.reliability,
                    PolicyKind::Durability => qos.durability = offer.durability,
                    PolicyKind::Deadline => qos.deadline = offer.deadline,
                    _ => {
                        qos.liveliness = offer.liveliness;
                        qos.lease = offer.lease;
                    }
                }
            }
        }
        qos
    }

    /// Whether the last `update` has found an entity, by its GID in the domain.
    pub(crate) fn knows(&self, gid: &Gid) -> bool {
        self.known.contains(gid)
    }

    /// A placeholder for an endpoint's unknown node. `peer` supplies the domain and the enclave.
    fn unknown_node(&self, context: u64, peer: &NodeToken) -> NodeToken {
        NodeToken {
            session: session_name(context),
            id: "0".into(),
            namespace: "/".into(),
            name: UNKNOWN_NODE.into(),
            site: Some(self.site),
            ..peer.clone()
        }
    }

    /// Whether the endpoint left before the bridge saw it in the graph, and its messages may still be forwarded. Its
    /// node is unknown then, so no rule may depend on the node. `topic` is a publisher's topic name on the network.
    fn is_unseen_but_allowed(&self, gid: &Gid, topic: Option<&str>) -> bool {
        let (rules, topic) = (&self.view.rules, topic.and_then(|topic| self.view.to_domain(Kind::Publisher, topic)));
        !topic.map_or(rules.are_about_nodes(), |topic| rules.depend_on_node(&topic)) && !self.knows(gid)
    }

    /// Converts a local client's GID to its GID on the network. `None`: the rules hide the client.
    pub(crate) fn client(&self, gid: &Gid) -> Option<Gid> {
        let announced = self.announced.get(gid).map(|(key, _)| token::gid(key));
        let departed = || self.departed.get(gid).map(|client| client.gid);
        announced.or_else(departed).or(self.is_unseen_but_allowed(gid, None).then_some(*gid))
    }

    /// Finds a local publisher by its GID. `reader` is the token of a matching remote subscription. `None`: the rules
    /// hide the publisher.
    pub(crate) fn sender(&self, gid: &Gid, reader: &Token, qos: Qos) -> Option<ExportedPublisher> {
        let (context, number) = split_gid(gid);
        let unknown_token = || {
            let publisher = |of| EndpointToken { id: number.to_string(), kind: Kind::Publisher, qos, ..of };
            let endpoint = reader.endpoint.clone().map(publisher);
            Token { node: self.unknown_node(context, &reader.node), endpoint }.to_key()
        };
        let topic = reader.endpoint.as_ref().map(|endpoint| endpoint.name.as_str());
        let announced = self.announced.get(gid).map(|(key, _)| key.clone());
        let token = announced.or_else(|| self.is_unseen_but_allowed(gid, topic).then(unknown_token))?;
        let source = EntityGlobalId::new(ZenohId::try_from(&gid.0[..8]).unwrap_or_default(), number);
        Some(ExportedPublisher { gid: token::gid(&token), token, source, qos })
    }
}
