//! Findings about the connection to other computers: whether a bridge runs, and whether it has peers.

use super::Cause;
use crate::diagnosis::finding::{Finding, Level, Verdict, note, ok, wrong};
use crate::diagnosis::observe::{Domain, Endpoint, Host, full_name};
use crate::format::{count, distinct, list};
use shoal_bridge_core::status::Status;
use shoal_registry::{Detail, Scope};
use shoal_rmw::discovery::{HOW_TO_CROSS, limit};
use shoal_rmw::ignored::{self, HOW_TO_CONNECT};
use shoal_rmw::network::{NetworkRequest, VARIABLE};
use std::collections::HashSet;

const NO_BRIDGE: &str = "no bridge runs, so no other computer is connected (for one on DDS: shoal bridge --dds)";

/// A finding for each bridge of a domain, or one that there is none.
pub fn other_computers(host: &Host, domain_id: &str) -> Vec<Finding> {
    let domain = host.preferred_domain(domain_id);
    let mut bridges = domain.map(Domain::bridges).unwrap_or_default();
    if !bridges.is_empty() {
        bridges.retain(|status| status.dds.as_ref().is_none_or(|dds| !dds.standby));
        let log = |status: &Status| {
            let what =
                format!("a node has started the {} bridge, which logs to {}", status.kind(), status.log.as_ref()?);
            Some(ok(&what).brief(what))
        };
        return bridges.iter().flat_map(|status| [Some(peers(domain_id, status)), log(status)]).flatten().collect();
    }
    let fact = format!("no bridge runs in domain {domain_id}, so other computers are not connected");
    let finding = match setting(host, domain) {
        Some(VARIABLE) => note(
            format!("{VARIABLE} is set, but {fact}"),
            "a node starts the bridge if it has that variable, and logs why if it cannot",
        ),
        Some(setting) => note(format!("{setting} is set, but {fact}"), HOW_TO_CONNECT),
        None => ok(NO_BRIDGE).brief(NO_BRIDGE.into()),
    };
    vec![finding.cause(Cause::NoBridge)]
}

/// The findings of [`other_computers`] that may need attention.
pub fn problems(host: &Host, domain_id: &str) -> Vec<Finding> {
    other_computers(host, domain_id).into_iter().filter(|finding| finding.level < Level::Ok).collect()
}

/// A note on the nodes whose discovery is limited, if a bridge does not carry them for that reason.
pub fn limited_nodes(domain: &Domain) -> Option<Finding> {
    let scopes: HashSet<Scope> = domain.snapshot.nodes().map(|node| node.scope).collect();
    let is_left_out = |node: &&Detail| limit_of(node).is_some() && scopes.iter().any(|scope| !scope.sees(node.scope));
    let limited: Vec<&Detail> = domain.snapshot.nodes().filter(is_left_out).collect();
    let limits = distinct(limited.iter().filter_map(|node| limit_of(node)).map(str::to_owned));
    let nodes = distinct(limited.into_iter().map(full_name));
    let what =
        format!("a bridge does not carry {}, whose discovery is limited to {}", list(&nodes), limits.join(" or "));
    (!nodes.is_empty()).then(|| note(what, how_to_cross()).cause(Cause::Limited).nodes(nodes))
}

/// A finding if one endpoint is behind a bridge that reaches further than the other endpoint's node allows.
pub fn kept_apart(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    if sender.detail.scope.sees(reader.detail.scope) {
        return None;
    }
    let (local, remote) = if limit_of(sender.detail).is_some() { (sender, reader) } else { (reader, sender) };
    let what = format!(
        "the bridge does not connect {} with {} on {}, because {0} is limited to {}",
        local.node(),
        remote.node(),
        local.detail.name,
        limit_of(local.detail)?
    );
    let finding = note(what, how_to_cross()).cause(Cause::Limited).verdict(Verdict::No);
    Some(finding.topic(&local.detail.name).nodes([sender.node(), reader.node()]))
}

/// How far the node of an entity may reach, in words. `None` for the entities of a bridge.
fn limit_of(entity: &Detail) -> Option<&'static str> {
    match entity.scope {
        Scope::Node(reach) => Some(limit(reach)),
        Scope::Bridge(_) => None,
    }
}

fn how_to_cross() -> String {
    format!("if that is not intended, {HOW_TO_CROSS}")
}

/// Reports a bridge's connections, and any known reason why other peers cannot connect.
fn peers(domain_id: &str, status: &Status) -> Finding {
    let bridge = format!("the {} bridge of domain {domain_id}", status.kind());
    if let Some(silence) = status.silence() {
        let what = format!("{bridge} has reported nothing for {silence:.0} s");
        return note(what, format!("check whether its process {} is stopped", status.worker_pid)).cause(Cause::Link);
    }
    if let Some(dds) = status.dds.as_ref().filter(|dds| !dds.humble && dds.humble_participants > 0) {
        let what = format!("{bridge} can crash {} of ROS 2 Humble", count(dds.humble_participants, "DDS participant"));
        return wrong(what, "restart it with: shoal bridge --dds --humble").cause(Cause::Bridge);
    }
    let mut what = format!("{bridge} is {}", status.connections().join("; "));
    let mut obstacles = status.obstacles.clone();
    if status.is_connected() {
        what += &format!(", and shows {}", count(status.remote_nodes, "remote node"));
    } else if let Some(last) = status.rejections.last() {
        obstacles.push(format!("its last refusal was of {}: {}", last.peer, last.reason));
    }
    let finding = if !obstacles.is_empty() {
        note(format!("{what}; {}", obstacles.join("; ")), "")
    } else if status.is_connected() {
        return ok(what);
    } else if let Some(dds) = &status.dds {
        let id = dds.domain;
        let advice = format!(
            "a peer needs ROS_DOMAIN_ID={id}, and a network and firewalls that pass UDP multicast (docker run \
             --net=host). Without multicast, list the peers in the bridge's ROS_STATIC_PEERS"
        );
        note(what, advice)
    } else {
        note(what, "a peer needs `shoal bridge --connect`, and firewalls that pass the port. DDS needs --dds instead")
    };
    finding.cause(Cause::NoBridge)
}

/// The name of a network setting, if this shell or a node has one in its environment. It shows
/// that the user expects other computers to be reachable.
fn setting(host: &Host, domain: Option<&Domain>) -> Option<&'static str> {
    let mut members = host.processes.iter().filter(|process| domain.is_some_and(|domain| domain.snapshot.has(process)));
    first_setting(&ignored::value).or_else(|| {
        members.find_map(|process| {
            let variables = process.variables()?;
            first_setting(&|name| variables.get(name).filter(|value| !value.is_empty()).cloned())
        })
    })
}

fn first_setting(value: &dyn Fn(&str) -> Option<String>) -> Option<&'static str> {
    if value(VARIABLE).is_some() && NetworkRequest::read(value) != Ok(None) {
        return Some(VARIABLE);
    }
    ignored::network_settings(value).next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_bridge_core::status::DdsStatus;

    #[test]
    fn a_humble_peer_is_a_problem_without_the_option() {
        let level = |humble| {
            let dds = Some(DdsStatus { humble, participants: 1, humble_participants: 1, ..DdsStatus::default() });
            peers("0", &Status { dds, time: f64::MAX, ..Status::default() }).level
        };
        assert_eq!([false, true].map(level), [Level::Wrong, Level::Ok]);
    }
}
