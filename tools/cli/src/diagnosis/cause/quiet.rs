//! Explains the state of a publisher that sends nothing: never, or not any more.

use super::busy::blame;
use super::process::{halted, how_to_inspect};
use super::topic::Topic;
use super::{lifecycle, replay, Cause};
use crate::diagnosis::finding::{note, wrong, Finding};
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::stages::{Published, SenderState};
use crate::format::{list, rate, span};

const INTRA_PROCESS: &str = "all ends are in one process. With intra-process communication, their messages bypass the \
                             middleware; `shoal echo` shows whether any are published";

/// The finding for a publisher. `None`: it sends.
pub fn finding(topic: &Topic<'_>, sender: Endpoint<'_>, published: &Published) -> Option<Finding> {
    let (node, name) = (sender.node(), topic.name);
    let is_sensor = published.is_sensor && !may_bypass(topic, sender);
    let state = Published { is_sensor, ..*published }.state();
    let silence = || {
        let rhythm = sender.rhythm()?;
        let before = match rhythm.recent_rate() {
            Some(per_second) => format!("{} messages per second", rate(per_second)),
            None => format!("{} messages", sender.sent().total),
        };
        Some(format!("{node} has published nothing on {name} for {}, after {before}", span(rhythm.silence)))
    };
    let finding = match (state, published.held_up_by) {
        (SenderState::Sends, _) => return None,
        (SenderState::Halted(halt), _) => halted(sender, halt, &format!("{node} publishes nothing on {name}"))?,
        (SenderState::NeverSent, _) => {
            let check = format!("if {node} waits for an event, all is well. Otherwise see its log and its inputs");
            let visible = if may_bypass(topic, sender) { ", as far as the middleware can see" } else { "" };
            let what = format!("{node} has published nothing on {name} yet{visible}");
            note(what, known_reason(topic, sender).unwrap_or(check)).cause(Cause::Silent)
        }
        (SenderState::Quiet | SenderState::SensorOff, _) => {
            let mut check = format!(
                "if {node} was paused or publishes only on demand, all is well. Otherwise check whether it has lost its device or \
                 its input.{}",
                how_to_inspect(sender)
            );
            // A simulator can drive a node that does not use its time, so the graph does not tell whether it does.
            if let Some(clocks) = replay::stopped_clocks(topic.home) {
                check =
                    format!("the simulated time of {} stands still, which may be the reason; {check}", list(&clocks));
            }
            let cause = if state == SenderState::Quiet { Cause::Quiet } else { Cause::Overdue };
            note(silence()?, known_reason(topic, sender).unwrap_or(check)).cause(cause)
        }
        (SenderState::Overdue, Some(work)) => {
            let blame = blame(sender, work);
            wrong(silence()? + &blame.what, blame.advice).cause(Cause::Overdue)
        }
        (SenderState::Overdue, None) => {
            let advice = format!("check whether {node} has lost its device or its input.{}", how_to_inspect(sender));
            wrong(silence()? + ", and misses its deadline", advice).cause(Cause::Overdue)
        }
    };
    let finding = finding.means(state.verdict()).aged(published.silence.unwrap_or(0)).of([node.clone()]);
    let by_replay = match state {
        SenderState::NeverSent => replay::missing_clock(topic.home, |other| other == node),
        SenderState::Halted(_) | SenderState::Sends => None,
        _ => replay::pause(sender).map(|it| it.means(state.verdict()).on(name)),
    };
    Some(by_replay.unwrap_or(finding.on(name)))
}

fn may_bypass(topic: &Topic<'_>, sender: Endpoint<'_>) -> bool {
    topic.readers.iter().all(|reader| reader.detail.ctx_id == sender.detail.ctx_id || reader.detail.is_passive())
}

/// Advice for a publisher that may have a good reason to be silent.
fn known_reason(topic: &Topic<'_>, sender: Endpoint<'_>) -> Option<String> {
    if sender.is_remote() {
        let name = topic.name;
        Some(format!("check the link with `shoal bridge --status`, and {name} on the computer of {}", sender.node()))
    } else {
        let bypass = || may_bypass(topic, sender).then(|| INTRA_PROCESS.to_owned());
        lifecycle::advice(topic.home, &sender.node()).or_else(bypass)
    }
}
