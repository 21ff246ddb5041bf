//! How a bridge continues a call that may have been executed, and whose response is lost.
//!
//! In general it cannot, because a second execution might do harm. But the requests and responses of an action's three
//! services begin with the same fields for every action type, so the bridge can read and build them.

use crate::endpoint::HEADER;
use shoal_rmw::action_names::{self, CANCEL_GOAL, GET_RESULT, SEND_GOAL, STATUS};
use shoal_rmw::{Context, Durability, Kind, Node, Qos, Result, Subscription, SubscriptionOptions, TypeInfo, graph};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a bridge checks whether a server lists a goal. The server may be busy, or its status may be on its way.
pub const LISTING_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a goal gets no response after that time.
pub const NOT_LISTED: &str = "it was lost, or its response was, and the server does not list the goal";

const GOAL_ID: usize = 16;
const STAMP: usize = 8;

/// The bytes of a sequence's length, and the alignment of a stamp.
const WORD: usize = 4;

/// What to do with a call whose response is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// Send the request again. It asks for a result, or cancels one goal.
    Repeat,
    /// Answer with the [`acceptance`], if any. A server might reject a repeated goal, run it twice, or fail.
    LookUp,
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
            Some(SEND_GOAL) => Self::LookUp,
            _ => Self::GiveUp,
        }
    }
}

/// Whether the request names one goal and no time. Repeating any other cancel could hit a goal that has begun since.
fn cancels_one_goal(request: &[u8]) -> bool {
    let fields = request.get(HEADER..HEADER + GOAL_ID + STAMP).map(|fields| fields.split_at(GOAL_ID));
    fields.is_some_and(|(id, stamp)| id != [0; GOAL_ID] && stamp == [0; STAMP])
}

/// The serialized response to a goal that no server has got.
pub fn rejected_goal() -> Vec<u8> {
    [&[0, 1, 0, 0, false.into(), 0, 0, 0][..], &[0; STAMP]].concat()
}

/// The serialized response to a cancel that has changed nothing: `ERROR_REJECTED`, and no goals.
pub fn rejected_cancel() -> Vec<u8> {
    vec![0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]
}

/// The start of a serialized goal request, which identifies the goal.
pub fn goal_of(request: &[u8]) -> &[u8] {
    request.get(..HEADER + GOAL_ID).unwrap_or(request)
}

/// The serialized response to a goal request, if the status of the action lists that goal. A server lists only the
/// goals that it has accepted. `service` is the name in the domain.
pub fn acceptance(context: &Arc<Context>, service: &str, request: &[u8]) -> Option<Vec<u8>> {
    let goal = request.get(HEADER..HEADER + GOAL_ID)?;
    let topic = action_names::join(action_names::strip_part(service, SEND_GOAL)?, STATUS);
    let statuses = latest_statuses(context, &topic).inspect_err(|reason| log::warn!("cannot read {topic:?}: {reason}"));
    statuses.ok()?.iter().find_map(|status| {
        let stamp = stamp_of(goal, status.get(HEADER..)?)?;
        // The stamp has the byte order that the header of the status names.
        Some([&status[..2], &[0, 0, true.into(), 0, 0, 0], stamp].concat())
    })
}

/// Finds a goal in the body of a status message, where each goal has its ID, its stamp, and a byte for its state.
fn stamp_of<'a>(goal: &[u8], status: &'a [u8]) -> Option<&'a [u8]> {
    let mut id = WORD;
    loop {
        let stamp = (id + GOAL_ID).next_multiple_of(WORD);
        if status.get(id..id + GOAL_ID)? == goal {
            return status.get(stamp..stamp + STAMP);
        }
        id = stamp + STAMP + 1;
    }
}

/// The latched message of each server. The node is not marked as remote, so that it also reads the proxies of servers.
fn latest_statuses(context: &Arc<Context>, topic: &str) -> Result<Vec<Vec<u8>>> {
    let servers = graph::endpoints(context, Kind::Publisher, topic)?;
    let Some(first) = servers.first() else { return Ok(Vec::new()) };
    let node = Node::new_passive(context, "_shoal_bridge_goals", "/", BTreeSet::new())?;
    let ty = TypeInfo { name: first.type_name.clone(), hash: first.type_hash, fixed_size: None, loanable_size: None };
    let qos = Qos { durability: Durability::TransientLocal, depth: servers.len() as u32, ..Qos::DEFAULT };
    let subscription = Subscription::new(&node, topic, ty, qos, SubscriptionOptions::default())?;
    let mut statuses = Vec::new();
    for _ in &servers {
        let mut status = Vec::new();
        statuses.extend(subscription.take_serialized(&mut status)?.map(|_| status));
    }
    Ok(statuses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_fixtures::actions::list_goals;
    use shoal_test_fixtures::{context, domain, node};

    #[test]
    fn only_a_goal_that_a_local_or_remote_server_lists_is_accepted() {
        let domain = domain();
        let bridge = context(domain);
        let response = |goal| acceptance(&bridge, "/a/_action/send_goal", &[&[0, 1, 0, 0][..], &[goal; 20]].concat());
        assert_eq!(response(1), None);
        let servers = [node(&context(domain), "local"), Node::new_remote(&bridge, "remote", "/", 5).expect("a node")];
        let _statuses = [list_goals(&servers[0], "/a", &[1]), list_goals(&servers[1], "/a", &[2, 5, 3])];
        for goal in 1..=3 {
            assert_eq!(response(goal), Some([[0, 1, 0, 0, 1, 0, 0, 0], [goal + 100; STAMP]].concat()));
        }
        assert_eq!(response(4), None);
    }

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
