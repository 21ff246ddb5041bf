//! Findings about nodes that run on this computer, and that the nodes of this shell do not see.

use super::absent::{other_shm, SHARE};
use crate::diagnosis::finding::{note, Finding};
use crate::format::whose;
use shoal_rmw::neighbours::{self, neighbours, service_domains, NodeOwner, HOW_TO_JOIN_SERVICES, SERVICES_ROOT};
use shoal_rmw::Place;

/// The nodes with this domain ID that belong to other users, to the systemd units, or to another `/dev/shm`.
pub fn all(place: &Place, domain: &str) -> Vec<Finding> {
    let Ok(number) = domain.parse::<u64>() else { return Vec::new() };
    let others = neighbours(&place.root, place.access).into_iter().filter(|other| other.domains.contains(&number));
    let mut findings: Vec<Finding> = others.map(|other| other_user(other.whose, number)).collect();
    findings.extend(services(place));
    if neighbours::other_shm::domains(&place.root).contains(&number) {
        findings.push(other_shm(number));
    }
    findings
}

/// A finding that another user or group has nodes with this domain ID.
pub fn other_user(owner: NodeOwner, domain: u64) -> Finding {
    let what = format!("nodes of {} run in domain {domain}, and nodes from this shell do not see them", whose(owner));
    let inspect = match owner {
        NodeOwner::Group(gid) => format!("as a member of the group: export SHOAL_GROUP={gid}"),
        _ if nix::unistd::geteuid().is_root() => return note(what, SHARE).cause("user"),
        _ => format!("to inspect them: sudo shoal -d {domain} ls. To let nodes meet, {SHARE}"),
    };
    note(what, inspect).cause("user")
}

/// A finding that the systemd units run nodes in their own directory, which this shell does not use.
pub fn services(place: &Place) -> Option<Finding> {
    let domains: Vec<String> = service_domains(&place.root).iter().map(u64::to_string).collect();
    if domains.is_empty() {
        return None;
    }
    let what = format!(
        "systemd services run nodes in {SERVICES_ROOT} (domain {}), and nodes from this shell do not see them",
        domains.join(", ")
    );
    Some(note(what, HOW_TO_JOIN_SERVICES).cause("services"))
}

/// The findings as sentences with their advice.
pub fn sentences(findings: &[Finding]) -> Vec<String> {
    findings.iter().map(|finding| format!("{}; {}", finding.what, finding.advice)).collect()
}
