//! How a bridge continues a call that may have been executed, and whose response is lost.
//!
//! In general it cannot, because a second execution might do harm. But the requests and responses of an action's three
//! services begin with the same fields for every action type, so the bridge can read and build them.

use crate::endpoint::HEADER;
use shoal_rmw::action_names::{self, CANCEL_GOAL, GET_RESULT, SEND_GOAL};

const GOAL_ID: usize = 16;
const STAMP: usize = 8;

/// What to do with a call whose response is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// Send the request again. It asks for a result, or cancels one goal.
    Repeat,
    /// Answer with [`presume_accepted`]. A goal cannot be resent: the server might reject it, run it twice, or fail.
    Accept,
    /// The call gets no response.
    GiveUp,
}

/// Which service of an action this is. `group` is the name of a service, which further segments may follow.
pub fn service_of(group: &str) -> Option<&str> {
    action_names::rsplit(group)?.1.split('/').next()
}

impl Recovery {
    /// `request` is serialized, with its header.
    pub fn of(group: &str, request: &[u8]) -> Self {
        match service_of(group) {
            Some(GET_RESULT) => Self::Repeat,
            Some(CANCEL_GOAL) if cancels_one_goal(request) => Self::Repeat,
            Some(SEND_GOAL) => Self::Accept,
            _ => Self::GiveUp,
        }
    }
}

/// Whether the request names one goal and no time. Repeating any other cancel could hit a goal that has begun since.
fn cancels_one_goal(request: &[u8]) -> bool {
    let fields = request.get(HEADER..HEADER + GOAL_ID + STAMP).map(|fields| fields.split_at(GOAL_ID));
    fields.is_some_and(|(id, stamp)| id != [0; GOAL_ID] && stamp == [0; STAMP])
}

/// The serialized response to a goal. Its stamp is zero.
pub fn goal_response(is_accepted: bool) -> Vec<u8> {
    let mut response = vec![0, 1, 0, 0, is_accepted.into(), 0, 0, 0];
    response.extend([0; STAMP]);
    response
}

/// The serialized response to a cancel that has changed nothing: `ERROR_REJECTED`, and no goals.
pub fn rejected_cancel() -> Vec<u8> {
    vec![0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]
}

/// A serialized request that each server answers with `STATUS_UNKNOWN`, and with an empty result of the right type.
pub fn request_for_unknown_result() -> Vec<u8> {
    [&[0, 1, 0, 0][..], &[0xff; GOAL_ID]].concat()
}

/// The response to a goal that may be running. With it the client can cancel the goal and ask for the result. A server
/// that does not have the goal answers that with `STATUS_UNKNOWN`.
pub fn presume_accepted(service: &str) -> Vec<u8> {
    log::warn!(
        "a goal to {service:?} or its response was lost. The goal is reported as accepted, and its result has the \
         status UNKNOWN if the server does not have it"
    );
    goal_response(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_cancel_of_one_goal_is_repeated() {
        let cancel = |id, stamp| [&[0, 1, 0, 0][..], &[id; GOAL_ID], &[stamp; STAMP]].concat();
        for group in ["/drive/_action/cancel_goal", "0/drive/_action/cancel_goal/type/hash"] {
            assert_eq!(Recovery::of(group, &cancel(1, 0)), Recovery::Repeat);
            for other in [cancel(0, 0), cancel(0, 1), cancel(1, 1), vec![1]] {
                assert_eq!(Recovery::of(group, &other), Recovery::GiveUp);
            }
        }
        assert_eq!(Recovery::of("/cancel_goal", &cancel(1, 0)), Recovery::GiveUp);
    }
}
