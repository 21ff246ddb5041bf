//! The DDS writers (mirrors) of local publishers that have left. Such a writer stays until its readers have
//! acknowledged its last messages. The bridge warns if it drops a writer whose messages may not have arrived.
//!
//! If a new publisher with the same QoS continues the old publisher's journal in that time, it reuses the writer, so no
//! reader gets a message twice. Where the bridge sees no acknowledgements, it may not notice that a reader has left
//! without the last messages.

use super::mirror::{Mirror, TopicState};
use super::relays::is_latched;
use crate::entity::{ANNOUNCEMENT_DELAY, Guid};
use crate::writer::Route;
use shoal_bridge_core::losses::{self, Losses};
use shoal_bridge_core::time::Time;
use std::sync::Arc;
use std::time::Duration;

/// A writer waits at most this long for acknowledgements after it has sent everything. That is more than the lease of a
/// Fast DDS reader, so a writer outlasts each outage after which DDS would still deliver.
pub(super) const LINGER: Duration = Duration::from_secs(30);

/// A writer stays at least this long: a best-effort reader acknowledges nothing, and drops a message if it learns of
/// the writer's removal first.
const MIN_LINGER: Duration = Duration::from_millis(200);

/// Fast DDS counts a message as acknowledged when its reader's lease expires. After a wait this long, that may be why
/// the wait ended, so the bridge warns even if it cannot see acknowledgements.
const SUSPECT_WAIT: Duration = Duration::from_secs(10);

/// A reader that leaves within this time after the last message has exited by itself, and causes no warning.
const ACKNOWLEDGEMENT_TIME: Duration = Duration::from_millis(300);

/// At most this many writers of one topic linger, for example because a reader is stalled.
const MAX_WRITERS: usize = 64;
/// A writer beyond [`MAX_WRITERS`] is dropped only once it is this old.
const MIN_SURPLUS_AGE: Duration = Duration::from_secs(2);

const UNACKNOWLEDGED: &str =
    "the last messages of a publisher that has ended may be lost, because a DDS reader has not acknowledged them";

const ENDED_HISTORY: &str = "a new latched DDS reader may get the history of a publisher that has just ended";

/// How far the messages of a journal (a topic on disk) were written.
#[derive(Clone, Copy)]
pub(super) struct JournalPosition {
    pub(super) journal: u64,
    pub(super) sequence: u64,
}

struct Entry {
    mirror: Arc<Mirror>,
    ended: Time,
    /// When the writer was last seen sending.
    last_sending: Time,
    /// A journal's writer stays for all of [`LINGER`], so that the next publisher can continue with it.
    position: Option<JournalPosition>,
    /// When a latched writer stops serving new readers. The readers that matched the publisher have proxies by then.
    closes_at: Option<Time>,
    /// The readers whose acknowledgement of the last message the bridge has not seen yet.
    awaited: Vec<Guid>,
    /// The bridge cannot see the acknowledgements of some reader.
    has_unseen_reader: bool,
    /// When Fast DDS last reported a message of the writer as unacknowledged.
    last_waiting: Time,
    losses: Losses,
}

impl Entry {
    /// Reads the acknowledgements, and returns whether DDS considers all messages acknowledged.
    fn review(&mut self, now: Time, state: &TopicState) -> bool {
        let mut writer = self.mirror.writer.lock();
        let is_acknowledged = writer.is_acknowledged();
        if !is_acknowledged {
            self.last_waiting = now;
        }
        if writer.is_sending() {
            self.last_sending = now;
        }
        state.review_deliveries(now, &mut **writer, &self.awaited, &mut self.losses);
        self.awaited.retain(|reader| writer.unacknowledged(reader) != Some(0));
        is_acknowledged
    }

    fn lacks_acknowledgement(&self) -> bool {
        !self.awaited.is_empty() || self.has_unseen_reader
    }

    /// Whether a reader has matched or left since the publisher left. DDS reports a reader as gone after it gives up.
    fn has_reader_left(&self) -> bool {
        self.mirror.writer.lock().last_match().is_some_and(|matched| matched > self.ended)
    }

    /// Whether DDS may have stopped waiting because the lease of a reader has ended.
    fn may_have_lost(&self, has_reader_left: bool) -> bool {
        let waited = self.last_waiting - self.last_sending;
        waited >= SUSPECT_WAIT || (has_reader_left && self.lacks_acknowledgement() && waited >= ACKNOWLEDGEMENT_TIME)
    }
}

#[derive(Default)]
pub(super) struct LingeringWriters {
    entries: Vec<Entry>,
    /// When a reader has last matched or left a writer whose history should have ended.
    last_match: Option<Time>,
    /// A proxy was created for a latched reader since the last [`expire`](Self::expire).
    pub(super) has_new_reader: bool,
}

impl LingeringWriters {
    /// `readers` are the DDS readers of the publisher that has left.
    pub(super) fn add(&mut self, now: Time, mirror: Arc<Mirror>, readers: &[Guid], position: Option<JournalPosition>) {
        let closes_at = (position.is_none() && is_latched(&mirror.endpoint)).then(|| now + ANNOUNCEMENT_DELAY);
        let is_followed = |reader: &Guid| mirror.writer.lock().unacknowledged(reader).is_some();
        let awaited = readers.iter().copied().filter(is_followed).collect();
        let has_unseen_reader = readers.iter().any(|reader| mirror.writer.lock().route(reader) != Route::Visible);
        self.entries.push(Entry {
            mirror,
            ended: now,
            last_sending: now,
            position,
            closes_at,
            awaited,
            has_unseen_reader,
            last_waiting: now,
            losses: Losses::default(),
        });
    }

    /// Limits each latched writer whose `closes_at` is due to the current `readers`: a history ends with its publisher.
    pub(super) fn close_histories(&mut self, now: Time, readers: impl Fn() -> Vec<Guid>) {
        for entry in &mut self.entries {
            if entry.closes_at.take_if(|due| *due <= now).is_some() {
                entry.mirror.writer.lock().withhold_from_others(readers());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Takes the writer of this journal if its endpoint equals that of `successor`. Also returns its last message.
    pub(super) fn take_over(&mut self, journal: u64, successor: &Mirror) -> Option<(Arc<Mirror>, u64)> {
        let fits = |entry: &Entry| {
            entry.position.is_some_and(|it| it.journal == journal) && entry.mirror.endpoint == successor.endpoint
        };
        let entry = self.entries.remove(self.entries.iter().position(fits)?);
        Some((entry.mirror, entry.position?.sequence))
    }

    /// Lets no publisher continue with one of these writers.
    pub(super) fn forget_journals(&mut self) {
        for entry in &mut self.entries {
            entry.position = None;
        }
    }

    /// Warns if a new latched reader may have got the history of an ended publisher. The bridge guesses that from the
    /// timing: a reader has recently matched or left such a writer, and a latched reader has just got its proxy.
    fn report_late_reader(&mut self, now: Time, topic: &str) {
        for entry in self.entries.iter().filter(|it| it.position.is_none() && is_latched(&it.mirror.endpoint)) {
            let matched = entry.mirror.writer.lock().last_match();
            self.last_match = self.last_match.max(matched.filter(|matched| *matched > entry.ended));
        }
        let is_recent = self.last_match.is_some_and(|matched| now - matched < 2 * ANNOUNCEMENT_DELAY);
        if self.has_new_reader && is_recent {
            losses::warn(now, topic, ENDED_HISTORY);
        }
        self.has_new_reader = false;
    }

    /// Drops all writers, because the topic's last reader has left.
    pub(super) fn give_up(&mut self, now: Time, state: &TopicState) {
        let topic = &state.topic;
        let mut may_have_lost = false;
        for mut entry in self.entries.drain(..) {
            entry.review(now, state);
            may_have_lost |= entry.may_have_lost(true);
        }
        if may_have_lost {
            losses::warn(now, topic, UNACKNOWLEDGED);
        }
    }

    /// Drops the writers that are done.
    pub(super) fn expire(&mut self, now: Time, state: &TopicState) {
        let topic = &state.topic;
        self.report_late_reader(now, topic);
        // The entries are oldest first, so the first `surplus` of them exceed the limit.
        let mut surplus = self.entries.len().saturating_sub(MAX_WRITERS);
        let mut has_given_up = false;
        self.entries.retain_mut(|entry| {
            let is_acknowledged = entry.review(now, state);
            let idle = now - entry.last_sending;
            let is_overdue = idle >= LINGER || (surplus > 0 && now - entry.mirror.created >= MIN_SURPLUS_AGE);
            surplus = surplus.saturating_sub(1);
            if is_overdue {
                has_given_up |= !is_acknowledged || entry.may_have_lost(entry.has_reader_left());
                return false;
            }
            // If DDS has just stopped waiting without an acknowledgement, stay to see whether it reports a lost reader.
            let may_lose_reader = entry.lacks_acknowledgement() && now - entry.last_waiting < MIN_LINGER;
            if idle < MIN_LINGER || entry.position.is_some() || !is_acknowledged || may_lose_reader {
                return true;
            }
            has_given_up |= entry.may_have_lost(entry.has_reader_left());
            false
        });
        if has_given_up {
            losses::warn(now, topic, UNACKNOWLEDGED);
        }
    }
}
