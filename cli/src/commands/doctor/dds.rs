//! Reports the DDS bridges of a domain, and offers one where DDS nodes have the same domain ID.

use crate::diagnosis::finding::{note, ok, wrong, Finding};
use crate::diagnosis::observe::{Host, Process};
use crate::format::count;
use shoal_bridge_core::status::DdsStatus;

pub fn examine(host: &Host) -> Vec<Finding> {
    let domains = host.domains.iter().filter(|domain| domain.is_ours && domain.is_inhabited() && !domain.is_private());
    let of_each = domains.flat_map(|domain| {
        let bridges: Vec<_> = domain.bridges().into_iter().filter_map(|status| status.dds).collect();
        examine_domain(domain.number(), &bridges, &host.foreign(domain.number()).collect::<Vec<_>>())
    });
    of_each.collect()
}

/// `foreign` are the processes on other middlewares.
fn examine_domain(domain: &str, bridges: &[DdsStatus], foreign: &[&Process]) -> Vec<Finding> {
    let mut findings: Vec<_> = bridges.iter().filter(|dds| !dds.standby).map(|dds| describe(domain, dds)).collect();
    let on_dds: Vec<_> = foreign.iter().filter(|process| process.uses_dds()).collect();
    if let Some(first) = on_dds.first().filter(|_| findings.is_empty()) {
        let what = format!(
            "the nodes of domain {domain} do not see {} on DDS with the same domain ID, such as process {} ({})",
            count(on_dds.len(), "ROS program"),
            first.pid,
            first.name
        );
        let advice = format!("restart it with RMW_IMPLEMENTATION=rmw_shoal, or: shoal bridge --dds --domain {domain}");
        findings.push(note(what, advice).cause("other-middleware"));
    }
    findings
}

fn describe(domain: &str, dds: &DdsStatus) -> Finding {
    if !dds.humble && dds.humble_participants > 0 {
        let endangered = count(dds.humble_participants, "DDS participant");
        let what = format!("the bridge of domain {domain} can crash {endangered} of ROS 2 Humble");
        return wrong(what, "restart it with: shoal bridge --dds --humble").cause("bridge");
    }
    ok(format!("a bridge connects domain {domain} with {}", count(dds.participants, "DDS participant")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::Level;

    fn process(middleware: &str) -> Process {
        let mut process = Process::default();
        process.others.push(middleware.into());
        process
    }

    #[test]
    fn the_bridge_is_offered_only_for_dds_nodes_that_have_none() {
        let (dds, zenoh) = (process("rmw_cyclonedds_cpp"), process("rmw_zenoh_cpp"));
        let advice = |bridges: &[DdsStatus], process| -> Vec<_> {
            examine_domain("3", bridges, &[process]).into_iter().map(|finding| finding.advice).collect()
        };
        assert_eq!(
            advice(&[], &dds),
            ["restart it with RMW_IMPLEMENTATION=rmw_shoal, or: shoal bridge --dds --domain 3"]
        );
        assert_eq!(advice(&[], &zenoh), [""; 0]);
        assert_eq!(advice(&[DdsStatus::default()], &dds), [""]);
    }

    #[test]
    fn a_humble_peer_is_a_problem_without_the_option() {
        let level = |humble| describe("0", &DdsStatus { humble, humble_participants: 1, ..DdsStatus::default() }).level;
        assert!(level(false) == Level::Wrong && level(true) != Level::Wrong);
    }
}
