//! Findings about domains that cannot be read, such as those of another release.

use super::Cause;
use crate::diagnosis::finding::{Finding, wrong};
use crate::diagnosis::observe::Process;
use crate::format::{count, list};
use shoal_registry::{ObserveError, Release};
use shoal_shm::segment::DirError;
use std::path::Path;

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
        "the nodes of domain {domain} run on rmw_shoal {}, so nodes of {} cannot join them: {who}",
        theirs.as_other(),
        Release::OWN
    );
    let pids: Vec<String> = members.iter().map(|process| process.pid.to_string()).collect();
    let kill = if pids.is_empty() { String::new() } else { format!(" (kill {})", pids.join(" ")) };
    let stop = format!("stop them{kill}, and start them again");
    wrong(what, format!("{stop} with the same librmw_shoal.so as all others")).cause(Cause::Version)
}
