//! Why a player sends nothing. It keeps that in a note in the domain's directory, where `shoal why` finds it.

use shoal_rmw::Context;

/// What a player does.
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
        // The note only explains. If shared memory is full, the playback reports that by itself.
        let _ = context.write_note(Self::NOTE, self.word().as_bytes());
    }
}
