//! Findings for an action. Its three services and two topics are matched independently. The caller checks the
//! `send_goal` service; this file checks the other four parts, and the state of the last goal.

use super::survey::topic_findings;
use super::topic::{Topic, TopicKind};
use super::{Cause, calls};
use crate::diagnosis::finding::{Finding, remark, wrong};
use crate::diagnosis::observe::{Endpoint, read_time};
use crate::diagnosis::stages::{Call, CallState, is_stuck};
use crate::format::{distinct, list, span};
use shoal_message::{ByteOrder, CdrCursor, Scalar};
use shoal_registry::Kind;
use shoal_rmw::action_names::{self, CANCEL_GOAL, FEEDBACK, GET_RESULT, SEND_GOAL, STATUS};

const OTHER_PARTS: [(&str, TopicKind); 4] = [
    (GET_RESULT, TopicKind::Service),
    (CANCEL_GOAL, TopicKind::Service),
    (FEEDBACK, TopicKind::Topic),
    (STATUS, TopicKind::Topic),
];

/// The findings for the other parts, if `goals` is the goal service of an action. `node` narrows them to one node.
pub fn findings(goals: &Topic<'_>, node: Option<&str>) -> Vec<Finding> {
    let Some(action) = action_names::strip_part(goals.name, SEND_GOAL) else { return Vec::new() };
    let mut found = Vec::new();
    for (part, kind) in OTHER_PARTS {
        let name = action_names::join(action, part);
        let whole = Topic::new(goals.host, goals.domain, &name, kind);
        let narrowed = match node {
            Some(node) => whole.narrowed_to(node),
            None => Some(whole),
        };
        let Some(topic) = narrowed else { continue };
        found.extend(topic_findings(&topic, false));
        found.extend(missing_part(goals, &topic));
        if part == GET_RESULT {
            found.extend(topic.senders.iter().filter_map(|client| lost_result(*client, &topic)));
        }
    }
    found.extend(last_goal(goals, action));
    found
}

/// A finding if a client will get no result, because the server was started again.
fn lost_result(client: Endpoint<'_>, results: &Topic<'_>) -> Option<Finding> {
    let services = results.readers_of(client);
    let call = Call::of(client, &services);
    if call.state() != CallState::Orphaned {
        return None;
    }
    calls::finding(client, &services, &call)
}

/// A remark if the last goal was rejected or aborted, or is open and shows no progress.
fn last_goal(service: &Topic<'_>, action: &str) -> Option<Finding> {
    let server = *service.readers.first()?;
    let publisher = |part| service.domain.endpoints(Kind::Publisher, &action_names::join(action, part)).next();
    let responses = service.senders.iter().map(|client| server.responses(*client));
    // The first byte of a `send_goal` response is the field `accepted`.
    let is_rejected = responses.max_by_key(|it| it.newest)?.start.is_some_and(|[is_accepted, ..]| is_accepted == 0);
    let (node, states) = (server.node(), goals(publisher(STATUS)?));
    let finding = if is_rejected {
        remark(format!("{node} has rejected the last goal of {action}"))
    } else if states.contains(&GoalState::Open) {
        let open_for = publisher(STATUS)?.silence()?;
        let feedback = publisher(FEEDBACK)?;
        let silence = feedback.silence().map_or(open_for, |silence| silence.min(open_for));
        if !is_stuck(silence, feedback.send_pattern().map_or(0, |pattern| pattern.longest_gap)) {
            return None;
        }
        let what = format!(
            "a goal of {action} is open for {}, and {node} has sent no feedback for {}",
            span(open_for),
            span(silence)
        );
        remark(what)
    } else if states.last() == Some(&GoalState::Aborted) {
        remark(format!("{node} has aborted the last goal of {action}"))
    } else {
        return None;
    };
    Some(finding.cause(Cause::Goal).topic(service.name).nodes([node]))
}

/// A finding if the server takes goals, but lacks a part that its clients have. A bridge may carry only some parts.
fn missing_part(goals: &Topic<'_>, part: &Topic<'_>) -> Option<Finding> {
    let (of_servers, of_clients) = match part.kind {
        TopicKind::Service => (&part.readers, &part.senders),
        TopicKind::Topic => (&part.senders, &part.readers),
    };
    if goals.readers.is_empty() || !of_servers.is_empty() || of_clients.is_empty() {
        return None;
    }
    let servers = distinct(goals.readers.iter().map(|end| end.node()));
    let what = format!("{} takes goals, but its {} is missing", list(&servers), part.name);
    let advice = "remap the action as a whole, and let a bridge carry all of it (action:NAME)";
    Some(wrong(what, advice).cause(Cause::NoServer).topic(part.name).nodes(servers))
}

/// Whether a finding on another part keeps every client from using the action.
pub fn breaks(goals: &Topic<'_>, finding: &Finding) -> bool {
    let is_named = |client: &Endpoint<'_>| finding.nodes.contains(&client.node());
    matches!(finding.cause, Cause::NoServer | Cause::Stuck | Cause::TooEarly)
        || (finding.cause.is_mismatch() && goals.senders.iter().all(is_named))
}

/// An `action_msgs/GoalStatus` has an ID, a stamp and a status.
const ENTRY_BYTES: usize = 28;
const GOAL_ID_BYTES: usize = 16;
const MAX_GOALS: usize = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GoalState {
    Open,
    Succeeded,
    Canceled,
    Aborted,
}

/// The states of the goals in the newest status message, the oldest first.
fn goals(status: Endpoint<'_>) -> Vec<GoalState> {
    if status.detail.type_name != "action_msgs/msg/GoalStatusArray" {
        return Vec::new();
    }
    let body = status.newest_body(MAX_GOALS * ENTRY_BYTES).unwrap_or_default();
    let mut cursor = CdrCursor::new(&body, ByteOrder::Little);
    // Skip the sequence length: the body may be truncated, so entries are read until it ends.
    cursor.length();
    let state = |status| match status {
        1..=3 => Some(GoalState::Open),
        4 => Some(GoalState::Succeeded),
        5 => Some(GoalState::Canceled),
        6 => Some(GoalState::Aborted),
        _ => None,
    };
    std::iter::from_fn(|| read_goal_status(&mut cursor)).filter_map(state).collect()
}

fn read_goal_status(cursor: &mut CdrCursor<'_>) -> Option<u64> {
    cursor.take(GOAL_ID_BYTES, 1)?;
    read_time(cursor)?;
    cursor.bits(Scalar::Int8)
}
