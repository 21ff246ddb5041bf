//! Measured numbers that qualify a "Yes" of `shoal why`: the messages arrive, but late, or from several publishers.
//! Healthy robots have such numbers too, so only a user who names the topic, service or node gets these findings.
//!
//! A `Hop` is a node on the data's way to the topic, with the subscription (`input`) and the publisher (`output`) that
//! the data passes. `starvation` explains a delay by a thread that mostly waits for a CPU.

use crate::diagnosis::cause::busy::{blame, starvation};
use crate::diagnosis::cause::clock::MAX_CLOCK_OFFSET;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::finding::{Cause, Finding, Verdict, note, remark};
use crate::diagnosis::latency::{Hop, paths};
use crate::diagnosis::observe::{Endpoint, Stamp, TF_LISTENER, TF_TYPE};
use crate::diagnosis::stages::{LAG, LATE, STALE};
use crate::format::{distinct, latency, list, span};
use shoal_registry::Kind;

/// A stall of a thread is reported for this many ns after it began.
const RECENT_NS: u64 = 60_000_000_000;

/// The findings for a topic or service whose messages were seen to arrive.
pub fn of(topic: &Topic<'_>) -> Vec<Finding> {
    if topic.is_background() {
        return Vec::new();
    }
    if topic.kind == TopicKind::Service {
        return topic.readers.iter().copied().filter_map(slow_service).collect();
    }
    let hops = paths(topic.host, &topic.senders).concat();
    let senders = || topic.senders.iter().copied();
    let sources = hops.iter().flat_map(|hop| Topic::of(topic.host, hop.input).senders);
    let mut found = Vec::from_iter(senders().chain(sources).find_map(overrun));
    found.extend(senders().find_map(|sender| interrupted(sender).or_else(|| paused(sender))));
    found.extend(hops.iter().flat_map(|hop| slow_input(topic, hop)));
    found.extend(slow_node(&hops));
    found.extend(senders().find_map(old_stamps));
    found.extend(topic.readers.iter().find_map(|reader| shortened_history(topic, *reader)));
    found.extend(several_streams(topic));
    found
}

fn about(end: Endpoint<'_>, cause: Cause, finding: Finding) -> Option<Finding> {
    Some(finding.cause(cause).topic(&end.detail.name).nodes([end.node()]))
}

fn slow_service(service: Endpoint<'_>) -> Option<Finding> {
    let time = service.callback().filter(|it| it.has_exact_time && it.median >= STALE)?.median;
    let what =
        format!("{} answers on {}, but its callback takes {}", service.node(), service.detail.name, latency(time));
    about(service, Cause::Late, remark(what))
}

/// Whether the publisher's measured rate is within 50 % of one message per `period` ns.
fn fits_rate(sender: Endpoint<'_>, period: u64) -> bool {
    let ratio = sender.sent().per_second * period as f64 / 1e9;
    (0.5..1.5).contains(&ratio)
}

/// A note if a publisher's thread never waits between two publications, because its timers are always due. If the
/// timing is not exact, a loop that sleeps looks the same, so high CPU usage has to confirm it.
fn overrun(sender: Endpoint<'_>) -> Option<Finding> {
    let is_computing = sender.cpu_percent().is_some_and(|percent| percent > 90.0);
    let round =
        sender.timing()?.round_without_wait(sender.timeline_id()).filter(|it| it.has_exact_time || is_computing)?;
    if !fits_rate(sender, round.median) {
        return None;
    }
    let mut what = format!(
        "the thread of {} that publishes {} is never idle: a round of its timers or its loop takes {}",
        sender.node(),
        sender.detail.name,
        latency(round.median)
    );
    let mut others = sender.domain.nodes_of(sender.detail.ctx_id);
    others.retain(|node| *node != sender.node() && !node.contains(TF_LISTENER));
    if !others.is_empty() {
        what += &format!(". The timers of {} may run in that thread too", list(&others));
    }
    let advice = "if that is too long, make the slowest timer of that thread faster, or give it an executor of its own";
    let finding = match starvation(sender) {
        Some(blame) => note(what + &blame.what, blame.advice),
        None => note(what, advice),
    };
    about(sender, Cause::Late, finding)
}

/// A finding if other work on a publisher's thread interrupts its periodic messages, now or recently.
fn interrupted(sender: Endpoint<'_>) -> Option<Finding> {
    let timing = sender.timing()?;
    if sender.has_bursts() {
        return None;
    }
    let usual = timing.usual_gap(sender.timeline_id())?;
    let is_long = |length: u64| length >= LATE.max(2 * usual);
    let mut stream = format!("{} publishes {}", sender.node(), sender.detail.name);
    if fits_rate(sender, usual) {
        stream += &format!(" every {}", latency(usual));
    }
    if let Some(work) = timing.holding_up(sender.timeline_id()).filter(|work| is_long(work.longest)) {
        return about(sender, Cause::Late, remark(format!("{stream}, but pauses now{}", blame(sender, work).what)));
    }
    let stall = timing.stall(sender.timeline_id()).filter(|stall| is_long(stall.length))?;
    let ago = Some(sender.domain.now().saturating_sub(stall.begin)).filter(|ago| *ago < RECENT_NS)?;
    // Ignore a stall during start-up: the message count must show that the publisher was running before the stall.
    if sender.sent().total.saturating_mul(usual) < ago.saturating_sub(stall.length) + 3 * usual {
        return None;
    }
    if stall.begin + stall.length < sender.domain.began() && paused(sender).is_some() {
        // The pause during the measurement matters more.
        return None;
    }
    let mut what = format!("{stream}, but {} ago its thread was held up for {}", span(ago), latency(stall.length));
    if let Some(input) =
        stall.after_take.and_then(|subject| sender.domain.with_timeline_id(sender.detail.ctx_id, subject))
    {
        what += &format!(", after {} had taken a message of {}", input.started_node(), input.detail.name);
    }
    what.extend(starvation(sender).map(|blame| blame.what));
    about(sender, Cause::Late, remark(what))
}

/// A remark if a periodic publisher has paused during a measurement that is long enough to know its period.
fn paused(sender: Endpoint<'_>) -> Option<Finding> {
    let timing = sender.timing().filter(|_| sender.domain.seconds() >= 2.0)?;
    let usual = timing.usual_gap(sender.timeline_id()).filter(|usual| fits_rate(sender, *usual))?;
    let times = timing.send_times(sender.timeline_id());
    let recent = times.array_windows().take_while(|[later, _]| *later > sender.domain.began());
    let gap = recent.map(|[later, earlier]| later - earlier).max().filter(|gap| *gap >= LATE + 2 * usual)?;
    let (node, name) = (sender.node(), &sender.detail.name);
    let what = format!("{node} publishes {name} every {}, but has paused for {}", latency(usual), latency(gap));
    about(sender, Cause::Late, remark(what))
}

/// The findings for an upstream node that skips input messages, or takes them late.
fn slow_input(topic: &Topic<'_>, hop: &Hop<'_>) -> Vec<Finding> {
    let input = Topic::of(topic.host, hop.input);
    let findings = input.reader_findings(&input.pairing(hop.input), false).into_iter();
    findings
        .filter(|it| matches!(it.cause, Cause::SlowReader | Cause::Late))
        .map(|it| it.verdict(Verdict::YesBut))
        .collect()
}

fn slow_node(hops: &[Hop<'_>]) -> Option<Finding> {
    let hop = hops.iter().filter(|hop| hop.is_in_callback && hop.total() >= LAG).max_by_key(|hop| hop.total())?;
    let (input, output) = (&hop.input.detail.name, &hop.output.detail.name);
    let mut what = format!("from {input} to {output}, the data spend {} at {}", latency(hop.total()), hop.input.node());
    what.extend(starvation(hop.input).map(|blame| blame.what));
    about(hop.output, Cause::Late, remark(what))
}

fn old_stamps(sender: Endpoint<'_>) -> Option<Finding> {
    let age = Stamp::of(sender)?.known_age()?;
    if sender.sent().per_second <= 0.0 {
        return None;
    }
    let age = u64::try_from(age).ok().filter(|age| (LAG..=MAX_CLOCK_OFFSET).contains(age))?;
    let (node, name) = (sender.node(), &sender.detail.name);
    let what = format!("the data of {name} are {} old when {node} publishes them (header.stamp)", latency(age));
    about(sender, Cause::Stamp, remark(what))
}

/// A finding if a late joiner has received only latched messages, and the history depth was too small to keep all.
fn shortened_history(topic: &Topic<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    let [sender] = topic.senders[..] else { return None };
    let received = reader.received();
    let (taken, sent) = (u64::from(received.since_start.taken), sender.sent().total);
    // Blame the depth only if exactly that many arrived. With fewer, the cause is a lifespan or a content filter.
    let is_cut_by_depth = taken < sent && taken == u64::from(sender.detail.qos.depth.min(reader.detail.qos.depth));
    if !is_cut_by_depth || received.has_backlog || received.stats.newest_taken >= received.stats.since {
        return None;
    }
    let what = format!(
        "{} came after the {sent} messages of {} on {}, and has got only {taken}: the publisher has a depth of {}, and \
         the subscription of {}",
        reader.node(),
        sender.node(),
        topic.name,
        sender.detail.qos.depth,
        reader.detail.qos.depth
    );
    about(sender, Cause::TooEarly, remark(what))
}

/// A remark if several nodes publish regularly on one topic. That is normal for tf, for diagnostics, and for a topic
/// that its publishers also subscribe to, such as `/bond`.
fn several_streams(topic: &Topic<'_>) -> Option<Finding> {
    let is_stream = |end: &&Endpoint<'_>| {
        let is_shared = end.detail.type_name == TF_TYPE || end.detail.type_name.starts_with("diagnostic_msgs/");
        let listens = topic.domain.endpoints(Kind::Subscription, topic.name).any(|reader| reader.node() == end.node());
        end.sent().per_second > 1.0 && !is_shared && !listens
    };
    let nodes = distinct(topic.senders.iter().filter(is_stream).map(|end| end.node()));
    if nodes.len() < 2 {
        return None;
    }
    let what = format!("{} publish on {} at the same time, so their messages alternate", list(&nodes), topic.name);
    Some(remark(what).cause(Cause::Rivals).topic(topic.name).nodes(nodes))
}
