//! Publishes the entries of a feed through a proxy, counts each lost message once, and builds the receipts.
//!
//! An entry is one message or event of the remote publisher. The [`Sink`] is the proxy. A receipt tells the sending
//! bridge how far the local subscriptions have got.
//!
//! There are three numberings: `position.number` counts the entries, `position.sequence` is the remote publisher's
//! number of a message, and the proxy has its own (`own`). Receipts translate the proxy's numbers to the publisher's.

use crate::frame::{Entry, Id, Item, Position, Receipt, UpstreamLosses};
use crate::interface::{LocalSubscription, Sink, Watermark};
use shoal_bridge_core::local::publisher::Unpublished;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
use shoal_rmw::tools::{Demand, Relayed};
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

/// At most this many gaps in the sequence numbers are remembered, to translate the progress of slow subscriptions.
const MAX_OFFSETS: usize = 4096;

/// Identifies the stream that a proxy publishes. A different stream needs a new proxy.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct StreamInfo {
    /// Identifies the original stream, so that subscriptions recognize duplicates. See [`Relayed::origin`].
    pub(crate) origin: u32,
    /// How long a consumer's claim of an item lasts, if the stream is a work queue.
    pub(crate) lease: Option<Duration>,
}

/// An entry, and what the receiver knows about it.
pub(crate) struct Arrival<'a, P> {
    pub(crate) entry: &'a Entry,
    pub(crate) payload: &'a P,
    /// The position of the entry's message in the payload. `None`: the entry has no message, or the message is too old.
    pub(crate) at: Option<Range<usize>>,
    /// How old the message is, at least.
    pub(crate) age: Duration,
    /// How many messages directly before this entry were lost.
    pub(crate) dropped: u64,
    /// The message is reliable or latched, so it has to be resent if shared memory has no room for it.
    pub(crate) must_arrive: bool,
    /// Some subscription must get every message of this publisher.
    pub(crate) is_lossless: bool,
    /// The messages have an age limit, so a missing message does not break a lossless stream.
    pub(crate) expires: bool,
}

/// What one proxy has published.
#[derive(Default)]
pub(crate) struct Delivery {
    pub(crate) stream_info: StreamInfo,
    /// The position of the last entry. `None`: no entry has arrived yet.
    pub(crate) position: Option<Position>,
    /// The position that earlier proxies of the stream reached. Only newer subscriptions count losses up to there.
    earlier: Watermark,
    /// The last dropped message that was counted. This keeps a retried entry from counting its losses again.
    last_dropped: u64,
    /// The sender's running counts of [losses that no entry reports](crate::upstream), as far as they were counted
    /// here: of live messages, of history that was lost while the feed ran, and of history missing at its start.
    lost_upstream: u64,
    lost_history: u64,
    missing_at_start: u64,
    /// The dropped messages that no result of `deliver` has included yet.
    unreported: u64,
    /// Translates sequence numbers. Each pair has a number of the proxy, and the offset to the remote publisher's
    /// numbers from there on.
    offsets: VecDeque<(u64, u64)>,
    /// The items of a work queue that are not acknowledged: the proxy's number, and the publisher's.
    open: Vec<(u64, u64)>,
    /// A lossless subscription has lost a message, so the stream has to end as broken.
    has_gap: bool,
}

impl Delivery {
    pub(crate) fn new(stream_info: StreamInfo) -> Self {
        Self { stream_info, ..Self::default() }
    }

    /// Publishes an entry. `None`: a reliable message found no room, or a work queue item could not be published. The
    /// caller has to retry.
    pub(crate) fn deliver<S: Sink>(&mut self, sink: &mut S, arrival: Arrival<'_, S::Payload>) -> Option<Traffic> {
        let Arrival { entry, payload, at, age, dropped, must_arrive, is_lossless, expires } = arrival;
        let sequence = entry.position.sequence;
        // The publisher's last message before this entry. The `dropped` messages end there.
        let before = sequence.saturating_sub(matches!(entry.item, Item::Message { .. }).into());
        if dropped > 0 {
            // These losses are counted first, so that the proxy knows which ones are part of the history.
            let next =
                if let Item::Message { source_timestamp, .. } = entry.item { source_timestamp } else { i64::MAX };
            let uncounted = sink.missing_on_both_bridges(self.after(self.last_dropped, dropped, before), next);
            self.unreported = self.unreported.saturating_add(self.count_lost(sink, uncounted, before, false));
            self.last_dropped = before;
        }
        let mut traffic = Traffic::default();
        match entry.item {
            // Skip a work queue item that is here already: after the sending bridge was killed, its successor sends the
            // unacknowledged items again.
            Item::Message { .. } if self.open.iter().any(|(_, item)| *item == entry.position.sequence) => {}
            Item::Message { length, source_timestamp, is_history } => {
                let (origin, number) = self.identity(sink, entry.position);
                let relayed = Relayed { origin, sequence: number, is_history, is_early: false, source_timestamp };
                traffic = match at.map(|at| sink.publish(payload, at, relayed, age)) {
                    Some(Ok(own)) => {
                        self.record_offset(own, entry.position.sequence);
                        Traffic::message(length)
                    }
                    Some(Err(Unpublished::NoRoom)) if must_arrive => return None,
                    Some(Err(_)) if self.stream_info.lease.is_some() => return None,
                    Some(Err(_)) => Traffic::dropped(1),
                    None => Traffic::dropped(sink.missing_on_both_bridges(1, source_timestamp.saturating_add(1))),
                };
            }
            _ => {}
        }
        // Count the entry's own message as lost if it was not published, and add the earlier drops to the result.
        let is_history = matches!(entry.item, Item::Message { is_history: true, .. });
        traffic.dropped = self.count_lost(sink, traffic.dropped, sequence, is_history);
        traffic += Traffic::dropped(std::mem::take(&mut self.unreported));
        self.has_gap |= traffic.dropped > 0 && is_lossless && !expires;
        // The sender repeats the end of a stream when it starts the feed again. Ending a stream twice has no effect.
        match entry.item {
            Item::EndOfDay => sink.end_day(),
            Item::Finished if !self.has_gap => sink.finish(),
            Item::Finished | Item::Broken => sink.mark_broken(),
            Item::Nothing | Item::Message { .. } | Item::Left => {}
        }
        self.position = Some(entry.position);
        Some(traffic)
    }

    /// Counts the new [losses that no entry reports](crate::upstream), such as those of a bridge before the sender.
    /// Subscriptions that existed at the time `counted_at` have counted the lost history already.
    pub(crate) fn count_lost_upstream(
        &mut self,
        now: Time,
        sink: &mut impl Sink,
        readers: &[LocalSubscription],
        lost: &UpstreamLosses,
    ) -> Traffic {
        let counted_at = lost.history.counted_ago.map(|ago| now - ago);
        let end_of_earlier_feed = (self.earlier != Watermark::default()).then_some(self.earlier.at);
        let missing = advance_count(&mut self.missing_at_start, &lost.history.missing_at_start);
        sink.count_lost_history(missing, counted_at.max(end_of_earlier_feed));
        let of_history = advance_count(&mut self.lost_history, &lost.history.lost);
        // Future late joiners miss the `lasting` losses too. The others are counted again for each late joiner.
        let lasting = of_history.min(lost.history.missing_now);
        sink.count_lost_for_joiner(of_history - lasting, counted_at);
        // A proxy has only one `counted_at` for all its lost history. So count an ordinary loss where that has the same
        // effect: every subscription wants history, and none has counted this loss yet.
        if counted_at.is_none() && readers.iter().all(|reader| history(&reader.qos) > 0) {
            sink.count_lost(lasting);
        } else {
            sink.count_lost_history(lasting, counted_at);
        }
        let live = advance_count(&mut self.lost_upstream, &lost.live);
        sink.count_lost(live);
        Traffic::dropped(live.saturating_add(of_history))
    }

    /// Continues where earlier proxies of the stream have stopped. That includes their loss counts, which the sender
    /// repeats if the earlier proxy's bridge has ended before confirming them.
    pub(crate) fn resume(&mut self, earlier: Watermark) {
        self.earlier = earlier;
        self.lost_upstream = self.lost_upstream.max(earlier.lost_live.into());
        self.lost_history = self.lost_history.max(earlier.lost_history.into());
    }

    pub(crate) fn watermark(&self, now: Time) -> Option<Watermark> {
        let lost_live = self.lost_upstream.try_into().unwrap_or(u32::MAX);
        let lost_history = self.lost_history.try_into().unwrap_or(u32::MAX);
        Some(Watermark { sequence: self.sequence()?, at: now, lost_live, lost_history })
    }

    pub(crate) fn forget_upstream_counts(&mut self) {
        self.lost_upstream = 0;
        self.lost_history = 0;
        self.missing_at_start = 0;
    }

    /// The publisher's last message that was published or counted as lost. `None`: there is none yet.
    pub(crate) fn sequence(&self) -> Option<u64> {
        self.position.map(|position| position.sequence).max(Some(self.last_dropped).filter(|last| *last > 0))
    }

    /// Of `count` messages that are numbered up to `last`, how many can at most be later than the message `known`.
    fn after(&self, known: u64, count: u64, last: u64) -> u64 {
        if self.stream_info.lease.is_some() {
            // The items of a work queue come in any order.
            return count;
        }
        count.min(last.saturating_sub(known))
    }

    /// Counts `count` lost messages that are numbered up to `last`. Returns how many of them no earlier proxy has
    /// published or counted.
    fn count_lost(&self, sink: &mut impl Sink, count: u64, last: u64, is_history: bool) -> u64 {
        let Watermark { sequence, at, .. } = self.earlier;
        let new = self.after(sequence, count, last);
        sink.count_lost_history(count - new, Some(at));
        if is_history {
            sink.count_lost_history(new, None);
        } else {
            sink.count_lost(new);
        }
        new
    }

    /// The origin and number by which subscriptions recognize a duplicate. Items of a work queue get fresh numbers,
    /// because they arrive in any order and must never be skipped.
    fn identity(&self, sink: &impl Sink, position: Position) -> (u32, u32) {
        match self.stream_info.lease {
            Some(_) => (sink.identity(), position.number as u32),
            None => (self.stream_info.origin, position.sequence as u32),
        }
    }

    /// Records that the proxy has published the remote publisher's message `original` under the number `own`.
    fn record_offset(&mut self, own: u64, original: u64) {
        let offset = original.wrapping_sub(own);
        if own == 1 {
            // The proxy may have replaced its publisher, whose numbers start at 1 again, so the old offsets are
            // invalid.
            self.offsets.clear();
        }
        if self.stream_info.lease.is_some() {
            self.open.push((own, original));
        } else if self.offsets.back().is_none_or(|(_, before)| *before != offset) {
            self.offsets.drain(..(self.offsets.len() + 1).saturating_sub(MAX_OFFSETS));
            self.offsets.push_back((own, offset));
        }
    }

    /// The receipt, which reports to the sender what has arrived and what was taken. `None`: no entry has arrived yet.
    /// `sink` is `None` after the publisher has left, and then no subscription is reported as behind.
    pub(crate) fn receipt(&mut self, sink: Option<&impl Sink>, readers: &[LocalSubscription]) -> Option<Receipt> {
        let position = self.position?;
        self.open.retain(|(own, _)| sink.is_some_and(|sink| !sink.is_acknowledged(*own)));
        let behind = sink.filter(|_| !self.offsets.is_empty()).map(Sink::behind);
        let behind = behind.into_iter().flatten().filter_map(|(gid, own)| -> Option<(Id, u64)> {
            let reader = readers.iter().find(|reader| reader.gid == gid && reader.demand != Some(Demand::Work))?;
            // Use the offset of the next message (`own + 1`). So messages that the remote publisher sent in between,
            // and that never arrived, count as taken.
            let index = self.offsets.partition_point(|(from, _)| *from <= own + 1).saturating_sub(1);
            Some((reader.id, own.wrapping_add(self.offsets[index].1)))
        });
        Some(Receipt { position, behind: behind.collect(), open: self.open.iter().map(|(_, item)| *item).collect() })
    }
}

/// Advances `known` to the end of `counts`, and returns how many of those counts are new.
fn advance_count(known: &mut u64, counts: &Range<u64>) -> u64 {
    let new = counts.end.saturating_sub(counts.start.max(*known));
    *known = counts.end.max(*known);
    new
}
