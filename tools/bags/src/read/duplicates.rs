//! Notices that files which are merged by time have the same messages, as overlapping snapshots or black boxes do.

use super::repeats::Fingerprint;
use std::collections::HashMap;

/// The first message of a topic at its newest log time. A copy in another track comes before the next log time.
struct First {
    time: u64,
    track: usize,
    message: Fingerprint,
    /// The topic has had a duplicate.
    is_reported: bool,
}

#[derive(Default)]
pub(super) struct Duplicates(HashMap<String, First>);

impl Duplicates {
    /// Remembers a message. Returns true if it is the first message of its topic that another track has, too.
    pub(super) fn is_first_duplicate(&mut self, topic: &str, time: u64, track: usize, message: Fingerprint) -> bool {
        let Some(first) = self.0.get_mut(topic) else {
            self.0.insert(topic.to_owned(), First { time, track, message, is_reported: false });
            return false;
        };
        if first.time != time {
            *first = First { time, track, message, ..*first };
        }
        first.track != track && first.message == message && !std::mem::replace(&mut first.is_reported, true)
    }
}
