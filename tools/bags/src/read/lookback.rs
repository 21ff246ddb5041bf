//! Uses the indexes of MCAP files to find how far before the playback's start each latched topic has to be read.
//!
//! The search goes backwards, and counts the messages of a topic until they fill its history. All older messages were
//! replaced by then, and need not be read. Any file or index may be skipped, because counting too few messages only
//! makes the player read more. Files of `shoal record` ("own" files) begin with repeated copies of all latched
//! messages.
//!
//! In these cases the player has to read more of the bag, and starts more slowly:
//!
//! - A file is SQLite, has no index, or is compressed as a whole.
//! - The bag has episodes (its clock was set back during the recording), or was recorded by shoal 0.4 or older.
//! - A latched topic has keys or several publishers, or has a lifespan in a bag of shoal 0.5.0.

use super::numbered::is_own;
use super::outline::Outline;
use super::source::OpenMcap;
use super::topics::{Channels, ReplacedBefore, Topics};
use mcap::records::{ChunkIndex, Record};
use std::collections::{BTreeMap, BTreeSet};

/// For each counted chunk: its first log time, and how many messages of a topic it has before the start.
type Counted = Vec<(u64, u64)>;

/// A search through one track, which is a sequence of files that are read one after the other.
pub(super) struct Lookback {
    /// How many more messages each topic needs, by its index.
    missing: BTreeMap<usize, u64>,
    /// The result: for each topic, the log time before which its messages can be skipped.
    pub(super) replaced_before: ReplacedBefore,
    /// What was counted of each topic in the files of other recorders.
    counted: BTreeMap<usize, Counted>,
}

impl Lookback {
    pub(super) fn new(topics: &Topics) -> Lookback {
        let latched = (0..topics.list.len()).filter(|topic| topics.earliest(*topic) < topics.start);
        let missing = latched.map(|topic| (topic, topics.list[topic].needed_before_start())).collect();
        Lookback { missing, replaced_before: ReplacedBefore::new(), counted: BTreeMap::new() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.missing.is_empty()
    }

    /// Searches a file. Call this for the later files first. `outline.earlier` lists the selected chunks that begin
    /// before the start. `outline.repeated` has the offset of its first chunk, and how many repeated copies that has.
    pub(super) fn search(&mut self, source: &OpenMcap, outline: &Outline, channels: &Channels<'_>) {
        let is_own = is_own(&source.path);
        let start = channels.topics.start;
        let all: BTreeSet<_> = outline.earlier.iter().flat_map(|chunk| chunk.message_index_offsets.keys()).collect();
        for channel in all {
            let Some(Some(number)) = channels.topic(*channel, start) else { continue };
            let Some(missing) = self.missing.get_mut(&number) else { continue };
            let topic = &channels.topics.list[number];
            let replaced_before = if is_own {
                // An own file stores each latched channel's depth, which applies unless the user has changed the QoS.
                let Some(history) = outline.histories.get(channel) else { continue };
                if !topic.has_recorded_qos() {
                    continue;
                }
                let mut needed = if topic.keys.is_some() { u64::MAX } else { history.depth.into() };
                // The file repeats the latched messages of earlier files, so the search ends here. Messages that expire
                // are an exception: a repeated copy has a later log time, so only the original shows the age.
                let (first_chunk, repeated) = outline.repeated;
                let is_usable =
                    |chunk: &&ChunkIndex| !history.expires || repeated == 0 || chunk.chunk_start_offset != first_chunk;
                let counted =
                    count_back(source, outline.earlier.iter().filter(is_usable), *channel, start, &mut needed);
                if history.expires && needed > 0 {
                    continue;
                }
                earliest(&counted)
            } else if outline.repeated.1 == 0 {
                // A file of another recorder repeats nothing, so the count continues in the earlier files.
                let counted = self.counted.entry(number).or_default();
                counted.extend(count_back(source, outline.earlier.iter(), *channel, start, missing));
                if *missing > 0 {
                    continue;
                }
                earliest(counted)
            } else {
                // Another tool has rewritten the file, so any of its messages may be a repeated one.
                continue;
            };
            if let Some(time) = replaced_before {
                self.replaced_before.insert(number, time);
                self.missing.remove(&number);
            }
        }
    }

    /// Combines the searches through tracks of other recorders. Their files do not identify publishers, so all messages
    /// of a topic share one history, and replace each other.
    pub(super) fn share(searches: &mut [&mut Lookback], topics: &Topics) {
        let mut all: BTreeMap<usize, Counted> = BTreeMap::new();
        for (topic, counted) in searches.iter().flat_map(|search| &search.counted) {
            all.entry(*topic).or_default().extend(counted);
        }
        for (topic, mut counted) in all {
            counted.sort_unstable();
            let mut missing = topics.list[topic].needed_before_start();
            // Go back from the newest chunk of all tracks, until the history is full.
            for (time, count) in counted.into_iter().rev() {
                missing = missing.saturating_sub(count);
                if missing == 0 {
                    for search in searches.iter_mut() {
                        search.replaced_before.insert(topic, time);
                    }
                    break;
                }
            }
        }
    }
}

fn earliest(counted: &Counted) -> Option<u64> {
    counted.iter().map(|(time, _)| *time).min()
}

/// Subtracts the messages of a channel before `start` from `missing`, from the last chunk on, until none is missing.
fn count_back<'a>(
    source: &OpenMcap,
    chunks: impl DoubleEndedIterator<Item = &'a ChunkIndex>,
    channel: u16,
    start: u64,
    missing: &mut u64,
) -> Counted {
    let mut counted = Counted::new();
    for chunk in chunks.rev() {
        let Some(count @ 1..) = count_before(source, chunk, channel, start) else { continue };
        counted.push((chunk.message_start_time, count));
        *missing = missing.saturating_sub(count);
        if *missing == 0 {
            break;
        }
    }
    counted
}

fn count_before(source: &OpenMcap, chunk: &ChunkIndex, channel: u16, start: u64) -> Option<u64> {
    let frame = source.frame(*chunk.message_index_offsets.get(&channel)?).ok()??;
    let Record::MessageIndex(index) = frame.parse(&source.file).ok()?? else { return None };
    let times = chunk.message_start_time..start;
    Some(index.records.iter().filter(|entry| times.contains(&entry.log_time)).count() as u64)
}
