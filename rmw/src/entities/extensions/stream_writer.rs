//! Streams, as a publisher sees them.

use std::time::Duration;

use shoal_shm::wait::Outcome;

use crate::domain::callbacks::on_send::CallbackGuard;
use crate::domain::context::ContextPublisher;
use crate::entities::publisher::Publisher;
use crate::values::error::Result;
use crate::values::options::JournalOptions;
use crate::writing::data_writer::progress::ReaderLag;

/// A publisher's stream: all samples that the publisher sends, from the first one until it finishes the stream. A
/// [`Stream`](crate::Stream) sends chunks of bytes in it, with a bounded window.
#[derive(Clone, Copy)]
pub struct StreamWriter<'a>(&'a Publisher);

impl Publisher {
    /// The functions that end the publisher's stream, and that report how far subscriptions have read.
    pub fn stream(&self) -> StreamWriter<'_> {
        StreamWriter(self)
    }
}

impl StreamWriter<'_> {
    /// Ends the stream. Deleting the publisher does not do that. Subscriptions that watch streams get
    /// [`Outcome::EndOfStream`] after the last sample. Nothing can be sent any more. A second call does nothing.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn finish(&self) -> Result<()> {
        let _calls = CallbackGuard(self.0.data_writer().context());
        self.0.data_writer().finish()
    }

    /// Ends a session (a day), while the stream continues. Each existing subscription that watches streams gets
    /// [`Outcome::EndOfDay`] after the samples that were sent before this call, once for each call.
    ///
    /// # Errors
    /// The stream was finished; the context was shut down or belongs to a parent process.
    pub fn end_of_day(&self) -> Result<()> {
        let _calls = CallbackGuard(self.0.data_writer().context());
        self.0.data_writer().end_day()
    }

    /// How far each matched subscription is behind. The first call asks the subscriptions to report their progress from
    /// their next take or wait on.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn lag(&self) -> Result<Vec<ReaderLag>> {
        self.0.data_writer().lag()
    }

    /// Waits until each matched reliable subscription has taken what was sent before this call, for at most `budget`
    /// (`None`: for ever). [`Outcome::Ready`]: all have. With [`Outcome::TimedOut`] and [`Outcome::Interrupted`], the
    /// list has the subscriptions that are still behind. Samples that a KEEP_LAST subscription skips count as taken. A
    /// subscription whose process died does not count.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn flush(&self, budget: Option<Duration>) -> Result<(Outcome, Vec<ReaderLag>)> {
        self.0.data_writer().flush(budget)
    }

    /// Makes the stream a work queue. The publisher must not have sent anything yet. Each of its samples is an item for
    /// one of the subscriptions that share the work ([`WorkQueue`](crate::WorkQueue)), and stays until it is
    /// acknowledged.
    ///
    /// At most `window` items are in flight. An item is in flight until it and all items before it are acknowledged.
    /// With a full window, publishing waits and then fails with a time-out, as for any reliable KEEP_ALL publisher. An
    /// item that was claimed becomes free again if its consumer dies, gives it back, or does not acknowledge it within
    /// `lease`.
    ///
    /// # Errors
    /// The publisher is not reliable, KEEP_ALL and VOLATILE, has a lifespan, has sent something, or carries a stream or
    /// a queue; the window is not 1 to 65,536 or the lease not 1 ms to 49 days; there is no shared memory.
    pub fn make_queue(&self, window: usize, lease: Duration) -> Result<()> {
        self.0.data_writer().begin_queue(window, lease)
    }

    /// Keeps the stream on disk too, in files called a journal. The publisher must not have sent anything yet.
    ///
    /// Each message is written to the journal and sent, or neither. Subscriptions that join later get the journal as
    /// history, even if the publisher has died or the machine was restarted. The next publisher of the topic takes the
    /// journal over and continues its sequence numbers.
    ///
    /// # Errors
    /// The publisher is VOLATILE, has sent something, or has a journal; a bound is 0; the folder cannot be written.
    pub fn make_journal(&self, options: &JournalOptions) -> Result<()> {
        self.0.data_writer().begin_journal(options)
    }
}

impl ContextPublisher for Publisher {
    fn end_of_day(&self) -> Result<()> {
        self.stream().end_of_day()
    }
}
