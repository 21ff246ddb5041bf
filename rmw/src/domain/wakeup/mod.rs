//! How a waiting thread learns of new samples (`unread_marks`), and whether it polls before it sleeps (start with
//! `adaptive_spin`). The wait itself is in the layer `waiting`.
//!
//! # When a wait locks a reader
//! A data reader whose unread mask is empty has nothing to take (`drain.cover`), so a wait does not lock that reader.
//! The wait does lock a consumer of a work queue, because items pass between consumers without a mark. It also locks a
//! reader that asks for stream events, or that lacks memory for its table of acknowledgements or a file descriptor for
//! a journal. After a context has gone, the wait locks each reader once.
//!
//! # Periodic wake-ups
//! A killed process wakes nobody. So some waits wake up by themselves:
//! - Every 500 ms: a wait for the graph, matches, others' liveliness, a stream's credit or end, or unacknowledged work
//!   items. The same holds for a subscription that lacks memory or a file descriptor.
//! - Every 20 ms: a blocked publisher or a flush.
//! - When the nearest one expires: a wait for deadlines, leases or claimed items.
//! - After a second without a message: a wait in a process that keeps an array for read-ahead, to free the array.
//!
//! Other waits do not, except in a lock-step run and in two rare cases that poll every 5 ms.

pub(crate) mod adaptive_spin;
mod poll_budget;
pub(crate) mod unread_marks;
