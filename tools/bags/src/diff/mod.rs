//! Compares two bags.
//!
//! The n-th message of a topic in one bag is compared with the n-th message of that topic in the other bag, counted in
//! the order of their log times. The order between topics is ignored, because a recorder does not preserve it exactly.
//!
//! Start at [`diff`]. `topic` pairs the messages of one topic, and `fields` compares each pair.

mod fields;
pub(crate) mod report;
pub(crate) mod rules;
mod shapes;
mod topic;

use crate::read::bag::Bag;
use crate::{Feed, Losses, Message, Next, Remap, full_topic, info};
use report::{DiffError, DiffReport, ShowValue};
use rules::{FieldPattern, Rules, Tolerance};
use shoal_rmw::Outcome;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use topic::TopicDiff;

/// Infrastructure topics, which have messages even if no node has produced any output.
const NO_RESULTS: [&str; 3] = ["/clock", "/parameter_events", "/rosout"];

type Result<T> = std::result::Result<T, DiffError>;

/// What is compared, and what counts as a difference.
#[derive(Clone, Debug)]
pub struct DiffOptions {
    /// The two bags. They may be the same one.
    pub bags: [PathBuf; 2],
    /// The topics to compare, by their names in either bag. Empty: all.
    pub topics: Vec<String>,
    /// The topics to leave out.
    pub excluded: Vec<String>,
    /// Topics of the first bag that have another name in the second bag.
    pub remaps: Vec<Remap>,
    /// The fields that are not compared.
    pub ignored: Vec<FieldPattern>,
    /// The tolerance of the innermost matching field applies. If a field has several, the last one applies.
    pub tolerances: Vec<Tolerance>,
    /// Whether log times are compared.
    pub times: bool,
    /// Writes the values in the report.
    pub show: ShowValue,
}

impl DiffOptions {
    /// The names in both bags of the topic that bag `side` has under `name`. `None`: the topic is not compared.
    fn names(&self, side: usize, name: &str) -> Option<[String; 2]> {
        let remaps = || self.remaps.iter().map(|remap| [&remap.from, &remap.to]);
        let names = match remaps().find(|names| names[side] == name) {
            Some(names) => names.map(String::clone),
            // The other bag's topic of this name is remapped, and so is paired with a different topic.
            None if remaps().any(|names| names[1 - side] == name) => return None,
            None => [name.to_owned(), name.to_owned()],
        };
        let is_in = |chosen: &[String]| chosen.iter().any(|chosen| names.contains(&full_topic(chosen)));
        ((self.topics.is_empty() || is_in(&self.topics)) && !is_in(&self.excluded)).then_some(names)
    }

    fn check_remaps(&self) -> Result<()> {
        for (index, remap) in self.remaps.iter().enumerate() {
            if let Some(other) =
                self.remaps[..index].iter().find(|other| other.from == remap.from || other.to == remap.to)
            {
                let name = if other.from == remap.from { &remap.from } else { &remap.to };
                return Err(DiffError::RemappedTwice(name.clone()));
            }
        }
        Ok(())
    }
}

/// Compares two bags.
///
/// # Errors
/// A bag cannot be read or is not closed, or there is no message to compare, on all topics or on one that was named.
pub fn diff(options: &DiffOptions) -> Result<DiffReport> {
    options.check_remaps()?;
    let rules = Rules::new(&options.ignored, &options.tolerances);
    let mut bags = [BagInput::open(&options.bags[0])?, BagInput::open(&options.bags[1])?];
    let mut open = BTreeMap::new();
    // Reading the bag that is behind keeps few messages waiting for their counterparts.
    while let Some(side) = (0..2).filter(|side| !bags[*side].has_ended).min_by_key(|side| bags[*side].paired) {
        let Some(message) = bags[side].next()? else { continue };
        let Some(names) = options.names(side, &full_topic(&message.channel.topic)) else { continue };
        let other_total = bags[1 - side].totals.get(&names[1 - side]).copied().unwrap_or(0);
        let [first, second] = names;
        let topic = open
            .entry(first)
            .or_insert_with_key(|first| TopicDiff::new(first.clone(), second, options.show, options.times, &rules));
        bags[side].paired += u64::from(topic.add(side, message, other_total));
    }
    let mut report = DiffReport { topics: BTreeMap::new(), empty_topics: Vec::new(), notes: rules.without_effect() };
    for (name, topic) in open {
        let topic = topic.finish().ok_or_else(|| DiffError::Miscounted(name.clone()))?;
        report.topics.insert(name, topic);
    }
    check_coverage(options, &report)?;
    add_caveats(options, &bags, &mut report);
    Ok(report)
}

/// Fails if nothing was compared, on all topics or on one that the user has named.
fn check_coverage(options: &DiffOptions, report: &DiffReport) -> Result<()> {
    let is_compared =
        |name: &str| report.topics.iter().any(|(first, topic)| first == name || topic.second_name == name);
    let mut named = options.topics.iter().chain(options.remaps.iter().map(|remap| &remap.from));
    match named.find(|name| !is_compared(&full_topic(name))) {
        Some(name) => Err(DiffError::NoTopic(name.clone())),
        None if report.topics.is_empty() => Err(DiffError::Empty),
        None => Ok(()),
    }
}

/// Adds warnings about what was not compared, so that the user does not overrate a result of "equal".
fn add_caveats(options: &DiffOptions, bags: &[BagInput<'_>; 2], report: &mut DiffReport) {
    let mut empty = BTreeSet::new();
    for (side, bag) in bags.iter().enumerate() {
        let listed = bag.totals.keys().chain(bag.losses.failed.keys()).filter_map(|name| options.names(side, name));
        empty.extend(listed.map(|[first, _]| first).filter(|name| !report.topics.contains_key(name)));
        for (name, count) in bag.losses.dropped.iter().filter(|(name, _)| options.names(side, name).is_some()) {
            report.notes.push(format!("the recorder of {} has lost messages of {name}: {count}", bag.path.display()));
        }
        for (name, reason) in bag.losses.failed.iter().filter(|(name, _)| options.names(side, name).is_some()) {
            report.notes.push(format!("the recorder of {} could not read {name}: {reason}", bag.path.display()));
        }
        report.notes.extend(bag.notes.iter().cloned());
    }
    report.empty_topics = empty.into_iter().filter(|name| !NO_RESULTS.contains(&name.as_str())).collect();
    if options.topics.is_empty() && report.topics.keys().all(|name| NO_RESULTS.contains(&name.as_str())) {
        let names: Vec<_> = report.topics.keys().map(String::as_str).collect();
        report.notes.push(format!("only {} had messages, so no result of a node was compared", names.join(", ")));
    }
    for name in options.excluded.iter().map(|name| full_topic(name)) {
        if bags.iter().all(|bag| !bag.totals.contains_key(&name)) {
            report.notes.push(format!("excluding {name} has no effect: neither bag has that topic"));
        }
    }
}

struct BagInput<'a> {
    path: &'a Path,
    feed: Feed,
    /// How many messages each topic has, according to the index of the bag.
    totals: BTreeMap<String, u64>,
    losses: Losses,
    /// What else the bag lacks, each as a sentence.
    notes: Vec<String>,
    /// How many messages were read that have a counterpart in the other bag.
    paired: u64,
    has_ended: bool,
}

impl BagInput<'_> {
    fn open(path: &Path) -> Result<BagInput<'_>> {
        let info = info(path)?;
        if info.has_open_file {
            return Err(match info.faults.into_iter().next() {
                Some(fault) => crate::Error::Incomplete(fault).into(),
                None => DiffError::NotClosed(path.to_owned()),
            });
        }
        let mut totals = BTreeMap::new();
        for topic in info.topics {
            *totals.entry(full_topic(&topic.name)).or_default() += topic.messages;
        }
        // `shoal record` lists a topic without messages only in `metadata.yaml`.
        if let Some(metadata) = Bag::find(path)?.metadata {
            for entry in metadata.at("topics_with_message_count").items() {
                totals.entry(full_topic(entry.at("topic_metadata").at("name").text())).or_default();
            }
        }
        Ok(BagInput {
            path,
            feed: Feed::in_time_order(path)?,
            totals,
            losses: info.losses,
            notes: info.notes,
            paired: 0,
            has_ended: false,
        })
    }

    fn next(&mut self) -> Result<Option<Message<'static>>> {
        match self.feed.try_next()? {
            Next::Message(message) => Ok(Some(message)),
            Next::Nothing(Outcome::EndOfStream) => {
                self.has_ended = true;
                let mut warnings = self.feed.take_warnings();
                warnings.retain(|warning| !self.notes.contains(warning));
                self.notes.extend(warnings);
                Ok(None)
            }
            Next::Nothing(_) => Err(DiffError::NotClosed(self.path.to_owned())),
        }
    }
}
