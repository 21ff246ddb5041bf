//! Finds the nodes that wait for ever, also while others go on, and describes what all threads wait for.
//!
//! A thread is *blocked* if it waits without a timeout for a futex that only its own process can wake. That alone is no
//! deadlock: idle workers and programs that wait for a signal do the same. So each rule needs one more fact.

use super::actors::OpenCall;
use super::members::{Members, Thread};
use super::world::World;
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::{Action, SECOND};
use crate::scheduler::{Cause, FutexKey, ThreadId};
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// While the run goes on, a call has to be so old before it is reported.
const PATIENCE: u64 = 30 * SECOND;
/// A callback's call is a likely deadlock if its own process has left it waiting for so long.
const SUSPICIOUS_AGE: u64 = 5 * SECOND;

#[derive(Clone, Copy, Default)]
struct Service {
    last_handled: u64,
    /// Requests that have been taken, and not answered.
    unanswered: u64,
}

enum Finding {
    Certain(String),
    Likely(String),
}

#[derive(Default)]
pub struct Deadlocks {
    services: HashMap<String, Service>,
    next_search: u64,
    /// Whether every thread of the run has come to wait without a timeout.
    pub is_at_a_standstill: bool,
    pub reported: BTreeSet<String>,
}

impl Deadlocks {
    pub fn observe(&mut self, members: &mut Members, id: ThreadId, event: Event) {
        let Point { who, action, what, .. } = &event.point;
        let pid = members.thread(id).pid;
        match action {
            Action::Handle => {
                let service = self.services.entry(what.clone()).or_default();
                service.last_handled = event.time;
                service.unanswered += 1;
            }
            Action::Respond => {
                let service = self.services.entry(what.clone()).or_default();
                service.unanswered = service.unanswered.saturating_sub(1);
            }
            Action::Receive => {
                for thread in members.threads.values_mut().filter(|thread| thread.pid == pid) {
                    thread.endeavor.call.take_if(|call| call.point.what == *what && call.point.who == *who);
                }
            }
            _ => {}
        }
        let endeavor = &mut members.thread(id).endeavor;
        match action {
            Action::Call => {
                let callback = endeavor.callback.as_ref().map(|callback| callback.point.clone());
                endeavor.call = Some(OpenCall { point: event.point, time: event.time, callback });
            }
            Action::Take | Action::Handle | Action::Timer => {
                endeavor.call = None;
                endeavor.callback = Some(event);
            }
            Action::Receive => endeavor.callback = None,
            Action::Wake => endeavor.call = None,
            _ => {}
        }
    }

    /// Reports the deadlocks of single nodes, each once. Call this while no thread is ready.
    pub fn watch(&mut self, world: &mut World) {
        if world.now() >= self.next_search {
            self.next_search = world.now() + PATIENCE / 3;
            self.report(world, PATIENCE);
        }
    }

    /// Reports the deadlocks that have lasted for `age`, and returns whether one of them is certain.
    pub fn report(&mut self, world: &mut World, age: u64) -> bool {
        let is_old = |time: u64| time + age <= world.now();
        let finding_of = |(id, thread): (&ThreadId, &Thread)| {
            let call = thread.endeavor.call.as_ref().filter(|call| is_old(call.time));
            let callback = thread.endeavor.callback.as_ref().filter(|callback| is_old(callback.time));
            call.and_then(|call| self.stuck_call(world, *id, call))
                .or_else(|| locked_in_a_circle(world, *id).map(Finding::Certain))
                .or_else(|| stuck_callback(world, thread, callback?).map(Finding::Likely))
        };
        let findings: Vec<Finding> = world.members.threads.iter().filter_map(finding_of).collect();
        let is_certain = findings.iter().any(|finding| matches!(finding, Finding::Certain(_)));
        for finding in findings {
            let text = match finding {
                Finding::Certain(text) => format!("deadlock: {text}"),
                Finding::Likely(text) => format!("likely deadlock: {text}"),
            };
            if self.reported.insert(text.clone()) {
                world.journal.say(text);
            }
        }
        is_certain
    }

    /// Nothing takes the request or the response of a call.
    fn stuck_call(&self, world: &World, id: ThreadId, call: &OpenCall) -> Option<Finding> {
        let Point { who, what, .. } = &call.point;
        let own_pid = world.members.threads[&id].pid;
        world.members.processes[&own_pid].actor.owner_of(Action::Connect, what)?;
        let server_in = |pid| Some((world.members.processes[&pid].actor.owner_of(Action::Serve, what)?, pid));
        let (server, server_pid) = world.members.pids().into_iter().find_map(server_in)?;
        let service = self.services.get(what).copied().unwrap_or_default();
        let (taker, problem) = if service.last_handled < call.time {
            (server_pid, format!("{server} does not take the request"))
        } else if service.unanswered == 0 {
            (own_pid, "the response has come, and no executor takes it".into())
        } else {
            return None;
        };
        let (place, advice) = match &call.callback {
            Some(callback) => (
                format!(" in {}", callback_name(callback)),
                "Let the callback return, or use another callback group and a multi-threaded executor",
            ),
            None => (String::new(), "Spin the node while it waits"),
        };
        let text = format!("{who} has called {what} at {}{place}, but {problem}. {advice}", Elapsed(call.time));

        let is_waiting = is_blocked(world, id);
        let blocks_itself = call.callback.is_some() && taker == own_pid;
        let age = world.now() - call.time;
        let is_certain = (is_waiting && is_at_rest(world, taker))
            || (is_waiting && blocks_itself && age >= PATIENCE)
            || (call.callback.is_some() && self.is_at_a_standstill);
        if is_certain {
            return Some(Finding::Certain(text));
        }
        (blocks_itself && age >= SUSPICIOUS_AGE).then_some(Finding::Likely(text))
    }
}

/// A thread waits in a callback, and no other thread of its process can run or listens to anything. The
/// callback may also have returned to a program that spins no more.
fn stuck_callback(world: &World, thread: &Thread, callback: &Event) -> Option<String> {
    let mut threads = world.members.threads_of(thread.pid);
    threads.all(|id| world.scheduler.waits_in_background(id) || is_blocked(world, id)).then(|| {
        format!(
            "{} has been waiting in {} since {}, for something that only its own executor could do, such as finishing \
             a future or a Rate",
            callback.point.who,
            callback_name(&callback.point),
            Elapsed(callback.time)
        )
    })
}

/// A thread waits for a mutex whose owner, in the end, waits for this thread. Only the oldest of them is reported.
fn locked_in_a_circle(world: &World, id: ThreadId) -> Option<String> {
    let mut circle = vec![id];
    loop {
        let owner = owner_of_awaited_mutex(world, *circle.last()?)?;
        if owner == id {
            break;
        }
        if owner < id || circle.contains(&owner) {
            return None;
        }
        circle.push(owner);
    }
    let describe = |id: &ThreadId| {
        let thread = &world.members.threads[id];
        let callback = thread.endeavor.callback.as_ref();
        let place = callback.map_or(String::new(), |callback| format!(" (in {})", callback_name(&callback.point)));
        format!("thread {}{place}", thread.number)
    };
    let name = world.members.name_of(world.members.threads[&id].pid);
    Some(match &circle[..] {
        // Some programs let another thread unlock a mutex.
        [_] if !is_at_rest(world, world.members.threads[&id].pid) => return None,
        [only] => format!("in {name}, {} waits for a mutex that it holds itself", describe(only)),
        _ => format!(
            "in {name}, {} wait for each other's mutexes",
            Vec::from_iter(circle.iter().map(describe)).join(" and ")
        ),
    })
}

fn owner_of_awaited_mutex(world: &World, id: ThreadId) -> Option<ThreadId> {
    // A `pthread_mutex_t` has this value while a thread waits for it, and the owner's ID at this offset.
    const CONTENDED: u32 = 2;
    const OWNER: u64 = 8;
    let thread = &world.members.threads[&id];
    let word = thread.watched.first().filter(|word| is_blocked(world, id) && word.expected == Some(CONTENDED))?;
    let owner = world.members.find(Pid::from_raw(world.members.memory(id).word(word.address + OWNER)? as i32))?;
    (world.members.threads[&owner].pid == thread.pid).then_some(owner)
}

fn callback_name(Point { action, what, .. }: &Point) -> String {
    if *action == Action::Timer {
        format!("the callback of its timer with a period of {what}")
    } else {
        format!("its callback of {what}")
    }
}

fn is_blocked(world: &World, id: ThreadId) -> bool {
    world.scheduler.waits_for_ever(id)
        && matches!(world.scheduler.cause(id), Some(Cause::Futex { .. }))
        && !is_listening(world, id)
}

/// Whether a thread waits for other processes, as the plugin does for messages.
fn is_listening(world: &World, id: ThreadId) -> bool {
    let is_shared = |key: &FutexKey| matches!(key, FutexKey::Shared { .. });
    matches!(world.scheduler.cause(id), Some(Cause::Futex { keys, .. }) if keys.iter().any(is_shared))
}

/// Whether a process is not in the middle of anything that ends by itself. A wait for messages with a timeout may be
/// nested in a callback, so it counts as rest only beside a thread that is stuck after a call.
fn is_at_rest(world: &World, pid: Pid) -> bool {
    let is_calling = |id| world.members.threads[&id].endeavor.call.is_some();
    let has_stuck_caller = world.members.threads_of(pid).any(|id| is_blocked(world, id) && is_calling(id));
    let is_idle = |id| world.scheduler.waits_for_ever(id) || (has_stuck_caller && !is_calling(id));
    world.members.threads_of(pid).all(|id| {
        world.scheduler.waits_in_background(id) || is_blocked(world, id) || (is_listening(world, id) && is_idle(id))
    })
}

/// A line for each process, and one for each node that has never got a message of a subscription.
pub fn describe_waits(world: &World) -> String {
    let mut text = String::new();
    let endpoints = || world.members.processes.values().flat_map(|process| process.actor.endpoints.values());
    let published: HashSet<&str> =
        endpoints().filter(|endpoint| endpoint.kind == Action::Advertise).map(|endpoint| &*endpoint.name).collect();
    for pid in world.members.pids() {
        let process = &world.members.processes[&pid];
        let wait = |id| match world.scheduler.cause(id) {
            _ if world.members.threads[&id].is_stopped => "SIGCONT".into(),
            _ if is_listening(world, id) && !process.actor.nodes.is_empty() => "messages".into(),
            Some(Cause::Futex { .. }) => match &world.members.threads[&id].endeavor.call {
                Some(call) => format!("the response of {}", call.point.what),
                None => "another thread".into(),
            },
            Some(Cause::Io) => "a descriptor or a signal".into(),
            Some(Cause::Child) => "a child".into(),
            _ => "a signal".to_owned(),
        };
        let mut waits = BTreeMap::<String, Vec<String>>::new();
        for id in world.members.threads_of(pid).filter(|id| !world.scheduler.waits_in_background(*id)) {
            waits.entry(wait(id)).or_default().push(world.members.threads[&id].number.to_string());
        }
        let waits = waits.iter().map(|(what, numbers)| format!("{what} (thread {})", numbers.join(", ")));
        let nodes = if process.actor.nodes.is_empty() {
            String::new()
        } else {
            format!(" ({})", process.actor.nodes.join(", "))
        };
        text +=
            &format!("\n  the threads of {}{nodes} wait for: {}", process.program, Vec::from_iter(waits).join("; "));
        let mut silent = BTreeSet::new();
        for endpoint in process.actor.endpoints.values() {
            let (node, name) = (&endpoint.node, &endpoint.name);
            match endpoint.kind {
                Action::Subscribe if !endpoint.is_used && name != "/parameter_events" => {
                    let remark = if published.contains(&**name) { "" } else { ", which has no publisher now" };
                    silent.insert(format!("\n    {node} has never got a message on {name}{remark}"));
                }
                Action::Connect if !endpoints().any(|other| other.kind == Action::Serve && other.name == *name) => {
                    silent.insert(format!("\n    {node} has a client of {name}, which no node serves"));
                }
                _ => {}
            }
        }
        text.extend(silent);
    }
    text
}
