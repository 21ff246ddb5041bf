//! Finds in the indexes of MCAP files how far before the start each latched topic has to be read.
//!
//! The search goes backwards, and counts the messages of a topic until they fill its history. It may skip any file or
//! index, because counting too few messages only makes the player read more.

use super::numbered::is_own;
use super::outline::Outline;
use super::source::OpenMcap;
use super::topics::{Channels, ReplacedBefore, Topics};
use mcap::records::{ChunkIndex, Record};
use std::collections::{BTreeMap, BTreeSet};

/// A search through the files of one track.
pub(super) struct Lookback {
    /// How many more messages each topic needs, by its index.
    missing: BTreeMap<usize, u64>,
    pub(super) replaced_before: ReplacedBefore,
}

impl Lookback {
    pub(super) fn new(topics: &Topics) -> Lookback {
        let latched = (0..topics.list.len()).filter(|topic| topics.earliest(*topic) < topics.start);
        let missing = latched.map(|topic| (topic, topics.list[topic].needed_before_start())).collect();
        Lookback { missing, replaced_before: ReplacedBefore::new() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.missing.is_empty()
    }

    /// Searches a file. Call this for the later files first.
    pub(super) fn search(&mut self, source: &OpenMcap, outline: &Outline, channels: &Channels<'_>) {
        let is_own = is_own(&source.path);
        let start = channels.topics.start;
        let all: BTreeSet<_> = outline.earlier.iter().flat_map(|chunk| chunk.message_index_offsets.keys()).collect();
        for channel in all {
            let Some(Some(number)) = channels.topic(*channel, start) else { continue };
            let Some(missing) = self.missing.get_mut(&number) else { continue };
            let topic = &channels.topics.list[number];
            let replaced_before = if is_own {
                // The file repeats what earlier files have, so the search ends here.
                let Some(depth) = outline.histories.get(channel).filter(|_| topic.has_recorded_qos()) else { continue };
                let mut needed = if topic.keys.is_some() { u64::MAX } else { *depth };
                count_back(source, &outline.earlier, *channel, start, &mut needed)
            } else if outline.repeated.1 == 0 {
                count_back(source, &outline.earlier, *channel, start, missing).filter(|_| *missing == 0)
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
}

/// Subtracts the messages of a channel before `start` from `missing`, chunk by chunk, until none is missing. Returns the
/// earliest log time of these chunks. `None`: the chunks have no such message.
fn count_back(source: &OpenMcap, chunks: &[ChunkIndex], channel: u16, start: u64, missing: &mut u64) -> Option<u64> {
    let mut earliest: Option<u64> = None;
    for chunk in chunks.iter().rev() {
        let count = count_before(source, chunk, channel, start).unwrap_or(0);
        if count == 0 {
            continue;
        }
        earliest = Some(chunk.message_start_time.min(earliest.unwrap_or(u64::MAX)));
        *missing = missing.saturating_sub(count);
        if *missing == 0 {
            break;
        }
    }
    earliest
}

fn count_before(source: &OpenMcap, chunk: &ChunkIndex, channel: u16, start: u64) -> Option<u64> {
    let frame = source.frame(*chunk.message_index_offsets.get(&channel)?).ok()??;
    let Record::MessageIndex(index) = frame.parse(&source.file).ok()?? else { return None };
    let times = chunk.message_start_time..start;
    Some(index.records.iter().filter(|entry| times.contains(&entry.log_time)).count() as u64)
}
