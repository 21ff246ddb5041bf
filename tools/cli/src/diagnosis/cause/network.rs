//! Findings on other computers, which need a bridge.

use super::Cause;
use crate::diagnosis::finding::{note, Finding};
use crate::diagnosis::observe::{Domain, Host};
use shoal_rmw::ignored::{self, HOW_TO_CONNECT};

/// A note on what keeps the nodes of other computers out of a domain, or may do so.
pub fn other_computers(host: &Host, domain: &str) -> Finding {
    let home = host.shown(domain);
    let bridges = home.map(Domain::bridges).unwrap_or_default();
    let finding = if bridges.is_empty() {
        let although = setting(host, home).map(|name| format!(", although {name} is set")).unwrap_or_default();
        note(
            format!("no bridge runs in domain {domain}, so other computers are not connected{although}"),
            HOW_TO_CONNECT,
        )
    } else if bridges.iter().all(|bridge| bridge.dds.is_none()) {
        let what = format!("the bridge of domain {domain} connects other computers, but not their nodes on DDS");
        note(what, "for nodes on DDS, start `shoal bridge --dds`. `shoal bridge --status` lists the peers")
    } else {
        let what = format!("nodes of other computers reach domain {domain} only through its bridge");
        note(what, "`shoal bridge --status` lists the peers")
    };
    finding.cause(Cause::NoBridge)
}

/// A variable with which this shell or a node of the domain asks another middleware for the network.
pub fn setting(host: &Host, home: Option<&Domain>) -> Option<&'static str> {
    let mut members = host.processes.iter().filter(|process| home.is_some_and(|home| home.snapshot.has(process)));
    ignored::network_settings(ignored::value).next().or_else(|| {
        members.find_map(|process| {
            let variables = process.variables()?;
            let setting = ignored::network_settings(|name| variables.get(name).cloned()).next();
            setting
        })
    })
}
