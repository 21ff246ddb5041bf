//! The record of a slot: words 88 to 95 of its detail, with the statistics of a node or endpoint for the `shoal` tool.
//!
//! A bridge's proxy publisher takes nothing, so it reuses four of the words to pass losses on to its readers. It counts
//! two kinds: messages lost on the way, which concern every subscription, and lost history, which concerns only
//! subscriptions that get the publisher's history. All times are of CLOCK_MONOTONIC.

use crate::diagnostics::reader_stats::AgeSum;
use crate::graph::entity::Kind;
use shoal_shm::sync::{AtomicU64, Ordering};

const WORDS: usize = 8;
/// Where the record is among the words of the detail slot.
const RECORD: std::ops::Range<usize> = 88..88 + WORDS;

/// When the slot was filled, in ns.
const SINCE: usize = 0;
/// How the tenant left the graph: `{ms:48 | unused:6 | succeeded:1 | died:1 | kind:8}`, or 0 until then. The word stays
/// after the slot was freed, until another tenant fills the slot.
const GONE: usize = 1;
/// Of a data reader or client: when the newest sample that it took was sent, in ns.
const NEWEST: usize = 2;
/// Of a subscription: how many samples its content filter rejected.
const REJECTED: usize = 3;
/// Of a publisher, client or service: how many of its samples were dropped because shared memory was short.
const DROPPED: usize = 4;
/// Of a data reader or client: how old the newest sample that it took was at the take, in ns.
const LAST_AGE: usize = 5;
/// Of a data reader or client: the sum and count of such ages, as an [`AgeSum`].
const AGES: usize = 6;
/// Of a subscription, service or client: how many samples it lost although its QoS would have kept them.
const LOST: usize = 7;

// The words of a proxy publisher. Their accessors explain them.
const LOST_ON_THE_WAY: usize = REJECTED;
const HISTORY_COUNTED_AT: usize = NEWEST;
const LOST_BEFORE_HISTORY: usize = LAST_AGE;
const LOST_HISTORY: usize = AGES;

/// The bit of [`GONE`] which says that the process ended without a shutdown.
const DIED: u64 = 1 << 8;
/// The bit of [`GONE`] which says that the process has exited with status 0.
const SUCCEEDED: u64 = 1 << 9;
const TIME_SHIFT: u32 = 16;

/// How an entity left the graph.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Gone {
    /// When the entity left, in ms of CLOCK_MONOTONIC. If its process ended without a shutdown, this is when another
    /// process noticed that.
    pub at_ms: u64,
    /// Whether the entity's process ended without a shutdown: it was killed, crashed, or simply exited.
    pub died: bool,
    /// Whether the process that ended without a shutdown has exited with status 0.
    pub has_succeeded: bool,
    /// The kind of the entity. `None` while its slot is not free yet.
    pub(crate) kind: Option<Kind>,
}

/// The record of one slot. Only the slot's owner or its reaper writes it.
#[derive(Copy, Clone)]
pub struct Record<'a>(&'a [AtomicU64; WORDS]);

impl<'a> Record<'a> {
    #[inline]
    pub(crate) fn of(detail: &'a [AtomicU64]) -> Option<Record<'a>> {
        Some(Record(detail.get(RECORD)?.try_into().ok()?))
    }

    #[inline]
    fn load(self, word: usize) -> u64 {
        self.0[word].load(Ordering::Relaxed)
    }

    #[inline]
    fn store(self, word: usize, value: u64) {
        self.0[word].store(value, Ordering::Relaxed);
    }
}

/// Updates by the endpoint itself. The endpoint's threads must not call these methods concurrently.
impl Record<'_> {
    /// Records that the endpoint took a sample that was sent at `sent_at`. Both times are in ns of CLOCK_MONOTONIC.
    #[inline]
    pub(crate) fn took(self, sent_at: u64, now: u64) {
        let age = now.saturating_sub(sent_at);
        self.store(NEWEST, sent_at);
        self.store(LAST_AGE, age);
        self.store(AGES, self.ages().with(age).0);
    }

    /// Counts samples that the subscription's content filter rejected.
    pub fn rejected(self, count: u64) {
        self.store(REJECTED, self.load(REJECTED).wrapping_add(count));
    }

    /// Counts messages of a remote publisher that its proxy will never publish.
    pub fn count_lost_on_the_way(self, count: u64) {
        self.store(LOST_ON_THE_WAY, self.lost_on_the_way().saturating_add(count));
    }

    /// Counts messages of a remote publisher's history that its proxy will never publish. The subscriptions that joined
    /// before `counted_at`, in ns of CLOCK_MONOTONIC, know of them already.
    pub fn count_lost_history(self, count: u64, counted_at: u64) {
        self.store(HISTORY_COUNTED_AT, counted_at);
        self.store(LOST_HISTORY, self.lost_history().saturating_add(count));
    }

    /// Records how many of a proxy's losses are no longer part of the remote publisher's history.
    pub fn set_lost_before_history(self, count: u64) {
        self.store(LOST_BEFORE_HISTORY, count);
    }

    /// Counts samples that the endpoint lost although its QoS would have kept them.
    pub(crate) fn lost(self, count: u64) {
        self.store(LOST, self.load(LOST).saturating_add(count));
    }

    /// Counts a sample of the endpoint that was dropped because shared memory was short. A process that has evicted the
    /// sample calls this too.
    pub fn dropped(self) {
        self.0[DROPPED].fetch_add(1, Ordering::Relaxed);
    }
}

/// Updates by the slot's owner, or by the process that reaps the owner.
impl Record<'_> {
    /// Resets the record for an entity that has just claimed the slot.
    pub(crate) fn begin(self, now_ns: u64) {
        for word in self.0.iter() {
            word.store(0, Ordering::Relaxed);
        }
        self.store(SINCE, now_ns);
    }

    /// Records that the tenant's process ended without a shutdown. The reaper calls this.
    pub(crate) fn died(self, now_ns: u64, has_succeeded: bool) {
        if self.load(GONE) == 0 {
            let status = if has_succeeded { SUCCEEDED } else { 0 };
            self.store(GONE, DIED | status | ms(now_ns));
        }
    }

    /// Records that the slot is about to become free. If the caller dies right after this call, its reaper repeats the
    /// call.
    pub(crate) fn end(self, kind: Option<Kind>, now_ns: u64) {
        let earlier = match self.load(GONE) {
            0 => ms(now_ns),
            earlier => earlier & !0xff,
        };
        self.store(GONE, earlier | kind.map_or(0, |kind| kind as u64));
    }
}

/// Accessors for observers. The caller must check afterwards that the slot was not reused.
impl Record<'_> {
    /// When the entity claimed the slot, in ns of CLOCK_MONOTONIC.
    pub(crate) fn since(self) -> u64 {
        self.load(SINCE)
    }

    /// How the entity left the graph. `None` while the entity is in the graph.
    pub(crate) fn gone(self) -> Option<Gone> {
        let word = self.load(GONE);
        (word != 0).then(|| Gone {
            at_ms: word >> TIME_SHIFT,
            died: word & DIED != 0,
            has_succeeded: word & SUCCEEDED != 0,
            kind: Kind::from_bits(word & 0xff),
        })
    }

    /// When the newest sample that the endpoint has taken was sent, in ns of CLOCK_MONOTONIC. 0 if it has taken none.
    pub fn newest(self) -> u64 {
        self.load(NEWEST)
    }

    pub(crate) fn last_age(self) -> u64 {
        self.load(LAST_AGE)
    }

    #[inline]
    pub(crate) fn ages(self) -> AgeSum {
        AgeSum(self.load(AGES))
    }

    pub(crate) fn rejections(self) -> u64 {
        self.load(REJECTED)
    }

    /// How many messages of a remote publisher its proxy will never publish. Subscriptions add them to their lost
    /// event.
    pub fn lost_on_the_way(self) -> u64 {
        self.load(LOST_ON_THE_WAY)
    }

    /// Like [`lost_on_the_way`](Self::lost_on_the_way), for the messages that only subscriptions with a history get.
    pub fn lost_history(self) -> u64 {
        self.load(LOST_HISTORY)
    }

    /// The subscriptions that joined before this time do not count [`lost_history`](Self::lost_history).
    pub fn history_counted_at(self) -> u64 {
        self.load(HISTORY_COUNTED_AT)
    }

    /// How many of a proxy's losses of both kinds are older than its history. A late joiner does not count those.
    pub fn lost_before_history(self) -> u64 {
        self.load(LOST_BEFORE_HISTORY)
    }

    /// How many of a proxy's losses are still part of its history, so that a late joiner misses them. The
    /// caller passes the two totals that it has loaded, because a second load could include a newer loss.
    pub fn missing_history(self, lost_on_the_way: u64, lost_history: u64) -> u64 {
        lost_on_the_way.saturating_add(lost_history).saturating_sub(self.lost_before_history())
    }

    /// How many samples the endpoint has lost although its QoS would have kept them.
    pub fn losses(self) -> u64 {
        self.load(LOST)
    }

    /// How many samples the data writer has dropped because shared memory was short.
    pub fn drops(self) -> u64 {
        self.load(DROPPED)
    }
}

/// A time in its position in [`GONE`].
fn ms(ns: u64) -> u64 {
    (ns / 1_000_000) << TIME_SHIFT
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn a_record_shows_how_a_tenant_read_and_how_it_left() {
        let words: Vec<AtomicU64> = (0..128).map(|_| AtomicU64::new(u64::MAX)).collect();
        let record = Record::of(&words).expect("a whole slot");
        record.begin(5);
        assert_eq!((record.since(), record.gone(), record.newest(), record.rejections()), (5, None, 0, 0));
        record.took(9, 10);
        record.rejected(1);
        record.rejected(1);
        assert_eq!((record.newest(), record.rejections()), (9, 2));
        record.died(3_000_000, true);
        record.end(Some(Kind::Publisher), 8_000_000);
        assert_eq!(
            record.gone(),
            Some(Gone { at_ms: 3, died: true, has_succeeded: true, kind: Some(Kind::Publisher) })
        );
        record.begin(1);
        record.end(Some(Kind::Node), 8_000_000);
        assert_eq!(record.gone(), Some(Gone { at_ms: 8, died: false, has_succeeded: false, kind: Some(Kind::Node) }));
    }
}
