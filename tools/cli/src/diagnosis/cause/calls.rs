//! Explains the state of a client that matches its service.

use super::Cause;
use super::busy::{blame, starvation};
use super::node_state::{REMOTE_ADVICE, halted, how_to_inspect};
use crate::diagnosis::finding::{Finding, Level, note, remark};
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::stages::{Call, CallState};
use crate::format::{distinct, latency, list, span};

const BLOCKED_EXECUTOR: &str = "A callback that waits for a response blocks its own executor: send the request \
                                asynchronously, or use a multi-threaded executor and another callback group.";

/// The finding for a client, with the verdict of its state. `None`: its calls complete.
pub fn finding(client: Endpoint<'_>, services: &[Endpoint<'_>], call: &Call) -> Option<Finding> {
    let (node, name) = (client.node(), &client.detail.name);
    let servers = distinct(services.iter().map(|service| service.node()));
    let server = list(&servers);
    let state = call.state();
    let untaken_response = |what: String, cause| {
        if client.is_remote() {
            return note(what, REMOTE_ADVICE).cause(cause);
        }
        if let Some(blame) = starvation(client) {
            return note(what + &blame.what, blame.advice).cause(cause);
        }
        let what = what + &call.dominant_work.map(|work| blame(client, work).what).unwrap_or_default();
        let finding = note(what, format!("let {node} spin. {BLOCKED_EXECUTOR}{}", how_to_inspect(client)));
        // A client may have given up on the call and stopped spinning. It is a fault only if other work is known to
        // block the client's thread.
        let is_fault = call.dominant_work.is_some_and(|it| it.has_exact_time) && state != CallState::Late;
        finding.level(if is_fault { Level::Wrong } else { Level::Note }).cause(cause)
    };
    let finding = match state {
        CallState::Completes => return None,
        CallState::Halted(halt) => halted(client, halt, &format!("{node} makes no call on {name}"))?,
        CallState::NoCall => {
            remark(format!("{node} has not called {name} yet, which {server} offers")).cause(Cause::Silent)
        }
        CallState::Pending => {
            remark(format!("the first call of {node} on {name} is under way")).cause(Cause::Unconfirmed)
        }
        CallState::TooEarly => {
            let what =
                format!("{node} last called {name} {} ago, before {server} offered it", span(client.newest()?.age()));
            remark(what).cause(Cause::TooEarly)
        }
        CallState::Orphaned => {
            let what =
                format!("{node} has no response on {name}, and called it before the present {server} offered it");
            let advice = "no response will come, so call again. Wait for the service before a call, and give up on a \
                          call or goal when its server has ended";
            note(what, advice).cause(Cause::TooEarly)
        }
        CallState::Unanswered => {
            let what = format!(
                "{server} has not answered the call that {node} made on {name} {} ago",
                span(call.unanswered_for?)
            );
            let advice = format!("unless the service takes this long, its callback hangs. {BLOCKED_EXECUTOR}");
            let advice =
                if services[0].is_remote() { REMOTE_ADVICE.into() } else { advice + &how_to_inspect(services[0]) };
            note(what, advice).cause(Cause::Unanswered).nodes(servers)
        }
        CallState::Stuck => {
            let waited = span(call.response_waited?);
            untaken_response(
                format!("{server} answered on {name} {waited} ago, but {node} has not taken the response"),
                Cause::Stuck,
            )
        }
        CallState::AlwaysLate | CallState::Late => {
            let waited = latency(call.last_age.max(call.response_waited.unwrap_or(0)));
            untaken_response(
                format!("{server} answers on {name}, but a response waits {waited} until {node} takes it"),
                Cause::Late,
            )
        }
    };
    let nodes = if finding.nodes.is_empty() { vec![node] } else { finding.nodes.clone() };
    Some(finding.verdict(state.verdict()).topic(name).nodes(nodes))
}
