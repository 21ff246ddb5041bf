//! Checks the file system that holds the messages: whether it is full, and which nodes fill it.

use crate::diagnosis::finding::{Cause, Finding, note, ok, wrong};
use crate::diagnosis::observe::{Domain, Host, full_name};
use crate::format::{bytes, distinct, list};
use shoal_client::quoted;
use std::path::Path;

/// With less free space than this, a few camera images fill the file system.
const LOW_SPACE_BYTES: u64 = 64 << 20;

/// With less free space than this, the file system counts as full: `publish` may fail at any time.
const MIN_FREE_BYTES: u64 = 64 << 10;

/// The size and the free space of a file system in bytes.
#[derive(Clone, Copy)]
pub struct Space {
    pub size: u64,
    pub free: u64,
}

impl Space {
    pub fn of(stat: &nix::sys::statfs::Statfs) -> Space {
        let block = stat.block_size().unsigned_abs();
        Space { size: stat.blocks() * block, free: stat.blocks_available() * block }
    }

    fn is_full(self) -> bool {
        self.free < MIN_FREE_BYTES.max(self.size / 100)
    }
}

/// A finding if no more messages fit into the file system.
pub fn full(root: &Path, host: &Host) -> Option<Finding> {
    let space = Space::of(&nix::sys::statfs::statfs(root).ok()?);
    space.is_full().then(|| {
        let what = format!(
            "{} is full ({} of {} free), so nodes cannot publish{}",
            root.display(),
            bytes(space.free),
            bytes(space.size),
            culprit(host, space)
        );
        wrong(what, advice_to_enlarge(root)).cause(Cause::Full)
    })
}

/// A finding on the free space. `None` if the file system is full, which `full` reports.
pub fn room(root: &Path, space: Space) -> Option<Finding> {
    let what = format!("{} has {} of {} free", root.display(), bytes(space.free), bytes(space.size));
    match space.free {
        _ if space.is_full() => None,
        free if free < LOW_SPACE_BYTES => {
            Some(note(format!("{what}, which a few images fill"), advice_to_enlarge(root)).cause(Cause::LittleSpace))
        }
        _ => Some(ok(what)),
    }
}

fn advice_to_enlarge(root: &Path) -> String {
    let root = quoted(root.display());
    format!("make it larger: mount -o remount,size=50% {root} (docker run --shm-size=1g); or delete what is not needed")
}

/// The end of a sentence that names the nodes with the most memory, or that other programs use the space.
fn culprit(host: &Host, space: Space) -> String {
    let contexts = host.domains.iter().flat_map(|d| d.snapshot.contexts.iter().map(move |context| (d, context)));
    let Some((domain, largest)) = contexts.max_by_key(|(_, context)| context.memory) else { return String::new() };
    let used = space.size - space.free;
    let ours: u64 = host.domains.iter().map(|domain| domain.snapshot.memory).sum();
    if ours < used / 2 {
        return format!(": {} there do not belong to ROS nodes", bytes(used - ours));
    }
    format!(": {} uses {}", nodes(domain, largest.view.id), bytes(largest.memory))
}

fn nodes(domain: &Domain, context: u64) -> String {
    let nodes = domain.snapshot.live.iter().chain(&domain.snapshot.dead);
    let own = nodes.filter(|d| d.kind == shoal_registry::Kind::Node && d.ctx_id == context);
    match distinct(own.map(full_name)) {
        names if names.is_empty() => "a process without nodes".to_owned(),
        names => list(&names),
    }
}
