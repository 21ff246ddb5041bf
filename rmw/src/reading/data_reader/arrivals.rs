//! The times at which samples have arrived, whether or not they were taken. A subscription's deadline QoS needs these
//! times.

use shoal_registry::{SlotId, SlotState};

use super::samples::Samples;
use super::sources::Sources;
use crate::values::room::leave_room;

/// One read gets the times of at most this many of a data writer's newest samples.
const MOST_TIMES: u64 = 64;

/// The samples that have arrived between two reads. Each read reuses the lists, and so allocates nothing.
#[derive(Default)]
pub(crate) struct Arrivals {
    /// When the samples were sent, in ns of CLOCK_MONOTONIC, sorted. An earlier time is replaced by the time at which
    /// the reader joined.
    pub(crate) times: Vec<u64>,
    /// `times` has all samples since the previous read.
    pub(crate) complete: bool,
    /// A matched data writer is in the graph.
    pub(crate) any_writer: bool,
    /// The head (newest sequence number) of each data writer at the last read.
    heads: Vec<(SlotId, u64)>,
    /// The heads at the previous read. This list is empty between reads.
    earlier: Vec<(SlotId, u64)>,
}

impl Arrivals {
    pub(super) fn clear(&mut self) {
        self.times.clear();
        self.complete = true;
        self.any_writer = false;
    }

    pub(super) fn read(&mut self, sources: &Sources, samples: &mut Samples) {
        std::mem::swap(&mut self.heads, &mut self.earlier);
        self.times.reserve(MOST_TIMES as usize);
        for source in sources.iter().filter(|source| !source.is_muted()) {
            let (Some(slot), Some(head)) = (source.id.slot(), sources.head(source)) else { continue };
            self.any_writer |= sources.registry.slot_state(slot) == Some(SlotState::Live);
            let earlier = self.earlier.iter().find(|(known, _)| *known == slot);
            let next = earlier.map_or(source.start.max(source.base()), |(_, head)| *head).saturating_add(1);
            let first = next.max(head.saturating_sub(MOST_TIMES - 1));
            self.complete &= first == next;
            self.heads.push((slot, head));
            for sequence in first..=head {
                let meta = samples.meta(sources, source, sequence).ok().flatten();
                self.complete &= meta.is_some();
                self.times.extend(meta.map(|meta| meta.sent_at.max(sources.setup.joined_at)));
            }
        }
        leave_room(&mut self.heads, &mut self.earlier);
        self.times.sort_unstable();
    }
}
