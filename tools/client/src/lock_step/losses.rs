//! Finds the messages that the nodes of a lock-step run have not received.
//!
//! An *input* (a subscription, service or client) counts what it has missed when it takes. A step ends only when all
//! inputs have taken their messages, so the player compares the counts at the end of each step.

use std::collections::HashMap;

use shoal_registry::{Kind, Registry, SlotId};
use shoal_rmw::Context;

use super::members::{Input, Member};
use crate::counts::dropped_by;

/// Messages of one step that did not reach a node.
pub(super) struct Loss {
    pub(super) node: String,
    /// The topic or service.
    pub(super) name: String,
    pub(super) count: u64,
    /// Why the messages are lost. `None`: the QoS of the input allows that newer messages have replaced them.
    pub(super) cause: Option<&'static str>,
}

/// What an input has not received since it was created.
#[derive(Clone, Copy, Default)]
struct Counts {
    /// All messages that were not received, for any reason. This count wraps around.
    missed: u32,
    /// The messages that were not received although the input's QoS would have kept them.
    lost: u64,
    /// An executor has waited for the input. In a lock-step run, that makes the input keep all messages.
    keeps_all: bool,
}

/// The counts of each context that takes part, at the end of the last step.
#[derive(Default)]
pub(super) struct Losses(HashMap<u64, HashMap<SlotId, Counts>>);

impl Losses {
    /// The losses since the last call. A context's first step is skipped, as it includes losses from before the run.
    pub(super) fn of_step(&mut self, context: &Context, members: &[Member]) -> Vec<Loss> {
        let mut losses = Vec::new();
        for member in members.iter().filter(|member| member.last_turn.is_some()) {
            let is_new = !self.0.contains_key(&member.id);
            let known = self.0.entry(member.id).or_default();
            for input in &member.inputs {
                let Some(now) = counts(context.registry(), input) else { continue };
                let before = known.insert(input.slot, now).unwrap_or_default();
                if !is_new {
                    losses.extend(loss(context, input, before, now));
                }
            }
        }
        losses
    }
}

/// `None`: the input is gone.
fn counts(registry: &Registry, input: &Input) -> Option<Counts> {
    let hot = registry.graph().hot(input.slot.index)?;
    let state = registry.graph().reader(input.slot.index)?;
    // What a service misses is lost, and so is counted once already.
    let missed = if input.kind == Kind::Subscription { state.take_counts().missed } else { 0 };
    let lost = state.losses().total();
    registry.graph().slot_state(input.slot).map(|_| Counts { missed, lost, keeps_all: hot.doorbells() != 0 })
}

fn loss(context: &Context, input: &Input, before: Counts, now: Counts) -> Option<Loss> {
    let lost = now.lost.saturating_sub(before.lost);
    let count = lost.max(now.missed.wrapping_sub(before.missed).into());
    if count == 0 || input.is_builtin() {
        return None;
    }
    let mut writers = context.registry().graph().entries_of(&[Kind::Publisher, Kind::Client]);
    let cause = if writers.any(|writer| writer.name == input.name && dropped_by(context, &writer) > 0) {
        Some("shared memory is short, so their sender had to drop them")
    } else if lost > 0 && before.keeps_all {
        Some("shared memory is short, or one step has sent more than a queue can hold")
    } else {
        None
    };
    Some(Loss { node: input.node.clone(), name: input.name.clone(), count, cause })
}
