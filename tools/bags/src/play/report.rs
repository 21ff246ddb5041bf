//! The events, the state and the final report of a player.

use shoal_rmw::Context;
use std::time::Duration;

/// Something that happened while a bag was played.
#[derive(Clone, Debug, PartialEq)]
pub enum PlayEvent {
    /// A topic is published from now on.
    Offered {
        /// The name of the topic.
        topic: String,
        /// The message type.
        type_name: String,
    },
    /// A warning for the user. Playback continues.
    Warning(String),
    /// Something unusual but harmless.
    Remark(String),
    /// The bag begins again.
    Again,
    /// A lock-step run has begun with these nodes, in the order of their turns.
    InLockStep(Vec<String>),
    /// Playback was paused.
    Paused,
    /// Playback was resumed.
    Resumed,
    /// The progress of the playback, reported every second.
    Progress(PlayProgress),
}

/// The progress of a playback.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PlayProgress {
    /// The time since the first message of the bag.
    pub position: Duration,
    /// The length of the bag.
    pub length: Duration,
    /// The playback rate.
    pub rate: f64,
    /// Messages that were sent.
    pub messages: u64,
    /// Whether playback is paused.
    pub paused: bool,
}

/// A playback that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlayReport {
    /// Why the playback ended.
    pub end: PlayEnd,
    /// How many messages were sent.
    pub messages: u64,
    /// For each topic with failures: how many messages could not be sent, and the error of the first one.
    pub unsent: Vec<(String, u64, String)>,
    /// How many subscriptions had not taken every message when `wait_for_acked` ran out.
    pub behind: usize,
    /// The reliable subscriptions that have not received every message.
    pub undelivered: Vec<Undelivered>,
    /// How often a node has got nothing of a topic, because it has another type or version. Each was a warning.
    pub unmatched: usize,
}

/// A reliable subscription that has not received every message of its topic when the playback ends. Messages that its
/// own KEEP_LAST history has replaced do not count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undelivered {
    /// The topic.
    pub topic: String,
    /// The full name of the subscription's node.
    pub node: String,
    /// How many messages the subscription has counted as lost.
    pub lost: u64,
    /// How many more messages the player has dropped, which the subscription may not have taken before.
    pub possibly_lost: u64,
    /// The subscription has not taken the last messages yet.
    pub is_behind: bool,
    /// The player has dropped messages of the topic because shared memory was short.
    pub is_memory_short: bool,
    /// The size of all messages that were played on the topic.
    pub topic_bytes: u64,
}

impl Undelivered {
    /// Whether messages are gone, and not only unread.
    pub fn is_loss(&self) -> bool {
        self.lost > 0 || self.possibly_lost > 0
    }
}

/// Why a playback ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlayEnd {
    /// All messages were sent. The streams are finished, so subscriptions see the end of each stream.
    Finished,
    /// Something is missing in the bag, or could not be sent.
    Incomplete,
    /// A lock-step run has failed. The reason was reported as a note.
    Failed,
    /// The user stopped the playback.
    Stopped,
}

/// What a player does. The player writes this to a note in the domain's directory, where `shoal why` finds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlayerState {
    /// It waits for the nodes of a lock-step run to spin.
    WaitsForNodes,
    /// The user has paused it.
    Paused,
    /// It sends messages.
    Playing,
}

impl PlayerState {
    /// The name of a player's node.
    pub const NODE: &'static str = "shoal_play";
    /// The name of the note.
    pub const NOTE: &'static str = "player";

    /// The state that a note holds.
    pub fn of_note(note: &[u8]) -> Option<PlayerState> {
        let all = [PlayerState::WaitsForNodes, PlayerState::Paused, PlayerState::Playing];
        all.into_iter().find(|state| state.word().as_bytes() == note)
    }

    /// The state as one word.
    pub fn word(self) -> &'static str {
        match self {
            PlayerState::WaitsForNodes => "waiting",
            PlayerState::Paused => "paused",
            PlayerState::Playing => "playing",
        }
    }

    pub(super) fn publish(self, context: &Context) {
        // The note is only informational. If shared memory is full, publishing reports that anyway.
        let _ = context.write_note(Self::NOTE, self.word().as_bytes());
    }
}
