//! The message counters of one domain at one moment, and the rates between two such moments. Each moment is a
//! measurement. The methods that take `before` compare this measurement with the previous one.

use super::send_pattern::SendPattern;
use super::snapshot::Snapshot;
use crate::machine::process::Process;
use shoal_client::peek::Peek;
use shoal_client::peek::{SamplePreview, SendTimes};
use shoal_registry::{AgeSum, EntityStats, Kind, Observer, SlotId, TakeCounts};
use shoal_rmw::Deadline;
use shoal_shm::{ring, unread};
use std::collections::HashMap;
use std::time::Duration;

/// The fewest send times from which jitter is computed.
const JITTER_TIMES: usize = 4;

/// Jitter may be computed from a part of the interval, if that part's rate is within this fraction of the whole's.
const RATE_TOLERANCE: f64 = 0.1;

pub struct Counters {
    /// When the counters were read, in ns of CLOCK_MONOTONIC.
    pub at: u64,
    senders: HashMap<SlotId, SenderCounters>,
    receivers: HashMap<SlotId, ReceiverCounters>,
    contexts: HashMap<u64, ContextCounters>,
}

#[derive(Default)]
struct SenderCounters {
    total: u64,
    dropped: u64,
    newest: Option<SamplePreview>,
    /// The age of `newest` at [`Counters::at`], so that the silences of two senders can be compared.
    silence: Option<u64>,
    recent: SendTimes,
    since: u64,
}

#[derive(Clone, Copy, Default)]
struct ReceiverCounters {
    take_counts: TakeCounts,
    stats: EntityStats,
    has_unread: bool,
}

#[derive(Clone, Copy, Default)]
struct ContextCounters {
    wake_ups: u32,
    memory: u64,
    cpu_time: Option<Duration>,
}

/// What a publisher or client sends.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent {
    /// Messages since the endpoint was created.
    pub total: u64,
    pub per_second: f64,
    /// Messages that were dropped because shared memory was short, since the endpoint was created.
    pub dropped: u64,
    pub dropped_per_second: f64,
}

/// What a subscription, service or client does with the messages that are sent to it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Received {
    pub taken_per_second: f64,
    /// Messages that were taken, missed, and rejected by the content filter between the two measurements.
    pub taken: u32,
    pub missed: u32,
    /// Those of the missed messages that QoS would have kept.
    pub lost: u64,
    pub rejected: u64,
    /// Messages that were taken and skipped since the endpoint was created.
    pub since_start: TakeCounts,
    pub stats: EntityStats,
    /// The mean time from publish to take in ns. If nothing was taken between the measurements: that of the last take.
    pub age: Option<u64>,
    /// Messages were waiting at both measurements.
    pub has_backlog: bool,
    /// Messages were waiting at the second one.
    pub has_unread: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ContextActivity {
    /// How often per second other processes have woken the context.
    pub wake_ups: f64,
    /// The bytes of shared memory that were added between the two measurements.
    pub grown: u64,
    /// The CPU time of the whole process, in percent of one core. `None` if `/proc` does not show the process.
    pub cpu_percent: Option<f64>,
}

impl Counters {
    pub fn read(observer: &Observer, peek: &Peek, snapshot: &Snapshot, processes: &HashMap<u64, Process>) -> Counters {
        let contexts = snapshot.contexts.iter().map(|context| {
            let cpu_time = processes.get(&context.view.id).and_then(Process::cpu_time);
            (context.view.id, ContextCounters { wake_ups: context.view.rings, memory: context.memory, cpu_time })
        });
        let (contexts, at) = (contexts.collect(), Deadline::now().nanos());
        let (mut senders, mut receivers) = (HashMap::new(), HashMap::new());
        for detail in &snapshot.live {
            let Some(hot) = observer.hot(detail.slot.index) else { continue };
            let stats = observer.stats(detail).unwrap_or_default();
            let has_unread = !unread::is_drained(hot.pending(), hot.draining(), u64::MAX);
            if matches!(detail.kind, Kind::Publisher | Kind::Client) {
                let total = ring::newest(hot.head());
                let counters =
                    SenderCounters { total, dropped: stats.dropped, since: stats.since, ..Default::default() };
                senders.insert(detail.slot, counters);
            }
            let take_counts = match detail.kind {
                Kind::Subscription | Kind::Service => stats.take_counts,
                // A client has no take counter, so count its recorded ages.
                Kind::Client => {
                    let taken = stats.ages.takes_since(AgeSum::default());
                    TakeCounts { taken, missed: stats.lost as u32 }
                }
                Kind::Publisher | Kind::Node => continue,
            };
            receivers.insert(detail.slot, ReceiverCounters { take_counts, stats, has_unread });
        }
        // Mapping the publishers' memory is slow. Do it last, so that all counters are read at nearly the same time.
        for detail in &snapshot.live {
            if let Some(sender) = senders.get_mut(&detail.slot).filter(|sender| sender.total > 0) {
                sender.newest = peek.newest(observer, detail);
                sender.silence = sender.newest.map(|newest| at.saturating_sub(newest.sent_at));
                sender.recent = peek.send_times(observer, detail);
            }
        }
        Counters { at, senders, receivers, contexts }
    }

    pub fn seconds_since(&self, before: &Counters) -> f64 {
        self.at.saturating_sub(before.at).max(1) as f64 / 1e9
    }

    pub fn newest(&self, sender: SlotId) -> Option<SamplePreview> {
        self.senders.get(&sender)?.newest
    }

    pub fn silence(&self, sender: SlotId) -> Option<u64> {
        self.senders.get(&sender)?.silence
    }

    /// When a sender sent its first message after `time`. `None` if its ring does not reach back that far.
    pub fn first_sent_after(&self, sender: SlotId, time: u64) -> Option<u64> {
        let SendTimes { newest, times } = &self.senders.get(&sender)?.recent;
        let later = times.iter().take_while(|sent_at| **sent_at > time).count();
        let is_whole = later < times.len() || *newest == times.len() as u64;
        (is_whole && later > 0).then(|| times[later - 1])
    }

    pub fn send_pattern(&self, sender: SlotId) -> Option<SendPattern> {
        let counters = self.senders.get(&sender)?;
        SendPattern::of(&counters.recent, counters.since, self.at)
    }

    pub fn sent(&self, before: &Counters, sender: SlotId) -> Sent {
        // An endpoint that was created between the measurements began at 0.
        let zero = SenderCounters::default();
        let [now, old] = [self, before].map(|counters| counters.senders.get(&sender).unwrap_or(&zero));
        let (count, seconds) = (now.total.saturating_sub(old.total), self.seconds_since(before));
        // If the period is longer than the measurement, counting gives 0 or 1, so use the gap between the last two
        // messages. Require three messages, because every node publishes two parameter events when it starts.
        let is_steady =
            count <= 1 && now.total > 2 && self.send_pattern(sender).is_some_and(|pattern| pattern.is_steady());
        let by_gap = now.newest.as_ref().and_then(SamplePreview::pace).filter(|pace| is_steady && pace * seconds < 2.0);
        let exact = || exact_rate((&old.recent, before.at), (&now.recent, self.at));
        Sent {
            total: now.total,
            per_second: by_gap.or_else(exact).unwrap_or(count as f64 / seconds),
            dropped: now.dropped,
            dropped_per_second: now.dropped.saturating_sub(old.dropped) as f64 / seconds,
        }
    }

    /// `logged` has the send times from the threads' timelines, which usually reach further back than the ring.
    pub fn jitter(&self, before: &Counters, sender: SlotId, logged: &[u64]) -> Option<u64> {
        let in_ring = &self.senders.get(&sender)?.recent.times;
        let times = if logged.len() > in_ring.len() { logged } else { in_ring };
        jitter_since(times, before.at, self.sent(before, sender).per_second)
    }

    pub fn received(&self, before: &Counters, receiver: SlotId) -> Received {
        let [now, old] = [self, before].map(|counters| counters.receivers.get(&receiver).copied().unwrap_or_default());
        let TakeCounts { taken, missed } = now.take_counts.since(old.take_counts);
        // The counter of a client has only 24 bits, and `takes_since` handles its wrap-around.
        let taken = if now.take_counts.taken < old.take_counts.taken {
            now.stats.ages.takes_since(old.stats.ages)
        } else {
            taken
        };
        let last_age = Some(now.stats.last_age).filter(|age| *age > 0);
        Received {
            taken_per_second: f64::from(taken) / self.seconds_since(before),
            taken,
            missed,
            lost: now.stats.lost.saturating_sub(old.stats.lost),
            rejected: now.stats.rejected.saturating_sub(old.stats.rejected),
            since_start: now.take_counts,
            stats: now.stats,
            age: now.stats.ages.mean_since(old.stats.ages, taken).or(last_age),
            has_unread: now.has_unread,
            has_backlog: old.has_unread && now.has_unread,
        }
    }

    pub fn activity(&self, before: &Counters, context: u64) -> ContextActivity {
        let (now, old) = (self.contexts.get(&context).copied().unwrap_or_default(), before.contexts.get(&context));
        let seconds = self.seconds_since(before);
        // The counter of wake-ups has 30 bits.
        let wake_ups = now.wake_ups.wrapping_sub(old.map_or(0, |old| old.wake_ups)) & (u32::MAX >> 2);
        let cpu_time = now.cpu_time.zip(old.and_then(|old| old.cpu_time)).and_then(|(now, old)| now.checked_sub(old));
        ContextActivity {
            wake_ups: f64::from(wake_ups) / seconds,
            grown: old.map_or(0, |old| now.memory.saturating_sub(old.memory)),
            cpu_percent: cpu_time.map(|time| 100.0 * time.as_secs_f64() / seconds),
        }
    }
}

/// The rate from the send times of the newest message at each of two measurements, each given with its moment.
///
/// Counting messages in a fixed time is off by up to one message, which is 10 % at 10 Hz. This rate is not. `None` if
/// the publisher was silent for more than two periods at either measurement: then it has just started or stopped.
fn exact_rate((old, old_at): (&SendTimes, u64), (now, now_at): (&SendTimes, u64)) -> Option<f64> {
    let (first, last) = (*old.times.first()?, *now.times.first()?);
    let count = now.newest.checked_sub(old.newest).filter(|count| *count > 1)?;
    let period = last.checked_sub(first).filter(|span| *span > 0)? as f64 / count as f64;
    let silence = old_at.saturating_sub(first).max(now_at.saturating_sub(last));
    (silence as f64 <= 2.0 * period).then(|| 1e9 / period)
}

/// The jitter of the messages since `start`, or of the newest few if those are too few. `None`: the times cover only a
/// part of the measurement, and that part has another rate than the whole.
fn jitter_since(times: &[u64], start: u64, per_second: f64) -> Option<u64> {
    let recent = times.iter().take_while(|time| **time >= start).count();
    let is_whole = recent < times.len();
    let times = times.get(..recent.max(JITTER_TIMES))?;
    let seconds = times[0].saturating_sub(times[times.len() - 1]) as f64 / 1e9;
    let is_typical = (seconds * per_second / (times.len() - 1) as f64 - 1.0).abs() < RATE_TOLERANCE;
    (is_whole || is_typical).then(|| deviation_of_intervals(times))
}

/// The standard deviation of the intervals between at least two times, which are sorted from new to old.
fn deviation_of_intervals(times: &[u64]) -> u64 {
    let intervals = || times.windows(2).map(|pair| pair[0].saturating_sub(pair[1]) as f64);
    let count = intervals().count() as f64;
    let mean = intervals().sum::<f64>() / count;
    (intervals().map(|interval| (interval - mean).powi(2)).sum::<f64>() / count).sqrt() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_of_a_steady_publisher_does_not_depend_on_when_it_is_measured() {
        let ms = 1_000_000;
        let sent = |newest, at_ms: u64| SendTimes { newest, times: vec![at_ms * ms] };
        let rate = |old_at: u64, now_at: u64| exact_rate((&sent(5, 1000), old_at * ms), (&sent(8, 2200), now_at * ms));
        assert_eq!([rate(1001, 2599), rate(1399, 2201)], [Some(2.5); 2]);
        assert_eq!([rate(1001, 3100), rate(1900, 2201)], [None; 2], "it has stopped, or has just started");
    }

    #[test]
    fn the_steady_end_of_a_stream_with_a_pause_gives_no_jitter() {
        let times = [1000, 990, 980, 970, 660, 650, 0].map(|millis: u64| millis * 1_000_000);
        assert_eq!(jitter_since(&times[..4], 1, 100.0), Some(0));
        assert_eq!(jitter_since(&times[..4], 1, 70.0), None);
        assert_eq!(jitter_since(&times, 1, 70.0), Some(120_000_000));
    }

    #[test]
    fn jitter_is_the_standard_deviation_of_the_intervals() {
        assert_eq!([deviation_of_intervals(&[30, 20, 10, 0]), deviation_of_intervals(&[40, 27, 20, 7, 0])], [0, 3]);
    }
}
