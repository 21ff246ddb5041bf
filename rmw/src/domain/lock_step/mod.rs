//! Lock-step runs: a player (the process that publishes recorded messages) lets one thread of the domain work at a
//! time, in an order that depends only on names.
//!
//! The order has two levels.
//! 1. The player (in `tools/client`) gives turns to contexts that have unread messages, in the order of their
//!    node names. A step is over when no context has any. [`shoal_shm::turn`] has this protocol.
//! 2. Within its turn, a context ([`gate`]) releases one waiting thread at a time, with one message source. It finishes
//!    the turn when no thread works and no waiting thread has anything to do.
//!
//! # Why a run is repeatable
//! Assume that nodes act only when a wait or a callback hands them something. Then at most one thread runs at any
//! moment, and nothing changes while the player or a gate chooses the next thread. Each choice depends on the unread
//! marks, the guard conditions and the names. By induction these are the same in every run, and so is the choice. A
//! wait reports one message source only, because the order in which an executor handles several sources may depend on
//! addresses.
//!
//! # Why nothing is lost
//! The player publishes only between steps. Within a step, several messages may be sent to one subscription before its
//! turn. So each subscription that a thread waits for keeps all messages until the run ends, and
//! publishers drop none of them while shared memory has room. If a step does not fit, the run fails.
//!
//! # Why no node stays blocked
//! A thread never sleeps in the gate for longer than [`CHECK_PERIOD`](shoal_shm::turn::CHECK_PERIOD). After that it
//! checks whether the player is alive. No lock is shared between processes.
//!
//! # Why no wrong result is silent
//! Real nodes break the assumption above: they have threads of their own, wall timers and sleeps. A run cannot control
//! those, and does not try to. Each context reports what it notices as *concerns*, and the player adds what it sees in
//! the registry. None of this changes the order of a run; it only becomes a warning that names the node.
//!
//! Start with `gate`, where threads wait, and then read `schedule`, which chooses the next thread.

pub(crate) mod countdown;
pub(crate) mod gate;
mod process;
mod schedule;
pub(crate) mod thread;
mod view;
