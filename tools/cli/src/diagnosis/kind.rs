//! The kinds of findings.

/// The kind of a finding. The order is that of a message's way, so the first stage that fails sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    // What stops the whole robot.
    Full,
    Removed,
    Unreadable,
    PluginMissing,
    PluginDistribution,
    PluginVersion,
    Version,
    Config,
    // What the user has declared.
    Expectation,
    // A process or a link does not work.
    Stopped,
    Link,
    NoClock,
    Player,
    LockStep,
    // The endpoints do not match.
    Type,
    TypeHash,
    Qos,
    OwnProcess,
    // Nothing is published.
    Overdue,
    Quiet,
    Silent,
    // The other side is missing.
    Ended,
    DiscoveryOff,
    Domain,
    User,
    Name,
    Bridge,
    OtherShm,
    Services,
    NoNode,
    NotUsed,
    NoServer,
    Nobody,
    // Messages are not taken, or calls not answered.
    Quota,
    DdsBridge,
    Stuck,
    Unanswered,
    Lifespan,
    TooEarly,
    Filter,
    Memory,
    SlowReader,
    Lost,
    Late,
    Goal,
    Unconfirmed,
    // Messages arrive, and are wrong or too many.
    Clock,
    Tf,
    Stamp,
    LogFlood,
    SameName,
    Rivals,
    Restarted,
    // Remarks.
    Inactive,
    OnlyViewed,
    Journal,
    OtherMiddleware,
    Daemon,
    Copies,
    LittleSpace,
    OlderRelease,
    NoBridge,
    Release,
    #[serde(rename = "")]
    Other,
}

impl Cause {
    /// The cause as a word for scripts, such as `slow-reader`.
    pub fn word(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    pub fn is_mismatch(self) -> bool {
        matches!(self, Cause::Type | Cause::TypeHash | Cause::Qos)
    }

    /// Whether a reader gets only a part of the messages, because it takes them too late.
    pub fn is_slowness(self) -> bool {
        matches!(self, Cause::SlowReader | Cause::Memory)
    }

    /// Whether a publisher sends nothing.
    pub fn is_silence(self) -> bool {
        matches!(self, Cause::Overdue | Cause::Quiet | Cause::Silent)
    }

    /// Whether the other side is missing, for no known reason.
    pub fn is_absence(self) -> bool {
        matches!(self, Cause::NoServer | Cause::Nobody)
    }

    /// Whether the other side is missing, and may be a remote node that no bridge reaches.
    pub fn may_be_remote(self) -> bool {
        matches!(self, Cause::Ended | Cause::Name | Cause::Domain | Cause::NoNode | Cause::Link)
    }

    /// One word for what is wrong with a subscription or service, for a table cell or a label.
    pub fn label(self) -> String {
        if self.is_mismatch() {
            "mismatch".into()
        } else if self.is_slowness() {
            "slow".into()
        } else {
            self.word()
        }
    }
}
