//! The other contexts of a domain (*members*), as the player of a lock-step run sees them: their inputs and outputs,
//! whether they take part, and which of their threads have messages to handle. In each *step* of the run, the player
//! gives turns to one member at a time, until the members have handled their messages.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use shoal_registry::{Detail, Kind, Registry, SlotId, SlotState};
use shoal_rmw::tools::remote_identity;
use shoal_shm::sync::Ordering;
use shoal_shm::turn::{Concerns, Turn, TurnEnd};
use shoal_shm::unread;

use crate::counts::has_sent;

/// The topic of simulated time.
pub(super) const CLOCK: &str = "/clock";

/// The name prefix of tf2's listener nodes. tf2 appends a memory address, which differs between runs, so these nodes do
/// not count for the order of contexts.
const TF_LISTENER: &str = "transform_listener_impl_";

/// Topics that every node publishes. No result depends on their timing.
const BUILTIN_TOPICS: [&str; 2] = ["/rosout", "/parameter_events"];

/// How long the player waits for an idle context to take its unread messages. A loop around `spin_some` takes them
/// within this time. A helper node that was spun only once never does.
const UNREAD_TIMEOUT: Duration = Duration::from_secs(1);

/// A subscription, service or client.
pub(super) struct Input {
    pub(super) slot: SlotId,
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) node: String,
    /// The input still had messages at the end of its context's last turn.
    pub(super) was_left_unread: bool,
    /// How long the player has waited for the input's messages to be taken while its context was idle.
    pub(super) unread_for: Duration,
    /// A thread had waited for the input by the end of the last step.
    pub(super) was_awaited: bool,
}

impl Input {
    /// A bit mask of the doorbells of the threads that have ever waited for this input.
    fn doorbells(&self, registry: &Registry) -> u16 {
        registry.graph().hot(self.slot.index).map_or(0, |hot| hot.doorbells())
    }

    fn has_unread(&self, registry: &Registry) -> bool {
        let Some(hot) = registry.graph().hot(self.slot.index) else { return false };
        !unread::is_drained(hot.pending(), hot.draining(), u64::MAX) && registry.graph().slot_state(self.slot).is_some()
    }

    /// Whether a thread has ever waited for this input.
    pub(super) fn is_awaited(&self, registry: &Registry) -> bool {
        self.doorbells(registry) != 0
    }

    /// Whether the input has messages, and its node has neither waited for it nor taken from it.
    pub(super) fn is_untouched(&self, registry: &Registry) -> bool {
        let taken = registry.graph().reader(self.slot.index).map_or(0, |state| state.take_counts().taken);
        taken == 0 && !self.is_awaited(registry) && self.has_unread(registry)
    }

    /// Whether this is a subscription that the node's own code has created.
    pub(super) fn is_topic(&self) -> bool {
        self.kind == Kind::Subscription && self.name != CLOCK && !self.is_builtin()
    }

    /// Whether the input has messages that a thread is expected to take.
    pub(super) fn is_due(&self, registry: &Registry) -> bool {
        self.has_unread(registry) && self.is_awaited(registry)
    }

    /// Whether the player has stopped waiting for this input's messages. That lasts until a thread has taken them.
    pub(super) fn is_ignored(&self) -> bool {
        self.unread_for >= UNREAD_TIMEOUT
    }

    pub(super) fn is_builtin(&self) -> bool {
        BUILTIN_TOPICS.contains(&self.name.as_str())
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
    pub(super) fn is_builtin(&self) -> bool {
        BUILTIN_TOPICS.contains(&self.name.as_str())
    }

    /// Reads the publisher's head. Returns true if the publisher has published since the last call.
    pub(super) fn update_head(&mut self, registry: &Registry) -> bool {
        let head = registry.graph().hot(self.slot.index).map_or(0, |hot| hot.head().load(Ordering::Relaxed));
        std::mem::replace(&mut self.head, head) != head && registry.graph().slot_state(self.slot).is_some()
    }
}

#[derive(Default)]
pub(super) struct Member {
    pub(super) index: u16,
    pub(super) id: u64,
    /// The full names of its nodes, sorted.
    pub(super) nodes: Vec<String>,
    /// The slot of one of its nodes, whose record shows how the context has ended.
    pub(super) node_slot: Option<SlotId>,
    /// The context is a network bridge, with nodes that stand for those of another computer.
    is_bridge: bool,
    /// The context gets no turns: see `runs_freely`.
    pub(super) is_left_out: bool,
    /// The context only watches, as `shoal record --passive` does.
    is_passive: bool,
    /// One of its nodes is in `--wait-for`, and has begun to spin.
    pub(super) is_named: bool,
    pub(super) has_finished_a_step: bool,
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
        for entry in registry.graph().entries_of(&Kind::ALL).filter(|entry| entry.state == SlotState::Live) {
            by_context.entry((entry.ctx, entry.ctx_id)).or_default().push(entry);
        }
        by_context.retain(|(index, id), _| *id != registry.context_id() && registry.context_runs(*index, *id));
        let mut members = Vec::new();
        for ((index, id), entries) in by_context {
            let known = earlier.iter().position(|member| member.id == id).map(|at| earlier.swap_remove(at));
            let mut member = known.unwrap_or(Member { index, id, ..Member::default() });
            member.update(registry, entries);
            member.is_left_out = member.last_turn.is_none() && member.runs_freely(leave_out);
            members.push(member);
        }
        members.sort_by_cached_key(Member::order);
        members
    }

    fn update(&mut self, registry: &Registry, entries: Vec<Detail>) {
        self.is_bridge = entries.iter().any(|entry| remote_identity(entry).is_some());
        self.is_passive = entries.iter().any(Detail::is_passive);
        let nodes = entries.iter().filter(|entry| entry.kind == Kind::Node);
        let nodes: HashMap<_, _> = nodes.map(|node| (node.slot, node.full_name())).collect();
        self.inputs.retain(|input| entries.iter().any(|entry| entry.slot == input.slot));
        self.outputs.retain(|output| entries.iter().any(|entry| entry.slot == output.slot));
        for Detail { slot, kind, name, node, .. } in entries {
            let Some(node) = node.and_then(|node| nodes.get(&node)).cloned() else { continue };
            if kind != Kind::Publisher && self.inputs.iter().all(|input| input.slot != slot) {
                let unread_for = Duration::ZERO;
                self.inputs.push(Input {
                    slot,
                    kind,
                    name,
                    node,
                    was_left_unread: false,
                    unread_for,
                    was_awaited: false,
                });
            } else if kind == Kind::Publisher && self.outputs.iter().all(|output| output.slot != slot) {
                let mut output = Output { slot, name, node, head: 0 };
                output.update_head(registry);
                self.outputs.push(output);
            }
        }
        // A context that is shutting down keeps its name.
        if !nodes.is_empty() {
            self.node_slot = nodes.keys().next().copied();
            self.nodes = nodes.into_values().collect();
            self.nodes.sort();
        }
    }

    pub(super) fn takes_part(&self) -> bool {
        self.last_turn.is_some()
    }

    /// Whether it is an error if this context exits.
    pub(super) fn is_needed(&self) -> bool {
        self.takes_part() || self.is_named
    }

    /// Whether one of the context's nodes matches one of the patterns.
    pub(super) fn has_node_of(&self, patterns: &[String]) -> bool {
        self.nodes.iter().any(|node| patterns.iter().any(|pattern| matches(pattern, node)))
    }

    /// Whether the context has nodes of a ROS client library that use topics, and so may have timers and a clock. This
    /// excludes `shoal record` and the node of `ros2 launch`, whose threads do not affect a result.
    pub(super) fn is_application(&self) -> bool {
        let is_parameter_service =
            |input: &Input| input.kind == Kind::Service && input.name.ends_with("/get_parameters");
        let has_library = self.outputs.iter().any(Output::is_builtin) || self.inputs.iter().any(is_parameter_service);
        let uses_topics = self.inputs.iter().any(Input::is_topic) || !self.outputs.iter().all(Output::is_builtin);
        has_library && uses_topics
    }

    /// The threats to repeatability, such as wall timers, that the context has reported in this run. `None`: it has had
    /// no turn, or its rmw_shoal is too old to report them.
    pub(super) fn concerns(&self, registry: &Registry) -> Option<Concerns> {
        registry.turns().report_cell(self.index)?.concerns(self.last_turn?.0)
    }

    /// The topics and called services that threads of the context have waited for.
    pub(super) fn awaited_names(&self, registry: &Registry) -> BTreeSet<&str> {
        let inputs = self.inputs.iter().filter(|input| input.kind != Kind::Service && !input.is_builtin());
        inputs.filter(|input| input.is_awaited(registry)).map(|input| input.name.as_str()).collect()
    }

    /// Whether the context stays out of the run: a bridge, a tool with hidden nodes, or a process of `leave_out`.
    fn runs_freely(&self, leave_out: &[String]) -> bool {
        let is_hidden = self.nodes.iter().all(|node| node.contains("/_"));
        self.is_bridge || self.is_passive || is_hidden || self.has_node_of(leave_out)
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
        let waits = || self.inputs.iter().any(|input| input.is_awaited(registry));
        self.last_turn.is_none() && !self.is_left_out && waits()
    }

    /// Whether the context has a node of this name whose executor spins. Waiting for a service is the best sign,
    /// because rclcpp waits for `/clock` in a separate thread, which starts before the node's constructor has returned.
    pub(super) fn spins(&self, registry: &Registry, pattern: &str) -> bool {
        let inputs = || self.inputs.iter().filter(|input| matches(pattern, &input.node));
        let is_spun = |input: &Input| input.is_awaited(registry);
        let has_services = inputs().any(|input| input.kind == Kind::Service);
        inputs().any(|input| (input.kind == Kind::Service || !has_services) && is_spun(input))
            && inputs().filter(|input| input.name == CLOCK).all(is_spun)
    }

    /// The doorbells of the threads that have unread messages. Ignored inputs count only if `with_ignored` is true.
    pub(super) fn doorbells_due(&self, registry: &Registry, with_ignored: bool) -> u16 {
        let inputs = self.inputs.iter().filter(|input| (with_ignored || !input.is_ignored()) && input.is_due(registry));
        inputs.fold(0, |doorbells, input| doorbells | input.doorbells(registry))
    }

    /// The input that the last turn has left unread because a thread was blocked.
    pub(super) fn blocked_input(&self) -> Option<&Input> {
        let is_blocked = self.last_turn.is_some_and(|(_, end)| end == TurnEnd::Blocked);
        self.inputs.iter().find(|input| is_blocked && input.was_left_unread && !input.is_builtin())
    }

    pub(super) fn subscribes_to(&self, topic: &str) -> bool {
        self.inputs.iter().any(|input| input.kind == Kind::Subscription && input.name == topic && !input.is_builtin())
    }
}

/// Whether a publisher of this topic has sent a message.
pub(super) fn has_published(registry: &Registry, topic: &str) -> bool {
    let mut publishers = registry.graph().entries_of(&[Kind::Publisher]).filter(|publisher| publisher.name == topic);
    publishers.any(|publisher| has_sent(registry, &publisher))
}

/// Whether a node's full name matches what the user has given: the first slash is optional, and `*` at the end stands
/// for any text.
fn matches(pattern: &str, node: &str) -> bool {
    let (pattern, node) = (pattern.trim_start_matches('/'), node.trim_start_matches('/'));
    pattern.strip_suffix('*').map_or(pattern == node, |start| node.starts_with(start))
}
