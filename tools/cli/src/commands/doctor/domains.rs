//! Checks the domains that this process can see: whether they can be read, what goes wrong between their nodes, and how
//! they are connected to other computers.

use crate::commands::clean::names;
use crate::diagnosis::cause::absent::{HOW_TO_SHARE_DOMAIN, other_shm};
use crate::diagnosis::cause::survey::domain_findings;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::version::unreadable;
use crate::diagnosis::cause::{duplicates, ended, isolation, network, node_state, removed, replay};
use crate::diagnosis::copies;
use crate::diagnosis::finding::{Cause, Finding, Level, note, ok, remark, wrong};
use crate::diagnosis::observe::{Domain, Host};
use crate::diagnosis::role::Role;
use crate::format::{count, distinct, list, owner_name};
use shoal_registry::{AbandonedDomain, ContextLife, Kind, ObserveError, Release};
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::tools::neighbours::{Neighbour, NodeOwner, neighbours};

pub fn examine(location: &DomainLocation, host: &Host, selected: &str) -> Vec<Finding> {
    let mut findings = removed::all(location, host, selected);
    let has_removed_files = findings.iter().any(|finding| finding.level == Level::Wrong);
    let others = host.unreadable.iter().filter(|(_, e)| !matches!(e, ObserveError::Removed { .. }));
    findings.extend(others.map(|(name, e)| unreadable(name, e, &host.processes)));
    findings.extend(
        host.domains.iter().filter(|domain| domain.is_in_use()).flat_map(|domain| of_running_domain(host, domain)),
    );
    findings.extend(other_users(location));
    findings.extend(isolation::services(location));
    findings.extend(host.other_shm.iter().copied().map(other_shm));
    let is_used = host.domains.iter().any(|domain| domain.is_ours && domain.is_in_use());
    if !is_used && !has_removed_files && host.unreadable.is_empty() {
        let what = "no node of this user is running on rmw_shoal";
        findings.push(ok(what).brief(what.into()));
    }
    match names(location) {
        Ok(names) => findings.extend(names.iter().filter_map(|name| abandoned(location, name))),
        Err(e) => findings.push(wrong(e.to_string(), "restore the owner and the mode that it had when it was created")),
    }
    findings
}

/// Nodes of other users are not a problem, but they may be the nodes that the user is looking for.
fn other_users(location: &DomainLocation) -> Vec<Finding> {
    let finding = |neighbour: &Neighbour| {
        let domains: Vec<_> = neighbour.domains.iter().map(u64::to_string).collect();
        let theirs = match neighbour.owner {
            NodeOwner::User(uid) if nix::unistd::geteuid().as_raw() == uid => {
                "that you run without SHOAL_GROUP".to_owned()
            }
            other => format!("of {}", owner_name(other)),
        };
        let what = format!(
            "the nodes {theirs} (domain {}) and those started from this shell do not see each other",
            domains.join(", ")
        );
        note(what, HOW_TO_SHARE_DOMAIN).cause(Cause::User)
    };
    neighbours(&location.root, location.access).iter().map(finding).collect()
}

fn abandoned(location: &DomainLocation, name: &str) -> Option<Finding> {
    let abandoned = AbandonedDomain::find(&location.root, location.access, name).ok()??;
    let what = format!("domain {name}: no process uses it, but {} still exists", abandoned.dir().path().display());
    let advice = "nothing: the next node that starts there removes it. To do it now: shoal clean --all";
    Some(note(what, advice).level(Level::Remark))
}

fn of_running_domain(host: &Host, domain: &Domain) -> Vec<Finding> {
    let mut findings = domain_findings(host, domain, |_| true);
    let mut dead = ended::dead_nodes(host, domain);
    dead.retain(|node| {
        !findings.iter().any(|known| known.cause == Cause::Ended && known.nodes.contains(&node.nodes[0]))
    });
    findings.extend(dead);
    findings.extend(ended::restarts(domain, |_| true));
    findings.extend(duplicates::duplicate_names(domain, |_| true));
    findings.extend(node_state::inactive(domain, |_| true));
    findings.extend(replay::notes(domain));
    findings.extend(replay::stopped_clock(domain));
    findings.extend(Topic::all(host, domain, TopicKind::Topic).filter_map(|topic| never_published(&topic)));
    if host.domains.len() > 1 {
        for finding in &mut findings {
            finding.what += &format!(" (domain {})", domain.name);
        }
    }
    findings.extend(copies::lately(domain));
    findings.extend(leftovers(domain));
    let nodes = count(domain.snapshot.nodes().count(), "node");
    let mut what = format!("domain {}: {nodes} of {}", domain.name, owner_name(domain.owner));
    if let remote @ 1.. = domain.all(Kind::Node).filter(|node| node.is_remote()).count() {
        what += &format!(", {remote} of them remote");
    }
    findings.push(ok(what).brief(format!("domain {} has {nodes}", domain.name)));
    findings.push(ok(format!("domain {} runs on rmw_shoal {}", domain.name, Release::OWN)).cause(Cause::Release));
    findings
}

/// A remark on a topic whose publishers have sent nothing to the nodes that subscribe.
fn never_published(topic: &Topic<'_>) -> Option<Finding> {
    let is_silent = !topic.senders.is_empty() && topic.senders.iter().all(|sender| sender.sent().total == 0);
    let has_reader = topic.readers_in(Role::Node).into_iter().any(|reader| topic.senders_for(reader).next().is_some());
    if !is_silent || topic.is_background() || !has_reader {
        return None;
    }
    let nodes = distinct(topic.senders.iter().map(|sender| sender.node()));
    let what = format!("no message of {} was seen on {} yet", list(&nodes), topic.name);
    let mut finding = remark(what).cause(Cause::Silent).topic(topic.name).nodes(nodes);
    finding.is_unseen = topic.senders.iter().any(|sender| topic.domain.snapshot.has_only_own_readers(sender.detail));
    Some(finding)
}

/// Counts the dead contexts. They block no other process.
fn leftovers(domain: &Domain) -> Option<Finding> {
    let contexts = &domain.snapshot.contexts;
    let dead = contexts.iter().filter(|c| c.view.life == ContextLife::Dead).count();
    (dead > 0).then(|| {
        let ended = if dead == 1 { "1 process has".to_owned() } else { format!("{dead} processes have") };
        ok(format!(
            "domain {}: {ended} ended without a shutdown, or with unread messages. Other nodes remove what is left",
            domain.name
        ))
    })
}

/// Checks the connections to nodes on other middlewares and computers, and reports missing ones. `selected` is the
/// domain of this shell, which is examined even if it has no nodes.
pub fn examine_connections(location: &DomainLocation, host: &Host, selected: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for domain in
        host.domains.iter().filter(|domain| domain.is_ours && isolation::has_nodes(domain) && !domain.is_private())
    {
        findings.extend(isolation::other_middleware(host, &domain.name));
        let mut bridges = network::other_computers(host, &domain.name);
        bridges.retain(|new| findings.iter().all(|known: &Finding| known.what != new.what));
        findings.extend(bridges);
        findings.extend(network::limited_nodes(domain));
    }
    if !host.preferred_domain(selected).is_some_and(isolation::has_nodes) {
        findings.extend(isolation::other_middleware(host, selected));
        findings.extend(isolation::other_domains(host, selected));
        findings.extend(isolation::other_directory(location, host, selected));
        findings.extend(network::problems(host, selected));
    }
    findings
}
