//! Serves the reports of what nodes and threads do: names each action, delays it, and records it.

use super::actors::{self, Endpoint};
use super::deadlocks::Deadlocks;
use super::delays::{Delays, Hold};
use super::members::Stage;
use super::step::{value, Served, Step};
use super::world::World;
use crate::error::Error;
use crate::options::{Cost, Options};
use crate::plan::Plan;
use crate::point::{Event, Point};
use crate::protocol::{Action, WALL_OFFSET};
use crate::scheduler::ThreadId;
use crate::times::exact;
use std::collections::BTreeSet;

pub struct Actions<'a> {
    pub deadlocks: Deadlocks,
    delays: Delays<'a>,
    costs: &'a [Cost],
    /// The topics and services from which something has been taken.
    taken: BTreeSet<String>,
}

impl<'a> Actions<'a> {
    pub fn new(options: &'a Options, plan: &'a Plan) -> Self {
        let delays = Delays::new(options, plan);
        Self { deadlocks: Deadlocks::default(), delays, costs: &options.cost, taken: BTreeSet::new() }
    }

    /// [`request::ACTION`](crate::protocol::request::ACTION). After a delay, the request is served again.
    pub fn serve(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> Served {
        if arguments[..2] == [Action::Run as u64, 1] {
            world.scheduler.set_background(id);
            return value(0);
        }
        let now = world.now();
        let event = match world.members.thread(id).endeavor.hold.take_if(|hold| hold.arguments == arguments) {
            Some(hold) => hold.event,
            None => {
                // The RMW refuses a call whose arguments cannot be read.
                let Some(mut event) = identify(world, id, arguments) else { return value(0) };
                event.delay = self.delays.reach(&mut event.point, event.process, now);
                event.time = now + event.delay;
                world.journal.record_plan(&event);
                if event.delay > 0 {
                    world.journal.record_delay(&world.members, id, now, event.delay, "delay");
                }
                event
            }
        };
        if now < event.time {
            world.scheduler.hold(id, event.time);
            let thread = world.members.thread(id);
            thread.stage = Stage::Arrived;
            thread.endeavor.hold = Some(Hold { arguments, event });
            return Ok(Step::Leave);
        }
        let event = Event { time: now, ..event };
        if event.point.action == Action::Start && event.point.is_of_node() {
            world.members.process_of(id).actor.nodes.push(event.point.who.clone());
        }
        world.journal.record_event(&world.members, id, &event);
        let cost = self.cost_of(&event.point);
        self.deadlocks.observe(&mut world.members, id, event);
        value(cost as i64)
    }

    fn cost_of(&mut self, Point { action, what, .. }: &Point) -> u64 {
        if self.costs.is_empty() || !matches!(action, Action::Take | Action::Handle) {
            return 0;
        }
        self.taken.insert(what.clone());
        self.costs.iter().rfind(|cost| cost.name == *what).map_or(0, |cost| cost.time)
    }

    /// An error for each `--cost` and `--delay` that has named nothing.
    pub fn missed(&self) -> Vec<Error> {
        let mut mistakes = self.delays.missed();
        for cost in self.costs.iter().filter(|cost| !self.taken.contains(&cost.name)) {
            let taken = self.taken.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let problem = format!("no node has taken a message or request of that name. Nodes have taken: [{taken}]");
            mistakes.push(Error::Target { option: format!("--cost {}", cost.name), problem });
        }
        mistakes
    }
}

/// [`request::ENDPOINT`](crate::protocol::request::ENDPOINT). Returns `None` if the endpoint does not exist.
pub fn note_endpoint(world: &mut World, id: ThreadId, [address, node, kind]: [u64; 3]) -> Option<()> {
    let pid = world.members.thread(id).pid;
    let process = world.members.process_of(id);
    process.actor.endpoints.remove(&address);
    let endpoint = Endpoint {
        node: actors::node_name(&process.memory, pid, node)?,
        name: actors::endpoint_name(&process.memory, pid, address)?,
        kind: Action::from_number(kind)?,
        is_used: false,
    };
    process.actor.endpoints.insert(address, endpoint);
    Some(())
}

/// Reads the arguments of an action. The event has no number, time and delay yet.
fn identify(world: &mut World, id: ThreadId, [action, a, b, c]: [u64; 4]) -> Option<Event> {
    const DURABILITY: u64 = 20;
    const TRANSIENT_LOCAL: u32 = 1;
    let action = Action::from_number(action)?;
    let thread = world.members.thread(id);
    let (pid, thread_number) = (thread.pid, thread.number);
    let name = world.members.name_of(pid).to_owned();
    let process = world.members.process_of(id);
    let memory = &process.memory;
    let mut sent_at = None;
    let mut is_latched = false;
    let (who, what) = match action {
        Action::Start if a == 0 => (name, String::new()),
        Action::Start => (actors::full_name(memory, pid, a, b)?, String::new()),
        Action::Advertise | Action::Subscribe | Action::Serve | Action::Connect => {
            is_latched = memory.word(c + DURABILITY) == Some(TRANSIENT_LOCAL);
            (actors::node_name(memory, pid, a)?, actors::stable(&memory.string(b)?, pid))
        }
        Action::Publish
        | Action::Call
        | Action::Called
        | Action::Respond
        | Action::Take
        | Action::Handle
        | Action::Receive => {
            sent_at = b.checked_sub(WALL_OFFSET);
            match process.actor.endpoints.get_mut(&a) {
                Some(endpoint) => {
                    endpoint.is_used = true;
                    (endpoint.node.clone(), endpoint.name.clone())
                }
                None => (name, actors::endpoint_name(memory, pid, a)?),
            }
        }
        Action::Timer => (name, exact(a)),
        Action::Spawn => (name, (process.actor.created_threads + 1).to_string()),
        Action::Run | Action::Wake => (name, thread_number.to_string()),
    };
    let point = Point { who, action, what, number: None };
    Some(Event { point, time: 0, delay: 0, process: process.number.0, thread: id.0, sent_at, is_latched })
}
