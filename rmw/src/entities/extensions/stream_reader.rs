//! Streams, as a subscription sees them: how they end, and the credit that the subscription returns.

use std::sync::Arc;

use crate::domain::callbacks::interface::Callback;
use crate::entities::subscription::Subscription;
use crate::reading::data_reader::extensions::StreamEventCounter;
use crate::reading::data_reader::streams::StreamEvent;
use crate::values::error::Result;

/// The streams of the publishers that a subscription reads.
#[derive(Clone, Copy)]
pub struct StreamReader<'a>(&'a Subscription);

impl Subscription {
    /// The functions for the ends of the publishers' streams, and for their credit.
    pub fn streams(&self) -> StreamReader<'_> {
        StreamReader(self)
    }
}

impl StreamReader<'_> {
    /// From now on the ends of streams are recorded. That includes publishers that have already finished and still
    /// exist, and all publishers that finish or die later. The first [`take_event`](Self::take_event) does this, too.
    pub fn watch(&self) {
        self.0.data_reader().watch_streams();
    }

    /// Takes the oldest event of a stream: what happened to the stream of one publisher, or to all publishers of the
    /// topic. Each event is returned once, after the samples before it were taken. `Ok(None)`: there is none.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn take_event(&self) -> Result<Option<StreamEvent>> {
        self.0.data_reader().take_stream_event()
    }

    /// Sets the callback for events of streams, or clears it (`None`). The callback works like that of
    /// [`Subscription::on_new_message`]. The ends of streams are recorded from then on.
    ///
    /// # Errors
    /// As [`Subscription::on_new_message`].
    pub fn on_event(&self, callback: Option<Callback>) -> Result<()> {
        if callback.is_some() {
            self.watch();
        }
        self.0.on_stream.set(callback, || Arc::new(StreamEventCounter(self.0.data_reader().clone())))
    }

    /// From now on reliable KEEP_ALL publishers count a sample that was taken as unread, until
    /// [`consumed`](Self::consumed) returns their credit. Without this call, a take returns the credit. A sample that
    /// was taken and cannot be deserialized returns its credit at once.
    ///
    /// # Errors
    /// The subscription is not reliable and KEEP_ALL, or [shares work](crate::WorkQueue::share); the context was shut
    /// down or belongs to a parent process.
    pub fn hold_credit(&self) -> Result<()> {
        self.0.data_reader().hold_credit()
    }

    /// Returns the credit of the `count` oldest samples that were taken and not yet consumed, of all publishers
    /// together.
    ///
    /// # Errors
    /// Fewer samples were taken, or the subscription does not [hold credit](Self::hold_credit): nothing was given back
    /// then. The context was shut down or belongs to a parent process.
    pub fn consumed(&self, count: u64) -> Result<()> {
        self.0.data_reader().consumed(count)
    }
}
