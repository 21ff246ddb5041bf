//! The result of a comparison. In each pair of values, the first belongs to the first bag.

use crate::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Writes a single value as the user should see it.
pub type ShowValue = fn(&Value<'_>) -> String;

/// What two bags have in common, and how they differ.
#[derive(Debug)]
pub struct DiffReport {
    /// The topics with messages, by their names in the first bag.
    pub topics: BTreeMap<String, TopicReport>,
    /// The chosen topics that a bag lists, but of which neither bag has a message.
    pub empty_topics: Vec<String>,
    /// Warnings for the user.
    pub notes: Vec<String>,
}

/// The comparison of one topic.
#[derive(Debug, Default)]
pub struct TopicReport {
    /// The name of the topic in the second bag.
    pub second_name: String,
    /// How many messages each bag has.
    pub counts: [u64; 2],
    /// How many pairs of messages differ.
    pub differing: u64,
    /// The first difference.
    pub difference: Option<Difference>,
    /// The largest deviation of each field that has one, also within its tolerance. The keys have no indices.
    pub deviations: BTreeMap<String, Deviation>,
}

impl TopicReport {
    /// How many pairs of messages were compared.
    pub fn pairs(&self) -> u64 {
        self.counts[0].min(self.counts[1])
    }
}

/// The first difference on a topic.
#[derive(Debug)]
pub struct Difference {
    /// The number of the message on its topic, from 1.
    pub message: u64,
    /// The log time of the message, in the first bag if that bag has the message.
    pub log_time: u64,
    /// The field that differs. A word in parentheses names a difference outside the fields, such as `(type)`.
    pub field: String,
    /// The two values.
    pub values: [String; 2],
}

/// The largest deviation of one field.
#[derive(Debug)]
pub struct Deviation {
    /// How far the two numbers are apart. Infinite if only one of them is NaN.
    pub amount: f64,
    /// The largest amount that counts as equal.
    pub tolerance: f64,
    /// The number of the message on its topic, from 1.
    pub message: u64,
    /// The field with its indices.
    pub path: String,
    /// The two values.
    pub values: [String; 2],
}

/// Why two bags cannot be compared.
#[derive(Debug, thiserror::Error)]
pub enum DiffError {
    /// A bag cannot be read.
    #[error(transparent)]
    Capture(#[from] crate::Error),
    /// This bag is still being written, or its recorder was killed.
    #[error("{} is not closed; `shoal validate` says why, and what to do", .0.display())]
    NotClosed(PathBuf),
    /// The index of a bag is wrong about this topic.
    #[error("a bag has more messages of {0} than its index counts; run `shoal validate`")]
    Miscounted(String),
    /// The user has named this topic.
    #[error("no message of {0} was compared; `shoal info` lists the topics of a bag")]
    NoTopic(String),
    /// Neither bag has a message on the chosen topics.
    #[error("there is no message to compare; `shoal info` lists the topics of a bag")]
    Empty,
    /// Two remappings have this name on the same side.
    #[error("{0} is remapped twice; compare each pair of topics in a run of its own")]
    RemappedTwice(String),
}
