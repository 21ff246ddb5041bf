//! The metadata record that lets a player find the latched messages of any moment without reading the whole bag.
//!
//! A player that starts in the middle of a bag first needs the latched messages from before that time. A file repeats
//! those of earlier files, and its indexes count the messages of each MCAP channel. So if a channel has only one
//! publisher (a [`Sender`]), its newest `depth` messages before the start suffice. No index shows the publishers, so
//! this record stores the depth for each latched channel. The key is the channel ID.

use super::sender::Sender;
use mcap::records::{Metadata, Record};
use shoal_rmw::Qos;
use std::collections::BTreeMap;

const RECORD: &str = "shoal histories";

/// The depth that marks a journaled publisher. A file does not repeat all earlier messages of a journal.
const UNREPEATED_DEPTH: u32 = 1 << 16;

/// The suffix for the key of a channel whose messages expire. Readers of bag format 4 skip such a key.
const EXPIRING: &str = " expiring";

/// What a file stores about a latched channel.
#[derive(Clone, Copy)]
pub(crate) struct History {
    /// How many of the channel's newest messages a late joiner may get.
    pub(crate) depth: u32,
    /// The messages have a lifespan. A repeated message has a later log time, so only its original shows its age.
    pub(crate) expires: bool,
}

/// For each channel of the open file: its first sender, and its history. The history is `None` if this file alone
/// cannot restore it: some messages are only in earlier files, or there are several senders and messages expire.
#[derive(Default)]
pub(crate) struct Histories(BTreeMap<u16, (Option<Sender>, Option<History>)>);

impl Histories {
    /// Records a message that was written to the file. Without a `sender`, its channel gets no history.
    pub(super) fn add(&mut self, channel: u16, sender: Option<Sender>) {
        let own = sender.filter(|sender| sender.depth < UNREPEATED_DEPTH);
        let own = own.map(|sender| History { depth: sender.depth, expires: sender.lifespan != Qos::INFINITE });
        let (first, history) = self.0.entry(channel).or_insert((sender, own));
        if *first != sender {
            // With several senders, the last message of one of them may be anywhere in the file: no depth suffices.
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
        let metadata: BTreeMap<_, _> = entries.collect();
        (!metadata.is_empty()).then(|| Metadata { name: RECORD.into(), metadata })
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
