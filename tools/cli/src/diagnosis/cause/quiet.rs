//! Findings for a publisher that has never published, or has stopped. Silence alone is only a remark. It is a fault if
//! the publisher is halted or overdue.

use super::busy::blame;
use super::node_state::{REMOTE_ADVICE, halted, how_to_inspect};
use super::topic::Topic;
use super::{Cause, node_state, replay};
use crate::diagnosis::finding::{Finding, remark, wrong};
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::stages::{Published, SenderState};
use crate::format::{rate, span};
use shoal_registry::Kind;

/// The finding for a publisher. `None`: it sends.
pub fn finding(topic: &Topic<'_>, sender: Endpoint<'_>, published: &Published) -> Option<Finding> {
    let (node, name) = (sender.node(), topic.name);
    let state = match published.state() {
        // Silence is expected while the player or the simulated time is paused, even from a sensor or with a deadline.
        SenderState::Overdue | SenderState::SensorOff if replay::is_paused(sender) => SenderState::Quiet,
        SenderState::SensorOff if is_alone(topic, sender) => SenderState::Quiet,
        state => state,
    };
    // Intra-process messages bypass the middleware, so the publisher may be sending without our seeing it.
    let is_unseen =
        topic.domain.snapshot.has_only_own_readers(sender.detail) && !node_state::is_inactive(topic.domain, &node);
    let nothing = if is_unseen { "sent nothing through the middleware" } else { "published nothing" };
    let silence = || {
        let pattern = sender.send_pattern()?;
        let before = match pattern.recent_rate() {
            Some(per_second) => format!("{} messages per second", rate(per_second)),
            None => format!("{} messages", sender.sent().total),
        };
        Some(format!("{node} has {nothing} on {name} for {}, after {before}", span(pattern.silence)))
    };
    let finding = match (state, published.held_up_by) {
        (SenderState::Sends, _) => return None,
        (SenderState::Halted(halt), _) => halted(sender, halt, &format!("{node} publishes nothing on {name}"))?,
        (SenderState::NeverSent, _) => {
            remark(format!("{node} has {nothing} on {name} yet{}", explanation(topic, sender))).cause(Cause::Silent)
        }
        (SenderState::Quiet, _) => remark(silence()? + explanation(topic, sender)).cause(Cause::Quiet),
        (SenderState::SensorOff, _) => remark(silence()? + explanation(topic, sender)).cause(Cause::Overdue),
        (SenderState::Overdue, Some(work)) => {
            let blame = blame(sender, work);
            wrong(silence()? + &blame.what, blame.advice).cause(Cause::Overdue)
        }
        (SenderState::Overdue, None) if sender.is_remote() => {
            wrong(silence()? + ", and misses its deadline" + explanation(topic, sender), REMOTE_ADVICE)
                .cause(Cause::Overdue)
        }
        (SenderState::Overdue, None) => {
            let advice = format!("check whether {node} has lost its device or its input.{}", how_to_inspect(sender));
            wrong(silence()? + ", and misses its deadline", advice).cause(Cause::Overdue)
        }
    };
    let mut finding = finding.verdict(state.verdict()).topic(name).nodes([node.clone()]);
    finding.is_unseen = is_unseen;
    if state == SenderState::NeverSent {
        return replay::missing_clock(topic.domain, |other| other == node).or(Some(finding));
    }
    Some(finding)
}

/// Whether the publisher sees no subscription outside of its own process. Lazy drivers then send nothing.
fn is_alone(topic: &Topic<'_>, sender: Endpoint<'_>) -> bool {
    let mut readers = topic.domain.endpoints(Kind::Subscription, topic.name);
    readers.all(|reader| reader.detail.ctx_id == sender.detail.ctx_id || reader.detail.is_passive())
}

/// A further sentence on a publisher that sends nothing, or an empty text.
fn explanation(topic: &Topic<'_>, sender: Endpoint<'_>) -> &'static str {
    if sender.is_remote() {
        ". It is remote, and only the messages that the bridge has brought are counted"
    } else if node_state::is_inactive(topic.domain, &sender.node()) {
        ". It is a lifecycle node that is not active"
    } else if topic.domain.snapshot.has_only_own_readers(sender.detail) {
        ". All its subscriptions are in its own process. If the nodes use rclcpp's intra-process communication, its \
         messages show only while another process subscribes, such as `ros2 topic hz`"
    } else {
        ""
    }
}
