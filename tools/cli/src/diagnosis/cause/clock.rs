//! Findings for wrong times: the publisher's process has another clock, or the stamps in its messages are off.

use super::Cause;
use crate::diagnosis::finding::{Finding, Verdict, note, wrong};
use crate::diagnosis::observe::{CLOCK, Clock, Endpoint, Stamp, TF_TYPE, frame_id};
use crate::diagnosis::role::Role;
use crate::format::{latency, span};
use shoal_registry::Kind;

/// The largest offset in ns that latency can explain.
pub const MAX_CLOCK_OFFSET: u64 = 2_000_000_000;

/// What is wrong with a stamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BadStamp {
    Zero,
    /// The stamp is this many ns earlier than the clock.
    Off(i64),
    /// The stamp of a transform is this many ns old when it is sent.
    Lags(u64),
    /// The stamp is from the given clock, but the named subscriber uses the other one (wall time or simulated time).
    OtherClock(Clock, String),
}

impl BadStamp {
    /// What is wrong with a stamp that `sender` has sent. If several nodes publish `/clock`, only 0 is wrong.
    pub fn of(stamp: Stamp, sender: Endpoint<'_>) -> Option<BadStamp> {
        if stamp.is_zero && is_off(stamp) {
            return Some(BadStamp::Zero);
        }
        let clocks = || sender.domain.endpoints(Kind::Publisher, CLOCK);
        if clocks().filter(|clock| clock.sent().per_second > 1.0).count() > 1 {
            return None;
        }
        let has_clock = clocks().next().is_some();
        let readers = sender.domain.endpoints(Kind::Subscription, &sender.detail.name);
        let nodes = readers.filter(|end| has_clock && Role::of(*end) != Role::Tool && end.has_client_library());
        let other = nodes.filter(|end| uses_other_clock(*end, stamp)).min_by_key(|end| Role::of(*end));
        if let Some(reader) = other {
            Some(BadStamp::OtherClock(stamp.clock, reader.started_node()))
        } else {
            is_off(stamp).then_some(BadStamp::Off(stamp.age))
        }
    }

    /// Words that follow "the stamp is".
    pub fn words(&self) -> String {
        match self {
            BadStamp::Zero => "0".into(),
            BadStamp::Off(age) => format!("{} the clock", difference(*age)),
            BadStamp::Lags(age) => format!("{} old when it is sent", latency(*age)),
            BadStamp::OtherClock(Clock::Wall, node) => format!("wall time, but {node} uses simulated time"),
            BadStamp::OtherClock(Clock::Simulated, node) => format!("simulated time, but {node} uses wall time"),
        }
    }

    pub fn advice(&self, sender: &str) -> String {
        match self {
            BadStamp::OtherClock(Clock::Wall, _) => format!(
                "start {sender} with use_sim_time:=true. A bag whose stamps do not fit its log times needs the /clock \
                 that it was recorded with"
            ),
            BadStamp::OtherClock(Clock::Simulated, node) => format!("start {node} with use_sim_time:=true"),
            BadStamp::Lags(_) => format!(
                "a lookup at a newer time fails with an extrapolation error. Let {sender} send sooner, or look up the \
                 newest transform (time 0), or with a timeout"
            ),
            BadStamp::Zero | BadStamp::Off(_) => {
                "if a node compares these stamps or looks up transforms at them: stamp them with the node's clock \
                 (get_clock()->now()), or set the clock of the sensor (NTP, PTP). A bag: play it with --clock, and set \
                 use_sim_time:=true in every node"
                    .into()
            }
        }
    }
}

/// A finding if a publisher that still sends has a wrong time.
pub fn finding(sender: Endpoint<'_>) -> Option<Finding> {
    let (newest, silence) = (sender.newest()?, sender.silence()?);
    if !still_sends(silence, newest.gap) {
        return None;
    }
    let (node, name) = (sender.node(), &sender.detail.name);
    let behind = newest.sent_by_our_clock().saturating_sub(newest.source_timestamp);
    let finding = if behind.unsigned_abs() > MAX_CLOCK_OFFSET {
        // An old message proves nothing, because this computer's clock may have been set since then.
        if silence > MAX_CLOCK_OFFSET {
            return None;
        }
        let by = difference(behind);
        let finding = if sender.is_remote() {
            let what = format!("the messages of {node} on {name} arrive with a time that is {by} this computer's");
            note(what, "compare the clocks of both computers. If they agree, the messages were delayed on their way")
        } else {
            wrong(
                format!("the clock of {node} is {by} this computer's, and so is the time of its messages on {name}"),
                format!("start {node} again without what changes its clock (see LD_PRELOAD and FAKETIME)"),
            )
        };
        finding.cause(Cause::Clock).verdict(Verdict::YesBut)
    } else {
        // A zero stamp with an empty frame means that the node does not use the header at all.
        let has_no_frame = || frame_id(sender).is_none_or(|it| it.is_empty());
        let is_unused = |bad: &BadStamp| *bad == BadStamp::Zero && has_no_frame() && !feeds_transforms(sender);
        let bad = BadStamp::of(Stamp::of(sender)?, sender).filter(|bad| !is_unused(bad))?;
        let what = format!("the messages of {node} on {name} have a time (header.stamp) that is {}", bad.words());
        note(what, bad.advice(&node)).cause(Cause::Stamp)
    };
    Some(finding.topic(name).nodes([node]))
}

/// Whether these are joint states for a node that publishes transforms. They have no frame, but their stamp is needed.
fn feeds_transforms(sender: Endpoint<'_>) -> bool {
    let publishes_tf = |reader: Endpoint<'_>| {
        sender
            .domain
            .all(Kind::Publisher)
            .any(|it| it.detail.node == reader.detail.node && it.detail.type_name == TF_TYPE)
    };
    sender.detail.type_name.ends_with("/JointState")
        && sender.domain.endpoints(Kind::Subscription, &sender.detail.name).any(publishes_tf)
}

/// Whether the stamps of a publisher are far from the clock of a reader.
pub fn is_unusable_for(sender: Endpoint<'_>, reader: Endpoint<'_>) -> bool {
    let Some(stamp) = Stamp::of(sender) else { return false };
    let has_clock = sender.domain.endpoints(Kind::Publisher, CLOCK).next().is_some();
    is_off(stamp) || (has_clock && uses_other_clock(reader, stamp))
}

fn is_off(stamp: Stamp) -> bool {
    stamp.age.unsigned_abs() > MAX_CLOCK_OFFSET
}

fn uses_other_clock(reader: Endpoint<'_>, stamp: Stamp) -> bool {
    reader.uses_sim_time() != (stamp.clock == Clock::Simulated)
}

/// Whether a silence of `silence` ns may be just the pause between two messages. `gap` is the previous such pause.
fn still_sends(silence: u64, gap: Option<u64>) -> bool {
    silence <= MAX_CLOCK_OFFSET.saturating_add(gap.unwrap_or(0))
}

fn difference(behind: i64) -> String {
    format!("{} {}", span(behind.unsigned_abs()), if behind < 0 { "ahead of" } else { "behind" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_is_judged_at_any_moment_between_rare_messages() {
        const SECOND: u64 = 1_000_000_000;
        assert!((0..=60).all(|silence| still_sends(silence * SECOND, Some(60 * SECOND))));
        assert!(!still_sends(63 * SECOND, Some(60 * SECOND)));
        assert_eq!([SECOND, 3 * SECOND].map(|silence| still_sends(silence, None)), [true, false]);
    }
}
