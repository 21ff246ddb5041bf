//! The notifier: calls the callbacks of a context.
//!
//! Who makes the call. A thread that sends something to an endpoint of its own context calls that endpoint's callback
//! itself, before its own call into this crate returns
//! ([`CallbackGuard`](crate::domain::callbacks::on_send::CallbackGuard)): so no other thread is woken. A thread of the
//! context makes all other calls: for what other contexts send, for peers that come and go, and for what becomes due
//! with time. That thread starts when the first callback is set, and sleeps on its own doorbell.
//!
//! Counting. Each thing that is counted ([`Countable`](crate::domain::callbacks::interface::Countable)) has a total
//! that only grows. The notifier remembers how much of the total was reported, to whatever callback, and reports the
//! difference. The total is computed from the heads of rings instead of from pending marks, because each thread that
//! polls (in a take, in a wait or for a callback) uses up marks. So each poll takes the marks and counts the heads of
//! their data writers under the reader's own lock. A data writer that left stays in the registry while a reader has
//! unread samples of it, so its last samples are counted before it can be forgotten. Items of a work queue are counted
//! by their entries in the queue's table, because they pass from one consumer to the next without marks: an item counts
//! each time that it is free to take after another claim.
//!
//! Order. The thread counts the entries in a round, and then makes the calls in the order of sending (`call_queue.rs`).
//!
//! Idle entities. A round checks only some *groups* of endpoints (`entries.rs`): those whose bit a sender has set in the
//! context's [ready mask](shoal_shm::unread::ReadyMask), those that a thread of this context has asked for, and those
//! with an entry that [needs polling](crate::domain::callbacks::interface::ThreadCount::needs_polling). After a change
//! of the graph it checks all groups. Within a group, the thread does not count a reader that has no marks and whose
//! total was reported, nor an event for incompatible peers while the peers are unchanged. It finds that out without
//! their locks.
//!
//! Why no arrival is missed. The notifier's thread arms its doorbell, executes a fence, checks for arrivals, and sleeps
//! on the armed value, as a wait does (`wait.rs`). A writer sets its mark, executes a fence, and rings the doorbells
//! that are registered at the reader. These include the thread's doorbell as long as a callback needs it. Before the
//! writer rings that doorbell, it sets the reader's bit in the ready mask, and executes a second fence. If the
//! writer's fence comes first, the thread finds the mark, or finds that another thread took the mark. That other thread
//! held the reader's lock, and counted the arrival before it cleared the mark or released the lock. If the thread's
//! fence comes first, the writer finds the thread parked and rings. So a thread that takes messages need not inform the
//! notifier. A sender that makes the call itself does not ring. It counts after setting its mark, so it finds what it
//! sent, or finds that this was already reported. If the sender cannot count at that moment, it rings after all.
//!
//! Setting a callback. The setting thread registers the doorbell at the reader, parks on it, and checks the entity, as
//! the notifier's thread does before it sleeps. So by the argument above it finds a writer's arrival, or that writer
//! rings. It wakes the thread only for a call that is still due, or if the thread needs a timeout. That matters beyond
//! the cost: executors set callbacks while they hold parts of entities that another thread may be destroying, and a
//! wake-up there often gives the CPU to that other thread.
//!
//! Rules.
//! 1. The notifier holds no lock during a call. `busy` says what is being called: the callback's key, the serial number
//!    of its `set`, and the thread.
//! 2. Calls come one at a time. Setting, clearing and forgetting a callback take effect at once. They then wait until
//!    no call of an older callback runs, unless they come from inside a call, which could be that very call. So
//!    callbacks that clear or replace each other never wait for each other.
//! 3. A callback that is set where there was none first gets the backlog: what can still be taken and was not reported.
//!    A callback that replaces another continues where the old one stopped. The thread that sets the callback makes the
//!    call for the backlog before setting returns, so that an executor that then asks for work finds it. If another
//!    call is running, the context's thread makes it instead, because that call may need what the caller holds.
//! 4. A sender makes calls for what it has sent, and for nothing else: its user may hold locks that other callbacks
//!    need. It never waits for a call. While a call runs, even one further up its own stack, the context's thread makes
//!    the next. So a callback that sends to itself, or a cycle of callbacks that send to each other, continues in that
//!    thread, and no stack grows.
//! 5. The thread keeps the registry alive only while it counts and sleeps, never during a call. Dropping the context
//!    waits for a thread that counts or sleeps, which is short. It does not wait for a thread that is in a call, which
//!    may need what the dropping thread holds (an interpreter's lock). The thread exits when the call returns.
//! 6. A wait does not report an event before the event's callback was called
//!    ([`CallbackHandle::has_pending_call`](crate::domain::callbacks::handle::CallbackHandle::has_pending_call)). So a
//!    thread that the event wakes sees the effects of the callback. Messages are exempt: with a fast publisher, the
//!    wait would never report them.
//! 7. A forked child has no such thread, and its copy of the notifier's lock may be locked forever. So a child touches
//!    nothing here, even if a callback has forked and returns in the child.

mod call_queue;
mod callbacks;
mod entries;
mod lock_step;
mod notifier;
mod state;
mod thread;
