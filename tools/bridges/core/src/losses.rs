//! Reports lost messages: in the log, at most once a minute for each source, and in the status for `shoal why`.

use crate::time::Time;
use parking_lot::Mutex;
use shoal_rmw::LossCause;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

/// The shortest time between two lines about the same losses.
const LOG_PERIOD: Duration = Duration::from_mins(1);

/// The status names a loss for this long.
pub const RECENT: Duration = Duration::from_mins(5);

/// The GUID of a DDS reader.
pub type Reader = [u8; 16];

/// The last loss of each topic and its readers. Like the log, this belongs to the process.
static LAST_LOSSES: Mutex<BTreeMap<Affected, Loss>> = Mutex::new(BTreeMap::new());

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Affected {
    topic: String,
    /// Empty if the loss concerns all readers.
    readers: Vec<Reader>,
}

struct Loss {
    time: Time,
    text: String,
    cause: LossCause,
}

/// The losses of one publisher or one topic.
#[derive(Default)]
pub struct Losses {
    total: u64,
    logged: Option<Time>,
}

impl Losses {
    /// Logs the first loss at once, and later ones with the total. `topic` is the name in the domain.
    pub fn report(&mut self, now: Time, topic: &str, count: u64, reason: impl Display) {
        self.report_for(Vec::new(), now, topic, count, reason);
    }

    /// Works like [`report`](Self::report) for messages that only these readers miss.
    pub fn report_for(&mut self, readers: Vec<Reader>, now: Time, topic: &str, count: u64, reason: impl Display) {
        if count == 0 {
            return;
        }
        self.total = self.total.saturating_add(count);
        self.record(readers, now, topic, format!("lost messages (at least {} so far): {reason}", self.total));
    }

    /// Reports messages that a reader may or may not have received. Their number appears only in the traffic counters.
    pub fn report_doubt(&mut self, reader: Reader, now: Time, topic: &str, reason: impl Display) {
        self.record(vec![reader], now, topic, format!("possibly lost messages: {reason}"));
    }

    fn record(&mut self, readers: Vec<Reader>, now: Time, topic: &str, text: String) {
        if self.logged.is_none_or(|logged| now - logged >= LOG_PERIOD) {
            self.logged = Some(now);
            log::warn!("{topic:?}: {text}");
        }
        let loss = Loss { time: now, text, cause: LossCause::OnTheWay };
        LAST_LOSSES.lock().insert(Affected { topic: topic.to_owned(), readers }, loss);
    }
}

/// Reports a loss whose size is not known. `name` is that of a topic or service in the domain.
pub fn warn(now: Time, name: &str, text: &str) {
    warn_of(LossCause::OnTheWay, now, name, text);
}

/// Works like [`warn`], with another cause.
pub fn warn_of(cause: LossCause, now: Time, name: &str, text: &str) {
    log::warn!("{name:?}: {text}");
    add_to_status(cause, now, name, text);
}

/// Works like [`warn_of`] for a loss that the caller logs for several topics at once.
pub fn add_to_status(cause: LossCause, now: Time, name: &str, text: &str) {
    let affected = Affected { topic: name.to_owned(), readers: Vec::new() };
    LAST_LOSSES.lock().insert(affected, Loss { time: now, text: text.to_owned(), cause });
}

/// The last recent loss of each topic.
pub fn recent(now: Time) -> BTreeMap<String, String> {
    recent_for(now, |_| true)
}

/// Works like [`recent`], without the losses whose readers have all left.
pub fn recent_for(now: Time, is_present: impl Fn(&Reader) -> bool) -> BTreeMap<String, String> {
    let mut losses = LAST_LOSSES.lock();
    losses.retain(|_, loss| now - loss.time < RECENT);
    let mut current = Vec::from_iter(losses.iter());
    current.retain(|(affected, _)| affected.readers.is_empty() || affected.readers.iter().any(&is_present));
    current.sort_by_key(|(_, loss)| loss.time);
    let mut last = BTreeMap::new();
    for (affected, loss) in current {
        last.insert(affected.topic.clone(), loss.text.clone());
    }
    last
}

/// The causes of those `troubles` that are recent losses.
pub fn causes(troubles: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let losses = LAST_LOSSES.lock();
    let reported = losses.iter().filter(|(affected, loss)| troubles.get(&affected.topic) == Some(&loss.text));
    reported.map(|(affected, loss)| (affected.topic.clone(), loss.cause.word().to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::default() + Duration::from_millis(millis)
    }

    #[test]
    fn a_loss_is_logged_once_a_minute_and_named_in_the_status_for_a_while() {
        let mut losses = Losses::default();
        let logged = [(0, 0), (1000, 2), (30_000, 5), (80_000, 1)].map(|(millis, count)| {
            losses.report(at(millis), "/lossy", count, "a reason");
            losses.logged
        });
        assert_eq!(logged, [None, Some(at(1000)), Some(at(1000)), Some(at(80_000))]);
        assert_eq!(recent(at(90_000))["/lossy"], "lost messages (at least 8 so far): a reason");
        losses.report_doubt([1; 16], at(85_000), "/lossy", "a viewer hangs");
        assert_eq!(recent(at(90_000))["/lossy"], "possibly lost messages: a viewer hangs");
        assert_eq!(recent_for(at(90_000), |_| false)["/lossy"], "lost messages (at least 8 so far): a reason");
        assert!(!recent(at(85_000) + RECENT).contains_key("/lossy"));
    }
}
