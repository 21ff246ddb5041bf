//! Finds deadlocked nodes, even while other nodes keep running: service calls that cannot complete, callbacks that
//! never return, and cycles of mutexes and joins.
//!
//! A [blocked](super::waits) thread alone is not a deadlock: idle workers and programs that wait for a signal are
//! blocked too. Neither is a call without a response, because its caller may not need the response. A deadlock is
//! reported as proven only if the supervisor knows what a thread waits for, and that it cannot come. Everything else is
//! reported as likely, and does not change the exit status.
//!
//! The usual case: a callback calls a service and waits, but only its own executor could take the response. *Blocked*
//! means waiting without a timeout for a futex that only the same process can wake. Times are in ns of virtual time.

use super::members::{Members, Thread};
use super::nodes::OpenCall;
use super::waits::{has_worker, is_blocked, is_fully_blocked, is_quiescent, joined_thread, owner_of_awaited_mutex};
use super::world::World;
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::{NEVER, Operation, SECOND};
use crate::scheduler::ThreadId;
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The age at which a likely deadlock is reported while the run continues. A proven deadlock ends the run after this
/// time, unless a watchdog or a signal of the program has resolved it.
const DEADLOCK_TIMEOUT: u64 = 30 * SECOND;
/// A callback's call is a likely deadlock if its own process has left it waiting for this long.
const SUSPICIOUS_AGE: u64 = 5 * SECOND;
/// How often the search runs, and how old a call has to be for any finding.
pub const SEARCH_PERIOD: u64 = SECOND;

#[derive(Clone, Copy, Default)]
struct Service {
    /// When the service last took a request.
    last_handled: u64,
    /// Requests that have been taken, and not answered.
    unanswered: u64,
}

enum Finding {
    Proven(String),
    Likely(String),
}

/// A service call whose request or response no executor has taken.
struct Stuck {
    /// The process that should take it.
    taker: Pid,
    is_request: bool,
    text: String,
}

#[derive(Default)]
pub struct Deadlocks {
    services: HashMap<String, Service>,
    /// The clock must not jump beyond this time.
    pub next_search: u64,
    /// The latest count of [`World::changes`], and since when it has not changed.
    unchanged: (u64, u64),
    /// Whether every thread of the run has been found waiting without a timeout.
    pub is_at_a_standstill: bool,
    /// The reports, each with the time at which it was made.
    proven: BTreeMap<String, u64>,
    likely: BTreeSet<String>,
}

impl Deadlocks {
    /// Updates the open calls and callbacks after an operation, with the arguments of its request.
    pub fn record(&mut self, members: &mut Members, id: ThreadId, event: Event, [_, endpoint, _, flag]: [u64; 4]) {
        let Point { who, operation, what, .. } = &event.point;
        let pid = members.thread(id).pid;
        // First the state of services and clients. `Handle`: a request was taken. `Receive`: a response was taken.
        match operation {
            Operation::Handle => {
                let service = self.services.entry(what.clone()).or_default();
                service.last_handled = event.time;
                service.unanswered += 1;
            }
            Operation::Respond => {
                let service = self.services.entry(what.clone()).or_default();
                service.unanswered = service.unanswered.saturating_sub(1);
            }
            Operation::Receive => {
                members.process_of(id).info.endpoints.entry(endpoint).and_modify(|client| client.call = None);
                for thread in members.threads.values_mut().filter(|thread| thread.pid == pid) {
                    thread.activity.call.take_if(|call| call.point.what == *what && call.point.who == *who);
                }
            }
            _ => {}
        }
        // Then the call and the callback that this thread is in.
        let activity = &mut members.thread(id).activity;
        match operation {
            Operation::Call => {
                let call = OpenCall {
                    callback: activity.callback.as_ref().map(|callback| callback.point.clone()),
                    had_server: server_of(members, what).is_some(),
                    is_synchronous: flag == 1,
                    was_awaited: false,
                    point: event.point,
                    time: event.time,
                };
                if call.callback.is_some()
                    && call.had_server
                    && let Some(client) = members.process_of(id).info.endpoints.get_mut(&endpoint)
                {
                    client.call.get_or_insert_with(|| call.clone());
                }
                members.thread(id).activity.call = Some(call);
            }
            Operation::Take | Operation::Handle | Operation::Timer => {
                activity.call = None;
                activity.callback = Some(event);
            }
            Operation::Receive => activity.callback = None,
            Operation::Wake => activity.call = None,
            _ => {}
        }
    }

    /// Reports each deadlock of a node once, and returns whether the run has to end. Call it while no thread is ready.
    pub fn check(&mut self, world: &mut World) -> bool {
        if world.now() < self.next_search {
            return false;
        }
        if self.unchanged.0 != world.changes {
            self.unchanged = (world.changes, world.now());
        }
        let end = self.report(world, SEARCH_PERIOD, DEADLOCK_TIMEOUT).map_or(NEVER, |since| since + DEADLOCK_TIMEOUT);
        // A long sleep of all threads needs only a few searches.
        self.next_search = end.min(world.now().saturating_add(SEARCH_PERIOD.max(world.now() - self.unchanged.1)));
        end <= world.now()
    }

    /// Reports the deadlocks whose calls and callbacks are at least this old. Returns when the oldest of the proven
    /// ones was first reported.
    pub fn report(&mut self, world: &mut World, proven_age: u64, likely_age: u64) -> Option<u64> {
        let mut oldest = None;
        for finding in self.find(world, proven_age, likely_age) {
            match finding {
                Finding::Proven(text) => {
                    let text = format!("deadlock: {text}");
                    if !self.proven.contains_key(&text) {
                        world.run_log.print(&text);
                    }
                    let since = *self.proven.entry(text).or_insert(world.now());
                    oldest = Some(oldest.map_or(since, |oldest: u64| oldest.min(since)));
                }
                Finding::Likely(text) if self.proven.contains_key(&format!("deadlock: {text}")) => {}
                Finding::Likely(text) => {
                    if self.likely.insert(text.clone()) {
                        world.run_log.print(format_args!("likely deadlock: {text}"));
                    }
                }
            }
        }
        oldest
    }

    pub fn reports(&self) -> Vec<String> {
        self.proven.keys().cloned().chain(self.likely.iter().map(|text| format!("likely deadlock: {text}"))).collect()
    }

    fn find(&self, world: &World, proven_age: u64, likely_age: u64) -> Vec<Finding> {
        let age = |time: u64| world.now().saturating_sub(time);
        let of_thread = |(id, thread): (&ThreadId, &Thread)| {
            let call = thread.activity.call.as_ref().filter(|call| age(call.time) >= proven_age);
            if let Some((call, stuck)) = call.and_then(|call| Some((call, self.stuck(world, thread.pid, call)?))) {
                if self.is_proven(world, *id, call, &stuck) {
                    return Some(Finding::Proven(stuck.text));
                }
                let is_likely = is_blocked(world, *id) && is_quiescent(world, stuck.taker);
                if is_likely && call.had_server && age(call.time) >= likely_age {
                    return Some(Finding::Likely(stuck.text));
                }
            }
            let callback = thread.activity.callback.as_ref().filter(|callback| age(callback.time) >= likely_age);
            wait_cycle(world, *id)
                .map(Finding::Proven)
                .or_else(|| stuck_callback(world, thread, callback?).map(Finding::Likely))
        };
        let mut findings: Vec<Finding> = world.members.threads.iter().filter_map(of_thread).collect();

        // A coroutine callback that awaits a call releases its thread, but still blocks its callback group.
        for pid in world.members.pids() {
            let clients = world.members.processes[&pid].info.endpoints.values();
            let mut calls: Vec<&OpenCall> = clients.filter_map(|client| client.call.as_ref()).collect();
            calls.retain(|call| age(call.time) >= likely_age.max(SUSPICIOUS_AGE) || self.is_at_a_standstill);
            calls.sort_by_key(|call| call.time);
            for call in calls {
                let stuck = self.stuck(world, pid, call);
                let own = stuck.filter(|stuck| stuck.taker == pid && (stuck.is_request || !call.was_awaited));
                findings.extend(own.map(|stuck| Finding::Likely(stuck.text)));
            }
        }
        findings
    }

    /// Why a service call makes no progress. `None` if the call is being handled, or its client or service is gone.
    fn stuck(&self, world: &World, caller: Pid, call: &OpenCall) -> Option<Stuck> {
        let Point { who, what, .. } = &call.point;
        world.members.processes[&caller].info.owner_of(Operation::Connect, what)?;
        let (server, server_pid) = server_of(&world.members, what)?;
        let service = self.services.get(what).copied().unwrap_or_default();
        // If the service has taken no request since the call, the request is stuck. Otherwise the response may be.
        let is_request = service.last_handled < call.time;
        if !is_request && service.unanswered > 0 {
            return None;
        }
        let context = call.callback.as_ref().map_or(String::new(), |callback| format!(" {}", in_callback(callback)));
        let advice = match call.callback {
            Some(_) => {
                "If it waits in the callback, let the callback return, or use another callback group and a \
                 multi-threaded executor. Otherwise spin the node while it waits"
            }
            None => "Spin the node while it waits",
        };
        let problem = if !is_request {
            format!("the response has come, and no executor takes it. {advice}")
        } else if call.had_server {
            format!("{server} does not take the request. {advice}")
        } else {
            format!("{server} did not serve it yet, so the request is lost. Wait for the service before the call")
        };
        let text = format!("{who} has called {what} at {}{context}, but {problem}", Elapsed(call.time));
        Some(Stuck { taker: if is_request { server_pid } else { caller }, is_request, text })
    }

    /// Whether the thread waits for a response that cannot come: all threads of the process that has to take the call
    /// are blocked, or, after `DEADLOCK_TIMEOUT`, the request is lost or callbacks wait for each other.
    fn is_proven(&self, world: &World, id: ThreadId, call: &OpenCall, stuck: &Stuck) -> bool {
        if !awaits_its_response(world, id) {
            return false;
        }
        let is_lost = stuck.is_request && !call.had_server && call.is_synchronous;
        let is_old = call.time + DEADLOCK_TIMEOUT <= world.now();
        is_fully_blocked(world, stuck.taker) || (is_old && (is_lost || self.callbacks_wait_in_a_cycle(world, id)))
    }

    /// Whether this thread is in a callback that waits for its own process, perhaps through the callbacks of others.
    fn callbacks_wait_in_a_cycle(&self, world: &World, id: ThreadId) -> bool {
        let awaited_process = |id: ThreadId| {
            let thread = &world.members.threads[&id];
            let call = thread.activity.call.as_ref().filter(|call| call.callback.is_some())?;
            let stuck = self.stuck(world, thread.pid, call).filter(|_| awaits_its_response(world, id))?;
            // An executor that is only busy takes the call later.
            let is_busy = |id| {
                let may_go_on = !is_blocked(world, id) || has_worker(world, stuck.taker);
                world.members.threads[&id].activity.callback.is_some() && may_go_on && !awaits_its_response(world, id)
            };
            (!world.members.threads_of(stuck.taker).any(is_busy)).then_some(stuck.taker)
        };
        let next = |pid: &Pid| world.members.threads_of(*pid).find_map(awaited_process);
        let chain = std::iter::successors(awaited_process(id), next);
        chain.take(world.members.processes.len()).any(|pid| pid == world.members.threads[&id].pid)
    }
}

/// Serves [`request::CLIENTS`](crate::protocol::request::CLIENTS): marks the calls of the clients in a wait set as
/// awaited. Returns whether the process has other calls that are not.
pub fn serve_clients(world: &mut World, id: ThreadId, clients: u64) -> bool {
    // `clients` points to an `rmw_clients_t`, which lists the `data` field of each `rmw_client_t`, at this offset.
    const DATA_OFFSET: u64 = 8;
    let process = world.members.process_of(id);
    let memory = &process.memory;
    let [count, list] = [clients, clients + 8].map(|field| memory.read_u64(field).unwrap_or(0));
    let mut has_others = false;
    for (address, client) in &mut process.info.endpoints {
        if let Some(call) = client.call.as_mut().filter(|call| !call.was_awaited) {
            let data = memory.read_u64(address + DATA_OFFSET);
            call.was_awaited =
                (0..count).map_while(|index| memory.read_u64(list + 8 * index)).any(|it| Some(it) == data);
            has_others |= !call.was_awaited;
        }
    }
    has_others
}

/// The node that serves a service, with its process.
fn server_of<'a>(members: &'a Members, service: &str) -> Option<(&'a str, Pid)> {
    let in_process = |pid| Some((members.processes[&pid].info.owner_of(Operation::Serve, service)?, pid));
    members.pids().into_iter().find_map(in_process)
}

/// Whether a thread is blocked in a synchronous call of rclpy, or on a `std::future` right after a call. If the process
/// has a worker thread that will continue by itself, the future may be that worker's.
fn awaits_its_response(world: &World, id: ThreadId) -> bool {
    // libstdc++ waits for this value while a future is not ready.
    const UNREADY_FUTURE: u32 = 1 << 31;
    let thread = &world.members.threads[&id];
    let is_on_future = thread.futexes.first().is_some_and(|word| word.expected == Some(UNREADY_FUTURE));
    let awaits = |call: &OpenCall| call.is_synchronous || (is_on_future && !has_worker(world, thread.pid));
    is_blocked(world, id) && thread.activity.call.as_ref().is_some_and(awaits)
}

/// Reports a callback that seems never to have returned, if all threads of its process are blocked.
fn stuck_callback(world: &World, thread: &Thread, callback: &Event) -> Option<String> {
    is_fully_blocked(world, thread.pid).then(|| {
        format!(
            "{} waits {}, which began at {}. If it is in the callback, it waits for something that only its own \
             executor could do, such as finishing a future or a Rate",
            callback.point.who,
            in_callback(&callback.point),
            Elapsed(callback.time)
        )
    })
}

/// Finds a cycle of threads that wait for each other's mutexes or joins. Only its oldest thread reports it.
fn wait_cycle(world: &World, id: ThreadId) -> Option<String> {
    let mut cycle = vec![id];
    loop {
        let waiter = *cycle.last()?;
        let owner = joined_thread(world, waiter).or_else(|| owner_of_awaited_mutex(world, waiter))?;
        if owner == id {
            break;
        }
        if owner < id || cycle.contains(&owner) {
            return None;
        }
        cycle.push(owner);
    }
    let describe = |id: &ThreadId| {
        let thread = &world.members.threads[id];
        let callback = thread.activity.callback.as_ref();
        let context = callback.map_or(String::new(), |callback| format!(" ({})", in_callback(&callback.point)));
        format!("thread {}{context}", thread.number)
    };
    let name = world.members.name_of(world.members.threads[&id].pid);
    Some(match &cycle[..] {
        // Some programs let another thread unlock a mutex.
        [_] if !is_fully_blocked(world, world.members.threads[&id].pid) => return None,
        [only] => format!("in {name}, {} waits for a mutex that it holds itself", describe(only)),
        _ => {
            let threads = Vec::from_iter(cycle.iter().map(describe)).join(" and ");
            match cycle.iter().find(|id| joined_thread(world, **id).is_some()) {
                Some(joiner) => format!(
                    "in {name}, {threads} wait for each other: thread {} joins a thread that needs a mutex",
                    world.members.threads[joiner].number
                ),
                None => format!("in {name}, {threads} wait for each other's mutexes"),
            }
        }
    })
}

/// Says "in or after", because the supervisor does not see a callback return, but only the executor's next wait.
fn in_callback(Point { operation, what, .. }: &Point) -> String {
    match operation {
        Operation::Timer => format!("in or after the callback of its timer with a period of {what}"),
        _ => format!("in or after its callback of {what}"),
    }
}
