//! Skipping duplicates of messages from other computers.
//!
//! After a bridge has restarted or a link was down, the latched messages of a remote publisher arrive a second time,
//! from a new local publisher. The reader skips the messages that it has taken before. A best-effort reader
//! also takes the [early copies](Relayed::ahead) of messages, and then skips the later ones.

use shoal_registry::Reliability;
use shoal_shm::ring::SlotMeta;

use super::fate::Fate;
use super::samples::Samples;
use super::sources::Sources;
use crate::values::relayed::{Related, Relayed};
use crate::values::start::Start;

/// How many remote publishers a reader remembers. It forgets first the publisher that has been silent longest.
const ORIGINS: usize = 256;

/// How much too old a message may seem, because its bridge has to estimate the remote clock.
const AGE_ERROR_NS: u64 = 100_000_000;

#[derive(Default)]
pub(super) struct RelayedSeen {
    /// For each remote publisher (its `origin`), the number of the last message that the reader has got.
    origins: Vec<(u32, u32)>,
    /// How many samples had been replaced when the reader got the last of these.
    replaced: u64,
}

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
            let original = self.early_copy(next);
            let is_for_others = original.is_some() && sources.setup.qos.reliability != Reliability::BestEffort;
            let next = original.unwrap_or(next);
            let is_older = next.is_history || meta.sent_at.saturating_add(AGE_ERROR_NS) < sources.setup.joined_at;
            if is_for_others || is_older && sources.setup.start == Start::Now {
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
    pub(super) fn note(&mut self, sources: &mut Sources, index: usize, meta: &SlotMeta) {
        if sources[index].is_remote {
            self.note_slow(sources, index, meta);
        }
    }

    #[cold]
    #[inline(never)]
    fn note_slow(&mut self, sources: &mut Sources, index: usize, meta: &SlotMeta) {
        let Related::Relayed(marked) = Related::of_sample(meta) else { return };
        let early = self.early_copy(marked);
        let relayed @ Relayed { origin, sequence, .. } = early.unwrap_or(marked);
        // Never move the remembered number back. A filter sees a message before the user takes it, and may have seen
        // later messages by then.
        if self.has(&relayed) {
            return;
        }
        let replaced = sources.ledger.fates().replaced;
        let last = early.and_then(|_| self.last_of(origin));
        let step = last.map_or(0, |last| u64::from(sequence.wrapping_sub(last)));
        sources.count_early_copy(index, step, replaced - self.replaced);
        self.replaced = replaced;
        self.origins.retain(|(known, _)| *known != origin);
        if self.origins.len() == ORIGINS {
            self.origins.remove(0);
        }
        self.origins.push((origin, sequence));
    }

    /// The original, if this is an early copy of a message of a known origin.
    fn early_copy(&self, relayed: Relayed) -> Option<Relayed> {
        relayed.original().filter(|original| self.last_of(original.origin).is_some())
    }

    fn last_of(&self, origin: u32) -> Option<u32> {
        self.origins.iter().rev().find(|(known, _)| *known == origin).map(|(_, last)| *last)
    }

    fn has(&self, relayed: &Relayed) -> bool {
        // Sequence numbers wrap around.
        self.last_of(relayed.origin).is_some_and(|last| relayed.sequence.wrapping_sub(last) as i32 <= 0)
    }
}
