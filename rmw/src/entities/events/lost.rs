//! Lost messages: samples that a subscription should have got, but did not.
//!
//! As in DDS, a sample that a newer one replaces under the subscription's own KEEP_LAST is not lost: the profile asks
//! for that. A sample is lost when a KEEP_ALL subscription was too slow for it. It is also lost when it was overwritten
//! or unreadable although it was among the newest `depth`.

use shoal_shm::sync::Mutex;

use super::status::Totals;
use crate::reading::data_reader::DataReader;

/// How many of the lost samples the user has taken note of.
#[derive(Default)]
pub(super) struct Lost(Mutex<u64>);

impl Lost {
    pub(super) fn counts(&self, data_reader: &DataReader) -> (u64, u64) {
        // Read `taken` first, so that it is never larger than the total.
        let taken = *self.0.lock();
        (data_reader.lost(), taken)
    }

    pub(super) fn take(&self, data_reader: &DataReader) -> Totals {
        let mut taken = self.0.lock();
        let total = data_reader.lost();
        Totals { total, change: total - std::mem::replace(&mut *taken, total) }
    }
}
