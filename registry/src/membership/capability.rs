//! Capabilities: what a context understands beyond the oldest release that can share its domain.
//!
//! A context writes its capabilities into its entry before the entry becomes LIVE, and never changes them. A process
//! that knows a context's id from its entry or from one of its slots therefore sees the capabilities, too.
//!
//! The oldest release does not write the word, so it may be left from the entry's previous owner. So the word also
//! holds half of the context's id, and is valid only for the context with that id.

/// One feature that needs the cooperation of other contexts. The value is its bit, which is never reused.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum Capability {
    /// The context takes turns in a lock-step run.
    LockStep = 0,
    /// The context gives memory back when `/dev/shm` is short, and its data writers count the samples that they drop.
    MemoryShortage = 1,
    /// The context's data readers record the ages of the samples that they take.
    Ages = 2,
    /// A bridge in the context asserts the liveliness of its proxies for AUTOMATIC publishers with a lease.
    ProxyLiveliness = 3,
    /// The context's subscriptions, services and clients record how many samples they have lost.
    Losses = 4,
    /// The context's publishers and subscriptions count their depth for each key.
    Keys = 5,
    /// The context's entry has the version of its release.
    Version = 6,
    /// The context's readers count the samples of ended data writers that others have dropped.
    Dropped = 7,
    /// The context has a timeline, and records the responses that its clients take and the causes of its losses.
    Timeline = 8,
}

impl Capability {
    /// The capabilities of this release, each with what a context without it cannot do.
    pub const RELEASED: [(Capability, &'static str); 9] = [
        (Capability::LockStep, "take part in lock-step replay"),
        (Capability::MemoryShortage, "give memory back when /dev/shm is short"),
        (Capability::Ages, "report the age of messages"),
        (Capability::ProxyLiveliness, "pass on the leases of remote publishers"),
        (Capability::Losses, "report lost messages"),
        (Capability::Keys, "keep messages by their keys"),
        (Capability::Version, "report its version"),
        (Capability::Dropped, "let go of ended processes whose messages it has not read"),
        (Capability::Timeline, "report the time of its callbacks"),
    ];

    const fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// A set of capabilities. It may contain bits of a later release, which this release ignores.
#[derive(Copy, Clone, Eq, PartialEq, Debug, Default)]
pub struct Capabilities(u32);

impl Capabilities {
    /// The capabilities of this build.
    pub const OWN: Capabilities = {
        let mut bits = 0;
        let mut index = 0;
        while index < Capability::RELEASED.len() {
            bits |= Capability::RELEASED[index].0.bit();
            index += 1;
        }
        Capabilities(bits)
    };

    /// Whether the set contains `capability`.
    #[inline]
    pub const fn has(self, capability: Capability) -> bool {
        self.0 & capability.bit() != 0
    }

    /// The word for the entry of the context `id`: `{low half of the id:32 | capabilities:32}`.
    pub(crate) fn word(self, id: u64) -> u64 {
        id << 32 | u64::from(self.0)
    }

    /// The capabilities of the context `id`. The set is empty if another context has written the word.
    pub(crate) fn of_word(word: u64, id: u64) -> Capabilities {
        Capabilities(if word >> 32 == id & u64::from(u32::MAX) { word as u32 } else { 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_does_not_inherit_the_capabilities_of_the_previous_owner_of_its_entry() {
        let word = Capabilities::OWN.word(0xaaaa_bbbb_cccc_dddd);
        assert_eq!(Capabilities::of_word(word, 0xaaaa_bbbb_cccc_dddd), Capabilities::OWN);
        assert_eq!(Capabilities::of_word(word, 0xaaaa_bbbb_cccc_ddde), Capabilities::default());
    }
}
