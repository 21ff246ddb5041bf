//! The rate and the gaps of one topic, from the send times that its publishers still keep. All times are in ns of
//! CLOCK_MONOTONIC.
//!
//! A reading is one poll. A publisher's ring may overwrite send times between two readings, and the figures then err in
//! favour of the robot.

use shoal_client::peek::SendTimes;
use shoal_registry::SlotId;
use std::collections::{HashMap, VecDeque};

/// A rate is not judged until it covers this time.
pub const MIN_SPAN: u64 = 2_000_000_000;

pub struct Sender {
    pub slot: SlotId,
    pub created: u64,
    pub sent: SendTimes,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Flow {
    /// Messages per second, of all publishers.
    pub rate: f64,
    /// The lowest rate of a single publisher that sends.
    pub slowest: Option<f64>,
    /// An upper bound of the rate, which is compared with `min-rate`. Infinity while the measurement is too short.
    pub best_rate: f64,
    /// The time since the newest message, or since there has been a publisher.
    pub silence: u64,
    /// The longest time between two messages that has ended since the previous reading.
    pub gap: u64,
}

pub struct Stream {
    /// The time over which a rate is measured.
    window: u64,
    /// For each publisher, the send time and sequence number of its newest message at each reading, the oldest first.
    history: HashMap<SlotId, VecDeque<(u64, u64)>>,
    /// The send time of the newest message that any reading has found.
    newest: Option<u64>,
    /// [`Flow::best_rate`] of the previous reading.
    best_rate: f64,
}

impl Stream {
    pub fn new(window: u64) -> Stream {
        Stream { window, history: HashMap::new(), newest: None, best_rate: 0.0 }
    }

    pub fn read(&mut self, senders: &[Sender], now: u64) -> Flow {
        let mut flow = Flow { gap: self.longest_gap(senders), ..Flow::default() };
        self.newest = self.newest.max(senders.iter().filter_map(|sender| sender.sent.times.first().copied()).max());
        let first_created = senders.iter().map(|sender| sender.created).min();
        flow.silence = now.saturating_sub(self.newest.or(first_created).unwrap_or(now));
        self.history.retain(|slot, _| senders.iter().any(|sender| sender.slot == *slot));
        for sender in senders {
            let (rate, best_rate) = self.rates(sender, now);
            if rate > 0.0 && flow.slowest.is_none_or(|slowest| rate < slowest) {
                flow.slowest = Some(rate);
            }
            flow.rate += rate;
            flow.best_rate += best_rate;
        }
        // Use the better of two readings, because one in the middle of a burst counts only a part of that burst.
        let previous = std::mem::replace(&mut self.best_rate, flow.best_rate);
        flow.best_rate = flow.best_rate.max(previous);
        flow
    }

    /// Forgets all send times. Call this while the topic has no publisher.
    pub fn reset(&mut self) {
        *self = Stream::new(self.window);
    }

    /// Computes `Flow::gap`. It needs `newest` and `history` of the previous reading, so call it before they change.
    fn longest_gap(&self, senders: &[Sender]) -> u64 {
        let Some(previous) = self.newest else { return 0 };
        let mut times = vec![previous];
        let mut complete_since = previous;
        for Sender { slot, sent, .. } in senders {
            let known = self.history.get(slot).and_then(VecDeque::back).map_or(0, |(_, number)| *number);
            // If send times were overwritten, start at the oldest remaining one: the hole is not a real gap.
            if sent.newest.saturating_sub(known) > sent.times.len() as u64 {
                complete_since = complete_since.max(sent.times.last().copied().unwrap_or(u64::MAX));
            }
            times.extend(&sent.times);
        }
        times.retain(|time| *time >= complete_since);
        times.sort_unstable();
        times.array_windows().map(|[earlier, later]| later - earlier).max().unwrap_or(0)
    }

    /// A publisher's rate over the window, and its upper bound for [`Flow::best_rate`].
    fn rates(&mut self, sender: &Sender, now: u64) -> (f64, f64) {
        let history = self.history.entry(sender.slot).or_default();
        let SendTimes { newest, times } = &sender.sent;
        // The first reading uses all send times in the ring. Later readings add only the newest.
        let wanted = if history.is_empty() { times.len() } else { 1 };
        for (back, time) in times.iter().enumerate().take(wanted).rev() {
            let number = newest - back as u64;
            if history.back().is_none_or(|(_, known)| *known < number) {
                history.push_back((*time, number));
            }
        }
        let (end, last_number) = history.back().copied().unwrap_or((sender.created, 0));
        // Drop the oldest entries, as long as the remaining ones still cover the window.
        while history.get(1).is_some_and(|(time, _)| time.saturating_add(self.window) <= end) {
            history.pop_front();
        }
        let (begin, first_number) = history.front().copied().unwrap_or((end, last_number));
        let count = last_number - first_number;
        // A silence lowers the rate once it is longer than the pauses between the messages have been.
        let pauses =
            history.iter().zip(history.iter().skip(1)).map(|(earlier, later)| later.0.saturating_sub(earlier.0));
        let until = end.max(now.saturating_sub(pauses.max().unwrap_or(0)));
        let per_second = |count: u64| count as f64 * 1e9 / until.saturating_sub(begin).max(1) as f64;
        let is_known = now.saturating_sub(begin) >= MIN_SPAN;
        (per_second(count), if is_known { per_second(count.max(1)) } else { f64::INFINITY })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Reads every 250 ms until `end`. Each publisher has sent at these times in ms, and keeps `kept` of them.
    fn readings(publishers: &[Vec<u64>], kept: usize, end: u64) -> Vec<Flow> {
        let mut stream = Stream::new(2000 * MS);
        let mut read = |now: u64| {
            let sender = |(index, times): (usize, &Vec<u64>)| {
                let sent = Vec::from_iter(times.iter().filter(|time| **time <= now).map(|time| time * MS));
                let times = sent.iter().rev().take(kept).copied().collect();
                let slot = SlotId { index: index as u32, incarnation: 1 };
                Sender { slot, created: 0, sent: SendTimes { newest: sent.len() as u64, times } }
            };
            stream.read(&Vec::from_iter(publishers.iter().enumerate().map(sender)), now * MS)
        };
        (1000..=end).step_by(250).map(&mut read).collect()
    }

    #[test]
    fn a_steady_stream_has_its_rate_and_no_longer_gap_whatever_the_ring_keeps() {
        for (period, kept) in [(1, 4), (30, 4), (30, 16), (400, 4)] {
            let times = Vec::from_iter((0..9000).step_by(period));
            for flow in readings(&[times.clone(), times], kept, 8000) {
                assert!((flow.rate * period as f64 / 2000.0 - 1.0).abs() < 1e-9, "{period} ms: {flow:?}");
                assert!(flow.gap.max(flow.silence) <= period as u64 * MS, "{period} ms: {flow:?}");
            }
        }
    }

    #[test]
    fn a_gap_is_found_between_two_readings_unless_another_publisher_fills_it() {
        let paused = Vec::from_iter((0..4000).step_by(20).filter(|time| !(2041..2220).contains(time)));
        let longest = |publishers: &[Vec<u64>]| readings(publishers, 16, 3750).iter().map(|flow| flow.gap).max();
        assert_eq!(longest(std::slice::from_ref(&paused)), Some(180 * MS));
        assert_eq!(longest(&[paused, vec![2130]]), Some(90 * MS));
    }

    #[test]
    fn a_stream_that_has_ended_or_never_begun_is_silent_and_its_rate_falls() {
        for (times, silence) in [(Vec::from_iter((0..=2000).step_by(100)), 4000 * MS), (Vec::new(), 6000 * MS)] {
            let last = readings(&[times], 16, 6000).pop().expect("a reading");
            assert!(last.silence == silence && last.rate <= last.best_rate && last.best_rate < 4.0, "{last:?}");
        }
    }

    #[test]
    fn neither_bursts_nor_one_late_message_lower_the_rate() {
        let bursts = Vec::from_iter((0..200).map(|number| number / 20 * 1500 + number % 20));
        let late = Vec::from_iter((0..900).map(|number| number * 10 + if number == 99 { 9 } else { 0 }));
        for (times, rate) in [(bursts, 13.0), (late, 99.0)] {
            for kept in [4, 16, 256] {
                let lowest = readings(std::slice::from_ref(&times), kept, 8750)
                    .iter()
                    .map(|it| it.best_rate)
                    .fold(f64::MAX, f64::min);
                assert!(lowest >= rate && lowest < 2.0 * rate, "{lowest} for {rate} with {kept}");
            }
        }
    }
}
