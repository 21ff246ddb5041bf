//! Pairs the messages that two bags have on one topic, and keeps the first difference.

use super::fields::Comparison;
use shoal_capture::{Decoders, Message};
use std::collections::VecDeque;

/// The first difference on a topic.
pub struct Difference {
    /// The number of the message on its topic, from 1.
    pub message: u64,
    /// The log time of the message, in the first bag if that bag has the message.
    pub log_time: u64,
    /// The field that differs. A word in parentheses names a difference outside the fields, such as `(type)`.
    pub field: String,
    pub values: [String; 2],
}

/// The state of the comparison of one topic. Index 0 is the first bag, index 1 the second.
#[derive(Default)]
pub struct TopicDiff {
    /// How many messages were read from each bag.
    pub counts: [u64; 2],
    /// How many pairs of messages were equal.
    pub equal: u64,
    pub difference: Option<Difference>,
    /// The messages of the bag that is ahead, which wait for their counterparts.
    waiting: VecDeque<Message<'static>>,
    decoders: [Decoders; 2],
}

impl TopicDiff {
    /// Adds the next message of bag `side`. The other bag has `other_total` messages on this topic.
    pub fn add(&mut self, side: usize, message: Message<'static>, other_total: u64, rules: &Rules) {
        self.counts[side] += 1;
        if self.difference.is_some() {
            return;
        }
        if self.counts[side] > self.counts[1 - side] {
            // One message without a counterpart is enough to report. Keeping all could fill the memory.
            if self.counts[side] <= other_total + 1 {
                self.waiting.push_back(message);
            }
        } else if let Some(other) = self.waiting.pop_front() {
            let pair = if side == 0 { [message, other] } else { [other, message] };
            match self.compare(&pair, rules) {
                None => self.equal += 1,
                Some((field, values)) => self.differ(&pair[0], field, values),
            }
        }
    }

    /// Call this when both bags are read. Reports a message that only one bag has.
    pub fn finish(&mut self) {
        if let Some(extra) = self.waiting.pop_front() {
            self.differ(&extra, "(number of messages)".into(), self.counts.map(|count| count.to_string()));
        }
    }

    fn differ(&mut self, message: &Message<'_>, field: String, values: [String; 2]) {
        self.difference = Some(Difference { message: self.equal + 1, log_time: message.log_time, field, values });
        self.waiting.clear();
    }

    fn compare(&mut self, pair: &[Message<'static>; 2], rules: &Rules) -> Option<(String, [String; 2])> {
        let [a, b] = pair;
        let types = [a, b].map(|message| message.channel.schema.as_ref().map_or("", |schema| &schema.name));
        if types[0] != types[1] {
            return Some(("(type)".into(), types.map(str::to_owned)));
        }
        let in_time = || ("(log time)".into(), [a, b].map(|message| message.log_time.to_string()));
        self.compare_contents(pair, &rules.fields).or_else(|| (rules.times && a.log_time != b.log_time).then(in_time))
    }

    fn compare_contents(&mut self, pair: &[Message<'static>; 2], rules: &Comparison) -> Option<(String, [String; 2])> {
        let [first, second] = &mut self.decoders;
        let first = first.get(&pair[0].channel).ok();
        let second = second.get(&pair[1].channel).ok();
        // An SQLite bag of Humble has no definitions, although its conversion to MCAP has them.
        let a = first.or(second).and_then(|decoder| decoder.decode(&pair[0].data).ok());
        let b = second.or(first).and_then(|decoder| decoder.decode(&pair[1].data).ok());
        if let (Some(a), Some(b)) = (a, b) {
            let difference = rules.first_difference(&pair[0].channel.topic, &a, &b)?;
            return Some((difference.path.to_string(), difference.values));
        }
        let [a, b] = [&pair[0].data, &pair[1].data];
        let at = a.iter().zip(b.iter()).take_while(|(a, b)| a == b).count();
        let bytes = [a, b].map(|data| data.get(at).map_or("the end".into(), |byte| format!("{byte:#04x}")));
        (a != b).then(|| (format!("(byte {at}; the message cannot be decoded)"), bytes))
    }
}

/// What counts as a difference.
pub struct Rules {
    pub fields: Comparison,
    /// Whether log times are compared.
    pub times: bool,
}
