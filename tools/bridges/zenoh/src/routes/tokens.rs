//! Converts between the domain's nodes and endpoints and the Zenoh liveliness tokens that announce them on the network.
//! The conversion applies the bridge's allow and deny rules, and its namespace.

use crate::format::frame::Site;
use crate::format::names::data_key;
use crate::format::token::{EndpointToken, NodeToken, Token};
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::view::{View, full_name};
use shoal_rmw::tools::remote_identity;
use shoal_rmw::{Detail, Kind};

/// The session name that tokens use for a context of the domain.
pub(super) fn session_name(context_id: u64) -> String {
    format!("{context_id:x}")
}

/// The local entities that the network may see, with their tokens. Adds the other local entities to `refused`.
pub(crate) fn outwards<'a>(
    view: &View,
    site: Site,
    entries: &'a [Detail],
    refused: &mut Vec<Refusal>,
) -> Vec<(&'a Detail, Token)> {
    let visible = view.outwards(entries.iter().filter(|entry| remote_identity(entry).is_none()), refused);
    let token = |entity: &Detail, node| Token {
        node: node_token(view, site, node),
        endpoint: (entity.kind != Kind::Node).then(|| endpoint_token(view, entity)),
    };
    visible.into_iter().map(|(entity, node)| (entity, token(entity, node))).collect()
}

fn node_token(view: &View, site: Site, node: &Detail) -> NodeToken {
    NodeToken {
        domain: view.domain_id,
        session: session_name(node.ctx_id),
        id: node.endpoint.to_string(),
        enclave: "/".into(),
        namespace: view.namespace.to_network(node.namespace()),
        name: node.name.clone(),
        site: Some(site),
    }
}

fn endpoint_token(view: &View, entity: &Detail) -> EndpointToken {
    EndpointToken {
        id: entity.endpoint.to_string(),
        kind: entity.kind,
        name: view.to_network(entity.kind, &entity.name),
        type_name: entity.type_name.clone(),
        type_hash: entity.type_hash,
        qos: entity.qos,
    }
}

/// A remote token with the names that it gets in the domain. `Ok(None)`: this entity gets no proxy.
pub(crate) fn inwards(view: &View, Token { node, endpoint }: &Token) -> Result<Option<Token>, Refusal> {
    let is_shown_bare = view.shows_bare_node(&node.namespace);
    let node = NodeToken { namespace: view.admit_node(&node.namespace, &node.name)?, ..node.clone() };
    let Some(endpoint) = endpoint else {
        return Ok(is_shown_bare.then_some(Token { node, endpoint: None }));
    };
    let name = view.admit_endpoint(endpoint.kind, &endpoint.name, &full_name(&node.namespace, &node.name))?;
    Ok(name.map(|name| Token { node, endpoint: Some(EndpointToken { name, ..endpoint.clone() }) }))
}

/// The Zenoh key of an endpoint's messages. `endpoint` has its name on the network.
pub(crate) fn key(view: &View, endpoint: &EndpointToken) -> String {
    data_key(view.domain_id, &endpoint.name, &endpoint.type_name, &endpoint.type_hash)
}
