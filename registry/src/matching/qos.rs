//! Resolved QoS profiles, and the request/offer rules (DDS 1.4, section 2.2.3) by which two endpoints match.
//!
//! A QoS profile is stored twice: in full in the endpoint's detail slot, which graph queries read, and as one word
//! ([`HotQos`](crate::HotQos)) in its hot cell, which peers read for every sample.

/// Which samples a data writer keeps.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug, Default)]
#[repr(u8)]
pub enum History {
    /// The last `depth` samples.
    #[default]
    KeepLast = 0,
    /// Every sample, up to the resource limit that `depth` names.
    KeepAll = 1,
}

/// Whether a sample may be dropped.
#[derive(Copy, Clone, Eq, PartialEq, Ord, PartialOrd, Hash, Debug, Default)]
#[repr(u8)]
pub enum Reliability {
    /// The middleware may drop samples.
    BestEffort = 0,
    /// The reader gets every sample that its history has room for.
    #[default]
    Reliable = 1,
}

/// Whether a late reader gets samples that were published before it joined.
#[derive(Copy, Clone, Eq, PartialEq, Ord, PartialOrd, Hash, Debug, Default)]
#[repr(u8)]
pub enum Durability {
    /// A late reader gets no earlier samples.
    #[default]
    Volatile = 0,
    /// A late reader gets the last `depth` samples.
    TransientLocal = 1,
}

/// How a writer shows that it is alive.
#[derive(Copy, Clone, Eq, PartialEq, Ord, PartialOrd, Hash, Debug, Default)]
#[repr(u8)]
pub enum Liveliness {
    /// The middleware asserts liveliness as long as the process is alive.
    #[default]
    Automatic = 0,
    /// Any writer of the same node may assert liveliness.
    ManualByNode = 1,
    /// The writer must assert its liveliness itself.
    ManualByTopic = 2,
}

/// A resolved QoS profile, without "system default" or "unknown" values. Durations are in nanoseconds.
/// [`Qos::INFINITE`] means that there is no limit.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub struct Qos {
    /// Which samples are kept.
    pub history: History,
    /// How many samples are kept.
    pub depth: u32,
    /// Whether samples may be dropped.
    pub reliability: Reliability,
    /// If both sides are lenient, a reliable reader matches a best-effort writer, against the DDS rule. A subscription
    /// is lenient if its program asked for the system's default reliability. A publisher is lenient unless it is a
    /// proxy.
    pub is_lenient: bool,
    /// Whether late readers get history.
    pub durability: Durability,
    /// How liveliness is asserted.
    pub liveliness: Liveliness,
    /// Longest time between two samples. A writer promises it; a reader expects it.
    pub deadline: i64,
    /// Age after which a sample is no longer delivered.
    pub lifespan: i64,
    /// Time after which a silent writer counts as not alive.
    pub lease: i64,
}

impl Qos {
    /// The duration that means "no limit".
    pub const INFINITE: i64 = i64::MAX;

    /// The default QoS profile of ROS 2: the last 10 samples, reliable, volatile.
    pub const DEFAULT: Qos = Qos {
        history: History::KeepLast,
        depth: 10,
        reliability: Reliability::Reliable,
        is_lenient: false,
        durability: Durability::Volatile,
        liveliness: Liveliness::Automatic,
        deadline: Qos::INFINITE,
        lifespan: Qos::INFINITE,
        lease: Qos::INFINITE,
    };

    /// History, reliability, durability and liveliness, as `rmw/types.h` numbers them.
    pub fn policy_numbers(&self) -> [u8; 4] {
        let history = match self.history {
            History::KeepLast => 1,
            History::KeepAll => 2,
        };
        let reliability = match self.reliability {
            Reliability::Reliable => 1,
            Reliability::BestEffort => 2,
        };
        let durability = match self.durability {
            Durability::TransientLocal => 1,
            Durability::Volatile => 2,
        };
        let liveliness = match self.liveliness {
            Liveliness::Automatic => 1,
            Liveliness::ManualByNode => 2,
            Liveliness::ManualByTopic => 3,
        };
        [history, reliability, durability, liveliness]
    }
}

impl Default for Qos {
    fn default() -> Qos {
        Qos::DEFAULT
    }
}

/// The policy that prevents a match. The names are those of `rmw_qos_policy_kind_t`.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub enum PolicyKind {
    /// The writer is best effort, but the reader requests reliable.
    Reliability,
    /// The writer is volatile, but the reader requests earlier samples.
    Durability,
    /// The writer promises samples less often than the reader expects them.
    Deadline,
    /// The writer asserts its liveliness in a weaker way than the reader requests.
    Liveliness,
    /// The writer asserts its liveliness less often than the reader requests.
    LivelinessLeaseDuration,
}

/// Whether a reader with the QoS profile `requested` matches a writer with the QoS profile `offered`. The error is the
/// first policy that prevents it. History, depth and lifespan never prevent a match.
pub fn qos_compatible(offered: &Qos, requested: &Qos) -> Result<(), PolicyKind> {
    let are_lenient = offered.is_lenient && requested.is_lenient;
    let rules = [
        (offered.reliability >= requested.reliability || are_lenient, PolicyKind::Reliability),
        (offered.durability >= requested.durability, PolicyKind::Durability),
        (offered.deadline <= requested.deadline, PolicyKind::Deadline),
        (offered.liveliness >= requested.liveliness, PolicyKind::Liveliness),
        (offered.lease <= requested.lease, PolicyKind::LivelinessLeaseDuration),
    ];
    rules.iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, policy)| Err(*policy))
}

/// The most samples that KEEP_ALL keeps for a reader that is behind, whatever depth its QoS profile has.
pub const KEEP_ALL_DEPTH: u32 = 65_536;

/// The most unread requests or responses that a client or service keeps for a peer. It is much more than the usual
/// depth of 10, so that a burst of requests loses none.
pub const SERVICE_DEPTH: u32 = 4_096;

/// How many words of a detail slot a QoS profile takes.
pub(crate) const QOS_WORDS: usize = 8;

/// The QoS profile, as a detail slot contains it. [`Qos::is_lenient`] is among the slot's flags.
pub(crate) fn to_words(q: &Qos) -> [u64; QOS_WORDS] {
    [
        q.history as u64,
        u64::from(q.depth),
        q.reliability as u64,
        q.durability as u64,
        q.liveliness as u64,
        q.deadline as u64,
        q.lifespan as u64,
        q.lease as u64,
    ]
}

/// Unpacks the result of [`to_words`]. `None` if a word has a value that is invalid in this layout version.
pub(crate) fn from_words(w: &[u64; QOS_WORDS]) -> Option<Qos> {
    Some(Qos {
        history: pick(w[0], &[History::KeepLast, History::KeepAll])?,
        depth: u32::try_from(w[1]).ok()?,
        reliability: pick(w[2], &[Reliability::BestEffort, Reliability::Reliable])?,
        is_lenient: false,
        durability: pick(w[3], &[Durability::Volatile, Durability::TransientLocal])?,
        liveliness: pick(w[4], &[Liveliness::Automatic, Liveliness::ManualByNode, Liveliness::ManualByTopic])?,
        deadline: w[5] as i64,
        lifespan: w[6] as i64,
        lease: w[7] as i64,
    })
}

pub(crate) fn pick<T: Copy>(word: u64, values: &[T]) -> Option<T> {
    values.get(usize::try_from(word).ok()?).copied()
}

/// Whether a QoS profile is both reliable and KEEP_ALL, so that no sample may be lost.
pub fn is_lossless(qos: &Qos) -> bool {
    qos.history == History::KeepAll && qos.reliability == Reliability::Reliable
}

/// How many samples a QoS profile keeps.
pub fn kept(history: History, depth: u32) -> u32 {
    match history {
        History::KeepLast => depth,
        History::KeepAll => KEEP_ALL_DEPTH,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares offered and requested values as the table in section 2.2.3 of DDS 1.4 does.
    #[test]
    fn request_offer_rules_follow_the_dds_table() {
        let q = Qos::default();
        let rel = |r| Qos { reliability: r, ..q };
        use {Durability::*, Liveliness::*, Reliability::*};
        assert_eq!(qos_compatible(&rel(BestEffort), &rel(Reliable)), Err(PolicyKind::Reliability));
        assert_eq!(qos_compatible(&rel(Reliable), &rel(BestEffort)), Ok(()));
        let dur = |d| Qos { durability: d, ..q };
        assert_eq!(qos_compatible(&dur(Volatile), &dur(TransientLocal)), Err(PolicyKind::Durability));
        assert_eq!(qos_compatible(&dur(TransientLocal), &dur(Volatile)), Ok(()));
        let dl = |ns| Qos { deadline: ns, ..q };
        assert_eq!(qos_compatible(&dl(10), &dl(9)), Err(PolicyKind::Deadline));
        assert_eq!(qos_compatible(&dl(Qos::INFINITE), &dl(9)), Err(PolicyKind::Deadline));
        assert_eq!(qos_compatible(&dl(9), &dl(9)), Ok(()));
        let kinds = [Automatic, ManualByNode, ManualByTopic];
        for (i, &o) in kinds.iter().enumerate() {
            for (j, &r) in kinds.iter().enumerate() {
                let (o, r) = (Qos { liveliness: o, ..q }, Qos { liveliness: r, ..q });
                assert_eq!(qos_compatible(&o, &r).is_ok(), i >= j, "{o:?} {r:?}");
            }
        }
        let lease = |ns| Qos { lease: ns, ..q };
        assert_eq!(qos_compatible(&lease(2), &lease(1)), Err(PolicyKind::LivelinessLeaseDuration));
        assert_eq!(qos_compatible(&lease(1), &lease(2)), Ok(()));
        let local = Qos { history: History::KeepAll, depth: 1, lifespan: 1, ..q };
        assert_eq!(qos_compatible(&local, &q), Ok(()));
        assert_eq!(qos_compatible(&q, &local), Ok(()));
    }
}
