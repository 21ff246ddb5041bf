//! Serves the reports of what nodes and threads do: names each action and place, holds the thread, and records it.

use super::actors::{self, Endpoint, Pending};
use super::deadlocks::Deadlocks;
use super::holds::{self, Holds};
use super::setting::Setting;
use super::stacks::Stacks;
use super::world::{value, Served, World};
use crate::error::Error;
use crate::options::Target;
use crate::point::{Event, Point};
use crate::protocol::{Action, Page, WALL_OFFSET};
use crate::scheduler::ThreadId;
use crate::times::exact;
use std::collections::BTreeSet;

pub struct Actions<'a> {
    pub deadlocks: Deadlocks,
    pub holds: Holds<'a>,
    pub stacks: Option<Stacks>,
    costs: &'a [Target],
    /// The topics and services from which something has been taken.
    taken: BTreeSet<String>,
}

impl<'a> Actions<'a> {
    pub fn new(setting: Setting<'a>, page: &Page) -> Result<Self, Error> {
        Ok(Self {
            deadlocks: Deadlocks::default(),
            holds: Holds::new(setting.options, setting.plan, &page.places),
            stacks: setting.stacks()?,
            costs: &setting.options.cost,
            taken: BTreeSet::new(),
        })
    }

    /// Call this before a thread runs.
    pub fn prepare(&mut self, world: &World, id: ThreadId) {
        self.holds.prepare(world, id);
        if let Some(stacks) = &mut self.stacks {
            stacks.prepare(world, id);
        }
    }

    /// The answer for a thread that is held before an event, or for one that only passes a place.
    fn order(&mut self, world: &World, id: ThreadId, held_before: Option<&Event>) -> i64 {
        let of_stack = self.stacks.as_mut().map_or(0, |stacks| stacks.order(world, id, held_before));
        (of_stack | held_before.map_or(0, holds::order_of)) as i64
    }

    /// [`request::PLACE`](crate::protocol::request::PLACE).
    pub fn serve_place(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> i64 {
        let event = self.holds.reach_place(world, id, arguments);
        self.order(world, id, event.as_ref())
    }

    /// [`request::ACTION`](crate::protocol::request::ACTION). After a hold, the request comes again.
    pub fn serve(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> Served {
        if arguments[..2] == [Action::Run as u64, 1] {
            world.scheduler.set_background(id);
            return value(0);
        }
        let pending = world.members.thread(id).endeavor.pending.take_if(|pending| pending.arguments == arguments);
        let event = match pending {
            Some(pending) => Event { time: world.now(), ..pending.event },
            None => {
                // The RMW refuses a call whose arguments cannot be read.
                let Some(mut event) = identify(world, id, arguments) else { return value(0) };
                let is_held = self.holds.reach_action(world, id, &mut event);
                world.journal.record_plan(&event);
                if is_held {
                    let order = self.order(world, id, Some(&event));
                    world.members.thread(id).endeavor.pending = Some(Pending { arguments, event });
                    return value(order);
                }
                event
            }
        };
        if event.point.action == Action::Start && event.point.is_of_node() {
            world.members.process_of(id).actor.nodes.push(event.point.who.clone());
        }
        world.journal.record_event(&world.members, id, &event);
        let cost = self.cost_of(&event.point);
        self.deadlocks.observe(&mut world.members, id, event, arguments);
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
        let mut mistakes = self.holds.missed();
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
        call: None,
    };
    process.actor.endpoints.insert(address, endpoint);
    let middleware = process.memory.string(process.memory.long(node)?)?;
    if middleware != "rmw_shoal" {
        world.hint(id, &format!("uses {middleware}, and not rmw_shoal. Set RMW_IMPLEMENTATION=rmw_shoal"));
    }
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
        Action::At => return None,
    };
    let point = Point { who, action, what, number: None };
    Some(Event { sent_at, is_latched, ..Event::new(point, process.number.0, id.0) })
}
