//! Back-pressure: how a lossless writer waits for its readers.
//!
//! The writer must not overwrite a sample before all its readers have read it. When the writer has no room left, it
//! sleeps until a reader acknowledges a sample.
//!
//! # The words
//! - `acked`, in the reader's memory: the last sequence number of this writer that the reader has read.
//! - `wanted`, in the writer's cell of the registry: 0, or the sequence number whose acknowledgement the blocked writer
//!   waits for.
//!
//! # Rules
//! 1. A writer without room stores `wanted`, parks at its doorbell (which executes a fence), reads `acked`, and sleeps.
//! 2. A reader stores `acked`, executes a fence, and reads `wanted`. If the reader has read up to `wanted`, it rings
//!    the writer's doorbell.
//!
//! So either the writer finds the acknowledgement before it sleeps, or the reader finds the wake-up request and rings.
//! If a writer is already parked when it runs out of room, the fence of parking comes too early. That writer executes
//! an extra fence between storing `wanted` and reading `acked`.
//!
//! All threads of a writer share `wanted`. A flush or a blocked publish may lower the number that a wait for a stream's
//! credit has stored, but never raises it. A flush and a blocked publish may overwrite each other's requests, so they
//! also check every 20 ms. No thread triggers the guard condition of a stream's credit: each wait checks for credit
//! itself.
//!
//! A writer may miss acknowledgements while a reader rebuilds its table. So after the reader has switched to the new
//! table, it executes a fence and reads `wanted` of all its writers.
//!
//! # When a process dies
//! A reader that dies does not ring. The blocked writer checks for dead readers from time to time. If the writer dies,
//! its `wanted` stays set, which costs its readers a needless wake-up call.
//!
//! A reader keeps its `acked` words in one table: `table.rs`.

#[cfg(test)]
mod models;
mod table;

pub use table::{AckTable, read_by};

use crate::crash_point;
use crate::sync::{AtomicU64, Ordering, fence};

/// The fences and memory orders of the protocol. A loom model overrides one of them with a weaker one, to show that it
/// is needed.
trait Strength {
    // ORDERING(credit.read): Release: the reads of the samples are over before the writer uses their memory again.
    // Pairs with `acked`.
    const READ: Ordering = Ordering::Release;

    // ORDERING(credit.ask): the reader acknowledges before it reads `wanted`. Pairs with `ask` and the fence of the
    // park, or `ask_when_parked`.
    #[inline]
    fn acknowledged() {
        fence(Ordering::SeqCst);
    }

    // ORDERING(credit.ask): the writer parks and stores `wanted` before it reads the acknowledgements. Pairs with
    // `acknowledge`.
    #[inline]
    fn asked() {
        fence(Ordering::SeqCst);
    }
}

struct Full;
impl Strength for Full {}

/// Called by the writer: asks to be woken when `sequence` is acknowledged. The writer then parks, and checks the
/// acknowledgements before it sleeps.
pub fn ask(wanted: &AtomicU64, sequence: u64) {
    // ORDERING(credit.ask): the fence of the park that follows comes after this store. Pairs with `acknowledge`.
    wanted.store(sequence, Ordering::Relaxed);
    crash_point!("credit.asked");
}

/// Like [`ask`], for a writer that may be parked already. The writer checks the acknowledgements after this call.
pub fn ask_when_parked(wanted: &AtomicU64, sequence: u64) {
    ask_when_parked_with::<Full>(wanted, sequence);
}

fn ask_when_parked_with<S: Strength>(wanted: &AtomicU64, sequence: u64) {
    ask(wanted, sequence);
    S::asked();
}

/// Called by the writer when it no longer waits for an acknowledgement.
pub fn stop_asking(wanted: &AtomicU64) {
    wanted.store(0, Ordering::Relaxed);
}

/// Called by the reader: records that it has read everything up to `sequence`. Returns true if the writer waits for
/// that sample. The caller must then ring the writer's doorbell, and needs no further fence for that.
#[must_use = "a blocked writer is to be rung"]
pub fn acknowledge(acked: &AtomicU64, sequence: u64, wanted: &AtomicU64) -> bool {
    acknowledge_with::<Full>(acked, sequence, wanted)
}

fn acknowledge_with<S: Strength>(acked: &AtomicU64, sequence: u64, wanted: &AtomicU64) -> bool {
    acked.store(sequence, S::READ);
    crash_point!("credit.acknowledged");
    is_awaited_with::<S>(sequence, wanted)
}

/// Whether the writer waits for `sequence`. This is the result of [`acknowledge`], for a caller that has stored the
/// acknowledgement itself.
#[must_use = "a blocked writer is to be rung"]
pub fn is_awaited(sequence: u64, wanted: &AtomicU64) -> bool {
    is_awaited_with::<Full>(sequence, wanted)
}

fn is_awaited_with<S: Strength>(sequence: u64, wanted: &AtomicU64) -> bool {
    S::acknowledged();
    let wanted = wanted.load(Ordering::Relaxed);
    wanted != 0 && sequence >= wanted
}

/// Loads a reader's `acked` word: the last sequence number that the reader has read.
pub fn acked(word: &AtomicU64) -> u64 {
    // ORDERING(credit.read): Acquire: the reader's reads are over before the writer uses the memory again.
    word.load(Ordering::Acquire)
}
