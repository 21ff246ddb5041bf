//! How far a data writer's readers have read, and waiting until they have taken what was sent.
//!
//! Most readers send no acknowledgements until a data writer requests them. The data writer sets a bit in its hot cell,
//! and increments the topic's generation so that the readers scan again. From then on each reader keeps a table of
//! acknowledgements, as reliable KEEP_ALL readers always do. A *drained* reader needs no table: its unread bits for
//! this data writer are clear, so it has read everything.

use std::time::{Duration, Instant};

use shoal_registry::{Gid, Kind, gid};
use shoal_shm::credit::read_by;
use shoal_shm::futex::Deadline;
use shoal_shm::ring;
use shoal_shm::wait::{Outcome, interruption};

use super::{DataWriter, WriterState};
use crate::domain::memory::peer_mappings::PeerViews;
use crate::domain::wakeup::unread_marks::is_drained;
use crate::values::error::Result;
use crate::writing::back_pressure::{BLOCKED_SWEEP_PERIOD, cancel_wake_up, request_wake_up};
use crate::writing::readers::MatchedReader;

/// How far a matched subscription is behind its publisher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReaderLag {
    /// The GID of the subscription.
    pub gid: Gid,
    /// Whether the subscription's QoS profile is reliable.
    pub reliable: bool,
    /// How many samples the subscription has not taken. Samples that KEEP_LAST will skip count until the subscription's
    /// next take. `None`: the subscription has not polled since it was asked for acknowledgements.
    pub messages: Option<u64>,
    /// The size of those samples, as far as the publisher still keeps them.
    pub bytes: u64,
}

impl DataWriter {
    /// How far each matched reader is behind. The first call asks the readers for acknowledgements.
    pub(crate) fn lag(&self) -> Result<Vec<ReaderLag>> {
        self.request_progress()?;
        self.context.check()?;
        let state = &mut *self.state.lock();
        let head = state.writer.head();
        self.lags(state, head)
    }

    /// The reliable readers that have not consumed everything, each with the last sample that it has consumed. The
    /// first call asks the readers for acknowledgements.
    pub(crate) fn behind(&self) -> Result<Vec<(Gid, u64)>> {
        self.request_progress()?;
        self.context.check()?;
        let (registry, info, state) = (self.context.registry(), &self.info, &mut *self.state.lock());
        let head = state.writer.head();
        state.readers.refresh_if_changed(registry, info);
        let readers = state.readers.list_mut().iter_mut().filter(|reader| reader.joined && reader.reliable);
        let behind = readers.filter_map(|reader| {
            // Check a reliable KEEP_ALL reader even if it has taken everything: its user may not have reported the
            // samples as consumed.
            let cell = registry.graph().hot(reader.slot.index)?;
            if !reader.lossless && is_drained(cell, info.bit()) {
                return None;
            }
            let done = reader.done(&self.context, info).filter(|done| *done < head)?;
            Some((gid(reader.context_id, Kind::Subscription, cell.owner().1), done))
        });
        Ok(behind.collect())
    }

    /// How many samples the slowest reader has not taken. Zero unless all readers are reliable and KEEP_ALL.
    pub(crate) fn lossless_lag(&self) -> Result<u64> {
        self.request_progress()?;
        let state = &mut *self.state.lock();
        state.readers.refresh_if_changed(self.context.registry(), &self.info);
        if !state.readers.list_mut().iter().all(|reader| reader.keeps_all()) {
            return Ok(0);
        }
        let readers = state.readers.list_mut().iter_mut().filter(|reader| reader.joined);
        let done = readers.filter_map(|reader| reader.released(&self.context, &self.info)).min();
        Ok(done.map_or(0, |done| state.writer.head().saturating_sub(done)))
    }

    /// Waits until each matched reliable reader has taken what was sent before the call, for at most `budget` (`None`:
    /// for ever). Returns [`Outcome::Ready`], or why the wait ended and which readers are still behind.
    pub(crate) fn flush(&self, budget: Option<Duration>) -> Result<(Outcome, Vec<ReaderLag>)> {
        self.request_progress()?;
        let target = self.state.lock().writer.head();
        let mut late = Vec::new();
        let outcome = self.wait_for_readers(target, budget, || {
            late = self.late(target)?;
            Ok(late.is_empty())
        })?;
        Ok((outcome, late))
    }

    /// Waits until what was sent before the call has arrived on the computers of the reliable remote readers.
    pub(crate) fn wait_for_arrival(&self, budget: Option<Duration>) -> Result<Outcome> {
        let target = self.state.lock_to_run().writer.head();
        let has_arrived = || {
            self.context.check()?;
            let mut state = self.state.lock_to_run();
            let head = state.writer.head();
            state.readers.refresh_if_changed(self.context.registry(), &self.info);
            Ok(state.readers.have_arrived(&self.context, &self.info, target, head))
        };
        if has_arrived()? {
            return Ok(Outcome::Ready);
        }
        self.wait_for_readers(target, budget, has_arrived)
    }

    /// Checks `is_done` whenever a reader has read up to `target`, and at least every [`BLOCKED_SWEEP_PERIOD`].
    fn wait_for_readers(
        &self,
        target: u64,
        budget: Option<Duration>,
        mut is_done: impl FnMut() -> Result<bool>,
    ) -> Result<Outcome> {
        let end = budget.and_then(|budget| Instant::now().checked_add(budget));
        let registry = self.context.registry();
        let outcome = loop {
            self.wake_at_sequence(target.max(1))?;
            let parked = registry.park();
            // Check after the request and the park, so that a reader that acknowledges later wakes this thread.
            if is_done()? {
                break Outcome::Ready;
            }
            if interruption().raised {
                break Outcome::Interrupted;
            }
            if end.is_some_and(|end| end <= Instant::now()) {
                break Outcome::TimedOut;
            }
            let left = end.map_or(BLOCKED_SWEEP_PERIOD, |end| end.saturating_duration_since(Instant::now()));
            // The loop checks again, whatever has ended the sleep.
            let _ = parked.sleep(Some(Deadline::after(left.min(BLOCKED_SWEEP_PERIOD))));
            drop(parked);
            registry.sweep();
        };
        self.context.check()?;
        cancel_wake_up(self.state.lock().mode.wake_at(), self.shared_state().wake_at());
        Ok(outcome)
    }

    /// Asks the readers for a wake-up when they have read up to `target`.
    fn wake_at_sequence(&self, target: u64) -> Result<()> {
        self.context.check()?;
        request_wake_up(self.state.lock().mode.wake_at(), self.shared_state().wake_at(), target);
        Ok(())
    }

    /// The reliable readers that have not taken everything up to `target`.
    fn late(&self, target: u64) -> Result<Vec<ReaderLag>> {
        self.context.check()?;
        let lags = self.lags(&mut self.state.lock(), target)?;
        Ok(lags.into_iter().filter(|lag| lag.reliable && lag.messages != Some(0)).collect())
    }

    /// Asks the readers to keep tables of acknowledgements from their next poll on.
    fn request_progress(&self) -> Result<()> {
        self.context.check()?;
        let registry = self.context.registry();
        let state = &mut *self.state.lock();
        if !state.asks_progress {
            state.asks_progress = true;
            registry.own(self.info.slot).request_progress();
            let head = state.writer.head();
            state.readers.refresh_after_commit(registry, &self.info, head);
            state.readers.request_recheck(registry, self.info.bit(), head);
        }
        Ok(())
    }

    /// How far each reader is behind `target`. The caller holds the lock, so all commits have marked their readers.
    fn lags(&self, state: &mut WriterState, target: u64) -> Result<Vec<ReaderLag>> {
        let registry = self.context.registry();
        state.readers.refresh_if_changed(registry, &self.info);
        let own = &mut PeerViews::new(registry.context_id());
        let mut lags = Vec::new();
        for reader in state.readers.list_mut().iter_mut().filter(|reader| reader.joined) {
            let Some((read, owner)) = self.read_by(reader) else { continue };
            let gid = gid(reader.context_id, Kind::Subscription, owner);
            let messages = if target == 0 { Some(0) } else { read.map(|read| target.saturating_sub(read)) };
            let bytes = read.map_or(Ok(0), |read| self.bytes_between(own, read, target))?;
            lags.push(ReaderLag { gid, reliable: reader.reliable, messages, bytes });
        }
        Ok(lags)
    }

    /// The last sample that a reader has read (if known; `u64::MAX` for all), and the reader's endpoint number. `None`:
    /// the reader is gone.
    fn read_by(&self, reader: &mut MatchedReader) -> Option<(Option<u64>, u32)> {
        let registry = self.context.registry();
        let cell = registry.graph().hot(reader.slot.index)?;
        let read = if is_drained(cell, self.info.bit()) {
            Some(u64::MAX)
        } else {
            let table = registry.graph().reader(reader.slot.index)?.ack_table();
            read_by(&reader.views.memory(self.context.peers()), table, self.info.slot.word())
                .or((reader.known > 0).then_some(reader.known))
        };
        let (_, endpoint) = cell.owner();
        registry.graph().slot_state(reader.slot).map(|_| (read, endpoint))
    }

    /// The size of the samples after `read` and up to `target`, as far as the ring still has them.
    fn bytes_between(&self, own: &mut PeerViews, read: u64, target: u64) -> Result<u64> {
        let (peers, ring) = (self.context.peers(), self.hot().ring());
        let memory = own.memory(peers);
        // Newest first: if a sample is gone from the ring, all earlier ones are.
        let sizes =
            (read.saturating_add(1)..=target).rev().map_while(|sequence| ring::read_size(&memory, ring, sequence));
        Ok(sizes.map(u64::from).sum())
    }
}
