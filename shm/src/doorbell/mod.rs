//! Doorbells: how one process wakes the waiting threads of another, without a system call when nobody waits.
//!
//! A doorbell is a 32-bit word in shared memory. The threads of its owner sleep on it ([`crate::futex`]), and every
//! process of the domain may ring it. A context has a row of them ([`Doorbells`]), so that a sample wakes only the
//! threads that wait for it.
//!
//! # The word
//! - Bit 0, PARKED: a thread sleeps here, or is about to.
//! - Bit 1, RUNG: a process is ringing at this moment.
//! - The other 30 bits count the rings.
//!
//! # Rules
//! 1. A thread that wants to sleep *arms* the doorbell: it sets PARKED and clears RUNG. Then it executes a fence and
//!    checks for work (pending marks, guard conditions, the interrupt flag). If there is none, it sleeps, but only
//!    while the word is still what it was when armed.
//! 2. A process that has work for the sleepers rings: it stores the work, executes a fence and reads the word. If
//!    PARKED is clear, nobody sleeps, and no system call is needed. If PARKED is set, it announces (counts the ring and
//!    sets RUNG), wakes all sleepers, and then *settles*: it clears PARKED and RUNG, if the word is still what it
//!    announced. Another process that rings before the doorbell is settled also announces and wakes. A process that
//!    rings afterwards has nothing to do.
//! 3. Only threads of the owning process set PARKED. A thread that was woken and wants to sleep again must arm again. A
//!    thread that stops waiting clears PARKED only if no other thread of its process is parked here. [`Parking`] counts
//!    them. Without that count the other threads would miss the next ring.
//!
//! # Why no wake-up is lost
//! The fences of rules 1 and 2 are totally ordered. If the ringer's fence comes first, the waiter finds the work. If
//! the waiter's fence comes first, the ringer finds PARKED and changes the word. Then either the waiter does not fall
//! asleep, because the word no longer has the armed value, or it is asleep already and the futex wake reaches it.
//!
//! Settling cannot hide a thread that armed after the announcement: arming cleared RUNG, so the word differs from the
//! announced one, and no later announcement has the same count.
//!
//! Arming changes the word at most once after each ring. So threads that arm at the same time find the same value, and
//! do not keep each other from sleeping.
//!
//! # When a process dies
//! - A ringer that dies before its wake leaves PARKED set, so the next ringer wakes the sleepers. Until then the dead
//!   ringer's work may stay unseen. That is allowed, because its call had not returned.
//! - A ringer that dies after its wake, or a waiter that dies, leaves PARKED set too. That costs later ringers one
//!   needless system call each.
//!
//! # The limit of the count
//! A thread could miss a ring only if it stalled between its check for work and its sleep for exactly 2^30 rings. Each
//! of those rings needs another thread of its process to arm the doorbell first.
//!
//! # Example
//! ```
//! use shoal_shm::doorbell::{Doorbell, Parking};
//! use shoal_shm::futex::Deadline;
//! use std::sync::atomic::{AtomicU32, Ordering};
//! use std::time::Duration;
//!
//! // In the product both words are in shared memory.
//! let (word, work) = (AtomicU32::new(0), AtomicU32::new(0));
//! let doorbell = Doorbell(&word);
//! assert!(!doorbell.wake(), "nobody waits, so there was no system call");
//!
//! std::thread::scope(|scope| {
//!     scope.spawn(|| {
//!         let parking = Parking::new();
//!         let mut parked = parking.park(doorbell);
//!         // First check for work, then sleep. After a sleep: arm again, then check again.
//!         while work.load(Ordering::Relaxed) == 0 {
//!             parked.sleep(Some(Deadline::after(Duration::from_secs(10))));
//!             parked.rearm();
//!         }
//!     });
//!     // First make the work visible, then ring.
//!     work.store(1, Ordering::Relaxed);
//!     doorbell.wake();
//! });
//! assert!(!doorbell.is_parked());
//! ```
//!
//! Start at `word`, which implements these rules for one doorbell.

#[cfg(test)]
mod models;
mod parking;
mod set;
#[cfg(test)]
mod tests;
mod word;

pub use parking::{Parked, Parking};
pub use set::{DOORBELLS, DoorbellId, Doorbells};
pub use word::{Doorbell, PARKED};
