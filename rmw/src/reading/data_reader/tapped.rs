//! What a tap learns of the publisher of a sample. The graph cannot tell, because the publisher may have ended.

use super::sources::Sources;
use super::take::Taken;

/// How a message relates to its publisher.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The message was sent before the subscription joined.
    pub is_history: bool,
    /// How many messages the publisher keeps for late joiners, if it is TRANSIENT_LOCAL.
    pub latched: Option<u32>,
    /// The publisher keeps that many messages of each key.
    pub is_keyed: bool,
    /// Late joiners can also read the older messages, from a journal.
    pub is_journaled: bool,
    /// The age in ns at which the publisher's messages expire.
    pub lifespan: Option<u64>,
}

/// The origin of the sample that was taken last.
pub(super) fn origin(sources: &Sources, taken: &Taken) -> Origin {
    let Some(index) = sources.find(taken.source) else { return Origin::default() };
    let source = &sources[index];
    Origin {
        is_history: taken.sequence <= source.bound,
        latched: source.latched,
        is_keyed: source.is_keyed,
        is_journaled: source.journal_id().is_some(),
        lifespan: source.lifespan,
    }
}
