//! Serves the requests with which a thread reports an operation, such as a publish, or a preemption point. Each becomes
//! a named event, which is recorded, and before which the thread may be held (switched out or delayed).

use super::config::RunConfig;
use super::deadlocks::Deadlocks;
use super::holds::{self, Holds};
use super::nodes::{self, Endpoint, Pending};
use super::stacks::Stacks;
use super::world::{Served, World, value};
use crate::error::Error;
use crate::options::Target;
use crate::point::{Event, Point};
use crate::protocol::{Operation, Page, WALL_OFFSET};
use crate::scheduler::ThreadId;
use crate::times::format_exact;
use std::collections::BTreeSet;

pub struct Operations<'a> {
    pub deadlocks: Deadlocks,
    pub holds: Holds<'a>,
    pub stacks: Option<Stacks>,
    costs: &'a [Target],
    /// The topics and services from which something has been taken.
    taken: BTreeSet<String>,
}

impl<'a> Operations<'a> {
    pub fn new(config: RunConfig<'a>, page: &Page) -> Result<Self, Error> {
        Ok(Self {
            deadlocks: Deadlocks::default(),
            holds: Holds::new(config.options, config.plan, &page.preemption),
            stacks: config.stacks()?,
            costs: &config.options.cost,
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

    /// The answer that tells a thread whether to show its stack, and whether to be held before an event.
    fn directive(&mut self, world: &World, id: ThreadId, held_before: Option<&Event>) -> i64 {
        let stack_directive = self.stacks.as_mut().map_or(0, |stacks| stacks.directive(world, id, held_before));
        (stack_directive | held_before.map_or(0, holds::directive_for)) as i64
    }

    /// [`request::PREEMPTION`](crate::protocol::request::PREEMPTION).
    pub fn serve_hit(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> i64 {
        let event = self.holds.on_hit(world, id, arguments);
        self.directive(world, id, event.as_ref())
    }

    /// [`request::OPERATION`](crate::protocol::request::OPERATION). After a hold, the request comes again.
    pub fn serve(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> Served {
        // `Run` with the argument 1 reports a new thread that only serves logging or tracing.
        if arguments[..2] == [Operation::Run as u64, 1] {
            world.scheduler.set_background(id);
            return value(0);
        }
        // A thread that was held repeats its request. Reuse the event then, so that the operation is counted only once.
        let pending = world.members.thread(id).activity.pending.take_if(|pending| pending.arguments == arguments);
        let event = match pending {
            Some(pending) => Event { time: world.now(), ..pending.event },
            None => {
                // The RMW refuses a call whose arguments cannot be read.
                let Some(mut event) = identify(world, id, arguments) else { return value(0) };
                let is_held = self.holds.on_operation(world, id, &mut event);
                world.run_log.record_reached(&event);
                if is_held {
                    let directive = self.directive(world, id, Some(&event));
                    world.members.thread(id).activity.pending = Some(Pending { arguments, event });
                    return value(directive);
                }
                event
            }
        };
        if event.point.operation == Operation::Start && event.point.is_node() {
            world.members.process_of(id).info.nodes.push(event.point.who.clone());
        }
        world.run_log.record_event(&world.members, id, &event);
        let cost = self.cost_of(&event.point);
        self.deadlocks.record(&mut world.members, id, event, arguments);
        value(cost as i64)
    }

    /// For how many ns `--cost` makes a thread sleep after it has taken this message or request.
    fn cost_of(&mut self, Point { operation, what, .. }: &Point) -> u64 {
        if self.costs.is_empty() || !matches!(operation, Operation::Take | Operation::Handle) {
            return 0;
        }
        self.taken.insert(what.clone());
        self.costs.iter().rfind(|cost| cost.name == *what).map_or(0, |cost| cost.time)
    }

    /// An error for each `--cost` and `--delay` that has matched nothing.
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
pub fn record_endpoint(world: &mut World, id: ThreadId, [address, node, kind]: [u64; 3]) -> Option<()> {
    let pid = world.members.thread(id).pid;
    let process = world.members.process_of(id);
    process.info.endpoints.remove(&address);
    let endpoint = Endpoint {
        node: nodes::node_name(&process.memory, pid, node)?,
        name: nodes::endpoint_name(&process.memory, pid, address)?,
        kind: Operation::from_number(kind)?,
        is_used: false,
        call: None,
    };
    process.info.endpoints.insert(address, endpoint);
    let middleware = process.memory.string(process.memory.read_u64(node)?)?;
    if middleware != "rmw_shoal" {
        world.hint(id, &format!("uses {middleware}, and not rmw_shoal. Set RMW_IMPLEMENTATION=rmw_shoal"));
    }
    Some(())
}

/// Builds the event of an operation, without its number, time and delay. Its point names `who` acts (a node or process)
/// and on `what` (such as a topic). `a`, `b` and `c` are mostly addresses in the thread's process: see [`Operation`].
fn identify(world: &mut World, id: ThreadId, [operation, a, b, c]: [u64; 4]) -> Option<Event> {
    // The offset of `durability` in `rmw_qos_profile_t`.
    const DURABILITY: u64 = 20;
    const TRANSIENT_LOCAL: u32 = 1;
    let operation = Operation::from_number(operation)?;
    let thread = world.members.thread(id);
    let (pid, thread_number) = (thread.pid, thread.number);
    let name = world.members.name_of(pid).to_owned();
    let process = world.members.process_of(id);
    let memory = &process.memory;
    let mut sent_at = None;
    let mut is_latched = false;
    let (who, what) = match operation {
        Operation::Start if a == 0 => (name, String::new()),
        Operation::Start => (nodes::full_name(memory, pid, a, b)?, String::new()),
        Operation::Advertise | Operation::Subscribe | Operation::Serve | Operation::Connect => {
            is_latched = memory.read_u32(c + DURABILITY) == Some(TRANSIENT_LOCAL);
            (nodes::node_name(memory, pid, a)?, nodes::stable_name(&memory.string(b)?, pid))
        }
        Operation::Publish
        | Operation::Call
        | Operation::Called
        | Operation::Respond
        | Operation::Take
        | Operation::Handle
        | Operation::Receive => {
            // `a` is the endpoint. For a take, `b` is the source timestamp, which is converted to virtual time.
            sent_at = b.checked_sub(WALL_OFFSET);
            match process.info.endpoints.get_mut(&a) {
                Some(endpoint) => {
                    endpoint.is_used = true;
                    (endpoint.node.clone(), endpoint.name.clone())
                }
                None => (name, nodes::endpoint_name(memory, pid, a)?),
            }
        }
        Operation::Timer => (name, format_exact(a)),
        Operation::Spawn => (name, (process.info.created_threads + 1).to_string()),
        Operation::Run | Operation::Wake => (name, thread_number.to_string()),
        Operation::At => return None,
    };
    let point = Point { who, operation, what, number: None };
    Some(Event { sent_at, is_latched, ..Event::new(point, process.number.0, id.0) })
}
