//! Reports what connects a domain with nodes on other middlewares and computers, or should.

use crate::diagnosis::cause::{apart, network};
use crate::diagnosis::finding::{ok, wrong, Finding, Level};
use crate::diagnosis::kind::Cause;
use crate::diagnosis::observe::{Domain, Host};
use crate::diagnosis::role::Role;
use crate::format::count;
use shoal_bridge_core::status::DdsStatus;
use shoal_registry::Kind;

/// `selected` is the domain of this shell, which is examined also if it has no nodes.
pub fn examine(host: &Host, selected: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for domain in
        host.domains.iter().filter(|domain| domain.is_ours && apart::has_nodes(domain) && !domain.is_private())
    {
        let bridges = domain.bridges();
        let dds: Vec<_> = bridges.iter().filter_map(|status| status.dds.as_ref()).filter(|dds| !dds.standby).collect();
        findings.extend(dds.iter().map(|dds| describe(&domain.name, dds)));
        if dds.is_empty() {
            findings.extend(apart::other_middleware(host, &domain.name));
        }
        if bridges.is_empty() {
            let is_missed = has_lonely_reader(domain) || network::setting(host, Some(domain)).is_some();
            let level = if is_missed { Level::Note } else { Level::Ok };
            findings.push(network::other_computers(host, &domain.name).level(level));
        }
    }
    if !host.shown(selected).is_some_and(apart::has_nodes) {
        findings.extend(apart::other_middleware(host, selected));
        findings.extend(apart::other_domains(host, selected));
        findings.extend(network::setting(host, None).map(|_| network::other_computers(host, selected)));
    }
    findings
}

/// Whether a subscription has no publisher, which may be on another computer.
fn has_lonely_reader(domain: &Domain) -> bool {
    let mut readers = domain.all(Kind::Subscription).filter(|end| Role::of(*end) != Role::Tool);
    readers.any(|end| domain.endpoints(Kind::Publisher, &end.detail.name).next().is_none())
}

fn describe(domain: &str, dds: &DdsStatus) -> Finding {
    if !dds.humble && dds.humble_participants > 0 {
        let endangered = count(dds.humble_participants, "DDS participant");
        let what = format!("the bridge of domain {domain} can crash {endangered} of ROS 2 Humble");
        return wrong(what, "restart it with: shoal bridge --dds --humble").cause(Cause::Bridge);
    }
    ok(format!("a bridge connects domain {domain} with {}", count(dds.participants, "DDS participant")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_humble_peer_is_a_problem_without_the_option() {
        let level = |humble| describe("0", &DdsStatus { humble, humble_participants: 1, ..DdsStatus::default() }).level;
        assert!(level(false) == Level::Wrong && level(true) != Level::Wrong);
    }
}
