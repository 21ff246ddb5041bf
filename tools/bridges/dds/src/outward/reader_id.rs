//! What a relay stands for.

use crate::entity::Guid;

/// Identifies a relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum ReaderId {
    /// The proxy of a DDS reader.
    Dds(Guid),
    /// A hidden relay: see [`watchers`](super::watchers).
    Watcher(u64),
}

impl ReaderId {
    /// `None`: the relay stands for no DDS reader.
    pub(super) fn guid(&self) -> Option<&Guid> {
        match self {
            Self::Dds(guid) => Some(guid),
            Self::Watcher(_) => None,
        }
    }
}
