//! Streams: a data writer that never waits, and has no more samples in flight than its window. Each sample is one
//! chunk of the stream. Credit is how many more chunks may be sent now.
//!
//! A sample is in flight until every consumer has consumed it. The consumers are the reliable KEEP_ALL readers, and
//! their tables of acknowledgements record how far each has read. A producer that waits for credit stores in a shared
//! word which sample's acknowledgement has to wake it, as a blocked publisher does. There is no credit before the first
//! consumer has joined, because that consumer might miss samples sent earlier, nor after the last one has left.

use shoal_registry::{Durability, Interest, KEEP_ALL_DEPTH};
use shoal_shm::credit;

use super::mode::{Flow, Mode};
use super::{Content, DataWriter, WriterState};
use crate::values::error::{Error, Result};
use crate::values::messages::Outgoing;

/// The result of an attempt to send one chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offered {
    /// The chunk was sent.
    Sent,
    /// There is no credit now.
    Full,
    /// No chunk can be sent any more: the stream was finished, or all of its consumers have gone.
    Finished,
}

/// The state of a stream at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamState {
    /// The most chunks that may be in flight.
    pub window: u64,
    /// Chunks that can be sent now; 0 when the stream is over.
    pub available: u64,
    /// Chunks that were sent and that some consumer has not consumed. A consumer that is just joining may need all
    /// chunks that were sent since it appeared.
    pub in_flight: u64,
    /// The most chunks that ever were in flight.
    pub peak: u64,
    /// The stream was finished, or all of its consumers have gone.
    pub over: bool,
}

impl StreamState {
    fn ends_a_wait(&self) -> bool {
        self.over || self.available > 0
    }
}

impl DataWriter {
    /// Makes this data writer carry a stream.
    pub(crate) fn begin_stream(&self, window: usize) -> Result<()> {
        let most = KEEP_ALL_DEPTH;
        let fits = u32::try_from(window).ok().filter(|window| (1..=most).contains(window));
        let window = fits.ok_or_else(|| {
            Error::InvalidArgument(format!("a window of {window} chunks; a stream has 1 to {most} in flight"))
        })?;
        if !self.info.is_lossless() || self.info.qos.durability != Durability::Volatile {
            return Err(Error::InvalidArgument(format!(
                "a stream needs a publisher that is reliable, KEEP_ALL and VOLATILE; this one is {:?}, {:?} and {:?}",
                self.info.qos.reliability, self.info.qos.history, self.info.qos.durability
            )));
        }
        self.context.check()?;
        {
            let state = &mut *self.state.lock();
            if !matches!(state.mode, Mode::Plain) {
                return Err(Error::InvalidArgument("this publisher carries a stream already, or a queue".into()));
            }
            self.context.record_awaited_endpoint();
            state.set_mode(Mode::Stream(Flow { window, peak: 0, wake_at: None, joined: false, is_abandoned: false }));
        }
        // Consumers that come and go wake the threads that wait for credit.
        self.context.registry().own(self.info.slot).want(Interest::MATCHED);
        Ok(())
    }

    /// Undoes [`begin_stream`](Self::begin_stream). The publisher continues as an ordinary publisher.
    pub(crate) fn end_stream(&self) {
        self.state.lock().set_mode(Mode::Plain);
        if self.context.is_usable() {
            credit::stop_asking(self.shared_state().wake_at());
        }
    }

    /// Sends one chunk if there is credit for it.
    pub(crate) fn try_send(&self, message: &dyn Outgoing) -> Result<Offered> {
        self.context.check()?;
        let size = message.size()?;
        let state = &mut *self.state.lock();
        let mut now = self.measure(state, 1)?;
        if !now.ends_a_wait() {
            // A killed subscriber sends no notification, so check for killed processes here.
            self.context.registry().sweep();
            now = self.measure(state, 1)?;
        }
        match now {
            StreamState { over: true, .. } => Ok(Offered::Finished),
            StreamState { available: 0, .. } => Ok(Offered::Full),
            StreamState { .. } => {
                self.decide(state, size);
                self.send_decided(state, size, Content::Message(message))?;
                Ok(Offered::Sent)
            }
        }
    }

    pub(crate) fn stream_state(&self) -> Result<StreamState> {
        self.context.check()?;
        let state = &mut *self.state.lock();
        self.measure(state, u64::MAX)
    }

    /// Returns true if there is credit, or never will be any. Otherwise requests a wake-up from the consumers for when
    /// they return some. Before it sleeps, the caller must have called this at least once after setting its sleep flag.
    pub(crate) fn has_credit(&self) -> bool {
        if !self.context.is_usable() {
            return true;
        }
        let state = &mut *self.state.lock();
        self.check_or_request_credit(state).unwrap_or(true)
    }

    fn check_or_request_credit(&self, state: &mut WriterState) -> Result<bool> {
        let wanted = self.shared_state().wake_at();
        let now = self.measure(state, 1)?;
        // Without credit, wait for the acknowledgement of the oldest sample of a full window.
        let wake_at = (!now.ends_a_wait()).then(|| (state.writer.head() + 1).saturating_sub(now.window).max(1));
        let Mode::Stream(flow) = &mut state.mode else { return Ok(true) };
        let is_unchanged = std::mem::replace(&mut flow.wake_at, wake_at) == wake_at;
        if is_unchanged {
            return Ok(wake_at.is_none());
        }
        let Some(wake_at) = wake_at else {
            credit::stop_asking(wanted);
            return Ok(true);
        };
        // All wake-up requests share one word, and the lowest sequence number wins. So a thread in `flush` that waits
        // for a higher number may be woken too early, which is harmless.
        credit::ask_when_parked(wanted, wake_at);
        Ok(self.measure(state, 1)?.ends_a_wait())
    }

    /// The state of the stream. Rereads the acknowledgements only if the cached ones allow fewer than `want` chunks.
    fn measure(&self, state: &mut WriterState, want: u64) -> Result<StreamState> {
        let (head, info) = (state.writer.head(), &self.info);
        let WriterState { readers, mode, finished, .. } = state;
        let Mode::Stream(flow) = mode else { return Err(Error::Other("this publisher carries no stream".into())) };
        readers.refresh_if_changed(self.context.registry(), info);
        let window = u64::from(flow.window);
        let has_consumer = readers.lossless().any(|consumer| consumer.joined);
        flow.joined |= has_consumer;
        flow.is_abandoned |= flow.joined && readers.lossless().next().is_none();
        // The window has room for `want` more chunks, or is empty, once all consumers have read up to sample `enough`.
        let enough = head.saturating_add(want).saturating_sub(window).min(head);
        let read = readers.min_acknowledged(&self.context, info, enough).min(head);
        let in_flight = (head - read).min(window);
        let over = *finished || flow.is_abandoned;
        let available = if over || !has_consumer { 0 } else { window - in_flight };
        Ok(StreamState { window, available, in_flight, peak: flow.peak, over })
    }
}
