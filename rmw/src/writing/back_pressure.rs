//! Back-pressure: how a data writer waits for readers that are behind.
//!
//! The data writer requests a wake-up from the readers, parks, and checks their acknowledgements. It also checks
//! periodically for killed readers, which never acknowledge. A sample is *in flight* until it is acknowledged.
//!
//! A service polls instead. It rarely has to wait, and has a separate sequence of responses for each client.

use std::time::{Duration, Instant};

use shoal_registry::{HotCell, Kind};
use shoal_shm::credit;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::AtomicU64;
use shoal_shm::work_cell::Table;

use crate::domain::context::Context;
use crate::values::error::{Error, Result};
use crate::writing::readers::{Readers, WriterInfo};

/// How long a publish waits for room before it fails (the default of `max_blocking_time` in DDS).
const MAX_BLOCKING: Duration = Duration::from_millis(100);

/// How many bytes a publisher keeps at most for lagging reliable KEEP_ALL readers.
const BYTES_IN_FLIGHT: u64 = 256 << 20;

/// How often a blocked data writer checks for readers that were killed.
pub(crate) const BLOCKED_SWEEP_PERIOD: Duration = Duration::from_millis(20);

/// How often a blocked service checks for room.
const POLL_PERIOD: Duration = Duration::from_millis(1);

/// What a publish needs to wait until one more sample may be in flight.
pub(crate) struct BackPressure<'a> {
    pub(crate) context: &'a Context,
    pub(crate) info: &'a WriterInfo,
    /// The word in which the data writer requests a wake-up.
    pub(crate) request: &'a AtomicU64,
    /// False for a bridge's proxy client, whose thread also serves other calls.
    pub(crate) may_wait: bool,
    /// The number of the newest sample in the ring.
    pub(crate) head: u64,
    /// If threads wait until a flow-controlled stream has credit: the sample whose acknowledgement has to wake them.
    pub(crate) wake_at: Option<u64>,
    /// In a work queue, all items up to this one are acknowledged.
    pub(crate) acknowledged: u64,
}

/// How many samples of this size may be in flight, up to `most`. The limit is lower for large samples.
pub(crate) fn in_flight(most: u32, size: usize) -> u32 {
    (BYTES_IN_FLIGHT / (size as u64).max(1)).clamp(1, most.into()) as u32
}

/// Requests a wake-up when the readers have read up to `sequence`. All requests share the word `request`, so an earlier
/// sample that threads waiting for stream credit have requested (`wake_at`) takes precedence.
pub(crate) fn request_wake_up(wake_at: Option<u64>, request: &AtomicU64, sequence: u64) {
    credit::ask(request, wake_at.map_or(sequence, |wake_at| wake_at.min(sequence)));
}

/// Undoes [`request_wake_up`].
pub(crate) fn cancel_wake_up(wake_at: Option<u64>, request: &AtomicU64) {
    match wake_at {
        None => credit::stop_asking(request),
        // Restore the request of the threads that wait for credit. The request was never above `wake_at`, so a reader
        // that has reached that sample meanwhile has already sent the wake-up.
        Some(wake_at) => credit::ask(request, wake_at),
    }
}

/// Polls until a reliable KEEP_ALL service `has_room` for one more response, and returns whether
/// it has. A bridge's proxy does not wait, because its thread also serves other calls.
pub(crate) fn poll_for_room(context: &Context, own: &HotCell, mut has_room: impl FnMut() -> bool) -> bool {
    if has_room() {
        return true;
    }
    let end = Instant::now() + MAX_BLOCKING;
    while !own.qos().is_remote() && Instant::now() < end {
        // The loop checks again, whatever has ended the sleep.
        let _ = context.registry().park().sleep(Some(Deadline::after(POLL_PERIOD)));
        context.registry().sweep();
        if has_room() {
            return true;
        }
    }
    false
}

impl BackPressure<'_> {
    /// Waits until fewer than `window` samples are in flight. The table of a work `queue` says which of its items are
    /// acknowledged. For other samples, the tables of the reliable KEEP_ALL readers say that.
    ///
    /// # Errors
    /// [`Error::Timeout`]: the readers made no room in time. [`Error::ShutDown`]: the context was shut down meanwhile.
    pub(crate) fn wait(&self, readers: &mut Readers, window: u64, queue: Option<&Table>) -> Result<()> {
        // There is room once all samples up to `enough` are acknowledged.
        let enough = (self.head + 1).saturating_sub(window);
        let has_room = |readers: &mut Readers| match queue {
            Some(queue) => queue.done_up_to(self.acknowledged, enough) >= enough,
            None => readers.min_acknowledged(self.context, self.info, enough) >= enough,
        };
        if has_room(readers) {
            return Ok(());
        }
        let end = Instant::now() + MAX_BLOCKING;
        // A wake-up for each sample would cost too much, so the publisher sleeps until half of the window is free. But
        // consumers acknowledge the items of a queue in any order, and only item `enough` makes room for the next one.
        // A client's caller waits for this one request.
        let needs_one = queue.is_some() || self.info.readers == Kind::Service;
        let wanted = if needs_one { enough } else { self.head + 1 - window.div_ceil(2).min(self.head) };
        request_wake_up(self.wake_at, self.request, wanted.max(1));
        let outcome = loop {
            let parked = self.context.registry().park();
            if has_room(readers) {
                break Ok(());
            }
            if self.context.is_shut_down() {
                break Err(Error::ShutDown);
            }
            if !self.may_wait || Instant::now() >= end {
                break Err(timeout(self.info.readers, window, enough, queue));
            }
            // The loop checks again, whatever has ended the sleep.
            let _ = parked.sleep(Some(Deadline::after(BLOCKED_SWEEP_PERIOD)));
            drop(parked);
            self.remove_dead_readers(readers);
        };
        cancel_wake_up(self.wake_at, self.request);
        outcome
    }

    /// Some readers limit their unread samples, and want the publisher to wait at that limit. Waits until they all have
    /// room for one more sample. After [`MAX_BLOCKING`] the publisher stops waiting for the readers that are still
    /// behind.
    #[cold]
    #[inline(never)]
    pub(crate) fn wait_for_bounded(&self, readers: &mut Readers) {
        let held_back = |readers: &mut Readers| readers.awaited_sequence(self.context, self.info, self.head);
        if !readers.any_waited_for() || held_back(readers).is_none() {
            return;
        }
        let end = Instant::now() + MAX_BLOCKING;
        while let Some(wanted) = held_back(readers) {
            if Instant::now() >= end {
                readers.give_up(self.context, self.info, self.head);
                break;
            }
            request_wake_up(self.wake_at, self.request, wanted);
            let parked = self.context.registry().park();
            // This check comes after the request and the park, so a reader that acknowledges later wakes the thread.
            if held_back(readers).is_some() {
                let _ = parked.sleep(Some(Deadline::after(BLOCKED_SWEEP_PERIOD)));
            }
            drop(parked);
            self.remove_dead_readers(readers);
        }
        cancel_wake_up(self.wake_at, self.request);
    }

    fn remove_dead_readers(&self, readers: &mut Readers) {
        self.context.registry().sweep();
        readers.refresh_if_changed(self.context.registry(), self.info);
    }
}

fn timeout(readers: Kind, window: u64, enough: u64, queue: Option<&Table>) -> Error {
    let waited = MAX_BLOCKING.as_millis();
    match queue.map(|queue| queue.check(enough)) {
        Some(Err(damaged)) => damaged.into(),
        Some(Ok(())) => Error::Timeout(format!(
            "{window} items are in flight and item {enough} was not acknowledged for {waited} ms; publish again, \
             or less"
        )),
        None if readers == Kind::Service => Error::Timeout(format!(
            "a reliable KEEP_ALL service has not taken the last {window} requests; wait for responses before sending more"
        )),
        None => Error::Timeout(format!(
            "{window} samples are in flight and a reliable KEEP_ALL subscription has not read on for {waited} ms; \
             publish again, publish less, or use KEEP_LAST"
        )),
    }
}
