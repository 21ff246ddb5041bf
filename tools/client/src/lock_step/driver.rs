//! The player's side of a lock-step run, in which one thread of the domain works at a time. After each message the
//! player gives turns to one context after the other, until nothing is unread. That is one step, which
//! [`LockStep::settle`] runs. One pass over all contexts is a *round*.
//!
//! Each other context is a [`Member`]. An *input* is a subscription, service or client, and an *output* a publisher. An
//! input that stays unread for too long is *ignored*: steps no longer wait for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_registry::PlayerLock;
use shoal_rmw::Context;
use shoal_shm::futex::Deadline;
use shoal_shm::turn::{CHECK_PERIOD, Turn, TurnEnd};

use super::error::{Result, StepError};
use super::losses::{Loss, Losses};
use super::members::Member;
use super::startup::Startup;
use super::turn::{MAX_GAP, StepTimer, run_turn};
use super::warnings::{Round, Warnings};

/// The mask that wakes all threads of a context.
const ALL_DOORBELLS: u16 = u16::MAX;

/// The sleep between two attempts while no context takes its messages.
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// How often the player checks all contexts for deaths and for publishing outside their turns.
const AUDIT_PERIOD: Duration = Duration::from_millis(100);

/// How often the player checks the nodes for wall clocks and own threads during a run. It also does so at the end.
const REVIEW_PERIOD: Duration = Duration::from_secs(1);

/// A node that has ended during a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedNode {
    /// The name of the node, or of the nodes of its process.
    pub name: String,
    /// False: its process was killed, has crashed, or has exited without a shutdown.
    pub has_shut_down: bool,
}

/// The settings of a lock-step run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepOptions {
    /// The nodes that have to spin before the first step. `*` at the end of a name stands for any text.
    pub wait_for: Vec<String>,
    /// The nodes whose processes run freely, named in the same way.
    pub leave_out: Vec<String>,
    /// The limit for one step, and for the wait for nodes. `None`: no limit.
    pub timeout: Option<Duration>,
}

/// A lock-step run, for its player. Dropping it lets all nodes run freely again.
///
/// The player calls [`wait_for_nodes`](Self::wait_for_nodes), then [`settle`](Self::settle) before each message that it
/// publishes, and [`finish`](Self::finish) after the last message.
pub struct LockStep {
    context: Arc<Context>,
    lock: PlayerLock,
    options: StepOptions,
    first_turn: Turn,
    members: Vec<Member>,
    losses: Losses,
    round: Round,
    /// The graph's generation when `members` was read.
    generation: Option<u64>,
    /// When [`audit`](Self::audit) last ran. `None`: the first step has not begun.
    audited: Option<Instant>,
    /// When the nodes were last checked (see [`REVIEW_PERIOD`]), or else when the first step ended.
    reviewed: Option<Instant>,
    warnings: Warnings,
    ended: Vec<EndedNode>,
}

impl LockStep {
    /// Makes `context` the player of its domain. The nodes run freely until the first [`settle`](Self::settle).
    ///
    /// # Errors
    /// The domain has a player already, or the system refuses the lock.
    pub fn new(context: &Arc<Context>, options: StepOptions) -> Result<LockStep> {
        let registry = context.registry();
        let lock = registry.turns().lock_as_player()?.ok_or(StepError::OtherPlayer)?;
        // End the run of a killed player first. Otherwise its contexts would take this lock as a sign that their player
        // lives.
        registry.turns().end_lock_step(&lock);
        // The clock gives each run its own ID.
        let run = (Deadline::now().nanos() >> 10) as u32;
        Ok(LockStep {
            context: context.clone(),
            lock,
            options,
            first_turn: Turn::first(run, registry.context_index()),
            members: Vec::new(),
            losses: Losses::default(),
            round: Round::default(),
            generation: None,
            audited: None,
            reviewed: None,
            warnings: Warnings::default(),
            ended: Vec::new(),
        })
    }

    /// Waits until all nodes of [`StepOptions::wait_for`] spin, in a run without a clock.
    ///
    /// # Errors
    /// The timeout has expired, or `is_stopped` has returned true.
    pub fn wait_for_nodes(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        self.wait_for_nodes_with_clock(is_stopped, &mut |_| {})
    }

    /// As [`wait_for_nodes`](Self::wait_for_nodes). While a node waits for `/clock` before it spins, this keeps calling
    /// `publish_clock` with the node's name.
    ///
    /// # Errors
    /// As [`wait_for_nodes`](Self::wait_for_nodes).
    pub fn wait_for_nodes_with_clock(
        &mut self,
        is_stopped: &dyn Fn() -> bool,
        publish_clock: &mut dyn FnMut(&str),
    ) -> Result<()> {
        let registry = self.context.registry().clone();
        let mut timer = StepTimer::new(self.options.timeout, is_stopped);
        let mut startup = Startup::new(&self.options.wait_for, self.options.timeout);
        let mut waiter = None;
        loop {
            self.read_graph()?;
            if startup.is_over(&registry, &self.members, &self.options.wait_for) {
                break;
            }
            timer.check(|timeout| startup.failure(&registry, &self.members, timeout))?;
            waiter = waiter.or_else(|| startup.waiter_for_clock(&registry, &self.members));
            if let Some(waiter) = &waiter {
                publish_clock(waiter);
            }
            std::thread::sleep(if waiter.is_some() { CHECK_PERIOD } else { CHECK_PERIOD / 4 });
        }
        for member in &mut self.members {
            member.is_named = !member.is_left_out && member.has_node_of(&self.options.wait_for);
        }
        Ok(())
    }

    /// Checks that the named nodes, and those that take part, still run. This does not begin the steps.
    ///
    /// # Errors
    /// A node has ended.
    pub fn check_nodes(&mut self) -> Result<()> {
        if self.audited.is_none() {
            self.read_graph()?;
        }
        let registry = self.context.registry();
        let has_ended = |member: &Member| member.is_needed() && !registry.context_runs(member.index, member.id);
        match self.members.iter().position(has_ended) {
            Some(index) => Err(self.remove(index)),
            None => Ok(()),
        }
    }

    /// Lets the nodes work, one at a time, until they have handled all that was published.
    ///
    /// # Errors
    /// A node hangs, has ended or has lost messages, or `is_stopped` has returned true. The run can go on only
    /// after [`StepError::Gone`].
    pub fn settle(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        let timer = &mut StepTimer::new(self.options.timeout, is_stopped);
        if self.audited.is_none() {
            // Force a rescan: a process that was killed before the first step has not changed the graph's generation.
            self.generation = None;
            self.read_graph()?;
        }
        // Ignored inputs get one chance in each step, in its first round.
        let mut with_ignored = true;
        loop {
            self.admit_newcomers(timer)?;
            while self.run_round(std::mem::take(&mut with_ignored), timer)? {}
            // Read the graph only when nothing is unread, so that a tool that joins cannot change the order of turns.
            if !self.read_graph()? {
                break;
            }
            // The graph has changed. Threads that wait for the graph, such as a bag recorder's, are notified only in a
            // turn. So give a turn to each context that takes part.
            for index in 0..self.members.len() {
                if self.members[index].takes_part() {
                    self.give_turn(index, ALL_DOORBELLS, timer)?;
                }
            }
        }
        for Loss { node, name, count, cause } in self.losses.of_step(&self.context, &self.members) {
            if let Some(cause) = cause {
                return Err(StepError::Lost(node, count, name, cause));
            }
            self.warnings
                .add(format!("{node} misses messages of {name}, because its queue overflows; give it a larger depth"));
        }
        for member in self.members.iter_mut().filter(|member| member.takes_part()) {
            self.warnings.check_new_inputs(self.context.registry(), member);
        }
        if self.audited.is_none_or(|audited| audited.elapsed() >= AUDIT_PERIOD) {
            self.audit()?;
        }
        Ok(())
    }

    /// As [`settle`](Self::settle). Also checks that all nodes are still alive, and warns of unfinished work.
    ///
    /// # Errors
    /// As [`settle`](Self::settle).
    pub fn finish(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        self.settle(is_stopped)?;
        let registry = self.context.registry().clone();
        let timer = &mut StepTimer::new(self.options.timeout, is_stopped);
        for index in 0..self.members.len() {
            let member = &self.members[index];
            // Give each application one more turn, at whose end it inspects its own threads for unfinished work.
            let (Some((last, _)), Some(cell)) = (member.last_turn, registry.turns().report_cell(member.index)) else {
                continue;
            };
            if member.is_application() {
                cell.ask_for_inspection(last.next());
                self.give_turn(index, ALL_DOORBELLS, timer)?;
            }
        }
        self.settle(is_stopped)?;
        self.audit()?;
        if self.ended.is_empty() && !self.members.iter().any(Member::takes_part) {
            self.warnings
                .add("no node has taken part in the steps; start the nodes first, or name them with --wait-for".into());
        }
        self.warnings.check_nodes(&registry, &self.members);
        self.warnings.check_absent(&registry, &self.members);
        Ok(())
    }

    /// The nodes that take part, or will do so in the next step: by process, in the order of their turns.
    pub fn participants(&self) -> Vec<String> {
        let takes_part = |member: &&Member| member.takes_part() || member.is_newcomer(self.context.registry());
        self.members.iter().filter(takes_part).map(Member::name).collect()
    }

    /// The nodes that have ended during the run.
    pub fn ended(&self) -> &[EndedNode] {
        &self.ended
    }

    /// What the user should know because results may be wrong or differ between runs. Each warning is returned once.
    pub fn take_warnings(&mut self) -> Vec<String> {
        self.warnings.take()
    }

    /// Removes a context that has ended from `members`.
    fn remove(&mut self, index: usize) -> StepError {
        let member = self.members.remove(index);
        self.record_end(&member)
    }

    fn record_end(&mut self, member: &Member) -> StepError {
        let registry = self.context.registry();
        let has_shut_down =
            member.node_slot.is_some_and(|node| registry.endings().has_shut_down(member.index, member.id, node));
        self.ended.push(EndedNode { name: member.name(), has_shut_down });
        StepError::Gone(member.name())
    }

    /// Updates the list of the other contexts (`members`). Returns false if the graph has not changed.
    fn read_graph(&mut self) -> Result<bool> {
        let registry = self.context.registry();
        let generation = registry.graph().graph_generation();
        if self.generation.replace(generation) == Some(generation) {
            return Ok(false);
        }
        let mut earlier = std::mem::take(&mut self.members);
        self.members = Member::all(registry, &mut earlier, &self.options.leave_out);
        let mut result = Ok(true);
        for member in earlier.iter().filter(|member| member.is_needed()) {
            result = Err(self.record_end(member));
        }
        result
    }

    /// Gives a first turn to each context that has begun to wait for messages.
    fn admit_newcomers(&mut self, timer: &mut StepTimer<'_>) -> Result<()> {
        for index in 0..self.members.len() {
            if !self.members[index].is_newcomer(self.context.registry()) {
                continue;
            }
            let (name, order) = (self.members[index].name(), self.members[index].order());
            if self.audited.is_some() {
                self.warnings
                    .add(format!("{name} has joined after the first step; name it with --wait-for or --leave-out"));
            }
            if self.members.iter().any(|other| other.takes_part() && other.order() == order) {
                self.warnings
                    .add(format!("two processes have the node {name}, so their order may differ between runs"));
            }
            self.give_turn(index, ALL_DOORBELLS, timer)?;
        }
        Ok(())
    }

    /// Gives one turn to each context that has unread messages. False: no context had any.
    fn run_round(&mut self, with_ignored: bool, timer: &mut StepTimer<'_>) -> Result<bool> {
        let registry = self.context.registry().clone();
        let mut has_given = false;
        // Stays true if each context that got a turn still has unread messages afterwards.
        let mut is_stuck = true;
        for index in 0..self.members.len() {
            let member = &self.members[index];
            let doorbells = if member.takes_part() { member.doorbells_due(&registry, with_ignored) } else { 0 };
            if doorbells != 0 {
                self.give_turn(index, doorbells, timer)?;
                has_given = true;
                is_stuck &= self.members[index].doorbells_due(&registry, false) != 0;
            }
        }
        self.warnings.check_round(&mut self.round, &self.members);
        if has_given && is_stuck {
            self.wait_for_unread();
        }
        Ok(has_given)
    }

    /// Sleeps for a moment, because contexts have finished their turns without taking all of their messages. Adds that
    /// time to `unread_for` of each unread input that is built in or has an idle context, so it is ignored in the end.
    fn wait_for_unread(&mut self) {
        let before = Instant::now();
        std::thread::sleep(RETRY_DELAY);
        // A longer sleep means that the player was stopped, which is no fault of a node.
        let slept = before.elapsed().min(MAX_GAP);
        let mut warnings = Vec::new();
        for member in &mut self.members {
            let is_idle = member.last_turn.is_some_and(|(_, end)| end == TurnEnd::Idle);
            let left = member.inputs.iter_mut().filter(|input| input.was_left_unread);
            for input in left.filter(|input| is_idle || input.is_builtin()) {
                input.unread_for += slept;
                if input.is_ignored() && !input.is_builtin() {
                    let (node, name) = (&input.node, &input.name);
                    warnings
                        .push(format!("{node} does not take its messages of {name}, so the steps go on without that"));
                }
            }
        }
        for warning in warnings {
            self.warnings.add(warning);
        }
    }

    /// Gives a context its next turn, wakes its threads that sleep on the futex words in the mask `doorbells`, and
    /// waits until the turn is finished.
    fn give_turn(&mut self, index: usize, doorbells: u16, timer: &mut StepTimer<'_>) -> Result<()> {
        self.check_outputs(index);
        let (registry, member) = (self.context.registry(), &mut self.members[index]);
        let turn = member.last_turn.map_or(self.first_turn, |(last, _)| last.next());
        let before = timer.spent();
        let Some(end) = run_turn(registry, member, turn, doorbells, timer)? else { return Err(self.remove(index)) };
        self.round.add_turn(member.id, timer.spent() - before);
        member.last_turn = Some((turn, end));
        for output in &mut member.outputs {
            output.update_head(registry);
        }
        for input in &mut member.inputs {
            input.was_left_unread = input.is_due(registry);
            if !input.was_left_unread {
                input.unread_for = Duration::ZERO;
            }
        }
        Ok(())
    }

    /// Warns if a context has published outside its turns, on a topic that a participant subscribes to.
    fn check_outputs(&mut self, index: usize) {
        for at in 0..self.members[index].outputs.len() {
            if !self.members[index].outputs[at].update_head(self.context.registry()) || self.audited.is_none() {
                continue;
            }
            let output = &self.members[index].outputs[at];
            if self.members.iter().any(|member| member.takes_part() && member.subscribes_to(&output.name)) {
                self.warnings.add_output_outside_steps(output);
            }
        }
    }

    /// Warns of contexts that have published outside their turns. Fails if a context that takes part has died.
    fn audit(&mut self) -> Result<()> {
        for index in 0..self.members.len() {
            self.check_outputs(index);
        }
        let now = Instant::now();
        if self.audited.replace(now).is_none() {
            for name in &self.options.leave_out {
                if !self.members.iter().any(|member| member.has_node_of(std::slice::from_ref(name))) {
                    self.warnings.add(format!("--leave-out {name} matches no node at the start of the run"));
                }
            }
        }
        if now.duration_since(*self.reviewed.get_or_insert(now)) >= REVIEW_PERIOD {
            self.reviewed = Some(now);
            self.warnings.check_nodes(self.context.registry(), &self.members);
        }
        self.check_nodes()
    }
}

impl Drop for LockStep {
    fn drop(&mut self) {
        // The contexts also notice when the player's lock is free. So if the player dies before this call, they only
        // lose one `CHECK_PERIOD`.
        self.context.registry().turns().end_lock_step(&self.lock);
    }
}
