//! Warnings that the result of a lock-step run may be wrong, or may differ from that of the next run.
//!
//! The player does not notice a wall timer that each message resets. Nor does it notice a sleep in a loop around
//! `spin_some`, or a sleep in a process with only one waiting thread.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use shoal_registry::{Kind, Registry};
use shoal_shm::turn::Concern;

use super::members::{CLOCK, Member, Output, has_published};

/// The advice for everything that a middleware cannot control.
const USE_SIM: &str = "`shoal sim` controls that, and lock-step does not";

/// The warning for each problem that a context reports about itself. The text follows the name of the node.
const CONCERNS: [(Concern, &str); 4] = [
    (
        Concern::SleepsInTurn,
        "sleeps on the wall clock in a callback, as a tf2 lookup with a timeout does. No message arrives during a \
         callback, so a wait for one fails",
    ),
    (
        Concern::WallTimer,
        "has a wall timer, or spins until a deadline of the wall clock. That does not follow the time of the bag, so \
         results may be missing or differ between runs",
    ),
    (
        Concern::OwnThread,
        "has a thread of its own, for which the steps do not wait. Its work may be cut off at the end, and may differ \
         between runs",
    ),
    (
        Concern::UnknownSleep,
        "may not read /proc/self/task/*/syscall, because it has file capabilities or has changed its user. So a callback \
         that sleeps counts as done, and callbacks may end in any order",
    ),
];

#[derive(Default)]
pub(super) struct Warnings {
    /// The warnings that the caller has not taken yet.
    new: Vec<String>,
    /// All warnings so far. Each is given once.
    given: BTreeSet<String>,
    /// A node has published to the run outside the steps, as a node with a heartbeat does.
    has_output_outside_steps: bool,
    /// Warnings about long [rounds](Round), given only if `has_output_outside_steps`. Without heartbeats, slow
    /// callbacks are common and harmless, and a busy computer must not fail a test that allows no warnings.
    long_rounds: BTreeSet<String>,
}

impl Warnings {
    pub(super) fn add(&mut self, text: String) {
        if self.given.insert(text.clone()) {
            self.new.push(text);
        }
    }

    pub(super) fn take(&mut self) -> Vec<String> {
        if self.has_output_outside_steps {
            for text in std::mem::take(&mut self.long_rounds) {
                self.add(text);
            }
        }
        std::mem::take(&mut self.new)
    }

    /// Warns of a publisher that has published to the run outside the turns of its context.
    pub(super) fn add_output_outside_steps(&mut self, output: &Output) {
        self.has_output_outside_steps = true;
        self.add(format!(
            "{} publishes {} outside the steps, for example from a wall timer or a thread of its own; results that \
             depend on it may differ between runs; {USE_SIM}",
            output.node, output.name
        ));
    }

    /// Ends a round, and warns if it was so long that nodes may have missed heartbeats.
    pub(super) fn check_round(&mut self, round: &mut Round, members: &[Member]) {
        let Some((slowest, seconds)) = round.end() else { return };
        let Some(member) = members.iter().find(|member| member.id == slowest) else { return };
        self.long_rounds.insert(format!(
            "{} has kept the other nodes waiting in a step of more than {seconds} s. They got no heartbeats meanwhile, \
             so a timeout on the wall clock may have expired, and results may be missing. Switch such timeouts off, in \
             Nav2 with bond_timeout:=0.0, or run the nodes under `shoal sim`",
            member.name()
        ));
    }

    /// Warns of the nodes whose clocks, timers and threads the run does not control.
    pub(super) fn check_nodes(&mut self, registry: &Registry, members: &[Member]) {
        let has_clock = registry.graph().entries_of(&[Kind::Publisher]).any(|publisher| publisher.name == CLOCK);
        for member in members.iter().filter(|member| member.takes_part() && member.is_application()) {
            if has_clock {
                self.check_sim_time(member);
            } else if let Some(input) = member.inputs.iter().find(|input| input.name == CLOCK) {
                self.add(format!(
                    "{} uses simulated time, but /clock is not played, so its timers never fire; add --clock",
                    input.node
                ));
            }
            let concerns = member.concerns(registry).unwrap_or_default();
            for (_, text) in CONCERNS.iter().filter(|(concern, _)| concerns.has(*concern)) {
                self.add(format!("{} {text}; {USE_SIM}", member.name()));
            }
        }
    }

    /// Warns of nodes on the wall clock. A helper node without publishers is exempt if its process has `/clock`.
    fn check_sim_time(&mut self, member: &Member) {
        let clocked: Vec<_> =
            member.inputs.iter().filter(|input| input.name == CLOCK).map(|input| &input.node).collect();
        let mut nodes = BTreeSet::new();
        if clocked.is_empty() {
            nodes.insert(member.name());
        } else {
            let outputs = member.outputs.iter().filter(|output| !output.is_builtin());
            nodes.extend(outputs.filter(|output| !clocked.contains(&&output.node)).map(|output| output.node.clone()));
        }
        for node in nodes {
            self.add(format!(
                "{node} does not subscribe to /clock, so its timers and stamps follow the wall clock and not the bag; \
                 start it with use_sim_time:=true, or under `shoal sim`"
            ));
        }
    }

    /// Warns of the subscriptions that a node has begun to wait for during the last step, although their topics had
    /// messages before.
    pub(super) fn check_new_inputs(&mut self, registry: &Registry, member: &mut Member) {
        let is_new = !std::mem::replace(&mut member.has_finished_a_step, true);
        for input in member.inputs.iter_mut().filter(|input| !input.was_awaited) {
            input.was_awaited = input.is_awaited(registry);
            if input.was_awaited && !is_new && input.is_topic() && has_published(registry, &input.name) {
                self.add(format!(
                    "{} has begun to take {} only after its first messages. If the node was still starting, name it \
                     with --wait-for; if a thread of its own subscribes, run it under `shoal sim`",
                    input.node, input.name
                ));
            }
        }
    }

    /// At the end of the run, warns of the nodes and subscriptions that have never waited for their messages.
    pub(super) fn check_absent(&mut self, registry: &Registry, members: &[Member]) {
        for member in members.iter().filter(|member| !member.is_left_out) {
            if !member.takes_part() && !member.inputs.is_empty() {
                let name = member.name();
                self.add(format!("{name} has not spun during the run; name it with --wait-for or --leave-out"));
                continue;
            }
            let mut topics = BTreeMap::<&str, Vec<&str>>::new();
            for input in member.inputs.iter().filter(|input| input.is_topic() && input.is_untouched(registry)) {
                topics.entry(&input.node).or_default().push(&input.name);
            }
            for (node, names) in topics {
                self.add(format!(
                    "{node} has taken no message of {}. If the node was still starting, name it with --wait-for",
                    names.join(", ")
                ));
            }
        }
    }
}

/// The turns since the end of the last round. In one round the player gives a turn to each context that has unread
/// messages. So a heartbeat that a wall timer sends may stay unread for as long as a round takes.
#[derive(Default)]
pub(super) struct Round {
    total: Duration,
    longest: Duration,
    /// The ID of the context that had the longest turn.
    slowest: u64,
}

impl Round {
    pub(super) fn add_turn(&mut self, context: u64, duration: Duration) {
        self.total += duration;
        if duration > self.longest {
            self.longest = duration;
            self.slowest = context;
        }
    }

    /// Ends the round. If it took a second or more, returns the context with the longest turn, and the round's seconds.
    /// These are rounded down to a power of two, so that a node that is always slow causes few different warnings.
    fn end(&mut self) -> Option<(u64, u64)> {
        let Round { total, slowest, .. } = std::mem::take(self);
        Some((slowest, 1 << total.as_secs().checked_ilog2()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_turns_of_a_round_add_up_and_the_longest_one_is_blamed() {
        let mut round = Round::default();
        let mut end_after = |milliseconds: &[u64]| {
            for (context, time) in (0..).zip(milliseconds) {
                round.add_turn(context, Duration::from_millis(*time));
            }
            round.end()
        };
        assert_eq!(end_after(&[6000, 1]), Some((0, 4)));
        assert_eq!(end_after(&[400, 500]), None);
        assert_eq!(end_after(&[400, 500, 300]), Some((1, 1)));
        assert_eq!(end_after(&[]), None);
    }
}
