//! Work queues, as their consumers see them: each item goes to one consumer, which acknowledges it.

use crate::entities::subscription::Subscription;
use crate::reading::data_reader::work::{ClaimEnd, WorkItem};
use crate::values::error::Result;
use crate::values::messages::{MessageInfo, Sink};

/// The work queues of a subscription's topic. Publishers create the queues
/// ([`StreamWriter::make_queue`](crate::StreamWriter::make_queue)).
#[derive(Clone, Copy)]
pub struct WorkQueue<'a>(&'a Subscription);

impl Subscription {
    /// The functions with which the subscription shares the items of work queues.
    pub fn work_queue(&self) -> WorkQueue<'_> {
        WorkQueue(self)
    }
}

impl WorkQueue<'_> {
    /// From now on the subscription shares the items of its topic's work queues with other subscriptions. It claims
    /// items instead of taking samples.
    ///
    /// The subscription is ready when an item is free to claim. That may be an item that another consumer had claimed
    /// and lost. All consumers get a publisher's end-of-stream event only after the last item of its queue was
    /// acknowledged. Samples of ordinary publishers are skipped.
    ///
    /// # Errors
    /// The subscription is not reliable and KEEP_ALL, has a filter, or holds credit; the context was shut down or
    /// belongs to a parent process.
    pub fn share(&self) -> Result<()> {
        self.0.data_reader().share_work()
    }

    /// Claims the oldest item that is free; `Ok(None)`: there is none. The item belongs to the subscription until it is
    /// [acknowledged](Self::acknowledge) or [given back](Self::give_back), the queue's time limit for a claim runs out,
    /// or the process dies.
    ///
    /// # Errors
    /// The error of `sink`, the function that receives the item: the item is given back then, or acknowledged if it is
    /// not a message of the type. The subscription does not [share work](Self::share).
    /// [`Error::DamagedQueue`](crate::Error::DamagedQueue), once for each damaged queue, whose items cannot be claimed
    /// any more.
    pub fn claim(&self, sink: Sink<'_>) -> Result<Option<(MessageInfo, WorkItem)>> {
        Ok(self.0.data_reader().claim(sink)?.map(|(taken, item)| (self.0.info(&taken), item)))
    }

    /// Acknowledges an item, so that no consumer gets it again. False: the claim was lost before this, and another
    /// consumer has the item, or had it.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn acknowledge(&self, item: &WorkItem) -> Result<bool> {
        self.0.data_reader().end_claim(item, ClaimEnd::Acknowledge)
    }

    /// Gives an item back, so that any consumer can claim it. Returns false if the claim was lost before this call.
    ///
    /// # Errors
    /// As for [`acknowledge`](Self::acknowledge).
    pub fn give_back(&self, item: &WorkItem) -> Result<bool> {
        self.0.data_reader().end_claim(item, ClaimEnd::GiveBack)
    }
}
