//! Pairs the messages that two bags have on one topic.

use super::fields::Walk;
use super::report::{Difference, ShowValue, TopicReport};
use super::rules::Rules;
use crate::decode::recorded_hash;
use crate::{Decoders, Message};
use std::collections::VecDeque;

/// The state of the comparison of one topic. Index 0 is the first bag, index 1 the second.
pub(super) struct TopicDiff<'a> {
    name: String,
    show: ShowValue,
    /// Whether log times are compared.
    times: bool,
    rules: &'a Rules,
    report: TopicReport,
    /// How many pairs of messages were compared.
    pairs: u64,
    /// The messages of the bag that is ahead, which wait for their counterparts.
    waiting: VecDeque<Message<'static>>,
    decoders: [Decoders; 2],
}

impl<'a> TopicDiff<'a> {
    pub(super) fn new(
        name: String,
        second_name: String,
        show: ShowValue,
        times: bool,
        rules: &'a Rules,
    ) -> TopicDiff<'a> {
        let report = TopicReport { second_name, ..TopicReport::default() };
        TopicDiff { name, show, times, rules, report, pairs: 0, waiting: VecDeque::new(), decoders: Default::default() }
    }

    /// Adds the next message of bag `side`. The other bag has `other_total` messages on this topic. Returns whether the
    /// message has a counterpart there.
    pub(super) fn add(&mut self, side: usize, message: Message<'static>, other_total: u64) -> bool {
        self.report.counts[side] += 1;
        let count = self.report.counts[side];
        if count > self.report.counts[1 - side] {
            // One message without a counterpart is enough to report. Keeping all could fill the memory.
            if count <= other_total + 1 {
                self.waiting.push_back(message);
            }
        } else if let Some(other) = self.waiting.pop_front() {
            let pair = if side == 0 { [message, other] } else { [other, message] };
            self.pairs += 1;
            if let Some((field, values)) = self.compare(&pair) {
                self.report.differing += 1;
                let difference = Difference { message: self.pairs, log_time: pair[0].log_time, field, values };
                self.report.difference.get_or_insert(difference);
            }
        }
        count <= other_total
    }

    /// Call this when both bags are read. `None`: messages were not paired, because an index has miscounted them.
    pub(super) fn finish(mut self) -> Option<TopicReport> {
        if let Some(extra) = self.waiting.pop_front() {
            self.report.difference.get_or_insert(Difference {
                message: self.pairs + 1,
                log_time: extra.log_time,
                field: "(number of messages)".into(),
                values: self.report.counts.map(|count| count.to_string()),
            });
        }
        (self.report.difference.is_some() || self.report.counts == [self.pairs; 2]).then_some(self.report)
    }

    fn compare(&mut self, pair: &[Message<'static>; 2]) -> Option<(String, [String; 2])> {
        let [a, b] = pair;
        let types = [a, b].map(|message| message.channel.schema.as_ref().map_or("", |schema| &schema.name));
        if types[0] != types[1] {
            return Some(("(type)".into(), types.map(str::to_owned)));
        }
        let in_time = || ("(log time)".into(), [a, b].map(|message| message.log_time.to_string()));
        self.compare_contents(pair).or_else(|| (self.times && a.log_time != b.log_time).then(in_time))
    }

    fn compare_contents(&mut self, pair: &[Message<'static>; 2]) -> Option<(String, [String; 2])> {
        let [first, second] = &mut self.decoders;
        let first = first.get(&pair[0].channel).ok();
        let second = second.get(&pair[1].channel).ok();
        if first.is_none() || second.is_none() {
            let hashes = recorded_hash(&pair[0].channel).zip(recorded_hash(&pair[1].channel));
            if let Some((a, b)) = hashes.filter(|(a, b)| a != b) {
                return Some(("(type hash)".into(), [a.to_string(), b.to_string()]));
            }
        }
        let has_one_definition = || first.zip(second).is_none_or(|(first, second)| first.has_definition_of(second));
        // Equal messages need decoding only to find out whether an option has an effect.
        if self.rules.have_all_applied() && pair[0].data == pair[1].data && has_one_definition() {
            return None;
        }
        // If one bag has no definition, use that of the other: Humble's SQLite bags lack them, but MCAP conversions do
        // not.
        let a = first.or(second).and_then(|decoder| decoder.decode(&pair[0].data).ok());
        let b = second.or(first).and_then(|decoder| decoder.decode(&pair[1].data).ok());
        if let (Some(a), Some(b)) = (&a, &b) {
            let topics = [self.name.as_str(), self.report.second_name.as_str()];
            return Walk::new(self.rules, self.show, topics, self.pairs, &mut self.report.deviations).run(a, b);
        }
        let [a, b] = [&pair[0].data, &pair[1].data];
        let at = a.iter().zip(b.iter()).take_while(|(a, b)| a == b).count();
        let bytes = [a, b].map(|data| data.get(at).map_or("the end".into(), |byte| format!("{byte:#04x}")));
        (a != b).then(|| (format!("(byte {at}; the message cannot be decoded)"), bytes))
    }
}
