//! Findings for nodes that run on this computer, but are isolated from the nodes of this shell: by their user, domain,
//! directory or middleware.

use super::Cause;
use super::absent::{HOW_TO_SHARE_DOMAIN, HOW_TO_SHARE_NETWORK, other_shm};
use super::node_state::described;
use crate::diagnosis::finding::{Finding, note};
use crate::diagnosis::observe::{Domain, Host};
use crate::diagnosis::role::Role;
use crate::format::{count, distinct, list, owner_name};
use shoal_client::quoted;
use shoal_rmw::machine::SERVICES_ROOT;
use shoal_rmw::tools::neighbours::{self, HOW_TO_JOIN_SERVICES, NodeOwner, neighbours, service_domains};
use shoal_rmw::tools::{DomainLocation, DomainName};
use std::path::Path;

/// The nodes with this domain ID that belong to other users, to the systemd units, or to another `/dev/shm`.
pub fn all(location: &DomainLocation, domain: &str) -> Vec<Finding> {
    let Some(number) = domain_number(domain) else { return Vec::new() };
    let others =
        neighbours(&location.root, location.access).into_iter().filter(|other| other.domains.contains(&number));
    let mut findings: Vec<Finding> = others.map(|other| other_user(other.owner, number)).collect();
    findings.extend(services(location));
    if neighbours::other_shm::domains(&location.root).contains(&number) {
        findings.push(other_shm(number));
    }
    findings
}

/// The `ROS_DOMAIN_ID` of the domain with this name.
pub fn domain_number(domain: &str) -> Option<u64> {
    DomainName::parse(domain).map(|name| name.id() as u64)
}

/// Where the nodes are, if the domain has none: as [`all`], and also on another middleware, or in other domains or
/// directories.
pub fn of_empty_domain(location: &DomainLocation, host: &Host, domain: &str) -> Vec<Finding> {
    let mut findings = all(location, domain);
    findings.extend(other_middleware(host, domain));
    findings.extend(other_domains(host, domain));
    findings.extend(other_directory(location, host, domain));
    findings
}

/// A finding that ROS programs with this domain ID use another middleware, which no bridge connects.
pub fn other_middleware(host: &Host, domain: &str) -> Option<Finding> {
    let bridges = host.preferred_domain(domain).map(Domain::bridges).unwrap_or_default();
    let has_dds_bridge = bridges.iter().any(|status| status.dds.is_some() && status.is_connected());
    let foreign: Vec<_> = host.foreign(domain).filter(|process| !has_dds_bridge || !process.uses_dds()).collect();
    let first = foreign.first()?;
    let what = format!(
        "domain {domain} has {} on another middleware, such as process {} ({}) on {}",
        count(foreign.len(), "ROS program"),
        first.pid,
        first.name,
        first.others.join(", ")
    );
    let bridge = if first.uses_dds() { ". Or connect them with: shoal bridge --dds" } else { "" };
    let advice = format!("start them again after: export RMW_IMPLEMENTATION=rmw_shoal{bridge}");
    Some(note(what, advice).cause(Cause::OtherMiddleware))
}

/// Whether a domain has nodes other than tools.
pub fn has_nodes(domain: &Domain) -> bool {
    domain.snapshot.nodes().any(|node| Role::of_name(&node.name) != Role::Tool)
}

/// A finding that this user has nodes with other domain IDs.
pub fn other_domains(host: &Host, domain: &str) -> Option<Finding> {
    let others = host.domains.iter().filter(|other| other.is_ours && other.name != domain && has_nodes(other));
    let names = distinct(others.clone().map(|other| other.name.clone()));
    let first = others.min_by_key(|other| &other.name)?;
    let what = format!("this shell uses domain {domain}, but the nodes run in domain {}", list(&names));
    Some(if first.is_private() {
        note(what, "unset ROS_AUTOMATIC_DISCOVERY_RANGE, and start them again").cause(Cause::DiscoveryOff)
    } else if let Some(advice) = advice_on_other_network(domain, first) {
        note(what + ", in another network namespace", advice).cause(Cause::NetworkNamespace)
    } else {
        note(what, format!("export ROS_DOMAIN_ID={}", first.number())).cause(Cause::Domain)
    })
}

/// How to reach the nodes of `other`, if only a network namespace separates it from the domain of this shell.
pub fn advice_on_other_network(domain: &str, other: &Domain) -> Option<String> {
    if other.is_private() || domain_number(domain)?.to_string() != other.number() {
        return None;
    }
    Some(match other.network() {
        Some(_) => format!("to inspect them: shoal -d {} ls. To let nodes meet, {HOW_TO_SHARE_NETWORK}", other.name),
        None => "export SHOAL_DIR=/dev/shm".to_owned(),
    })
}

/// A finding that a process has joined a domain with this ID below another directory.
pub fn other_directory(location: &DomainLocation, host: &Host, domain: &str) -> Option<Finding> {
    let own = location.root.canonicalize().ok()?;
    host.processes.iter().find_map(|process| {
        let folder = process.domains().filter_map(Path::parent).find(|folder| folder.ends_with(domain))?;
        let root = folder.parent()?.parent().filter(|root| *root != own && folder.exists())?.to_str()?;
        // A run of `shoal sim` is isolated on purpose, in a directory of its own.
        if root.contains("/shoal-sim-") {
            return None;
        }
        let what = format!(
            "this shell uses the directory {} (SHOAL_DIR), but process {} runs in {root}",
            location.root.display(),
            described(process)
        );
        Some(note(what, format!("export SHOAL_DIR={}", quoted(root))).cause(Cause::OtherShm))
    })
}

/// The findings for the users whose nodes have this domain ID, and whose topics this process cannot read.
pub fn hidden_users(host: &Host, domain: &str) -> Vec<Finding> {
    let Ok(number) = domain.parse::<u64>() else { return Vec::new() };
    let hidden = host.hidden.iter().filter(|neighbour| neighbour.domains.contains(&number));
    hidden.map(|neighbour| other_user(neighbour.owner, number)).collect()
}

/// A finding that another user or group has nodes with this domain ID.
fn other_user(owner: NodeOwner, domain: u64) -> Finding {
    let what =
        format!("nodes of {} run in domain {domain}, and nodes from this shell do not see them", owner_name(owner));
    let inspect = match owner {
        NodeOwner::Group(gid) => format!("as a member of the group: export SHOAL_GROUP={gid}"),
        _ if nix::unistd::geteuid().is_root() => return note(what, HOW_TO_SHARE_DOMAIN).cause(Cause::User),
        _ => format!("to inspect them: sudo shoal -d {domain} ls. To let nodes meet, {HOW_TO_SHARE_DOMAIN}"),
    };
    note(what, inspect).cause(Cause::User)
}

/// A finding that the systemd units run nodes in their own directory, which this shell does not use.
pub fn services(location: &DomainLocation) -> Option<Finding> {
    let domains: Vec<String> = service_domains(&location.root).iter().map(u64::to_string).collect();
    if domains.is_empty() {
        return None;
    }
    let what = format!(
        "systemd services run nodes in {SERVICES_ROOT} (domain {}), and nodes from this shell do not see them",
        domains.join(", ")
    );
    Some(note(what, HOW_TO_JOIN_SERVICES).cause(Cause::Services))
}

/// The findings as sentences with their advice.
pub fn sentences(findings: &[Finding]) -> Vec<String> {
    let sentence = |finding: &Finding| match finding.advice.as_str() {
        "" => finding.what.clone(),
        advice => format!("{}; {advice}", finding.what),
    };
    findings.iter().map(sentence).collect()
}
