//! The state that the schedule of a lock-step run keeps for each thread, and what the thread waits for. In such a run,
//! threads wait in their context's gate until the schedule chooses one of them.

use std::sync::{Arc, Weak};

use shoal_registry::SlotId;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::turn::Concern;
use shoal_shm::wait::Trigger;

use super::countdown::{Countdown, TimedWait};
use super::process::{Sleep, ThreadId};
use super::view::View;
use crate::domain::callbacks::interface::QueueDepth;

/// A chosen thread stays chosen for this many consecutive polls (waits with a zero timeout) that return no message.
/// `rcl` polls when a timer is due, and that timer must run in the same turn. But a loop around `spin_some` polls
/// forever, so there has to be a limit.
pub(super) const MAX_POLLS: u8 = 2;

/// What a thread waits for.
#[derive(Default)]
pub(crate) struct Awaited {
    /// Subscriptions, services and clients. Subscriptions come with their queue, which then keeps all messages.
    pub(crate) endpoints: Vec<(SlotId, Option<Weak<dyn QueueDepth>>)>,
    /// The user's guard conditions.
    pub(crate) triggers: Vec<Arc<Trigger>>,
    /// If the thread waits for the graph: the last value of the graph's change counter that the thread has seen.
    pub(crate) graph: Option<u64>,
    /// `None`: the wait has no timeout.
    pub(crate) timed: Option<TimedWait>,
    /// The timeout is zero, or has expired.
    pub(crate) is_poll: bool,
    /// This is the context's callback thread, whose callbacks pass the work on to other threads.
    pub(crate) calls_back: bool,
}

impl Awaited {
    pub(super) fn slots(&self) -> impl Iterator<Item = SlotId> + '_ {
        self.endpoints.iter().map(|(slot, _)| *slot)
    }

    pub(super) fn has(&self, slot: SlotId) -> bool {
        self.slots().any(|own| own == slot)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    /// The thread is in the gate.
    Waiting,
    /// The thread's wait ended before the thread was chosen, for example by a timeout. The thread can still be chosen
    /// for what it waited for.
    Away,
    /// The thread was chosen or has taken a message, and has not waited again.
    Busy,
}

pub(super) struct Thread {
    pub(super) id: ThreadId,
    pub(super) doorbell: Option<DoorbellId>,
    pub(super) activity: Activity,
    pub(super) interest: Awaited,
    /// The thread took its first message without having waited in the gate, as the threads of an events executor do.
    is_worker: bool,
    /// The thread has sent a request since its last wait, and may sleep until another thread has taken the response.
    pub(super) has_sent_request: bool,
    /// All waits of the thread in this run had a timeout of zero, as in a loop around `spin_some`.
    pub(super) only_polls: bool,
    /// See [`MAX_POLLS`].
    pub(super) polls: u8,
    pub(super) countdown: Countdown,
}

impl Thread {
    pub(super) fn new(id: ThreadId, is_worker: bool) -> Thread {
        Thread {
            id,
            doorbell: None,
            activity: Activity::Away,
            interest: Awaited::default(),
            is_worker,
            has_sent_request: false,
            only_polls: true,
            polls: 0,
            countdown: Countdown::default(),
        }
    }

    pub(super) fn become_busy(&mut self) {
        self.activity = Activity::Busy;
        self.interest = Awaited::default();
    }

    /// Whether a guard condition or a change of the graph gives the thread work.
    pub(super) fn has_signal(&self, view: &impl View) -> bool {
        let is_triggered = self.interest.triggers.iter().any(|trigger| trigger.is_set());
        let has_graph_change = self.interest.graph.is_some_and(|known| known != view.generation());
        self.polls < MAX_POLLS && (is_triggered || has_graph_change)
    }

    /// Whether a thread that sleeps like this outside the gate has nothing to do until another thread acts.
    pub(super) fn is_blocked_in(&self, sleep: Sleep) -> bool {
        match sleep {
            Sleep::ForThread | Sleep::Unknown => true,
            Sleep::ForThreadOrTimeout => self.is_worker || (self.has_sent_request && self.activity == Activity::Busy),
            Sleep::ForTime | Sleep::Other => false,
        }
    }

    /// The warning for the player if this thread sleeps like this while all other threads of its process sleep too.
    pub(super) fn concern_of(&self, sleep: Sleep) -> Option<Concern> {
        if self.activity != Activity::Busy {
            return None;
        }
        // A loop around `spin_some` sleeps between its iterations, which is harmless.
        let is_loop = self.only_polls && !self.is_worker;
        match sleep {
            Sleep::Unknown => Some(Concern::UnknownSleep),
            Sleep::ForTime | Sleep::ForThreadOrTimeout if !is_loop && !self.is_blocked_in(sleep) => {
                Some(Concern::SleepsInTurn)
            }
            _ => None,
        }
    }
}
