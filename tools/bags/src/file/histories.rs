//! The metadata record that lets a player find the latched messages of any moment without reading the whole bag.
//!
//! A file begins with the latched messages of earlier files, and its indexes count the messages of each channel. But
//! no index shows whether a channel has one publisher, whose newest messages replace all others.

use super::sender::Sender;
use mcap::records::{Metadata, Record};
use shoal_rmw::Qos;
use std::collections::BTreeMap;

const RECORD: &str = "shoal histories";

/// The recorder stores this depth for journals, of which a file does not repeat all messages.
const UNREPEATED_DEPTH: u32 = 1 << 16;

/// The end of the key of a channel whose messages expire. Readers of format 4 skip such a key.
const EXPIRING: &str = " expiring";

/// What a file stores about a latched channel.
#[derive(Clone, Copy)]
pub(crate) struct History {
    /// How many of the channel's newest messages a late joiner may get.
    pub(crate) depth: u32,
    /// The messages have a lifespan. A repeated message has a later log time, so only its original shows its age.
    pub(crate) expires: bool,
}

/// For each channel of the open file: its first sender, and its history. `None`: the file does not show the history,
/// because messages are in earlier files only, or those of several senders expire.
#[derive(Default)]
pub(crate) struct Histories(BTreeMap<u16, (Option<Sender>, Option<History>)>);

impl Histories {
    pub(super) fn add(&mut self, channel: u16, sender: Option<Sender>) {
        let own = sender.filter(|sender| sender.depth < UNREPEATED_DEPTH);
        let own = own.map(|sender| History { depth: sender.depth, expires: sender.lifespan != Qos::INFINITE });
        let (first, history) = self.0.entry(channel).or_insert((sender, own));
        if *first != sender {
            // The message of a quiet publisher may be anywhere in the file.
            let is_lasting = [*history, own].iter().all(|history| history.is_some_and(|history| !history.expires));
            *history = is_lasting.then_some(History { depth: u32::MAX, expires: false });
        }
    }

    /// `None`: there is nothing to store.
    pub(super) fn record(&self) -> Option<Metadata> {
        let entries = self.0.iter().filter_map(|(channel, (_, history))| {
            let History { depth, expires } = (*history)?;
            Some((format!("{channel}{}", if expires { EXPIRING } else { "" }), depth.to_string()))
        });
        Some(Metadata { name: RECORD.into(), metadata: entries.collect() }).filter(|record| !record.metadata.is_empty())
    }

    /// The history of each channel, if `record` is such a record.
    pub(crate) fn read(record: &Record<'_>) -> Vec<(u16, History)> {
        let entry = |(key, depth): (&String, &String)| {
            let history = History { depth: depth.parse().ok()?, expires: key.ends_with(EXPIRING) };
            Some((key.trim_end_matches(EXPIRING).parse().ok()?, history))
        };
        match record {
            Record::Metadata(Metadata { name, metadata }) if name == RECORD => {
                metadata.iter().filter_map(entry).collect()
            }
            _ => Vec::new(),
        }
    }
}
