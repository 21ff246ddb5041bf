//! Skipping duplicates of messages from other computers.
//!
//! After a bridge has restarted or a link was down, the latched messages of a remote publisher arrive a second time,
//! from a new local publisher. The reader skips the messages that it has taken before.

use shoal_shm::ring::SlotMeta;

use super::fate::Fate;
use super::samples::Samples;
use super::sources::{Source, Sources};
use crate::values::relayed::{Related, Relayed};
use crate::values::start::Start;

/// How many remote publishers a reader remembers. It forgets first the publisher that has been silent longest.
const ORIGINS: usize = 256;

/// How much too old a message may seem, because its bridge has to estimate the remote clock.
const AGE_ERROR_NS: u64 = 100_000_000;

/// For each remote publisher (its `origin`), the number of the last message that the reader has got.
#[derive(Default)]
pub(super) struct RelayedSeen(Vec<(u32, u32)>);

impl RelayedSeen {
    /// Skips the next samples of the publisher at `index`, as long as they are duplicates, or were published before
    /// a reader that wants no history has joined. Returns whether it skipped any.
    #[cold]
    #[inline(never)]
    pub(super) fn skip_known(&self, sources: &mut Sources, samples: &mut Samples, index: usize) -> bool {
        let before = sources[index].watermark();
        while sources.is_behind(&sources[index]) {
            let sequence = sources[index].watermark() + 1;
            let Ok(Some(meta)) = samples.meta(sources, &sources[index], sequence) else { break };
            let Related::Relayed(next) = Related::of_sample(&meta) else { break };
            let is_older = next.is_history || meta.sent_at.saturating_add(AGE_ERROR_NS) < sources.setup.joined_at;
            if is_older && sources.setup.start == Start::Now {
                sources.pass(index, sequence, Fate::Unowed);
            } else if self.has(&next) {
                sources.pass(index, sequence, Fate::Duplicate);
            } else {
                break;
            }
        }
        sources[index].watermark() != before
    }

    /// Remembers a sample that the user or a filter has got, if the sample came from another computer.
    #[inline]
    pub(super) fn note(&mut self, source: &Source, meta: &SlotMeta) {
        if source.is_remote {
            self.note_slow(meta);
        }
    }

    #[cold]
    #[inline(never)]
    fn note_slow(&mut self, meta: &SlotMeta) {
        let Related::Relayed(relayed @ Relayed { origin, sequence, .. }) = Related::of_sample(meta) else { return };
        // Never move the remembered number back. A filter sees a message before the user takes it, and may have seen
        // later messages by then.
        if self.has(&relayed) {
            return;
        }
        self.0.retain(|(known, _)| *known != origin);
        if self.0.len() == ORIGINS {
            self.0.remove(0);
        }
        self.0.push((origin, sequence));
    }

    fn has(&self, relayed: &Relayed) -> bool {
        let last = self.0.iter().rev().find(|(known, _)| *known == relayed.origin);
        // Sequence numbers wrap around.
        last.is_some_and(|(_, last)| relayed.sequence.wrapping_sub(*last) as i32 <= 0)
    }
}
