//! Classifies what each thread waits for, to detect and describe deadlocks.
//!
//! A thread is *blocked* if it waits without a timeout for a futex that only its own process can wake. It is
//! *listening* if it waits for a futex in shared memory. Background threads (logging, tracing) are ignored.

use super::world::World;
use crate::protocol::Operation;
use crate::scheduler::{Awaited, FutexKey, ThreadId};
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet, HashSet};

pub fn is_blocked(world: &World, id: ThreadId) -> bool {
    world.scheduler.waits_for_ever(id)
        && matches!(world.scheduler.cause(id), Some(Awaited::Futex { .. }))
        && !is_listening(world, id)
}

/// Whether a thread waits for other processes, as the plugin does for messages.
fn is_listening(world: &World, id: ThreadId) -> bool {
    let is_shared = |key: &FutexKey| matches!(key, FutexKey::Shared { .. });
    matches!(world.scheduler.cause(id), Some(Awaited::Futex { keys, .. }) if keys.iter().any(is_shared))
}

/// Whether no thread of a process will make progress by itself. A thread that listens with a timeout may be spinning
/// inside a callback, so it counts as idle only if another thread is blocked after a service call.
pub fn is_quiescent(world: &World, pid: Pid) -> bool {
    let is_calling = |id| world.members.threads[&id].activity.call.is_some();
    let has_stuck_caller = world.members.threads_of(pid).any(|id| is_blocked(world, id) && is_calling(id));
    let is_idle = |id| world.scheduler.waits_for_ever(id) || (has_stuck_caller && !is_calling(id));
    world.members.threads_of(pid).all(|id| {
        world.scheduler.waits_in_background(id) || is_blocked(world, id) || (is_listening(world, id) && is_idle(id))
    })
}

/// Whether a thread of the process will go on by itself, and does not only wait for messages.
pub fn has_worker(world: &World, pid: Pid) -> bool {
    let is_worker = |id| !world.scheduler.waits_in_background(id) && !is_blocked(world, id) && !is_listening(world, id);
    world.members.threads_of(pid).any(is_worker)
}

pub fn is_fully_blocked(world: &World, pid: Pid) -> bool {
    world.members.threads_of(pid).all(|id| world.scheduler.waits_in_background(id) || is_blocked(world, id))
}

/// The thread that this one joins. `pthread_join` waits on that thread's ID, with a shared futex in private memory.
pub fn joined_thread(world: &World, id: ThreadId) -> Option<ThreadId> {
    let thread = &world.members.threads[&id];
    let word = thread.futexes.first().filter(|word| is_blocked(world, id) && !word.is_private)?;
    let joined = world.members.find(Pid::from_raw(word.expected? as i32))?;
    (joined != id && world.members.threads[&joined].pid == thread.pid).then_some(joined)
}

pub fn owner_of_awaited_mutex(world: &World, id: ThreadId) -> Option<ThreadId> {
    // A `pthread_mutex_t` has this value while a thread waits for it, and the owner's ID at this offset.
    const CONTENDED: u32 = 2;
    const OWNER: u64 = 8;
    let thread = &world.members.threads[&id];
    let word = thread.futexes.first().filter(|word| is_blocked(world, id) && word.expected == Some(CONTENDED))?;
    let owner = world.members.find(Pid::from_raw(world.members.memory(id).read_u32(word.address + OWNER)? as i32))?;
    (world.members.threads[&owner].pid == thread.pid).then_some(owner)
}

/// A line for each process, and one for each node that has never received a message of a subscription.
pub fn describe_waits(world: &World) -> String {
    let mut text = String::new();
    let endpoints = || world.members.processes.values().flat_map(|process| process.info.endpoints.values());
    let published: HashSet<&str> =
        endpoints().filter(|endpoint| endpoint.kind == Operation::Advertise).map(|endpoint| &*endpoint.name).collect();
    let is_served = |name: &str| endpoints().any(|other| other.kind == Operation::Serve && other.name == name);
    for pid in world.members.pids() {
        let process = &world.members.processes[&pid];
        let wait = |id| match world.scheduler.cause(id) {
            _ if world.members.threads[&id].is_stopped => "SIGCONT".into(),
            _ if is_listening(world, id) && !process.info.nodes.is_empty() => "messages".into(),
            Some(Awaited::Futex { .. }) => match &world.members.threads[&id].activity.call {
                Some(call) => format!("the response of {}", call.point.what),
                None => "another thread".into(),
            },
            Some(Awaited::Io) => "a descriptor or a signal".into(),
            Some(Awaited::Child) => "a child".into(),
            _ => "a signal".to_owned(),
        };
        let mut waits = BTreeMap::<String, Vec<String>>::new();
        for id in world.members.threads_of(pid).filter(|id| !world.scheduler.waits_in_background(*id)) {
            waits.entry(wait(id)).or_default().push(world.members.threads[&id].number.to_string());
        }
        let waits = waits.iter().map(|(what, numbers)| format!("{what} (thread {})", numbers.join(", ")));
        // As in all reports, the first node names the process. A test suite creates hundreds of others.
        let node = process.info.nodes.first().map_or(String::new(), |node| format!(" ({node})"));
        text += &format!("\n  the threads of {}{node} wait for: {}", process.program, Vec::from_iter(waits).join("; "));
        let mut silent = BTreeSet::new();
        for endpoint in process.info.endpoints.values() {
            let (node, name) = (&endpoint.node, &endpoint.name);
            match endpoint.kind {
                Operation::Subscribe if !endpoint.is_used && name != "/parameter_events" => {
                    let remark = if published.contains(&**name) { "" } else { ", which has no publisher now" };
                    silent.insert(format!("\n    {node} has never got a message on {name}{remark}"));
                }
                Operation::Connect if !is_served(name) => {
                    silent.insert(format!("\n    {node} has a client of {name}, which no node serves"));
                }
                _ => {}
            }
        }
        text.extend(silent);
    }
    text
}
