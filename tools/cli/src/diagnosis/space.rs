//! Checks the shared memory that holds the messages: whether it is full, and which nodes fill it.

use crate::diagnosis::finding::{Cause, Finding, note, ok, wrong};
use crate::diagnosis::observe::{Domain, Host, full_name};
use crate::format::{bytes, distinct, list};
use shoal_client::quoted;
use shoal_rmw::tools::DomainLocation;
use shoal_shm::segment::{Capacity, Limit, Space, space};
use std::fs::File;

/// With less free space than this, a few camera images fill the shared memory.
const LOW_SPACE_BYTES: u64 = 64 << 20;

/// With less free space than this, the shared memory counts as full: `publish` may fail at any time.
const MIN_FREE_BYTES: u64 = 64 << 10;

/// The shared memory as a node would find it that runs beside this process.
struct Memory {
    /// What a finding calls it.
    name: String,
    space: Space,
    advice: String,
}

impl Memory {
    /// The file system, and the memory for messages if that is more or less than the file system.
    fn of(location: &DomainLocation) -> (Option<Memory>, Option<Memory>) {
        let root = location.root.display();
        let files = File::open(&location.root).ok().and_then(|dir| space(&dir));
        let capacity = Capacity::of(&location.root, location.access, files);
        let limit = capacity.limit(files);
        let name = match limit {
            Limit::FileSystem => None,
            Limit::Ram => Some(format!("shared memory ({root} and System V segments, up to half of the RAM)")),
            Limit::ControlGroup => Some("shared memory (up to half of this control group's memory limit)".to_owned()),
        };
        let other = name.zip(capacity.space(files));
        let advice = format!(
            "make it larger: mount -o remount,size=50% {} (docker run --shm-size=1g); or delete what is not needed",
            quoted(&root)
        );
        (
            files.map(|space| Memory { name: root.to_string(), space, advice }),
            other.map(|(name, space)| Memory { name, space, advice: capacity.advice_for(limit) }),
        )
    }

    fn is_full(&self) -> bool {
        self.space.free < MIN_FREE_BYTES.max(self.space.total / 100)
    }
}

/// A finding if no more messages fit, or no more nodes.
pub fn full(location: &DomainLocation, host: &Host) -> Option<Finding> {
    let (files, other) = Memory::of(location);
    let overflows =
        other.as_ref().zip(files.as_ref()).is_some_and(|(other, files)| other.space.free > files.space.free);
    let Memory { name, space, advice } = other.into_iter().chain(files).find(Memory::is_full)?;
    let what = format!(
        "{name} is full ({} of {} free), so {}{}",
        bytes(space.free),
        bytes(space.total),
        if overflows { "further nodes may fail to start" } else { "nodes cannot publish" },
        culprit(host, space)
    );
    Some(wrong(what, advice).cause(Cause::Full))
}

/// A finding on the free space for messages. `None` if it is full, which `full` reports.
pub fn room(location: &DomainLocation) -> Option<Finding> {
    let (files, other) = Memory::of(location);
    let Memory { name, space, advice } = other.or(files).filter(|memory| !memory.is_full())?;
    let what = format!("{name} has {} of {} free", bytes(space.free), bytes(space.total));
    if space.free < LOW_SPACE_BYTES {
        return Some(note(format!("{what}, which a few images fill"), advice).cause(Cause::LittleSpace));
    }
    Some(ok(what))
}

/// The end of a sentence that names the nodes with the most memory, or that other programs use the space.
fn culprit(host: &Host, space: Space) -> String {
    let contexts = host.domains.iter().flat_map(|d| d.snapshot.contexts.iter().map(move |context| (d, context)));
    let Some((domain, largest)) = contexts.max_by_key(|(_, context)| context.memory) else { return String::new() };
    let used = space.total - space.free;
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
