//! The two kinds of bridges.

use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Zenoh may deliver a message this much later than DDS. Otherwise DDS carries the topic.
pub const PATIENCE: Duration = Duration::from_millis(300);

/// A kind of bridge.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Carrier {
    /// `shoal bridge`.
    Zenoh = 0,
    /// `shoal bridge --dds`.
    Dds = 1,
}

impl Carrier {
    pub(super) fn other(self) -> Self {
        match self {
            Self::Zenoh => Self::Dds,
            Self::Dds => Self::Zenoh,
        }
    }

    /// The name of the note in which the bridge [announces](super::Handover::announce).
    pub(super) fn note(self) -> &'static str {
        match self {
            Self::Zenoh => "silent",
            Self::Dds => "reachable",
        }
    }
}
