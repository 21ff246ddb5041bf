//! Observing a domain from outside: samples, and how far readers have read. An observer writes nothing to shared
//! memory.

use std::sync::Arc;

use shoal_registry::{Detail, Observer};
use shoal_shm::credit::read_by;
use shoal_shm::segment::DomainDir;
use shoal_shm::{ring, unread};

use crate::domain::matching::rules::is_lossless;
use crate::domain::memory::peer_mappings::{PeerViews, Peers};
use crate::domain::wakeup::unread_marks::class_bit;

pub use crate::reading::last_response::Responses;
pub use crate::reading::recent_bodies::Body;

/// How far a reader is behind a data writer. A larger lag compares as greater.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Lag {
    /// The reader has read everything.
    None,
    /// The reader has unread samples from this data writer, or from another one that shares its bit in the reader's
    /// 64-bit mask of unread samples. Only the reader knows how many.
    Some,
    /// The reader has this many unread samples. Only reliable KEEP_ALL readers report the number.
    Samples(u64),
}

/// Reads the memory of a domain's contexts. Each call unmaps what it has mapped before it returns.
pub struct Peek {
    pub(super) peers: Peers,
}

impl Peek {
    /// Creates a value that reads the domain in this directory.
    pub fn new(dir: &Arc<DomainDir>) -> Peek {
        Peek { peers: Peers::new(dir.clone()) }
    }

    /// How far `reader` is behind the matching `data_writer`. `None` if one of the two is gone.
    pub fn lag(&self, domain: &Observer, reader: &Detail, data_writer: &Detail) -> Option<Lag> {
        let (from, to) = (domain.hot(data_writer.slot.index)?, domain.hot(reader.slot.index)?);
        if from.ctx_id() != data_writer.ctx_id || to.ctx_id() != reader.ctx_id {
            return None;
        }
        if is_lossless(&data_writer.qos) && is_lossless(&reader.qos) {
            let head = ring::newest(from.head());
            let mut views = PeerViews::new(reader.ctx_id);
            let read = read_by(&views.memory(&self.peers), to.ack_table(), data_writer.slot.word())?;
            return Some(samples(head.saturating_sub(read)));
        }
        let drained = unread::is_drained(to.pending(), to.draining(), class_bit(data_writer.slot));
        Some(if drained { Lag::None } else { Lag::Some })
    }
}

fn samples(n: u64) -> Lag {
    match n {
        0 => Lag::None,
        n => Lag::Samples(n),
    }
}
