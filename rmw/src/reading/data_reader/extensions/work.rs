//! Work queues, which give each sample (*item*) to the one reader that claims it.

use crate::reading::data_reader::state::{invalid, TakeMode, ONLY_WORK};
use crate::reading::data_reader::take::Taken;
use crate::reading::data_reader::work::{ClaimEnd, Work, WorkItem};
use crate::reading::data_reader::DataReader;
use crate::values::error::Result;
use crate::values::messages::message::Sink;
use crate::values::options::demand::Demand;

pub(crate) struct Consumer<'a>(pub(crate) &'a DataReader);

impl Consumer<'_> {
    /// From now on the user claims items instead of taking samples.
    pub(crate) fn share_work(&self) -> Result<()> {
        self.0.require_lossless("shares work")?;
        self.0.locked(|state| {
            if matches!(state.take_mode, TakeMode::Filtered(_)) || state.queue.credit.is_some() {
                return invalid(ONLY_WORK);
            }
            if self.0.context().set_reason_to_poll(&self.0.setup.shares_work) {
                self.0.context().note_awaited_endpoint();
                state.take_mode = TakeMode::Work(Work::default());
                state.queue.bounds.is_suspended = true;
                state.set_demand(Some(Demand::Work));
            }
            // Wake the sleeping threads, because they now have to check for killed processes and for claims that
            // expire.
            self.0.context().registry().doorbell().wake();
            Ok(())
        })
    }

    /// Claims the oldest free item, and reads it.
    pub(crate) fn claim(&self, sink: Sink<'_>) -> Result<Option<(Taken, WorkItem)>> {
        let claimed = self.0.locked(|state| match &mut state.take_mode {
            TakeMode::Work(work) => work.claim(&mut state.queue, sink),
            _ => invalid("this subscription takes messages; have it share work first"),
        });
        self.0.log_losses();
        claimed
    }

    /// Ends a claim. Returns false if another consumer has the item by now, or if the claim was ended before.
    pub(crate) fn end_claim(&self, item: &WorkItem, end: ClaimEnd) -> Result<bool> {
        self.0.locked(|state| match &mut state.take_mode {
            TakeMode::Work(work) => work.end_claim(&state.queue.sources, item, end),
            _ => Ok(false),
        })
    }
}
