//! What a tap needs beyond a subscription.

use crate::reading::data_reader::take::Taken;
use crate::reading::data_reader::tapped::{self, Origin};
use crate::reading::data_reader::DataReader;

pub(crate) struct TappedReader<'a>(pub(crate) &'a DataReader);

impl TappedReader<'_> {
    /// What the reader knows of the publisher of the sample that it has just taken.
    pub(crate) fn origin(&self, taken: &Taken) -> Origin {
        tapped::origin(&self.0.state.lock_to_run().queue.sources, taken)
    }

    /// How many samples the reader has not got, whether or not QoS allows that.
    pub(crate) fn skipped(&self) -> u64 {
        // The scan finds the publishers that have gone. After a shutdown the count no longer changes.
        let _ = self.0.scanned(|_| ());
        let fates = self.0.fates();
        fates.missed().saturating_add(fates.expired)
    }
}
