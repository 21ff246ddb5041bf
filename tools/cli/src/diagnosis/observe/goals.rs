//! The goals of an action, from the newest message of its status topic.

use super::domain::Endpoint;

/// An `action_msgs/GoalStatus` has an ID of 16 bytes, a stamp of 8, and then its status.
const ENTRY_BYTES: usize = 28;
const STATUS_AT: usize = 24;
const MAX_GOALS: usize = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GoalState {
    Open,
    Succeeded,
    Canceled,
    Aborted,
}

/// The goals that the server of this status publisher knows, the oldest first.
pub fn goals(status: Endpoint<'_>) -> Vec<GoalState> {
    let is_status = status.detail.type_name == "action_msgs/msg/GoalStatusArray";
    let body = status.newest_body(MAX_GOALS * ENTRY_BYTES).filter(|_| is_status).unwrap_or_default();
    let state = |entry: &[u8]| match entry.get(STATUS_AT)? {
        1..=3 => Some(GoalState::Open),
        4 => Some(GoalState::Succeeded),
        5 => Some(GoalState::Canceled),
        6 => Some(GoalState::Aborted),
        _ => None,
    };
    body.get(4..).unwrap_or_default().chunks(ENTRY_BYTES).filter_map(state).collect()
}
