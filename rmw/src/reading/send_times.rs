//! When a data writer sent its most recent samples. `shoal` computes rates and jitter from these times.

use shoal_registry::{Detail, Observer};
use shoal_shm::ring;

use crate::domain::memory::peer_mappings::PeerViews;
use crate::reading::observe::Peek;

/// The most samples whose times are read.
const MAX_SAMPLES: usize = 256;

/// The send times of consecutive samples.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SendTimes {
    /// The sequence number of the sample that has the first time.
    pub newest: u64,
    /// In ns of CLOCK_MONOTONIC, from the newest sample backwards.
    pub times: Vec<u64>,
}

impl Peek {
    /// The send times of the samples whose headers are still in the data writer's ring. A ring has at least four slots.
    pub fn send_times(&self, domain: &Observer, data_writer: &Detail) -> SendTimes {
        let hot = domain.hot(data_writer.slot.index).filter(|hot| hot.ctx_id() == data_writer.ctx_id);
        let Some(hot) = hot else { return SendTimes::default() };
        let mut views = PeerViews::new(data_writer.ctx_id);
        let memory = views.memory(&self.peers);
        let newest = ring::newest(hot.head());
        let sent_at = |sequence| Some(ring::preview(&memory, hot.ring(), sequence)?.meta.sent_at);
        SendTimes { newest, times: (1..=newest).rev().take(MAX_SAMPLES).map_while(sent_at).collect() }
    }
}
