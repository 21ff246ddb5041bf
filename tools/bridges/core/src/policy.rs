//! How much of a link a topic may use: limits, priority, and what happens when the link is too slow.

use crate::names::BridgeName;
use crate::rule::Rule;
use crate::time::Time;
use std::str::FromStr;
use std::time::Duration;

/// If the bridge wakes up late by at most this time, it catches up, so that a limited topic still reaches its rate.
const SLACK: Duration = Duration::from_millis(20);

/// What happens to messages when the link is too slow for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Congestion {
    /// Only the newest messages cross.
    Drop,
    /// The messages wait in their publisher's ring.
    Block,
}

/// Which topics go first on a busy link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Before all other topics.
    High,
    /// The default for short messages. These go before services.
    Normal,
    /// The default for long messages. These go after services.
    Low,
    /// The default for long latched messages.
    Background,
}

/// The settings for one topic on its way to one remote computer.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Policy {
    /// The limit in messages per second.
    rate: Option<f64>,
    /// The limit in bytes per second.
    bytes: Option<f64>,
    /// `None`: the priority depends on the size of the messages.
    pub priority: Option<Priority>,
    /// `None`: the QoS decides.
    pub congestion: Option<Congestion>,
    /// Messages that are older than this do not cross, in either direction.
    pub max_age: Option<Duration>,
}

impl Policy {
    /// Combines the user's settings for `topic` on its way to the bridge named `to`. Later settings override earlier
    /// ones.
    pub fn of(settings: &[TopicSetting], topic: &str, to: Option<&str>) -> Self {
        let matching = settings.iter().filter(|setting| setting.topics.covers_topic(topic));
        let matching = matching.filter(|setting| setting.to.as_ref().is_none_or(|name| Some(name.as_str()) == to));
        matching.fold(Self::default(), |earlier, TopicSetting { policy, .. }| Self {
            rate: policy.rate.or(earlier.rate),
            bytes: policy.bytes.or(earlier.bytes),
            priority: policy.priority.or(earlier.priority),
            congestion: policy.congestion.or(earlier.congestion),
            max_age: policy.max_age.or(earlier.max_age),
        })
    }

    /// Whether the user wants only the newest messages to wait, whatever the QoS is.
    pub fn drops(&self) -> bool {
        self.congestion.map_or(self.is_limited(), |congestion| congestion == Congestion::Drop)
    }

    /// Whether the topic has a limit for its messages or bytes per second.
    pub fn is_limited(&self) -> bool {
        self.rate.is_some() || self.bytes.is_some()
    }
}

/// Enforces the rate limits of a policy.
pub struct Budget {
    /// The policy that is enforced.
    pub policy: Policy,
    /// The earliest time at which the next message may be sent.
    next_send: Option<Time>,
}

impl Budget {
    /// A budget that allows a message at once.
    pub fn new(policy: Policy) -> Self {
        Self { policy, next_send: None }
    }

    /// The time until which no message may be sent. `None`: a message may be sent now.
    pub fn spent_until(&self, now: Time) -> Option<Time> {
        self.next_send.filter(|next_send| *next_send > now)
    }

    /// Records that a message of `length` bytes was sent.
    pub fn spend(&mut self, now: Time, length: usize) {
        // The stricter limit gives the pause. It counts from the planned time of this message, unless that is long ago.
        let times = [self.policy.rate.map(f64::recip), self.policy.bytes.map(|bytes| length as f64 / bytes)];
        let from = self.next_send.filter(|next_send| *next_send + SLACK > now).unwrap_or(now);
        self.next_send = times.into_iter().flatten().reduce(f64::max).map(|time| from + Duration::from_secs_f64(time));
    }
}

/// One `--topic` option, such as `/camera/**,rate=5,bytes=2M,priority=low,congestion=drop,to=laptop`.
#[derive(Clone, Debug)]
pub struct TopicSetting {
    topics: Rule,
    to: Option<BridgeName>,
    policy: Policy,
}

impl FromStr for TopicSetting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let sets_nothing = || format!("'{text}' sets nothing: write, for example, /camera/**,rate=5");
        let (name, values) = text.split_once(',').ok_or_else(sets_nothing)?;
        let topics = name.trim().parse::<Rule>().map_err(|wrong| wrong.to_string())?;
        if !topics.is_of_topics() {
            return Err(format!("'{name}' is no topic: only topics have limits and priorities"));
        }
        let mut setting = Self { topics, to: None, policy: Policy::default() };
        for part in values.split(',').map(str::trim) {
            let (key, value) = part.split_once('=').unwrap_or((part, ""));
            setting.set(key.trim(), value.trim()).map_err(|advice| format!("'{part}' cannot be used: {advice}"))?;
        }
        (setting.policy != Policy::default()).then_some(setting).ok_or_else(sets_nothing)
    }
}

impl TopicSetting {
    /// Whether the setting needs a bridge that has its own queue for each remote computer.
    pub(crate) fn needs_links(&self) -> bool {
        self.to.is_some() || self.policy.priority.is_some()
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        let policy = &mut self.policy;
        match (key, value.to_ascii_lowercase().as_str()) {
            ("rate", rate) => {
                let rate = number(rate.trim_suffix("hz"), 0.001);
                policy.rate = Some(rate.ok_or("give messages per second, such as rate=5 or rate=0.2")?);
            }
            ("bytes", size) => {
                policy.bytes = Some(bytes(size).ok_or("give bytes per second, such as bytes=500K or 2M")?)
            }
            ("priority", "high") => policy.priority = Some(Priority::High),
            ("priority", "normal") => policy.priority = Some(Priority::Normal),
            ("priority", "low") => policy.priority = Some(Priority::Low),
            ("priority", "background") => policy.priority = Some(Priority::Background),
            ("priority", _) => return Err("a priority is high, normal, low or background".into()),
            ("congestion", "drop") => policy.congestion = Some(Congestion::Drop),
            ("congestion", "block") => policy.congestion = Some(Congestion::Block),
            ("congestion", _) => return Err("congestion is drop or block".into()),
            ("max-age", seconds) => {
                let seconds = shoal_client::parse_seconds(seconds).ok().filter(|seconds| *seconds >= 0.001);
                let max_age = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
                policy.max_age = Some(max_age.ok_or("give seconds, such as max-age=0.2")?);
            }
            ("to", _) => self.to = Some(value.parse()?),
            _ => return Err("set rate=, bytes=, priority=, congestion=, max-age= or to=".into()),
        }
        Ok(())
    }
}

fn number(text: &str, least: f64) -> Option<f64> {
    text.trim().parse::<f64>().ok().filter(|number| number.is_finite() && *number >= least)
}

/// Parses a size, which may end in `/s`. `text` is in lower case.
pub fn bytes(text: &str) -> Option<f64> {
    shoal_client::parse_size(text.trim_suffix("/s"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(texts: &[&str], topic: &str, to: Option<&str>) -> Policy {
        Policy::of(&texts.iter().map(|text| text.parse().expect("a setting")).collect::<Vec<_>>(), topic, to)
    }

    #[test]
    fn later_settings_count_more_and_may_be_for_one_computer() {
        let texts = ["/camera/**, rate=5Hz, bytes=1.5MiB/s", "/camera/left,rate=1,priority=low,to=cloud"];
        let all = Policy { rate: Some(5.0), bytes: Some(1_572_864.0), ..Policy::default() };
        assert_eq!(policy(&texts, "/camera/left", Some("laptop")), all);
        let cloud = Policy { rate: Some(1.0), priority: Some(Priority::Low), ..all };
        assert_eq!(policy(&texts, "/camera/left", Some("cloud")), cloud);
        assert_eq!(policy(&texts, "/scan", Some("cloud")), Policy::default());
    }

    #[test]
    fn the_stricter_limit_holds() {
        let sent_in_a_second = |length| {
            let mut budget = Budget { policy: policy(&["/t,rate=50,bytes=1000"], "/t", None), next_send: None };
            let begun = Time::default();
            let moments = (0..1000).step_by(3).map(|millis| begun + Duration::from_millis(millis));
            let mut sent = 0;
            for now in moments {
                if budget.spent_until(now).is_none() {
                    budget.spend(now, length);
                    sent += 1;
                }
            }
            sent
        };
        assert_eq!((sent_in_a_second(1), sent_in_a_second(100)), (50, 10));
    }

    #[test]
    fn what_is_wrong_is_named() {
        for part in [
            "rate=0",
            "rate=nan",
            "rate",
            "bytes=-1",
            "bytes=2Mbit",
            "priority=7",
            "congestion=",
            "hz=5",
            "to=a/b",
            "max-age=0",
            "max-age=2m",
        ] {
            let message = format!("/t,{part}").parse::<TopicSetting>().expect_err(part);
            assert!(message.contains(&format!("'{part}'")), "{message}");
        }
        for text in ["/t", "/t,to=a", "t,rate=1", "service:/t,rate=1"] {
            assert!(text.parse::<TopicSetting>().is_err(), "{text}");
        }
    }
}
