//! The names of a context's files in the directory of its domain.

/// A file of a context. Its name begins with the context's [prefix](Self::prefix), by which a reaper finds it.
#[derive(Clone, Copy, Debug)]
pub enum ContextFile<'a> {
    /// The segment of the arena with this number.
    Segment(u16),
    /// The file of [offers](crate::offer) with this number.
    Offers(usize),
    /// The [timeline](crate::timeline) of the threads.
    Timeline,
    /// The keeper's socket.
    Keeper,
    /// The states of the items of the work queue with this endpoint number.
    Queue(u32),
    /// Where the publisher with this endpoint number has its journal.
    Journal(u32),
    /// A note with this name.
    Note(&'a str),
}

impl ContextFile<'_> {
    /// How the name of a keeper's socket ends.
    pub const KEEPER: &'static str = "keeper";

    /// How the names of all files of a context begin.
    pub fn prefix(context: u64) -> String {
        format!("{context:016x}.")
    }

    /// The context that a file of this name belongs to.
    pub fn owner_of(name: &str) -> Option<u64> {
        u64::from_str_radix(name.split_once('.')?.0, 16).ok()
    }

    /// Whether a name is that of a file of offers.
    pub(super) fn is_offers(name: &str) -> bool {
        name.contains(".offers")
    }

    /// The name of this file of a context.
    pub fn name(self, context: u64) -> String {
        match self {
            Self::Segment(number) => format!("{context:016x}.{number}"),
            Self::Offers(number) => format!("{context:016x}.offers{number}"),
            Self::Timeline => format!("{context:016x}.timeline"),
            Self::Keeper => format!("{context:016x}.{}", Self::KEEPER),
            Self::Queue(endpoint) => format!("{context:016x}.queue{endpoint}"),
            Self::Journal(endpoint) => format!("{context:016x}.journal{endpoint}"),
            Self::Note(name) => format!("{context:016x}.{name}"),
        }
    }
}
