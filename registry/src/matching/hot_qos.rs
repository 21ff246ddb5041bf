//! The QoS word of a hot cell: an endpoint's QoS profile packed into one word, together with flags that the endpoint
//! sets for its peers. The endpoint's detail slot has the whole profile.

use crate::matching::qos::{Durability, History, Liveliness, Qos, Reliability, pick};
use crate::matching::scope::Scope;

/// The lowest of the three bits of the endpoint's [`Scope`] in the packed word.
const SCOPE: u32 = 6;

/// The lowest bit of the endpoint's [`Interest`] in the packed word.
pub(crate) const INTEREST: u32 = 12;

/// The kinds of change for which an endpoint wants to be woken. The set takes four bits of the packed word.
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
    pub(crate) const PEER_LEFT: Interest = Interest(Self::MATCHED.0 | Self::ENDINGS.0);

    /// Whether the two sets have an interest in common.
    pub fn meets(self, other: Interest) -> bool {
        self.0 & other.0 != 0
    }
}

/// A publisher sets this bit of the packed word when its stream is finished.
pub(crate) const FINISHED: u64 = 1 << 16;

/// A publisher sets this bit to ask its readers how far they have read.
pub(crate) const ASKS_PROGRESS: u64 = 1 << 17;

/// A subscription sets this bit when it has a bound: a limit on how far it may lag behind. Publishers then keep no more
/// samples for it than the depth in its hot cell, whatever its history setting, and do not wait until it has read them.
pub(crate) const BOUNDED: u64 = 1 << 18;

/// A bounded subscription sets this bit to make publishers wait a while before they exceed its bound.
pub(crate) const WAITS: u64 = 1 << 19;

/// A publisher sets this bit once it has ended a day. Readers read its detail slot only if the bit is set.
pub(crate) const DAYS: u64 = 1 << 20;

/// The lower of the two bits of the endpoint's [`ArrayUse`]. Only observers read them.
pub(crate) const ARRAYS: u32 = 21;

/// What an endpoint does with long arrays of numbers.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum ArrayUse {
    /// The subscription's messages have no such arrays, or the publisher has never lent one (handed one out to be
    /// filled directly in shared memory).
    None = 0,
    /// The subscription has not asked for zero-copy, or the publisher has lent arrays, but the program has published
    /// only copies of them.
    Copied = 1,
    /// The endpoint asks for zero-copy, but its last message had to be copied.
    FellBack = 2,
    /// The last message was not copied.
    ZeroCopy = 3,
}

/// A publisher sets this bit when its messages go to a journal on disk, too.
pub(crate) const JOURNALED: u64 = 1 << 23;

/// The flag of an entity that is a proxy for an entity on another computer, in
/// [`Registration::flags`](crate::Registration::flags). Two such endpoints never match: they reach each other over the
/// network.
pub const FLAG_REMOTE: u64 = 2;

/// The flag of a [passive](crate::Detail::is_passive) node or subscription, in
/// [`Registration::flags`](crate::Registration::flags).
pub const FLAG_PASSIVE: u64 = 8;

/// The bit of the packed word that corresponds to [`FLAG_REMOTE`].
pub(crate) const REMOTE: u64 = 1 << 24;

/// A publisher sets this bit while it has no memory for readers to borrow more of its samples. Readers then copy them.
pub(crate) const COPY: u64 = 1 << 25;

/// The flag of a bridge's relay whose remote subscription may be KEEP_ALL, in
/// [`Registration::flags`](crate::Registration::flags). DDS does not announce that. See [`HotQos::towards`].
pub const FLAG_UNKNOWN_HISTORY: u64 = 32;

/// The bit of the packed word that corresponds to [`FLAG_UNKNOWN_HISTORY`].
const UNKNOWN_HISTORY: u64 = 1 << 26;

/// A publisher sets this bit before its first sample if it has a [key table](crate::Graph::key_table).
pub(crate) const KEYED: u64 = 1 << 28;

/// A subscription sets this bit while it has a content filter. It acknowledges the samples that its filter has seen,
/// and publishers keep all later samples, even beyond its depth.
pub(crate) const FILTER: u64 = 1 << 29;

/// The bit of the packed word that stands for [`Qos::is_lenient`].
const LENIENT: u64 = 1 << 31;

/// [`Qos::is_lenient`] among the flags of the detail slot.
pub(crate) const FLAG_LENIENT: u64 = 16;

/// The QoS word of a hot cell. From the low bit up: `{reliability:1, durability:1, history:1, liveliness:3, scope:3,
/// has_deadline:1, has_lifespan:1, has_lease:1, interest:4, finished:1, asks:1, bounded:1, waits:1, days:1, arrays:2,
/// journaled:1, remote:1, copy:1, unknown_history:1, unused:1, keyed:1, filter:1, unused:1, lenient:1,
/// depth:32}`.
///
/// `scope` and the fields from `interest` to `filter` are not part of the QoS profile. The owner sets `scope`, `remote`
/// and `unknown_history` when it registers the endpoint, and the other fields later.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub struct HotQos(pub(crate) u64);

impl HotQos {
    /// Packs a QoS profile.
    pub fn pack(q: &Qos) -> HotQos {
        let has = |ns: i64, bit: u32| u64::from(ns != Qos::INFINITE) << bit;
        HotQos(
            q.reliability as u64
                | (q.durability as u64) << 1
                | (q.history as u64) << 2
                | (q.liveliness as u64) << 3
                | has(q.deadline, 9)
                | has(q.lifespan, 10)
                | has(q.lease, 11)
                | if q.is_lenient { LENIENT } else { 0 }
                | u64::from(q.depth) << 32,
        )
    }

    pub(crate) fn with_depth(self, depth: u32) -> HotQos {
        HotQos(self.0 & u64::from(u32::MAX) | u64::from(depth) << 32)
    }

    /// Returns this word with the bits that correspond to the registration `flags`.
    pub(crate) fn with_flags(self, flags: u64) -> HotQos {
        let bit_for = |flag: u64, bit: u64| if flags & flag != 0 { bit } else { 0 };
        HotQos(self.0 | bit_for(FLAG_REMOTE, REMOTE) | bit_for(FLAG_UNKNOWN_HISTORY, UNKNOWN_HISTORY))
    }

    /// What a reader requests of a data writer. A reliable reader with an unknown history counts as KEEP_ALL for a
    /// reliable KEEP_ALL data writer, which then waits for it. For other data writers its depth applies.
    #[must_use]
    pub fn towards(self, is_writer_lossless: bool) -> HotQos {
        let keeps_all =
            is_writer_lossless && self.0 & UNKNOWN_HISTORY != 0 && self.reliability() == Reliability::Reliable;
        HotQos(if keeps_all { self.0 | (History::KeepAll as u64) << 2 } else { self.0 })
    }

    pub(crate) fn with_scope(self, scope: Scope) -> HotQos {
        HotQos(self.0 | scope.bits() << SCOPE)
    }

    /// The scope of the endpoint's context.
    #[inline]
    pub fn scope(self) -> Scope {
        Scope::of_bits(self.0 >> SCOPE)
    }

    /// Whether the endpoint is reliable and KEEP_ALL.
    pub fn is_lossless(self) -> bool {
        self.history() == History::KeepAll && self.reliability() == Reliability::Reliable
    }

    /// Whether the endpoint is a proxy for an endpoint on another computer.
    pub fn is_remote(self) -> bool {
        self.0 & REMOTE != 0
    }

    /// History depth in samples.
    pub fn depth(self) -> u32 {
        (self.0 >> 32) as u32
    }

    /// Whether samples may be dropped.
    pub fn reliability(self) -> Reliability {
        if self.0 & 1 == Reliability::Reliable as u64 { Reliability::Reliable } else { Reliability::BestEffort }
    }

    /// Whether late readers get earlier samples.
    pub fn durability(self) -> Durability {
        if (self.0 >> 1) & 1 == Durability::TransientLocal as u64 {
            Durability::TransientLocal
        } else {
            Durability::Volatile
        }
    }

    /// Which samples are kept. A bounded subscription counts as keep last.
    pub fn history(self) -> History {
        if (self.0 >> 2) & 1 == History::KeepAll as u64 && self.0 & BOUNDED == 0 {
            History::KeepAll
        } else {
            History::KeepLast
        }
    }

    /// The part of the QoS profile that decides a match. `None` if the QoS profile has a deadline or a lease, whose
    /// duration only the detail slot contains. The lifespan never affects a match, and is infinite in the result.
    pub fn for_match(self) -> Option<Qos> {
        if self.has_deadline() || self.has_lease() {
            return None;
        }
        let kinds = [Liveliness::Automatic, Liveliness::ManualByNode, Liveliness::ManualByTopic];
        Some(Qos {
            history: self.history(),
            depth: self.depth(),
            reliability: self.reliability(),
            is_lenient: self.0 & LENIENT != 0,
            durability: self.durability(),
            liveliness: pick(self.0 >> 3 & 7, &kinds)?,
            ..Qos::default()
        })
    }

    /// The changes for which the endpoint wants to be woken.
    pub fn interest(self) -> Interest {
        Interest(self.0 >> INTEREST & Interest::ALL)
    }

    /// Whether the publisher asks its readers how far they have read.
    pub fn asks_progress(self) -> bool {
        self.0 & ASKS_PROGRESS != 0
    }

    /// Whether publishers must wait a while before they exceed this subscription's bound.
    pub fn is_waited_for(self) -> bool {
        self.0 & (BOUNDED | WAITS) == BOUNDED | WAITS
    }

    pub(crate) fn had_days(self) -> bool {
        self.0 & DAYS != 0
    }

    /// What the endpoint does with long arrays of numbers.
    pub fn array_use(self) -> ArrayUse {
        [ArrayUse::None, ArrayUse::Copied, ArrayUse::FellBack, ArrayUse::ZeroCopy][(self.0 >> ARRAYS & 3) as usize]
    }

    /// Whether the publisher has a [key table](crate::Graph::key_table).
    pub fn is_keyed(self) -> bool {
        self.0 & KEYED != 0
    }

    /// Whether publishers keep the samples that this subscription has not filtered yet, whatever its depth.
    pub fn has_filter(self) -> bool {
        self.0 & FILTER != 0
    }

    /// Whether the publisher's messages are in a journal on disk, too.
    #[inline]
    pub fn is_journaled(self) -> bool {
        self.0 & JOURNALED != 0
    }

    /// Whether the publisher asks its readers to copy its samples instead of holding them.
    #[inline]
    pub fn asks_for_copies(self) -> bool {
        self.0 & COPY != 0
    }

    /// Whether the detail slot contains a finite deadline.
    pub fn has_deadline(self) -> bool {
        self.0 >> 9 & 1 == 1
    }

    /// Whether the lifespan is finite. Its value is in the endpoint's detail slot, which has the whole QoS profile.
    pub fn has_lifespan(self) -> bool {
        self.0 >> 10 & 1 == 1
    }

    /// Whether the detail slot contains a finite liveliness lease.
    pub fn has_lease(self) -> bool {
        self.0 >> 11 & 1 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matching::qos::{from_words, to_words};

    #[test]
    fn a_profile_survives_both_packings() {
        let q = Qos {
            history: History::KeepAll,
            depth: u32::MAX,
            reliability: Reliability::Reliable,
            is_lenient: false,
            durability: Durability::TransientLocal,
            liveliness: Liveliness::ManualByTopic,
            deadline: 5,
            lifespan: 6,
            lease: Qos::INFINITE,
        };
        assert_eq!(from_words(&to_words(&q)), Some(q));
        let hot = HotQos::pack(&q);
        assert_eq!((hot.depth(), hot.reliability(), hot.durability()), (q.depth, q.reliability, q.durability));
        assert_eq!((hot.history(), hot.has_deadline(), hot.has_lease()), (q.history, true, false));
        assert!(hot.has_lifespan());
        let deep = hot.with_depth(7);
        assert_eq!((deep.depth(), deep.with_depth(q.depth)), (7, hot));
        let mut bad = to_words(&q);
        bad[4] = 3;
        assert_eq!(from_words(&bad), None);
    }
}
