//! Turns the state of a reader (a subscription or service) into a finding: why it is stuck, slow or losing messages,
//! and what to do. A `Pairing` is the reader with the senders that it matches. `Stages` has its counts and waiting
//! times, which decide the state. `dominant_work` is the callback or other code that explains most of the waiting.

use super::Cause;
use super::busy::{blame, starvation};
use super::mismatch::override_for;
use super::node_state::{REMOTE_ADVICE, halted, how_to_inspect};
use super::replay::blocked_by_lock_step;
use crate::diagnosis::finding::{Finding, Level, Verdict, note, remark, wrong};
use crate::diagnosis::observe::{Endpoint, TF_TYPE};
use crate::diagnosis::stages::{Halt, LATE, Pairing, ReaderState, Stages};
use crate::format::{count, latency, plural_noun, rate, span};
use shoal_registry::{Durability, History, Kind, LossCause};
use shoal_rmw::tools::QosOverride;

/// The finding for a reader without any sender, if its process is stopped.
pub fn stopped(reader: Endpoint<'_>) -> Option<Finding> {
    if !reader.is_stopped() {
        return None;
    }
    let (node, name) = (reader.node(), &reader.detail.name);
    let finding = halted(reader, Halt::Stopped, &format!("{node} takes nothing from {name}"))?;
    Some(finding.verdict(Verdict::No).topic(name).nodes([node]))
}

/// The finding for a reader, with the verdict of its state. `None`: it takes all messages, or matches no sender.
pub fn finding(pairing: &Pairing<'_>, stages: &Stages) -> Option<Finding> {
    let (node, name) = (pairing.reader.node(), &pairing.reader.detail.name);
    let state = stages.state();
    let finding = match state {
        ReaderState::Unmatched | ReaderState::TakesAll => return None,
        ReaderState::Halted(halt) => halted(pairing.reader, halt, &format!("{node} takes nothing from {name}"))?,
        ReaderState::Stuck => stuck(pairing, stages),
        ReaderState::Resting => stuck(pairing, stages).level(Level::Note),
        ReaderState::Losing if stages.lacks_memory => short_of_memory(pairing),
        ReaderState::Losing => losses(pairing.reader)?.level(Level::Wrong),
        ReaderState::Slow | ReaderState::TakesNewest if pairing.reader.is_remote() => {
            note(format!("messages of {name} wait for the remote node {node}"), REMOTE_ADVICE).cause(Cause::Late)
        }
        ReaderState::Slow => slow(pairing, stages),
        ReaderState::TakesNewest => {
            let what = format!("{}, because its depth of 1 keeps only the newest", taken_summary(pairing, stages));
            let mut finding = with_blame(remark(what).cause(Cause::SlowReader), pairing, stages);
            finding.advice.clear();
            finding
        }
        ReaderState::SkippedEarlier => remark(taken_summary(pairing, stages)).cause(Cause::SlowReader),
        ReaderState::Late => {
            let what = format!("messages of {name} wait {} for {node}", latency(stages.age.max(stages.waited)?));
            with_blame(note(what, "if that is too long").cause(Cause::Late), pairing, stages)
        }
        ReaderState::Expired => expired(pairing)?,
        ReaderState::SentTooEarly => sent_too_early(pairing)?,
        ReaderState::RejectsAll => {
            let rejected = count(stages.total.rejected as usize, "message");
            let advice = format!("unless it waits for a rare message, correct the filter_expression of {node}");
            note(format!("the content filter of {node} has rejected all {rejected} of {name}"), advice)
                .cause(Cause::Filter)
        }
        ReaderState::Unconfirmed => {
            let what = format!("{node} is remote, and does not confirm best-effort messages of {name}");
            note(what, REMOTE_ADVICE).cause(Cause::Unconfirmed)
        }
        ReaderState::NothingYet if stages.published.iter().all(|sender| sender.total == 0) => return None,
        ReaderState::NothingYet => {
            remark(format!("{node} has taken nothing from {name} yet")).cause(Cause::Unconfirmed)
        }
    };
    let nodes = if finding.nodes.is_empty() { vec![node] } else { finding.nodes.clone() };
    Some(finding.verdict(state.verdict()).topic(name).nodes(nodes))
}

/// Adds the work that blocks the reader's thread, and advice on it. Any advice that the finding already has must be a
/// condition such as "if that is too long", and becomes the prefix.
fn with_blame(mut finding: Finding, pairing: &Pairing<'_>, stages: &Stages) -> Finding {
    let reader = pairing.reader;
    let mut advice = "check the load of the computer, and how often the node spins".to_owned();
    finding.nodes = vec![pairing.reader.node()];
    if let Some(blame) = stages.dominant_work.map(|it| blame(reader, it)).or_else(|| starvation(reader)) {
        finding.what += &blame.what;
        if let Some(other) = blame.node.filter(|node| *node != pairing.reader.node()) {
            finding.brief = finding.brief.map(|brief| format!("{brief}; {other} holds up its thread"));
            finding.nodes.push(other);
        }
        advice = blame.advice;
    } else if reader.may_be_intra_process() && reader.callback().is_none() {
        advice = format!("time its callback, which intra-process communication would hide from `shoal`; {advice}");
    }
    finding.advice = if finding.advice.is_empty() { advice } else { format!("{}: {advice}", finding.advice) };
    finding
}

/// For example, `/detector takes 6 of 15 images/s from /image`. Gives the totals instead if nothing is skipped now.
fn taken_summary(pairing: &Pairing<'_>, stages: &Stages) -> String {
    let (node, detail) = (pairing.reader.node(), pairing.reader.detail);
    let (name, noun) = (&detail.name, plural_noun(&detail.type_name));
    let (taken, sent) = (pairing.taken_per_second(), pairing.sent_per_second());
    let skips_now = stages.recent.skipped > 0 || (stages.waited.is_some() && stages.recent.taken == 0);
    if stages.total.skipped > 0 && (!skips_now || taken >= sent) {
        return format!("{node} has missed {} of {} {noun} of {name}", stages.total.skipped, stages.total.all());
    }
    format!("{node} takes {} of {} {noun}/s from {name}", rate(taken), rate(sent))
}

fn slow(pairing: &Pairing<'_>, stages: &Stages) -> Finding {
    let (node, qos) = (pairing.reader.node(), &pairing.reader.detail.qos);
    let taken_summary = taken_summary(pairing, stages);
    if stages.has_bursts && stages.waited.is_none() {
        let advice = format!("set a depth that holds a whole burst in the subscription of {node} (now {})", qos.depth);
        return wrong(format!("{taken_summary}, which come in bursts"), advice).cause(Cause::SlowReader);
    }
    let age = stages.age.filter(|age| *age >= LATE).map(latency);
    let mut what = format!("{node} cannot keep up: {}", taken_summary.replacen(&node, "it", 1));
    what.extend(age.iter().map(|age| format!(". They are {age} old when it takes them")));
    let brief = age.map_or(taken_summary.clone(), |age| format!("{taken_summary}, {age} old"));
    let mut finding = with_blame(wrong(what, "").cause(Cause::SlowReader).brief(brief), pairing, stages);
    // Suggest depth 1 only if the newest message supersedes the others: not for several publishers, tf or requests.
    if pairing.senders.len() == 1
        && pairing.reader.detail.type_name != TF_TYPE
        && pairing.reader.detail.kind != Kind::Service
    {
        let history = if qos.history == History::KeepAll { "history=KEEP_LAST and " } else { "" };
        finding.advice +=
            &format!(". If {node} only wants the newest message, set {history}depth=1 in its subscription");
    }
    finding
}

fn stuck(pairing: &Pairing<'_>, stages: &Stages) -> Finding {
    let (reader, waited) = (pairing.reader, span(stages.waited.unwrap_or(0)));
    let (node, name) = (reader.node(), &reader.detail.name);
    if reader.is_remote() {
        let what =
            format!("messages of {name} wait for the remote node {node}, which has got none during the measurement");
        return wrong(what, REMOTE_ADVICE).cause(Cause::Stuck);
    }
    let what = format!("{node} has taken nothing from {name} for {waited}, although messages wait");
    if let Some(finding) = blocked_by_lock_step(reader, &what) {
        return finding;
    }
    // Without an exact time, the thread may have been idle instead of blocked, so the finding is only a note.
    let finding = if stages.is_starved || stages.dominant_work.is_some_and(|work| work.has_exact_time) {
        with_blame(wrong(what, ""), pairing, stages)
    } else if stages.dominant_work.is_some() {
        with_blame(note(what, "unless it reads them only on demand"), pairing, stages)
    } else if reader.timing().is_some_and(|timing| timing.has_executor()) {
        let advice = "unless it reads them only on demand: add the node and its callback group to an executor that \
                      spins, keep the group in a member variable, and let no other callback of the group block. In rclpy, \
                      spin_once and spin_until_future_complete take a node out of its executor";
        note(format!("{what}. Its process spins, but does not run this callback"), advice)
    } else {
        wrong(what, format!("spin the node, and let no callback block it.{}", how_to_inspect(reader)))
    };
    finding.cause(Cause::Stuck)
}

fn short_of_memory(pairing: &Pairing<'_>) -> Finding {
    let (node, name) = (pairing.reader.node(), &pairing.reader.detail.name);
    let dropped: f64 = pairing.senders.iter().map(|sender| sender.sent().dropped_per_second).sum();
    let what = format!(
        "{node} loses messages of {name}: shared memory is short, so {} per second are dropped before it takes them",
        rate(dropped)
    );
    let advice = format!(
        "allow more shared memory (`shoal doctor -v` shows its limit), or let {node} take messages sooner. If it only \
         wants the newest message, set depth=1 in its subscription"
    );
    wrong(what, advice).cause(Cause::Memory)
}

fn expired(pairing: &Pairing<'_>) -> Option<Finding> {
    let (reader, sender) = (pairing.reader, pairing.with_expired_message()?);
    let (owner, kind) = if sender.detail.qos.lifespan < reader.detail.qos.lifespan {
        (sender, "publisher")
    } else {
        (reader, "subscription")
    };
    let (node, name, lifespan) =
        (reader.node(), &reader.detail.name, latency(owner.detail.qos.lifespan.unsigned_abs()));
    let what =
        format!("messages of {name} expire before {node} takes them: {} sets a lifespan of {lifespan}", owner.node());
    let advice =
        format!("make the lifespan longer in the {kind} of {}, or let {node} take messages sooner", owner.node());
    Some(wrong(what, advice).cause(Cause::Lifespan))
}

/// The finding for a volatile subscription that was created after the last message was sent.
fn sent_too_early(pairing: &Pairing<'_>) -> Option<Finding> {
    let sender = pairing.newest_sender()?;
    let (from, to, name) = (sender.node(), pairing.reader.node(), &sender.detail.name);
    let what = format!(
        "{to} came after the last message on {name}, which {from} sent {} ago, and does not ask for earlier ones",
        span(sender.newest()?.age())
    );
    if sender.detail.qos.durability == Durability::Volatile {
        return Some(remark(what).cause(Cause::TooEarly));
    }
    let advice = format!("if it needs that message, set durability=TRANSIENT_LOCAL in the subscription of {to}");
    let latched = QosOverride { durability: Some(Durability::TransientLocal), ..QosOverride::default() };
    let config = override_for(pairing.reader, latched);
    Some(note(what, advice).cause(Cause::TooEarly).fixed_by(config))
}

const TAKE_SOONER: &str = "take them sooner";
const ENLARGE_SHM: &str = "allow more shared memory (`shoal doctor -v` shows its limit), or take them sooner";

fn location_and_remedy(cause: LossCause) -> (&'static str, &'static str) {
    match cause {
        LossCause::Overflow | LossCause::Depth | LossCause::LeftOut => ("in its full queue", TAKE_SOONER),
        LossCause::Bounds => ("at the bounds of SHOAL_CONFIG", "take them sooner, or raise those bounds"),
        LossCause::Shortage | LossCause::Dropped => ("in shared memory, which was short", ENLARGE_SHM),
        LossCause::Damaged => ("in a file of their sender that is damaged or removed", "restart the sender"),
        LossCause::Journal => ("in their journal", "take them sooner, or raise the journal's size and age"),
        LossCause::Keys => ("at a publisher with too many keys", "use fewer keys"),
        LossCause::Undecodable => ("when it deserialized them", "build both sides with one definition of the type"),
        LossCause::Device => {
            ("when it imported their GPU buffers", "take them sooner, and check that their publisher runs")
        }
        LossCause::OnTheWay | LossCause::Interruption => {
            ("on their way through a bridge", "see `shoal bridge --status`, also on the sender's computer")
        }
        LossCause::Ended => ("with senders that had ended", ENLARGE_SHM),
        LossCause::Unfiltered => ("before its filter saw them", "give its process more CPU time"),
    }
}

/// A finding if an endpoint has ever lost messages that its QoS would have kept.
pub fn losses(end: Endpoint<'_>) -> Option<Finding> {
    let stats = end.received().stats;
    let thing = match end.detail.kind {
        Kind::Service => "request",
        Kind::Client => "response",
        _ => "message",
    };
    if stats.lost == 0 {
        return None;
    }
    let lost = count(stats.lost as usize, thing);
    let is_upper_bound = |cause: LossCause| cause.may_overcount() || (cause == LossCause::Bounds && stats.rejected > 0);
    let bound = if stats.loss_causes.iter().any(is_upper_bound) { "at most " } else { "" };
    let (node, name) = (end.node(), &end.detail.name);
    let mut what = format!("{node} has lost {bound}{lost} of {name} that its QoS would have kept");
    let (mut places, mut remedies) = (Vec::new(), Vec::new());
    for cause in stats.loss_causes.iter() {
        let ((place, remedy), lost) = (location_and_remedy(cause), stats.loss_causes.of(cause));
        places.push(if lost == stats.lost { place.to_owned() } else { format!("{lost} {place}") });
        remedies.push(remedy);
    }
    what += &format!(", {}", places.join(" and "));
    if let Some(reason) = end.device_loss() {
        what += &format!(": {reason}");
    }
    remedies.dedup();
    Some(note(what, remedies.join("; ")).cause(Cause::Lost).topic(name).nodes([node]))
}
