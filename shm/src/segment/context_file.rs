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

    /// The name of this file of a context.
    pub fn name(self, context: u64) -> String {
        let prefix = Self::prefix(context);
        match self {
            Self::Segment(number) => format!("{prefix}{number}"),
            Self::Offers(number) => format!("{prefix}offers{number}"),
            Self::Timeline => prefix + "timeline",
            Self::Keeper => prefix + Self::KEEPER,
            Self::Queue(endpoint) => format!("{prefix}queue{endpoint}"),
            Self::Journal(endpoint) => format!("{prefix}journal{endpoint}"),
            Self::Note(name) => prefix + name,
        }
    }
}
