//! What a publisher or subscription can ask for beyond its QoS profile: where to start reading, how far to lag, which
//! samples to get from other computers, and a journal.

use std::path::{Path, PathBuf};
use std::time::Duration;

use shoal_message::filter::Portable;
use shoal_registry::{Durability, KEEP_ALL_DEPTH, Qos};

use crate::values::error::{Error, Result};

/// Where a subscription starts to read the publishers that exist when it joins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Start with the next message.
    Now,
    /// Start with the history of each TRANSIENT_LOCAL publisher.
    Latched,
    /// Start with the oldest message that each publisher still has, even if the publisher is VOLATILE.
    Oldest,
}

impl Start {
    /// The starting point that the durability of a QoS profile asks for.
    pub(crate) fn of(qos: &Qos) -> Start {
        match qos.durability {
            Durability::Volatile => Start::Now,
            Durability::TransientLocal => Start::Latched,
        }
    }
}

/// What happens to a subscription that is further behind a publisher than its bounds allow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WhenBehind {
    /// The subscription continues with the newest samples within the bounds. The user is not notified.
    #[default]
    KeepLast,
    /// The user gets [`Outcome::Shed`](crate::Outcome). The subscription gets nothing more of this publisher until it
    /// joins the publisher again.
    Shed,
    /// The subscription's publishers wait, at most 100 ms, before they exceed its bound on messages. After that the
    /// subscription is treated as with [`Shed`](Self::Shed), and the publishers do not wait for it again until it has
    /// caught up.
    Wait,
}

/// How far a subscription may be behind each of its publishers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LagBounds {
    /// The maximum number of samples that are not taken yet, 1 to 65,536. `None`: as many as the QoS profile keeps, or
    /// 65,536 with [`WhenBehind::Shed`] and [`WhenBehind::Wait`]. No publisher keeps more for this subscription.
    pub messages: Option<u32>,
    /// The maximum total size of the samples that are not taken yet, in bytes. The newest sample alone may be larger.
    pub bytes: Option<u64>,
    /// The maximum age of the oldest sample that is not taken yet.
    pub age: Option<Duration>,
    /// What happens beyond a bound.
    pub when_behind: WhenBehind,
}

/// Validated [`LagBounds`], with the defaults filled in.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) messages: u64,
    pub(crate) bytes: Option<u64>,
    /// The maximum age in nanoseconds.
    pub(crate) age: Option<u64>,
    pub(crate) sheds: bool,
    pub(crate) waits: bool,
}

impl LagBounds {
    /// Validates the bounds and fills in the defaults. `depth` is how many samples the QoS profile keeps.
    pub(crate) fn limits(&self, depth: u32) -> Result<Limits> {
        let waits = self.when_behind == WhenBehind::Wait;
        let sheds = waits || self.when_behind == WhenBehind::Shed;
        let unlimited = if sheds { KEEP_ALL_DEPTH } else { depth };
        let messages = self.messages.unwrap_or(unlimited);
        if messages == 0 || self.messages.is_some_and(|given| given > KEEP_ALL_DEPTH) {
            return Err(wrong(format!("{messages} messages; give 1 to {KEEP_ALL_DEPTH}")));
        }
        if self.bytes == Some(0) {
            return Err(wrong("0 bytes; give at least 1, or no bound".into()));
        }
        if self.age == Some(Duration::ZERO) {
            return Err(wrong("an age of 0; give at least a nanosecond, or no bound".into()));
        }
        let age = self.age.and_then(|age| u64::try_from(age.as_nanos()).ok());
        let messages = if sheds { messages } else { messages.min(depth) };
        Ok(Limits { messages: messages.into(), bytes: self.bytes, age, sheds, waits })
    }
}

fn wrong(what: String) -> Error {
    Error::InvalidArgument(format!("a subscription cannot have a bound of {what}"))
}

/// Which samples a subscription wants, if it does not want every sample. Bridges forward the demand to other computers.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Demand {
    /// The samples that pass this filter.
    Filter(Portable),
    /// The subscription's share of the items of work queues, which give each sample to only one subscription.
    Work,
}

/// Where a publisher keeps its messages on disk, and how many.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalOptions {
    /// The journal's folder, which is created if it is missing. Subscriptions must be able to read the folder by the
    /// same path.
    pub folder: PathBuf,
    /// The most bytes that are kept. `None`: no bound. The newest message is always kept.
    pub bytes: Option<u64>,
    /// How long messages are kept. `None`: no bound.
    pub age: Option<Duration>,
    /// Whether publishing returns only after the message is flushed to disk, so that a power cut loses nothing.
    pub sync: bool,
}

impl JournalOptions {
    /// Validates the options, and returns them with an absolute path.
    pub(crate) fn checked(&self) -> Result<JournalOptions> {
        let wrong = |what: &str| Err(Error::InvalidArgument(format!("a journal cannot have {what}")));
        if self.folder == Path::new("") {
            return wrong("an empty name for its folder; give a path");
        }
        if self.bytes == Some(0) {
            return wrong("a bound of 0 bytes; give at least 1, or no bound");
        }
        if self.age == Some(Duration::ZERO) {
            return wrong("a bound of 0 on the age; give at least a nanosecond, or no bound");
        }
        let folder = std::path::absolute(&self.folder)
            .map_err(|error| Error::InvalidArgument(format!("the folder {}: {error}", self.folder.display())))?;
        Ok(JournalOptions { folder, ..self.clone() })
    }

    /// The bound on the age in nanoseconds; 0: none.
    pub(crate) fn age_ns(&self) -> u64 {
        self.age.map_or(0, |age| u64::try_from(age.as_nanos()).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_on_bytes_keeps_any_depth() {
        let bounds = LagBounds { messages: None, bytes: Some(1), age: None, when_behind: WhenBehind::KeepLast };
        assert_eq!(bounds.limits(100_000).expect("valid").messages, 100_000);
    }
}
