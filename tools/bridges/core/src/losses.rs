//! Reports lost messages, in the log and for `shoal why`.

use crate::time::Time;
use parking_lot::Mutex;
use shoal_rmw::LossCause;
use std::collections::BTreeMap;
use std::time::Duration;

/// The shortest time between two lines about the same losses.
const LOG_PERIOD: Duration = Duration::from_secs(60);

/// The status names a loss for this long.
pub const RECENT: Duration = Duration::from_secs(300);

/// The last loss of each topic. Like the log, this belongs to the process.
static LAST_LOSSES: Mutex<BTreeMap<String, Loss>> = Mutex::new(BTreeMap::new());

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
    pub fn report(&mut self, now: Time, topic: &str, count: u64, reason: impl std::fmt::Display) {
        if count == 0 {
            return;
        }
        self.total = self.total.saturating_add(count);
        self.show(now, topic, format!("lost messages (at least {} so far): {reason}", self.total));
    }

    /// Works like [`report`](Self::report) for messages that may have arrived. Only the status has their bound.
    pub fn report_doubt(&mut self, now: Time, topic: &str, reason: impl std::fmt::Display) {
        self.show(now, topic, format!("possibly lost messages: {reason}"));
    }

    fn show(&mut self, now: Time, topic: &str, text: String) {
        if self.logged.is_none_or(|logged| now - logged >= LOG_PERIOD) {
            self.logged = Some(now);
            log::warn!("{topic:?}: {text}");
        }
        LAST_LOSSES.lock().insert(topic.to_owned(), Loss { time: now, text, cause: LossCause::OnTheWay });
    }
}

/// Reports a loss whose size is not known. `name` is that of a topic or service in the domain.
pub fn warn(now: Time, name: &str, text: &str) {
    warn_of(LossCause::OnTheWay, now, name, text);
}

/// Works like [`warn`], with another cause.
pub fn warn_of(cause: LossCause, now: Time, name: &str, text: &str) {
    log::warn!("{name:?}: {text}");
    LAST_LOSSES.lock().insert(name.to_owned(), Loss { time: now, text: text.to_owned(), cause });
}

/// The recent losses, by the names of their topics.
pub fn recent(now: Time) -> BTreeMap<String, String> {
    let mut losses = LAST_LOSSES.lock();
    losses.retain(|_, loss| now - loss.time < RECENT);
    losses.iter().map(|(topic, loss)| (topic.clone(), loss.text.clone())).collect()
}

/// The causes of those `troubles` that are recent losses.
pub fn causes(troubles: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let losses = LAST_LOSSES.lock();
    let reported = losses.iter().filter(|(topic, loss)| troubles.get(*topic) == Some(&loss.text));
    reported.map(|(topic, loss)| (topic.clone(), loss.cause.word().to_owned())).collect()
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
        assert!(!recent(at(80_000) + RECENT).contains_key("/lossy"));
    }
}
