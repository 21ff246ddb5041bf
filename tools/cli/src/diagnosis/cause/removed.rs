//! Findings about domains whose files somebody has removed while their nodes run. Those nodes (the survivors) keep
//! using the old files, while nodes that start later may create a second domain at the same path.

use super::Cause;
use crate::diagnosis::finding::{Finding, note, wrong};
use crate::diagnosis::observe::{Domain, Endpoint, Host};
use crate::format::{distinct, list};
use shoal_registry::{Kind, ObserveError, has_survivors};
use shoal_rmw::tools::DomainLocation;
use shoal_shm::segment::{Access, DomainDir};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const PREVENTION: &str = "systemd removes a user's files from /dev/shm at the last logout, and when a service with \
                          RemoveIPC or DynamicUser stops. To prevent that, set SHOAL_DIR to a tmpfs outside of /dev/shm, as \
                          the systemd units of rmw_shoal do";

/// The findings for all domains that this process can find, and for `selected`, even if nothing is left of it.
pub fn all(location: &DomainLocation, host: &Host, selected: &str) -> Vec<Finding> {
    paths(location, host, selected).iter().flat_map(|path| examine(host, path)).collect()
}

/// The findings for the domains with this name.
pub fn of_domain(location: &DomainLocation, host: &Host, name: &str) -> Vec<Finding> {
    let paths = paths(location, host, name);
    paths.iter().filter(|path| path.ends_with(name)).flat_map(|path| examine(host, path)).collect()
}

/// The paths of all domain directories to check, including those that no longer exist.
fn paths(location: &DomainLocation, host: &Host, selected: &str) -> BTreeSet<PathBuf> {
    let mut paths: BTreeSet<PathBuf> = host.domains.iter().map(|domain| domain.snapshot.path.clone()).collect();
    let own = DomainDir::parent_of(&location.root, location.access);
    paths.insert(own.join(selected));
    paths.extend(host.unreadable.iter().map(|(name, _)| own.join(name)));
    // /proc lists mappings by their canonical paths, so convert those back to paths under `location.root`.
    let root = location.root.canonicalize().unwrap_or_default();
    let mapped = host.processes.iter().flat_map(|process| process.domains());
    paths.extend(mapped.filter_map(|file| Some(location.root.join(file.parent()?.strip_prefix(&root).ok()?))));
    paths.retain(|path| path.parent().and_then(Path::parent) == Some(&location.root));
    if !matches!(location.access, Access::Group(_)) {
        // Check the user's groups too, because an engineer's shell often lacks the SHOAL_GROUP of the robot's nodes.
        let groups = nix::unistd::getgroups().unwrap_or_default().into_iter();
        paths.extend(groups.map(|gid| location.root.join(Access::Group(gid.as_raw()).directory_name()).join(selected)));
    }
    paths
}

fn examine(host: &Host, path: &Path) -> Vec<Finding> {
    let domain = host.domains.iter().find(|domain| domain.snapshot.path == path);
    let is_reported =
        |(_, error): &(_, ObserveError)| matches!(error, ObserveError::Removed { path: it } if it == path);
    let mut findings = Vec::new();
    if host.unreadable.iter().any(is_reported) || has_survivors(path, domain.map(Domain::observer)) {
        findings.push(cut_off(host, path, domain));
    } else if domain.is_some_and(|domain| domain.observer().has_unlinked_files()) {
        let what = format!(
            "the registry or the lock file in {} was removed while its nodes run. New nodes get the files from those \
             nodes",
            path.display()
        );
        findings.push(note(what, PREVENTION).cause(Cause::Removed));
    }
    findings.extend(domain.and_then(lost_segments));
    findings
}

fn cut_off(host: &Host, path: &Path, second: Option<&Domain>) -> Finding {
    let registry = path.canonicalize().unwrap_or_else(|_| path.to_owned()).join("registry");
    let is_in_second =
        |process: &&crate::diagnosis::observe::Process| second.is_some_and(|domain| domain.snapshot.has(process));
    let survivors = host.processes.iter().filter(|process| process.domains().any(|file| file == registry));
    let survivors = survivors.filter(|process| !is_in_second(process));
    let names: Vec<String> = survivors.map(|process| format!("{} ({})", process.pid, process.name)).collect();
    let who = if names.is_empty() { String::new() } else { format!(": process {}", list(&names)) };
    let what = format!(
        "the files in {} were removed, renamed or hidden by a mount while nodes used them. Those nodes still run, and \
         they and all nodes that have started since do not see each other{who}",
        path.display()
    );
    wrong(what, format!("start again the nodes that ran before that. {PREVENTION}")).cause(Cause::Removed)
}

fn lost_segments(domain: &Domain) -> Option<Finding> {
    let endpoints = domain.snapshot.live.iter().filter(|detail| detail.kind != Kind::Node);
    let damaged = endpoints.filter(|detail| domain.observer().has_lost_segment(detail));
    let nodes = distinct(damaged.map(|detail| Endpoint { domain, detail }.node()));
    if nodes.is_empty() {
        return None;
    }
    let what = format!(
        "files with messages of {} were removed from {}, so other nodes lose those messages",
        list(&nodes),
        domain.snapshot.path.display()
    );
    Some(wrong(what, format!("start {} again. {PREVENTION}", list(&nodes))).cause(Cause::Removed).nodes(nodes))
}
