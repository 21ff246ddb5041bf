//! Findings about nodes that run on another version of the plugin, and about domains that cannot be read.

use super::Cause;
use crate::diagnosis::finding::{Finding, Level, note, ok, wrong};
use crate::diagnosis::observe::{Process, Snapshot, full_name};
use crate::format::{count, distinct, list};
use shoal_registry::{Capability, Detail, ObserveError, Release, Version};
use shoal_rmw::tools::remote_identity;
use shoal_shm::segment::DirError;
use std::collections::BTreeMap;
use std::path::Path;

/// A finding for each version of rmw_shoal in a domain, with the nodes and bridges that run on it.
pub fn releases(domain: &str, snapshot: &Snapshot) -> Vec<Finding> {
    #[derive(Default)]
    struct Users {
        nodes: Vec<String>,
        bridges: Vec<String>,
    }
    let mut versions: BTreeMap<Version, Users> = BTreeMap::new();
    for node in snapshot.nodes() {
        let Some(context) = snapshot.contexts.iter().find(|context| context.view.id == node.ctx_id) else { continue };
        let users = versions.entry(context.view.version).or_default();
        // A remote node is in the context of its bridge. Its own version is unknown.
        if remote_identity(node).is_some() {
            users.bridges.push(format!("a bridge (process {})", context.view.pid));
        } else {
            users.nodes.push(full_name(node));
        }
    }
    let is_mixed = versions.len() > 1;
    let finding = |(version, users): (Version, Users)| {
        let nodes = distinct(users.nodes.into_iter());
        let names = distinct(nodes.iter().cloned().chain(users.bridges));
        let who = if is_mixed { names.join(", ") } else { "all local nodes".to_owned() };
        ok(format!("domain {domain}, rmw_shoal {version}: {who}")).cause(Cause::Release).nodes(nodes)
    };
    versions.into_iter().map(finding).collect()
}

/// A note on the nodes whose release lacks a capability of this release.
pub fn older(snapshot: &Snapshot) -> Option<Finding> {
    let lacks = |node: &Detail, capability| {
        snapshot.contexts.iter().any(|c| c.view.id == node.ctx_id && !c.view.capabilities.has(capability))
    };
    let is_older = |node: &&Detail| Capability::RELEASED.iter().any(|(capability, _)| lacks(node, *capability));
    let nodes: Vec<&Detail> = snapshot.nodes().filter(is_older).collect();
    let missing = Capability::RELEASED.iter().filter(|(capability, _)| nodes.iter().any(|n| lacks(n, *capability)));
    let missing: Vec<&str> = missing.map(|(_, what)| *what).collect();
    let names = distinct(nodes.into_iter().map(full_name));
    (!names.is_empty()).then(|| {
        let what = format!("{}: an older rmw_shoal, which does not {}", list(&names), missing.join(", or "));
        note(what, "nothing: messages, services and the graph work. To get these features, update rmw_shoal there")
            .cause(Cause::OlderRelease)
            .level(Level::Remark)
            .nodes(names)
    })
}

/// A finding on why a domain of this user or group cannot be read.
pub fn unreadable(domain: &str, e: &ObserveError, processes: &[Process]) -> Finding {
    let advice = match e {
        ObserveError::Release { path, theirs, alive } => {
            return other_release(domain, path, *alive, *theirs, processes);
        }
        ObserveError::Dir(DirError::Mode { .. } | DirError::NotOwner { .. } | DirError::Symlink { .. }) => {
            "remove it if none of your nodes uses it: nodes refuse files that other users could have changed"
        }
        _ => "stop all nodes of the domain, then: shoal clean",
    };
    wrong(format!("domain {domain}: {e}"), advice).cause(Cause::Unreadable)
}

/// A finding that names the processes of a domain that runs on another release.
fn other_release(domain: &str, registry: &Path, alive: usize, theirs: Release, processes: &[Process]) -> Finding {
    let members: Vec<&Process> = processes.iter().filter(|p| p.domains().any(|path| path == registry)).collect();
    let described = |process: &&Process| {
        let plugin = process.plugin.as_ref().map(|path| format!(", {}", path.display())).unwrap_or_default();
        format!("{} ({}{plugin})", process.pid, process.name)
    };
    let named: Vec<String> = members.iter().map(described).collect();
    let who = if named.is_empty() { count(alive, "process") } else { format!("process {}", list(&named)) };
    let what = format!(
        "the nodes of domain {domain} run on rmw_shoal {theirs}, so nodes of {} cannot join them: {who}",
        Release::OWN
    );
    let stop = match members.first() {
        Some(process) => format!("stop them (kill {}), and start them again", process.pid),
        None => "stop them, and start them again".to_owned(),
    };
    wrong(what, format!("{stop} with the same librmw_shoal.so as all others")).cause(Cause::Version)
}
