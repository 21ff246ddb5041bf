//! The metadata record that lets a player find the latched messages of any moment without reading the whole bag.
//!
//! A file begins with the latched messages of earlier files, and its indexes count the messages of each channel. But
//! no index shows whether a channel has one publisher, whose newest messages replace all others.

use super::sender::Sender;
use mcap::records::{Metadata, Record};
use shoal_rmw::Qos;
use std::collections::BTreeMap;

const RECORD: &str = "shoal histories";

/// The recorder notes this depth for journals, of which a file does not repeat all messages.
const UNREPEATED_DEPTH: u32 = 1 << 16;

/// For each channel of the open file: its first sender, and how many of its newest messages a late joiner may get.
/// `None`: the file does not show that, because messages expire, or are in earlier files only.
#[derive(Default)]
pub(crate) struct Histories(BTreeMap<u16, (Option<Sender>, Option<u32>)>);

impl Histories {
    pub(super) fn add(&mut self, channel: u16, sender: Option<Sender>) {
        let is_repeated = |sender: &Sender| sender.lifespan == Qos::INFINITE && sender.depth < UNREPEATED_DEPTH;
        let own_depth = sender.filter(is_repeated).map(|sender| sender.depth);
        let (first, depth) = self.0.entry(channel).or_insert((sender, own_depth));
        if *first != sender {
            // The message of a quiet publisher may be anywhere in the file.
            *depth = depth.and(own_depth).and(Some(u32::MAX));
        }
    }

    /// `None`: there is nothing to note.
    pub(super) fn record(&self) -> Option<Metadata> {
        let entries =
            self.0.iter().filter_map(|(channel, (_, depth))| Some((channel.to_string(), (*depth)?.to_string())));
        Some(Metadata { name: RECORD.into(), metadata: entries.collect() }).filter(|record| !record.metadata.is_empty())
    }

    /// The depth of each channel, if `record` is such a record.
    pub(crate) fn read(record: &Record<'_>) -> Vec<(u16, u64)> {
        match record {
            Record::Metadata(Metadata { name, metadata }) if name == RECORD => {
                metadata.iter().filter_map(|(channel, depth)| channel.parse().ok().zip(depth.parse().ok())).collect()
            }
            _ => Vec::new(),
        }
    }
}
