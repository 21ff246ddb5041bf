//! Copies of a data writer's most recent samples, for an observer. `shoal` finds the frames of tf in them.

use std::ops::RangeInclusive;

use shoal_registry::{Detail, Observer};
use shoal_shm::ring;

use crate::domain::memory::peer_mappings::PeerViews;
use crate::reading::observe::Peek;
use crate::values::clock::wall_at;

/// The beginning of a sample.
#[derive(Clone, Debug)]
pub struct Body {
    /// The data writer's number for the sample.
    pub sequence: u64,
    /// When the sample was sent, in ns of CLOCK_MONOTONIC.
    pub sent_at: u64,
    /// The first bytes of the sample.
    pub bytes: Vec<u8>,
}

impl Body {
    /// When the sample was sent by the wall clock of this process, in ns since 1970.
    pub fn sent_by_our_clock(&self) -> i64 {
        wall_at(self.sent_at)
    }
}

impl Peek {
    /// The first `limit` bytes of those of the samples `sequences` that the data writer still has, the newest first.
    pub fn bodies(
        &self,
        domain: &Observer,
        data_writer: &Detail,
        sequences: RangeInclusive<u64>,
        limit: usize,
    ) -> Vec<Body> {
        let hot = domain.hot(data_writer.slot.index).filter(|hot| hot.ctx_id() == data_writer.ctx_id);
        let Some(hot) = hot else { return Vec::new() };
        let mut views = PeerViews::new(data_writer.ctx_id);
        let memory = views.memory(&self.peers);
        let body = |sequence| {
            let sent_at = ring::preview(&memory, hot.ring(), sequence)?.meta.sent_at;
            Some(Body { sequence, sent_at, bytes: ring::copy_start(&memory, hot.ring(), sequence, limit)? })
        };
        let last = ring::newest(hot.head()).min(*sequences.end());
        ((*sequences.start()).max(1)..=last).rev().filter_map(body).collect()
    }
}
