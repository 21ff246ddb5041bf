//! Bounds: how far a subscription may be behind, and what happens beyond that.

use std::time::Duration;

use shoal_registry::KEEP_ALL_DEPTH;

use crate::values::error::{Error, Result};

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_on_bytes_keeps_any_depth() {
        let bounds = LagBounds { messages: None, bytes: Some(1), age: None, when_behind: WhenBehind::KeepLast };
        assert_eq!(bounds.limits(100_000).expect("valid").messages, 100_000);
    }
}
