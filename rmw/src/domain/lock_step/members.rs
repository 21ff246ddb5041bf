//! The other contexts of a domain, as the player of a lock-step run sees them. In such a run the *player* publishes
//! recorded messages. After each message it gives the contexts *turns* to handle their messages, one at a time, until
//! nothing is unread. That is one *step*.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use shoal_registry::{Detail, Kind, Registry, SlotId, SlotState};
use shoal_shm::sync::Ordering;
use shoal_shm::turn::{Turn, TurnEnd};

use super::schedule::has_unread;
use crate::domain::matching::remote_identity;

/// The name prefix of tf2's listener nodes. tf2 appends a memory address, which differs between runs, so these nodes do
/// not count for the order of contexts.
const TF_LISTENER: &str = "transform_listener_impl_";

/// Topics that every node publishes, at moments that no result depends on.
const BOOKKEEPING: [&str; 2] = ["/rosout", "/parameter_events"];

/// How long the player waits for an idle context to take its unread messages. A loop around `spin_some` takes them
/// within this time. A helper node that was spun only once never does.
const NEGLECT: Duration = Duration::from_secs(1);

/// A subscription, service or client.
pub(super) struct Input {
    pub(super) slot: SlotId,
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) node: String,
    /// The input still had messages at the end of its context's last turn.
    pub(super) was_left_unread: bool,
    /// How long the steps have waited for the input's messages while its context had nothing to do.
    pub(super) neglected: Duration,
}

impl Input {
    /// A bit mask of the futex words (*doorbells*) of the threads that have ever waited for this input.
    fn doorbells(&self, registry: &Registry) -> u16 {
        registry.hot(self.slot.index).map_or(0, |hot| hot.doorbells())
    }

    /// Whether the input has messages that a thread is expected to take.
    pub(super) fn is_due(&self, registry: &Registry) -> bool {
        has_unread(registry, self.slot) && self.doorbells(registry) != 0
    }

    /// Whether the steps have stopped waiting for this input's messages. That lasts until a thread has taken them.
    pub(super) fn is_ignored(&self) -> bool {
        self.neglected >= NEGLECT
    }

    pub(super) fn is_bookkeeping(&self) -> bool {
        BOOKKEEPING.contains(&self.name.as_str())
    }
}

/// A publisher.
pub(super) struct Output {
    slot: SlotId,
    pub(super) name: String,
    pub(super) node: String,
    /// The number of its newest message when the player last checked.
    head: u64,
}

impl Output {
    /// Whether the publisher has published since the last call.
    pub(super) fn has_moved(&mut self, registry: &Registry) -> bool {
        let head = registry.hot(self.slot.index).map_or(0, |hot| hot.head().load(Ordering::Relaxed));
        std::mem::replace(&mut self.head, head) != head && registry.slot_state(self.slot).is_some()
    }
}

/// Another context.
#[derive(Default)]
pub(super) struct Member {
    pub(super) index: u16,
    pub(super) id: u64,
    /// The full names of its nodes, sorted.
    pub(super) nodes: Vec<String>,
    /// The context is a network bridge, with nodes that stand for those of another computer.
    is_bridge: bool,
    pub(super) is_left_out: bool,
    pub(super) inputs: Vec<Input>,
    pub(super) outputs: Vec<Output>,
    /// The context's last turn, and how that ended. `None`: the context does not take part in the run.
    pub(super) last_turn: Option<(Turn, TurnEnd)>,
}

impl Member {
    /// The other contexts of the domain, in the order of their turns. A context that is in `earlier` moves from there
    /// into the result, with its state.
    pub(super) fn all(registry: &Registry, earlier: &mut Vec<Member>, leave_out: &[String]) -> Vec<Member> {
        let mut by_context = BTreeMap::<(u16, u64), Vec<Detail>>::new();
        for entry in registry.entries_of(&Kind::ALL).filter(|entry| entry.state == SlotState::Live) {
            by_context.entry((entry.ctx, entry.ctx_id)).or_default().push(entry);
        }
        by_context.retain(|(index, id), _| *id != registry.context_id() && registry.context_alive(*index, *id));
        let mut members = Vec::new();
        for ((index, id), entries) in by_context {
            let known = earlier.iter().position(|member| member.id == id).map(|at| earlier.swap_remove(at));
            let mut member = known.unwrap_or(Member { index, id, ..Member::default() });
            member.update(registry, entries);
            member.is_left_out = member.last_turn.is_none() && member.is_viewer(leave_out);
            members.push(member);
        }
        members.sort_by_cached_key(Member::order);
        members
    }

    fn update(&mut self, registry: &Registry, entries: Vec<Detail>) {
        self.is_bridge = entries.iter().any(|entry| remote_identity(entry).is_some());
        let full_name = |node: &Detail| format!("{}/{}", node.type_name.trim_end_matches('/'), node.name);
        let nodes = entries.iter().filter(|entry| entry.kind == Kind::Node);
        let nodes: HashMap<_, _> = nodes.map(|node| (node.slot, full_name(node))).collect();
        self.inputs.retain(|input| entries.iter().any(|entry| entry.slot == input.slot));
        self.outputs.retain(|output| entries.iter().any(|entry| entry.slot == output.slot));
        for Detail { slot, kind, name, node, .. } in entries {
            let Some(node) = node.and_then(|node| nodes.get(&node)).cloned() else { continue };
            if kind != Kind::Publisher && self.inputs.iter().all(|input| input.slot != slot) {
                self.inputs.push(Input { slot, kind, name, node, was_left_unread: false, neglected: Duration::ZERO });
            } else if kind == Kind::Publisher && self.outputs.iter().all(|output| output.slot != slot) {
                let mut output = Output { slot, name, node, head: 0 };
                output.has_moved(registry);
                self.outputs.push(output);
            }
        }
        self.nodes = nodes.into_values().collect();
        self.nodes.sort();
    }

    /// Whether the context runs freely: a bridge, a tool with hidden nodes, or a process that the user has named.
    fn is_viewer(&self, leave_out: &[String]) -> bool {
        let is_named = |node: &String| leave_out.iter().any(|pattern| matches(pattern, node));
        self.is_bridge || self.nodes.iter().all(|node| node.contains("/_")) || self.nodes.iter().any(is_named)
    }

    /// The key by which contexts are sorted: the names of the nodes, and then those of the endpoints.
    pub(super) fn order(&self) -> [Vec<String>; 3] {
        let sorted = |names: &mut dyn Iterator<Item = &String>| {
            let mut names: Vec<_> = names.filter(|name| !name.contains(TF_LISTENER)).cloned().collect();
            names.sort();
            names
        };
        let (inputs, outputs) = (self.inputs.iter(), self.outputs.iter());
        [
            sorted(&mut self.nodes.iter()),
            sorted(&mut inputs.map(|input| &input.name)),
            sorted(&mut outputs.map(|output| &output.name)),
        ]
    }

    /// Its nodes, for a message to the user.
    pub(super) fn name(&self) -> String {
        let [nodes, ..] = self.order();
        match nodes.as_slice() {
            [] => self.nodes.join(", "),
            [node] => node.clone(),
            _ => format!("the process of {}", nodes.join(", ")),
        }
    }

    /// Whether the context should take part in the run, and has not had its first turn.
    pub(super) fn is_newcomer(&self, registry: &Registry) -> bool {
        let waits = || self.inputs.iter().any(|input| input.doorbells(registry) != 0);
        self.last_turn.is_none() && !self.is_left_out && waits()
    }

    /// Whether the context has a node of this name whose executor spins. The services of a node show that best: rclcpp
    /// waits for `/clock` in a thread of its own, which starts before the node's constructor has ended.
    pub(super) fn spins(&self, registry: &Registry, pattern: &str) -> bool {
        let inputs = || self.inputs.iter().filter(|input| matches(pattern, &input.node));
        let is_spun = |input: &Input| input.doorbells(registry) != 0;
        let has_services = inputs().any(|input| input.kind == Kind::Service);
        inputs().any(|input| (input.kind == Kind::Service || !has_services) && is_spun(input))
            && inputs().filter(|input| input.name == "/clock").all(is_spun)
    }

    /// The doorbells of the threads that have unread messages. Ignored inputs count only if `with_ignored` is true.
    pub(super) fn doorbells_due(&self, registry: &Registry, with_ignored: bool) -> u16 {
        let inputs = self.inputs.iter().filter(|input| (with_ignored || !input.is_ignored()) && input.is_due(registry));
        inputs.fold(0, |doorbells, input| doorbells | input.doorbells(registry))
    }

    /// The input that the last turn has left unread because a thread was blocked.
    pub(super) fn blocked_input(&self) -> Option<&Input> {
        let is_blocked = self.last_turn.is_some_and(|(_, end)| end == TurnEnd::Blocked);
        self.inputs.iter().find(|input| is_blocked && input.was_left_unread && !input.is_bookkeeping())
    }

    pub(super) fn subscribes_to(&self, topic: &str) -> bool {
        self.inputs
            .iter()
            .any(|input| input.kind == Kind::Subscription && input.name == topic && !input.is_bookkeeping())
    }
}

/// Whether a node's full name matches what the user has given: the first slash is optional, and `*` at the end stands
/// for any text.
pub(super) fn matches(pattern: &str, node: &str) -> bool {
    let (pattern, node) = (pattern.trim_start_matches('/'), node.trim_start_matches('/'));
    pattern.strip_suffix('*').map_or(pattern == node, |start| node.starts_with(start))
}
