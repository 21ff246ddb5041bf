//! Tracks the responses that action clients on DDS may still wait for, so that their calls survive an interruption.
//!
//! Such a client never repeats a request. So the bridge keeps its calls, also in a file for a restarted bridge, and
//! continues them when the client is reachable again. DDS does not report whether a response has arrived, so the last
//! responses before an interruption are sent again. A client ignores a second response.
//!
//! DDS does not resend a request to a restarted bridge, or after the lease of a participant has expired. But a client
//! numbers its requests, so the bridge sees from the gaps which ones it has missed, and answers those too.
//!
//! With TCP, encryption or Fast DDS's shared memory, the bridge sees a gap only at the client's next request of the
//! same kind.

use crate::entity::{Guid, REMATCH_DELAY, RequestId};
use crate::payload::CycloneHeader;
use serde::{Deserialize, Serialize};
use shoal_bridge_core::files;
use shoal_bridge_core::local::action::{self, Recovery};
use shoal_bridge_core::local::client::MAX_UNANSWERED;
use shoal_bridge_core::time::Time;
use shoal_rmw::Context;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// A response counts as delivered if its client is still reachable this much later. The usual DDS leases are shorter.
const RESPONSE_RETENTION: Duration = Duration::from_secs(30);

/// How long the calls of a client that is out of reach are kept.
const ABSENCE_TIMEOUT: Duration = Duration::from_mins(10);

/// The default depth of a client. This many responses are kept for it, and half as many calls are continued at once.
const CLIENT_DEPTH: usize = 10;

/// At most this many of the requests that were missed in a row are answered.
const MAX_MISSED: i64 = 256;

/// A longer response is not stored. Its request is sent to the service again instead.
const MAX_MESSAGE_BYTES: usize = 1024;

/// What is needed to answer a request.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Reply {
    pub(crate) id: RequestId,
    pub(crate) cyclone_header: Option<CycloneHeader>,
}

/// How a call continues.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Send this request to the local service again.
    Request(Vec<u8>),
    /// Respond once the server lists this goal, because sending it twice is not safe.
    LookUp(Vec<u8>),
    /// Send this response to the client again.
    Respond(Vec<u8>),
    /// No bridge has passed the request on, and its content is not known.
    Missed,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum State {
    Open,
    Answered(Time),
    Interrupted(Time),
    /// The client is reachable again since this time.
    Returned(Time),
}

#[derive(Serialize, Deserialize)]
struct Call {
    /// Identifies the client by its writer's GUID.
    reply: Reply,
    step: Step,
    state: State,
}

/// For the writer of each client: its last request that was received or missed, and when it was last reachable.
type Clients = HashMap<Guid, (i64, Time)>;

pub(crate) struct ActionCalls {
    context: Arc<Context>,
    file: String,
    clients: Clients,
    /// In the order of their requests, or of their responses once they are answered.
    calls: Vec<Call>,
    is_saved: bool,
    has_warned: bool,
}

fn read(context: &Context, file: &str) -> Option<(Vec<Call>, Clients)> {
    let (bytes, _) = files::read(context, file)?;
    postcard::from_bytes(&bytes).ok()
}

impl ActionCalls {
    /// Takes over the calls of the previous bridge to this DDS domain.
    pub(crate) fn open(context: Arc<Context>, dds_domain: usize, now: Time) -> Self {
        let file = format!("dds-requests.{dds_domain}");
        let (calls, mut clients) = read(&context, &file).unwrap_or_default();
        for (_, reachable) in clients.values_mut() {
            *reachable = now;
        }
        let mut action_calls = Self { context, file, clients, calls, is_saved: true, has_warned: false };
        action_calls.interrupt(now, |_| true);
        action_calls
    }

    /// Leaves a call without a response.
    pub(crate) fn give_up(&mut self, id: RequestId) {
        self.remove(id);
        self.is_saved = false;
    }

    fn remove(&mut self, id: RequestId) -> Option<Call> {
        let id = id.with_writer();
        let index = self.calls.iter().rposition(|call| call.reply.id == id)?;
        Some(self.calls.remove(index))
    }

    /// Records and saves a request before the service gets it, so that a restarted bridge knows every running goal.
    pub(crate) fn record_request(&mut self, now: Time, service: &str, reply: Reply, request: &[u8]) {
        if action::service_of(service).is_none() {
            return;
        }
        let step = match Recovery::of(service, request) {
            Recovery::Repeat if request.len() <= MAX_MESSAGE_BYTES => Some(Step::Request(request.to_vec())),
            Recovery::LookUp => Some(Step::LookUp(action::goal_of(request).to_vec())),
            _ => None,
        };
        // Forget this client's calls with the same or a higher number. Either a device with fixed GUIDs has restarted
        // and reuses its numbers, or this request was recorded as missed while it was still queued for the main loop.
        let id = reply.id.with_writer();
        self.calls.retain(|call| call.reply.id.client != id.client || call.reply.id.sequence < id.sequence);
        self.record_acknowledged(now, id.client, id.sequence.saturating_sub(1));
        if let Some(step) = step {
            self.push(Call { reply: Reply { id, ..reply }, step, state: State::Open });
        }
        self.clients.insert(id.client, (id.sequence, now));
        self.save();
    }

    /// Records that a client's requests up to `last` will not arrive any more, and marks the unseen ones as missed. For
    /// an unknown client nothing is marked, because another bridge may have executed those requests.
    pub(crate) fn record_acknowledged(&mut self, now: Time, client: Guid, last: i64) {
        let before = self.clients.get(&client).map(|(before, _)| *before);
        if before >= Some(last) {
            return;
        }
        let last_not_missed = before.unwrap_or(last).max(last.saturating_sub(MAX_MISSED));
        for sequence in (last_not_missed..=last).skip(1) {
            let reply = Reply { id: RequestId { client, sequence }, cyclone_header: None };
            self.push(Call { reply, step: Step::Missed, state: State::Interrupted(now) });
        }
        self.clients.insert(client, (last, now));
        self.is_saved = false;
    }

    /// If the list is full, drops the oldest call, but an open one only if all are open.
    fn push(&mut self, call: Call) {
        if self.calls.len() >= MAX_UNANSWERED {
            self.calls.remove(self.calls.iter().position(|call| !matches!(call.state, State::Open)).unwrap_or(0));
        }
        self.calls.push(call);
    }

    pub(crate) fn record_response(&mut self, now: Time, id: RequestId, response: &[u8]) {
        let Some(mut call) = self.remove(id) else { return };
        let is_looked_up =
            matches!((&call.step, call.state), (Step::LookUp(_), State::Returned(at)) if now - at >= REMATCH_DELAY);
        if response.len() <= MAX_MESSAGE_BYTES {
            call.step = Step::Respond(response.to_vec());
        }
        if is_looked_up || matches!(call.state, State::Open) {
            call.state = State::Answered(now);
        }
        let client = call.reply.id.client;
        self.calls.push(call);
        // Keep only the client's newest `CLIENT_DEPTH` responses.
        let answered = |call: &&Call| call.reply.id.client == client && matches!(call.state, State::Answered(_));
        if let Some(surplus) = self.calls.iter().rev().filter(answered).nth(CLIENT_DEPTH).map(|call| call.reply.id) {
            self.remove(surplus);
        }
        self.is_saved = false;
    }

    /// Records that the clients with these writers can no longer reach the service.
    pub(crate) fn interrupt(&mut self, now: Time, is_concerned: impl Fn(Guid) -> bool) {
        for call in self.calls.iter_mut().filter(|call| is_concerned(call.reply.id.client)) {
            if !matches!(call.state, State::Interrupted(_)) {
                call.state = State::Interrupted(now);
                self.is_saved = false;
            }
        }
    }

    /// Returns the calls to continue now, and drops those that have expired. Call this each second. A goal is returned
    /// each time until it has a response, and the third value says that this time is the last.
    pub(crate) fn take_due(&mut self, now: Time, is_reachable: impl Fn(Guid) -> bool) -> Vec<(Reply, Step, bool)> {
        self.clients.retain(|client, (_, reachable)| {
            if is_reachable(*client) {
                *reachable = now;
            }
            now - *reachable < ABSENCE_TIMEOUT
        });
        let before = self.calls.len();
        self.calls.retain(|call| match call.state {
            State::Answered(at) => now - at < RESPONSE_RETENTION,
            State::Interrupted(at) => now - at < ABSENCE_TIMEOUT,
            State::Open | State::Returned(_) => true,
        });
        if !self.is_saved || self.calls.len() < before {
            self.save();
        }
        // Continue the newest calls of each reachable client, once the client has had time to find the bridge again.
        let mut due = Vec::new();
        let mut counts = HashMap::<Guid, usize>::new();
        for call in self.calls.iter_mut().rev().filter(|call| is_reachable(call.reply.id.client)) {
            let count = counts.entry(call.reply.id.client).or_default();
            match call.state {
                State::Interrupted(_) => call.state = State::Returned(now),
                State::Returned(at) if now - at >= REMATCH_DELAY && *count < CLIENT_DEPTH / 2 => {
                    *count += 1;
                    if !matches!(call.step, Step::LookUp(_)) {
                        call.state = State::Open;
                    }
                    due.push((call.reply, call.step.clone(), now - at >= action::LISTING_TIMEOUT));
                }
                _ => {}
            }
        }
        due
    }

    fn save(&mut self) {
        let saved = files::save(&self.context, &self.file, &(&self.calls, &self.clients));
        match &saved {
            Err(reason) if !self.has_warned => log::warn!(
                "cannot record the calls of DDS clients, so a restart of the bridge would lose them: {reason}"
            ),
            _ => {}
        }
        self.has_warned = saved.is_err();
        self.is_saved = saved.is_ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at;
    use shoal_test_fixtures::{context, domain};

    fn reply(client: u8, sequence: i64) -> Reply {
        Reply { id: RequestId { client: Guid([client; 16]), sequence }, cyclone_header: None }
    }

    fn first() -> ActionCalls {
        ActionCalls::open(context(domain()), 0, at(0))
    }

    fn successor(killed: ActionCalls) -> ActionCalls {
        ActionCalls::open(killed.context, 0, at(0))
    }

    fn steps(action_calls: &mut ActionCalls, now: Time) -> Vec<Step> {
        assert!(action_calls.take_due(now, |_| true).is_empty());
        action_calls.take_due(now + REMATCH_DELAY, |_| true).into_iter().map(|(_, step, _)| step).collect()
    }

    #[test]
    fn the_next_bridge_continues_the_calls_of_actions_once() {
        let mut killed = first();
        killed.record_request(at(0), "/a/_action/send_goal", reply(1, 1), &[1]);
        killed.record_response(at(0), reply(1, 1).id, &[2]);
        killed.record_request(at(0), "/a/_action/send_goal", reply(1, 2), &[3]);
        killed.record_request(at(0), "/stop", reply(2, 1), &[4]);
        killed.record_request(at(0), "/a/_action/get_result", reply(3, 1), &[5]);
        let mut next = successor(killed);
        assert_eq!(steps(&mut next, at(0)), [Step::Request(vec![5]), Step::LookUp(vec![3]), Step::Respond(vec![2])]);
        let goals = next.take_due(at(0) + action::LISTING_TIMEOUT, |_| true);
        assert!(matches!(&goals[..], [(_, Step::LookUp(_), true)]));
        next.record_response(at(0) + REMATCH_DELAY, reply(1, 2).id, &[6]);
        assert_eq!(steps(&mut next, at(9000)), []);
    }

    #[test]
    fn only_the_requests_that_no_bridge_has_received_are_missed() {
        let client = reply(1, 0).id.client;
        let mut killed = first();
        killed.record_acknowledged(at(0), client, 3);
        killed.record_request(at(0), "/a/_action/send_goal", reply(1, 4), &[0]);
        let mut next = successor(killed);
        next.record_acknowledged(at(0), client, 6);
        next.record_request(at(0), "/a/_action/send_goal", reply(1, 6), &[0]);
        next.record_request(at(0), "/a/_action/send_goal", reply(1, 8), &[0]);
        next.record_acknowledged(at(0), client, 9);
        let missed = next.calls.iter().filter(|call| call.step == Step::Missed);
        assert_eq!(Vec::from_iter(missed.map(|call| call.reply.id.sequence)), [5, 7, 9]);
    }

    #[test]
    fn only_the_responses_that_an_outage_may_have_cost_are_sent_again() {
        let mut action_calls = first();
        for (number, answered) in [(1, at(0)), (2, at(0) + RESPONSE_RETENTION)] {
            action_calls.record_request(at(0), "/a/_action/get_result", reply(1, number.into()), &[0]);
            action_calls.record_response(answered, reply(1, number.into()).id, &[number]);
            assert_eq!(steps(&mut action_calls, answered), []);
        }
        action_calls.interrupt(at(50_000), |_| true);
        assert_eq!(steps(&mut action_calls, at(100_000)), [Step::Respond(vec![2])]);
    }
}
