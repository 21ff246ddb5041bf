//! The participants that this process has or had. Nothing that comes from them is for the bridge.

use crate::entity::ParticipantId;
use parking_lot::RwLock;

static OWN: RwLock<Vec<ParticipantId>> = RwLock::new(Vec::new());

pub(crate) fn is_own(participant: ParticipantId) -> bool {
    OWN.read().contains(&participant)
}

/// Records a new participant, and returns the earlier ones.
pub(crate) fn add_own(participant: ParticipantId) -> Vec<ParticipantId> {
    let mut own = OWN.write();
    own.retain(|earlier| *earlier != participant);
    let earlier = own.clone();
    own.push(participant);
    earlier
}
