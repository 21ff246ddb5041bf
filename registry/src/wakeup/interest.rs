//! The changes for which an endpoint wants to be woken.

/// A set of kinds of change. The set takes four bits of the word in which an endpoint shows its QoS and flags to its
/// peers.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug, Default)]
pub struct Interest(pub(crate) u64);

impl Interest {
    /// A matching peer appears or disappears.
    pub const MATCHED: Interest = Interest(1);
    /// A peer appears whose type matches, but whose QoS profile does not.
    pub const INCOMPATIBLE_QOS: Interest = Interest(2);
    /// A peer appears that uses another type on the same topic.
    pub const INCOMPATIBLE_TYPE: Interest = Interest(4);
    /// The streams of matched publishers end or break.
    pub const ENDINGS: Interest = Interest(8);

    pub(crate) const ALL: u64 = 15;
    /// The interests that are affected when a matched peer disappears.
    pub(crate) const WENT: Interest = Interest(1 | 8);

    /// Whether the two sets have an interest in common.
    pub fn meets(self, other: Interest) -> bool {
        self.0 & other.0 != 0
    }
}
