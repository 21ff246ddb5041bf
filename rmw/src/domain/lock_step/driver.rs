//! The player's side of a lock-step run, in which one thread of the domain works at a time. The *player* is the process
//! that publishes recorded messages. After each message it gives *turns* (the right to handle messages) to one context
//! after the other, until nothing is unread. That is one *step*.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_registry::{Capability, PlayerLock, Registry};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::turn::{Turn, TurnEnd};

use super::losses::{Loss, Losses};
use super::members::{matches, Member};
use super::schedule::CHECK_PERIOD;
use crate::domain::adaptive_spin::{self, SlowWait};
use crate::domain::context::Context;

/// The sleep between two attempts while no context takes its messages.
const RETRY: Duration = Duration::from_millis(1);

/// How often the player checks all contexts, also those without messages.
const AUDIT_PERIOD: Duration = Duration::from_millis(100);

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

/// Why a lock-step run cannot begin or go on.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// Another process is the player.
    #[error("another player runs in lock-step in this domain; wait for it, or use another ROS_DOMAIN_ID")]
    OtherPlayer,
    /// The system has refused the player's lock.
    #[error("cannot lock the domain for a lock-step run: {0}")]
    Lock(#[from] std::io::Error),
    /// These nodes were not spinning after this time.
    #[error(
        "{0} did not start to spin within {1:?}; check the names with `shoal ls`, or give a longer --step-timeout"
    )]
    Missing(String, Duration),
    /// This node had the turn when this time was over.
    #[error(
        "{0} has not finished a step within {1:?}; give a longer --step-timeout, or name it with --leave-out. Simulated \
         time stands still during a step, so a callback must not poll the clock, as a tf2 lookup with a timeout does"
    )]
    Hung(String, Duration),
    /// This node had not taken the messages of this topic or service after this time.
    #[error(
        "{0} has not taken its messages of {1} within {2:?}; a callback is blocked, or the node has stopped spinning"
    )]
    Unread(String, String, Duration),
    /// This node has lost this many messages of this topic or service, for this reason.
    #[error("{0} has lost {1} messages of {2}: {3}; make /dev/shm larger (docker run --shm-size)")]
    Lost(String, u64, String, &'static str),
    /// This node has died or left.
    #[error("{0} has ended during the run; if that is expected, name it with --leave-out")]
    Gone(String),
    /// This node cannot take turns.
    #[error("{0} runs on an older rmw_shoal without lock-step replay; update it, or name it with --leave-out")]
    Older(String),
    /// The caller has asked to stop.
    #[error("the run was stopped")]
    Stopped,
}

type Result<T> = std::result::Result<T, StepError>;

/// The time that a step has taken, and whether the caller has asked to stop.
struct StepTimer<'a> {
    timeout: Option<Duration>,
    spent: Duration,
    counted: Instant,
    is_stopped: &'a dyn Fn() -> bool,
}

impl<'a> StepTimer<'a> {
    fn new(timeout: Option<Duration>, is_stopped: &'a dyn Fn() -> bool) -> Self {
        StepTimer { timeout, spent: Duration::ZERO, counted: Instant::now(), is_stopped }
    }

    /// Fails with `error` after the timeout.
    fn check(&mut self, error: impl FnOnce(Duration) -> StepError) -> Result<()> {
        // A longer gap means that the player was stopped, which is no fault of a node.
        self.spent += std::mem::replace(&mut self.counted, Instant::now()).elapsed().min(AUDIT_PERIOD);
        match self.timeout {
            _ if (self.is_stopped)() => Err(StepError::Stopped),
            Some(timeout) if self.spent > timeout => Err(error(timeout)),
            _ => Ok(()),
        }
    }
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
    /// The value of the graph's change counter when `members` was read.
    generation: Option<u64>,
    /// When [`audit`](Self::audit) last ran. `None`: the first step has not begun.
    audited: Option<Instant>,
    /// The warnings that the caller has not taken yet.
    warnings: Vec<String>,
    /// All warnings so far. Each is given once.
    warned: BTreeSet<String>,
}

impl LockStep {
    /// Makes `context` the player of its domain. The nodes run freely until the first [`settle`](Self::settle).
    ///
    /// # Errors
    /// The domain has a player already, or the system refuses the lock.
    pub fn new(context: &Arc<Context>, options: StepOptions) -> Result<LockStep> {
        let registry = context.registry();
        let lock = registry.lock_as_player()?.ok_or(StepError::OtherPlayer)?;
        // End the run of a killed player first. Otherwise its contexts would take this lock as a sign that their player
        // lives.
        registry.end_lock_step(&lock);
        let run = (Deadline::now().nanos() >> 10) as u32;
        Ok(LockStep {
            context: context.clone(),
            lock,
            options,
            first_turn: Turn::first(run, registry.context_index()),
            members: Vec::new(),
            losses: Losses::default(),
            generation: None,
            audited: None,
            warnings: Vec::new(),
            warned: BTreeSet::new(),
        })
    }

    /// Waits until all nodes of [`StepOptions::wait_for`] spin.
    ///
    /// # Errors
    /// The timeout is over, or `is_stopped` has returned true.
    pub fn wait_for_nodes(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        let mut timer = StepTimer::new(self.options.timeout, is_stopped);
        loop {
            self.read_graph()?;
            let spins = |name: &str| self.members.iter().any(|member| member.spins(self.context.registry(), name));
            let missing: Vec<_> =
                self.options.wait_for.iter().map(String::as_str).filter(|name| !spins(name)).collect();
            if missing.is_empty() {
                return Ok(());
            }
            timer.check(|timeout| StepError::Missing(missing.join(", "), timeout))?;
            std::thread::sleep(CHECK_PERIOD / 4);
        }
    }

    /// Lets the nodes work, one at a time, until they have handled all that was published.
    ///
    /// # Errors
    /// A node hangs, has ended or has lost messages, or `is_stopped` has returned true. The run cannot go on after
    /// that.
    pub fn settle(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        let timer = &mut StepTimer::new(self.options.timeout, is_stopped);
        let mut with_ignored = true;
        loop {
            self.admit_newcomers(timer)?;
            while self.sweep(std::mem::take(&mut with_ignored), timer)? {}
            // The player reads the graph only when nothing is unread. So the moment at which a tool joins the domain
            // cannot change the order of turns.
            if !self.read_graph()? {
                break;
            }
            // The graph has changed. Threads that wait for the graph, such as a bag recorder's, are told only during a
            // turn. So give a turn to each context that takes part.
            for index in 0..self.members.len() {
                if self.members[index].last_turn.is_some() {
                    self.give_turn(index, u16::MAX, timer)?;
                }
            }
        }
        for Loss { node, name, count, cause } in self.losses.of_step(&self.context, &self.members) {
            if let Some(cause) = cause {
                return Err(StepError::Lost(node, count, name, cause));
            }
            self.warn(format!("{node} misses messages of {name}, because its queue overflows; give it a larger depth"));
        }
        if self.audited.is_none_or(|audited| audited.elapsed() >= AUDIT_PERIOD) {
            self.audit()?;
        }
        Ok(())
    }

    /// As [`settle`](Self::settle), and checks that all nodes have lived up to here.
    ///
    /// # Errors
    /// As [`settle`](Self::settle).
    pub fn finish(&mut self, is_stopped: &dyn Fn() -> bool) -> Result<()> {
        self.settle(is_stopped)?;
        self.audit()?;
        if self.members.iter().all(|member| member.last_turn.is_none()) {
            self.warn(
                "no node has taken part in the steps; start the nodes first, or name them with --wait-for".into(),
            );
        }
        Ok(())
    }

    /// The nodes that take part, by process, in the order of their turns.
    pub fn participants(&self) -> Vec<String> {
        self.members.iter().filter(|member| member.last_turn.is_some()).map(Member::name).collect()
    }

    /// What the user should know because results may differ between runs. Each warning is returned once.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    fn warn(&mut self, text: String) {
        if self.warned.insert(text.clone()) {
            self.warnings.push(text);
        }
    }

    /// Updates the list of the other contexts (`members`). Returns false if the graph has not changed.
    fn read_graph(&mut self) -> Result<bool> {
        let registry = self.context.registry();
        let generation = registry.graph_generation();
        if self.generation.replace(generation) == Some(generation) {
            return Ok(false);
        }
        let mut earlier = std::mem::take(&mut self.members);
        self.members = Member::all(registry, &mut earlier, &self.options.leave_out);
        let gone = earlier.iter().find(|member| member.last_turn.is_some());
        gone.map_or(Ok(true), |member| Err(StepError::Gone(member.name())))
    }

    /// Gives a first turn to each context that has begun to wait for messages.
    fn admit_newcomers(&mut self, timer: &mut StepTimer<'_>) -> Result<()> {
        for index in 0..self.members.len() {
            if !self.members[index].is_newcomer(self.context.registry()) {
                continue;
            }
            let (name, order) = (self.members[index].name(), self.members[index].order());
            let Member { index: ctx, id, .. } = self.members[index];
            if !self.context.registry().capabilities_of(ctx, id).has(Capability::LockStep) {
                let is_alive = self.context.registry().context_alive(ctx, id);
                return Err(if is_alive { StepError::Older(name) } else { StepError::Gone(name) });
            }
            if self.audited.is_some() {
                self.warn(format!("{name} has joined after the first step; name it with --wait-for or --leave-out"));
            }
            if self.members.iter().any(|other| other.last_turn.is_some() && other.order() == order) {
                self.warn(format!("two processes have the node {name}, so their order may differ between runs"));
            }
            self.give_turn(index, u16::MAX, timer)?;
        }
        Ok(())
    }

    /// Gives one turn to each context that has unread messages. False: no context had any.
    fn sweep(&mut self, with_ignored: bool, timer: &mut StepTimer<'_>) -> Result<bool> {
        let registry = self.context.registry().clone();
        let (mut has_given, mut is_stuck) = (false, true);
        for index in 0..self.members.len() {
            let member = &self.members[index];
            let doorbells = member.last_turn.map_or(0, |_| member.doorbells_due(&registry, with_ignored));
            if doorbells != 0 {
                self.give_turn(index, doorbells, timer)?;
                has_given = true;
                is_stuck &= self.members[index].doorbells_due(&registry, false) != 0;
            }
        }
        if has_given && is_stuck {
            self.wait_for_unread();
        }
        Ok(has_given)
    }

    /// Sleeps for a moment, because contexts have finished their turns without taking all of their messages.
    fn wait_for_unread(&mut self) {
        let before = Instant::now();
        std::thread::sleep(RETRY);
        let (slept, mut warnings) = (before.elapsed().min(AUDIT_PERIOD), Vec::new());
        for member in &mut self.members {
            let is_idle = member.last_turn.is_some_and(|(_, end)| end == TurnEnd::Idle);
            let left = member.inputs.iter_mut().filter(|input| input.was_left_unread);
            for input in left.filter(|input| is_idle || input.is_bookkeeping()) {
                input.neglected += slept;
                if input.is_ignored() && !input.is_bookkeeping() {
                    let (node, name) = (&input.node, &input.name);
                    warnings
                        .push(format!("{node} does not take its messages of {name}, so the steps go on without that"));
                }
            }
        }
        warnings.into_iter().for_each(|warning| self.warn(warning));
    }

    /// Gives a context its next turn, wakes its threads that sleep on the futex words in the mask `doorbells`, and
    /// waits until the turn is finished.
    fn give_turn(&mut self, index: usize, doorbells: u16, timer: &mut StepTimer<'_>) -> Result<()> {
        self.check_outputs(index);
        let (registry, member) = (self.context.registry(), &mut self.members[index]);
        let turn = member.last_turn.map_or(self.first_turn, |(last, _)| last.next());
        let end = run_turn(registry, member, turn, doorbells, timer)?;
        member.last_turn = Some((turn, end));
        for output in &mut member.outputs {
            output.has_moved(registry);
        }
        for input in &mut member.inputs {
            input.was_left_unread = input.is_due(registry);
            input.neglected = if input.was_left_unread { input.neglected } else { Duration::ZERO };
        }
        Ok(())
    }

    /// Warns of the publishers of a context that have published to the run since the context's last turn.
    fn check_outputs(&mut self, index: usize) {
        for at in 0..self.members[index].outputs.len() {
            if !self.members[index].outputs[at].has_moved(self.context.registry()) || self.audited.is_none() {
                continue;
            }
            let output = &self.members[index].outputs[at];
            if self.members.iter().any(|member| member.last_turn.is_some() && member.subscribes_to(&output.name)) {
                self.warn(format!(
                    "{} publishes {} outside the steps, for example from a wall timer or a thread of its own; results \
                     that depend on it may differ between runs",
                    output.node, output.name
                ));
            }
        }
    }

    /// Warns of contexts that have published outside their turns. Fails if a context that takes part has died.
    fn audit(&mut self) -> Result<()> {
        (0..self.members.len()).for_each(|index| self.check_outputs(index));
        if self.audited.replace(Instant::now()).is_none() {
            let nodes: Vec<_> = self.members.iter().flat_map(|member| member.nodes.clone()).collect();
            for name in self.options.leave_out.clone() {
                if !nodes.iter().any(|node| matches(&name, node)) {
                    self.warn(format!("--leave-out {name} matches no node at the start of the run"));
                }
            }
        }
        let mut taking_part = self.members.iter().filter(|member| member.last_turn.is_some());
        let gone = taking_part.find(|member| !self.context.registry().context_alive(member.index, member.id));
        gone.map_or(Ok(()), |member| Err(StepError::Gone(member.name())))
    }
}

impl Drop for LockStep {
    fn drop(&mut self) {
        // The contexts also notice when the player's lock is free. So if the player dies before this call, they only
        // lose one `CHECK_PERIOD`.
        self.context.registry().end_lock_step(&self.lock);
    }
}

fn run_turn(
    registry: &Registry,
    member: &Member,
    turn: Turn,
    doorbells: u16,
    timer: &mut StepTimer<'_>,
) -> Result<TurnEnd> {
    let cell = registry.turn_cell(member.index).ok_or_else(|| StepError::Gone(member.name()))?;
    cell.give(turn);
    // If a blocked thread has left messages unread, wake all threads of the context: another one has to finish the
    // turn.
    registry.waker().wake_named(member.index, if member.blocked_input().is_some() { u16::MAX } else { doorbells });
    let slow_wait = SlowWait::begin();
    slow_wait.poll(|| cell.end_of(turn).is_some());
    loop {
        // Check the timeout after a quick turn, too. Otherwise two nodes that keep answering each other would never let
        // the step end.
        timer.check(|timeout| match member.blocked_input() {
            Some(input) => StepError::Unread(input.node.clone(), input.name.clone(), timeout),
            None => StepError::Hung(member.name(), timeout),
        })?;
        if let Some(end) = cell.end_of(turn) {
            adaptive_spin::end_wait(Some(slow_wait), true);
            return Ok(end);
        }
        // The player's own waits do not use this doorbell, so the end of a turn wakes only this thread.
        let parked = registry.park_at(DoorbellId::CALLBACKS);
        if cell.end_of(turn).is_none() {
            parked.sleep(Some(Deadline::after(CHECK_PERIOD)));
        }
        if cell.end_of(turn).is_none() && !registry.context_alive(member.index, member.id) {
            return Err(StepError::Gone(member.name()));
        }
    }
}
