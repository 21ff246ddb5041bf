//! Finds large messages that subscriptions copy, although zero-copy is possible.

use crate::diagnosis::cause::mismatch::is_match;
use crate::diagnosis::finding::{Cause, Finding, Level, note};
use crate::diagnosis::observe::{Domain, Endpoint, Snapshot};
use crate::format::{count, rate};
use serde_json::{Value, json};
use shoal_client::peek::{Peek, SamplePreview};
use shoal_registry::{ArrayUse, Detail, Kind, Observer};
use shoal_shm::ring;

/// Copying fewer bytes per second than this is not reported: it takes less than 1 % of a core.
const MIN_BYTES_PER_SECOND: f64 = 20e6;

/// A publisher that has been silent for this many of its mean periods counts as stopped.
const MAX_SILENT_PERIODS: u64 = 10;

pub struct Copied {
    pub topic: String,
    pub size: u32,
    pub per_second: f64,
    pub readers: usize,
}

impl Copied {
    /// For example: `/points: 8.2 MB × 10 Hz × 4 readers are copied`.
    pub fn sentence(&self) -> String {
        let (megabytes, readers) = (f64::from(self.size) / 1e6, count(self.readers, "reader"));
        format!("{}: {megabytes:.1} MB × {} Hz × {readers} are copied", self.topic, rate(self.per_second))
    }

    pub fn json(&self) -> Value {
        json!({"topic": self.topic, "bytes": self.size, "per_second": self.per_second, "readers": self.readers})
    }

    fn bytes_per_second(&self) -> f64 {
        f64::from(self.size) * self.per_second * self.readers as f64
    }
}

/// The topics whose messages are copied, the most bytes first. `sent` returns a publisher's rate and message size.
fn find(observer: &Observer, snapshot: &Snapshot, sent: impl Fn(&Detail) -> Option<(f64, u32)>) -> Vec<Copied> {
    let copies =
        |reader: &Detail| observer.hot(reader.slot.index).is_some_and(|hot| hot.qos().array_use() == ArrayUse::Copied);
    let mut found = Vec::new();
    for ((topic, _), endpoints) in snapshot.by_name([Kind::Publisher, Kind::Subscription]) {
        let (senders, mut readers): (Vec<&Detail>, Vec<&Detail>) =
            endpoints.into_iter().partition(|endpoint| endpoint.kind == Kind::Publisher);
        readers.retain(|reader| copies(reader));
        for sender in senders {
            let readers = readers.iter().filter(|reader| is_match(sender, reader)).count();
            let copied = |(per_second, size)| Copied { topic: topic.to_owned(), size, per_second, readers };
            found.extend(sent(sender).map(copied));
        }
    }
    found.retain(|copied: &Copied| copied.bytes_per_second() >= MIN_BYTES_PER_SECOND);
    found.sort_by(|a, b| b.bytes_per_second().total_cmp(&a.bytes_per_second()));
    found
}

/// The copied topics, by the mean rate of each publisher since its creation. This needs no second measurement.
pub fn on_average(observer: &Observer, snapshot: &Snapshot) -> Vec<Copied> {
    let peek = Peek::new(observer.dir());
    find(observer, snapshot, |sender| {
        let newest = peek.newest(observer, sender)?;
        let total = ring::newest(observer.hot(sender.slot.index)?.head());
        Some((average(total, &newest, observer.stats(sender)?.since)?, newest.size))
    })
}

/// The mean rate in Hz; `None` if the publisher has stopped.
fn average(total: u64, newest: &SamplePreview, since: u64) -> Option<f64> {
    let period = newest.sent_at.saturating_sub(since) / total.max(1);
    (period > 0 && newest.age() < MAX_SILENT_PERIODS * period).then(|| 1e9 / period as f64)
}

/// A finding for each topic whose messages were copied between the two measurements.
pub fn lately(domain: &Domain) -> Vec<Finding> {
    let sent = |sender: &Detail| {
        let end = Endpoint { domain, detail: sender };
        Some((end.sent().per_second, end.newest()?.size))
    };
    let advice = "use zero-copy subscriptions: see docs/guides/zero-copy.md";
    let finding = |it: &Copied| note(it.sentence(), advice).cause(Cause::Copies).level(Level::Remark).topic(&it.topic);
    find(domain.observer(), &domain.snapshot, sent).iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_says_what_is_copied() {
        let copied = |readers| Copied { topic: "/points".into(), size: 8_200_000, per_second: 10.02, readers };
        assert_eq!(copied(4).sentence(), "/points: 8.2 MB × 10 Hz × 4 readers are copied");
        assert_eq!(copied(1).sentence(), "/points: 8.2 MB × 10 Hz × 1 reader are copied");
    }

    #[test]
    fn a_publisher_that_has_stopped_copies_nothing() {
        let now = shoal_shm::futex::Deadline::now().nanos();
        let newest = |sent_at| SamplePreview { size: 0, sent_at, source_timestamp: 0, gap: None, start: None };
        let second = 1_000_000_000;
        let rate = average(20, &newest(now), now - 2 * second).expect("it publishes");
        assert!((9.9..10.1).contains(&rate), "{rate}");
        assert_eq!(average(20, &newest(now - 2 * second), now - 4 * second), None, "ten messages a second until then");
        assert_eq!(average(0, &newest(0), now), None);
    }
}
