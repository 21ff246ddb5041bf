//! Findings about the connection to other computers: whether a bridge runs, and whether it has peers.

use super::Cause;
use crate::diagnosis::finding::{Finding, Level, note, ok, wrong};
use crate::diagnosis::observe::{Domain, Host, full_name};
use crate::format::{count, distinct, list};
use shoal_bridge_core::status::Status;
use shoal_registry::Detail;
use shoal_rmw::ignored::{self, HOW_TO_CONNECT};
use shoal_rmw::tools::neighbours::localhost::{self, DDS_NODE, ZENOH_NODE};

const NO_BRIDGE: &str = "no bridge runs, so no other computer is connected (for one on DDS: shoal bridge --dds)";

/// A finding for each bridge of a domain, or one that there is none.
pub fn other_computers(host: &Host, domain_id: &str) -> Vec<Finding> {
    let domain = host.preferred_domain(domain_id);
    let mut bridges = domain.map(Domain::bridges).unwrap_or_default();
    if !bridges.is_empty() {
        bridges.retain(|status| status.dds.as_ref().is_none_or(|dds| !dds.standby));
        return bridges.iter().map(|status| peers(domain_id, status)).collect();
    }
    let fact = format!("no bridge runs in domain {domain_id}, so other computers are not connected");
    let finding = match setting(host, domain) {
        Some(setting) => note(format!("{setting} is set, but {fact}"), HOW_TO_CONNECT),
        None => ok(NO_BRIDGE).brief(NO_BRIDGE.into()),
    };
    vec![finding.cause(Cause::NoBridge)]
}

/// The findings of [`other_computers`] that may need attention.
pub fn problems(host: &Host, domain_id: &str) -> Vec<Finding> {
    other_computers(host, domain_id).into_iter().filter(|finding| finding.level < Level::Ok).collect()
}

/// A note on the nodes that are limited to localhost, if a bridge passes their messages on.
pub fn limited_nodes(domain: &Domain) -> Option<Finding> {
    let is_bridge = |node: &&Detail| [DDS_NODE, ZENOH_NODE].contains(&&*node.name);
    domain
        .snapshot
        .nodes()
        .filter(is_bridge)
        .find(|bridge| localhost::reaches_other_computers(domain.dir(), bridge.ctx_id))?;
    let nodes = distinct(domain.snapshot.nodes().filter(|node| localhost::is_limited(node)).map(full_name));
    let finding = note(localhost::warning(&list(&nodes)), localhost::HOW_TO_ISOLATE).cause(Cause::Bridge);
    (!nodes.is_empty()).then(|| finding.nodes(nodes))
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
            "a peer needs ROS_DOMAIN_ID={id}, and a network and firewalls that pass UDP multicast. Without multicast, \
             list the peers in the bridge's ROS_STATIC_PEERS"
        );
        note(what, advice)
    } else {
        note(what, "a peer needs `shoal bridge --connect`, and firewalls that pass the port. DDS needs --dds instead")
    };
    finding.cause(Cause::NoBridge)
}

/// The name of a network setting for another middleware, if this shell or a node has one in its environment. It shows
/// that the user expects other computers to be reachable.
fn setting(host: &Host, domain: Option<&Domain>) -> Option<&'static str> {
    let mut members = host.processes.iter().filter(|process| domain.is_some_and(|domain| domain.snapshot.has(process)));
    ignored::network_settings(ignored::value).next().or_else(|| {
        members.find_map(|process| {
            let variables = process.variables()?;

            ignored::network_settings(|name| variables.get(name).cloned()).next()
        })
    })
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
