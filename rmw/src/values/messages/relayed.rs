//! What a message from another computer says of its origin.

/// The bits of an [origin](Relayed::origin) that count.
pub(super) const ORIGIN: u32 = (1 << 30) - 1;

/// Says that a publisher only passes a message on, and from whom. A subscription takes each message of an original
/// publisher once, even if a second publisher passes it on again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relayed {
    /// Tells the original publishers of a topic apart. The lower 30 bits count.
    pub origin: u32,
    /// The original publisher's number for the message. It grows, and wraps around.
    pub sequence: u32,
    /// Only subscriptions that ask for history get the message.
    pub is_history: bool,
    /// When the original publisher sent it, in nanoseconds since 1970.
    pub source_timestamp: i64,
}

impl Relayed {
    /// Marks an early copy of a message that reliable subscriptions get later, after a lost one. Only the best-effort
    /// subscriptions take it that have got a message of this origin before.
    ///
    /// The copy looks like the history of another origin, so the volatile subscriptions of older releases skip it.
    #[must_use]
    pub fn ahead(self) -> Self {
        Self { origin: !self.origin & ORIGIN, is_history: true, ..self }
    }

    /// The message of which this would be the [early copy](Self::ahead).
    pub(crate) fn original(self) -> Option<Self> {
        self.is_history.then_some(Self { origin: !self.origin & ORIGIN, is_history: false, ..self })
    }
}
