//! The newest sample of a data writer, for tools that show its age and its time stamp.

use shoal_registry::{Detail, Observer};
use shoal_shm::ring;

use crate::domain::memory::peer_mappings::PeerViews;
use crate::reading::observe::Peek;
use crate::values::clock::{mono_ns, wall_at};

/// How often an observer tries to read the newest sample. A fast data writer may overwrite that sample during a try.
const TRIES: usize = 8;

/// What an observer can see of a sample.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Newest {
    /// The size of the sample's body in bytes.
    pub size: u32,
    /// When the sample was sent, in ns of CLOCK_MONOTONIC.
    pub sent_at: u64,
    /// When the sample was sent by the publisher's wall clock, in ns since 1970.
    pub source_timestamp: i64,
    /// The time between the previous sample and this one, in ns. `None` if the previous sample is gone.
    pub gap: Option<u64>,
    /// The first 8 bytes of the body, if the body has as many and is still kept. If the type begins with a
    /// `std_msgs/Header`, these bytes are the header's stamp.
    pub start: Option<[u8; 8]>,
}

impl Newest {
    /// How long ago the sample was sent, in ns.
    pub fn age(&self) -> u64 {
        mono_ns().saturating_sub(self.sent_at)
    }

    /// The rate in Hz, from the time between the last two samples. `None` if the next sample is overdue.
    pub fn pace(&self) -> Option<f64> {
        let gap = self.gap.filter(|gap| *gap > 0 && self.age() / 2 < *gap)?;
        Some(1e9 / gap as f64)
    }

    /// When the sample was sent by the wall clock of this process, in ns since 1970.
    pub fn sent_by_our_clock(&self) -> i64 {
        wall_at(self.sent_at)
    }
}

impl Peek {
    /// The newest sample of a data writer; `None` when there is none.
    pub fn newest(&self, domain: &Observer, data_writer: &Detail) -> Option<Newest> {
        let hot = domain.hot(data_writer.slot.index).filter(|hot| hot.ctx_id() == data_writer.ctx_id)?;
        let mut views = PeerViews::new(data_writer.ctx_id);
        let memory = views.memory(&self.peers);
        let mut heads = (0..TRIES).map(|_| ring::newest(hot.head()));
        let (head, seen) = heads.find_map(|head| Some((head, ring::preview(&memory, hot.ring(), head)?)))?;
        let before = ring::preview(&memory, hot.ring(), head.saturating_sub(1));
        let (sent_at, source_timestamp) = (seen.meta.sent_at, seen.meta.source_timestamp);
        let gap = before.map(|before| sent_at.saturating_sub(before.meta.sent_at));
        Some(Newest { size: seen.size, sent_at, source_timestamp, gap, start: seen.start })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_regular_sender_has_a_pace_until_its_next_sample_is_late() {
        let second = 1_000_000_000;
        let sent = |ago: u64, gap| Newest { size: 0, sent_at: mono_ns() - ago, source_timestamp: 0, gap, start: None };
        assert_eq!(sent(0, Some(4 * second)).pace(), Some(0.25));
        assert_eq!(sent(9 * second, Some(4 * second)).pace(), None, "late");
        assert_eq!(sent(0, None).pace(), None, "the first one");
    }
}
