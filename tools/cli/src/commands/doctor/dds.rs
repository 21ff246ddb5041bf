//! Reports what connects a domain with nodes on other middlewares and computers, or should.

use crate::diagnosis::cause::{apart, network};
use crate::diagnosis::finding::Finding;
use crate::diagnosis::observe::Host;
use shoal_rmw::tools::Place;

/// `selected` is the domain of this shell, which is examined also if it has no nodes.
pub fn examine(place: &Place, host: &Host, selected: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for domain in
        host.domains.iter().filter(|domain| domain.is_ours && apart::has_nodes(domain) && !domain.is_private())
    {
        findings.extend(apart::other_middleware(host, &domain.name));
        findings.extend(network::other_computers(host, &domain.name));
        findings.extend(network::limited_nodes(domain));
    }
    if !host.shown(selected).is_some_and(apart::has_nodes) {
        findings.extend(apart::other_middleware(host, selected));
        findings.extend(apart::other_domains(host, selected));
        findings.extend(apart::other_directory(place, host, selected));
        findings.extend(network::problems(host, selected));
    }
    findings
}
