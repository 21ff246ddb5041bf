//! Why messages are lost. Endpoints record their causes in the registry, and bridges in their status.

/// Why messages are lost. The value is an index into [`LossCauses`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossCause {
    /// More messages arrived than KEEP_ALL, a service or a client keeps.
    Overflow = 0,
    /// The subscription lagged further behind than its bounds in the configuration file allow.
    Bounds = 1,
    /// Shared memory was short.
    Shortage = 2,
    /// Their publisher's memory is damaged.
    Damaged = 3,
    /// Their journal no longer has them.
    Journal = 4,
    /// Their publisher has reached a limit of its keys.
    Keys = 5,
    /// They are not messages of the reader's type.
    Undecodable = 6,
    /// A bridge could not pass them on.
    OnTheWay = 7,
    /// Their data writers had ended, and were dropped because the domain keeps only a limited number of those.
    Ended = 8,
    /// They were overwritten before the content filter saw them. It might have accepted them.
    Unfiltered = 9,
    /// The endpoint has dropped its own requests or responses. Their reader counts them.
    Dropped = 10,
    /// A late joiner's depth is less than the total length of all publishers' histories, so it gets nothing from some
    /// publishers. The reported count is that total.
    LeftOut = 11,
    /// Newer messages replaced them in a KEEP_LAST queue, although the user seems to expect every message.
    Depth = 12,
    /// A bridge was disconnected for a while, and messages might have been sent meanwhile.
    Interruption = 13,
    /// Their buffers on a device could not be imported.
    Device = 14,
}

impl LossCause {
    /// All causes, in the order of their values.
    pub const ALL: [LossCause; 15] = [
        LossCause::Overflow,
        LossCause::Bounds,
        LossCause::Shortage,
        LossCause::Damaged,
        LossCause::Journal,
        LossCause::Keys,
        LossCause::Undecodable,
        LossCause::OnTheWay,
        LossCause::Ended,
        LossCause::Unfiltered,
        LossCause::Dropped,
        LossCause::LeftOut,
        LossCause::Depth,
        LossCause::Interruption,
        LossCause::Device,
    ];

    /// The cause as a word for scripts.
    pub fn word(self) -> &'static str {
        match self {
            LossCause::Overflow => "overflow",
            LossCause::Bounds => "bounds",
            LossCause::Shortage => "shortage",
            LossCause::Damaged => "damaged",
            LossCause::Journal => "journal",
            LossCause::Keys => "keys",
            LossCause::Undecodable => "undecodable",
            LossCause::OnTheWay => "on-the-way",
            LossCause::Ended => "ended",
            LossCause::Unfiltered => "unfiltered",
            LossCause::Dropped => "dropped",
            LossCause::LeftOut => "left-out",
            LossCause::Depth => "depth",
            LossCause::Interruption => "interruption",
            LossCause::Device => "device",
        }
    }

    /// Whether a count with this cause is an upper bound.
    pub fn may_overcount(self) -> bool {
        matches!(self, LossCause::Keys | LossCause::Ended | LossCause::Unfiltered)
    }
}

/// How many messages an endpoint has lost for each cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LossCauses(pub(crate) [u64; LossCause::ALL.len()]);

impl LossCauses {
    /// The causes that have occurred.
    pub fn iter(self) -> impl Iterator<Item = LossCause> {
        LossCause::ALL.into_iter().filter(move |cause| self.of(*cause) > 0)
    }

    /// How many messages were lost for this cause.
    pub fn of(self, cause: LossCause) -> u64 {
        self.0[cause as usize]
    }

    /// How many messages were lost for any cause.
    pub fn total(self) -> u64 {
        self.0.into_iter().fold(0, u64::saturating_add)
    }
}
