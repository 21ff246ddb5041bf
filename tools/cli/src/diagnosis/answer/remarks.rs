//! Measured numbers that qualify a "Yes": the messages arrive, but late, or not from the publishers that a user expects.
//! Healthy robots have such numbers too, so only a user who asks for the name gets these notes.

use crate::diagnosis::cause::busy::blame;
use crate::diagnosis::cause::clock::OFF_BY;
use crate::diagnosis::cause::process::how_to_inspect;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::{tf, upstream};
use crate::diagnosis::finding::{note, Finding, Verdict};
use crate::diagnosis::kind::Cause;
use crate::diagnosis::latency::{hops, Hop};
use crate::diagnosis::observe::{frame_id, Endpoint, Stamp, TF_TYPE};
use crate::diagnosis::stages::{is_stuck, LAG, LATE, STALE};
use crate::format::{count, distinct, latency, list, span};
use shoal_registry::{Durability, Kind};

/// The notes for a topic or service whose messages were seen to arrive.
pub fn of(topic: &Topic<'_>) -> Vec<Finding> {
    if topic.is_background() {
        return Vec::new();
    }
    if topic.kind == TopicKind::Service {
        return topic.readers.iter().copied().filter_map(slow_service).collect();
    }
    let hops = hops(topic.host, &topic.senders);
    let senders = || topic.senders.iter().copied();
    let sources = hops.first().map(|hop| Topic::of(topic.host, hop.input).senders).unwrap_or_default();
    let mut on_the_way = senders().chain(hops.iter().map(|hop| hop.output)).chain(sources);
    let mut found = Vec::from_iter(on_the_way.find_map(overrun));
    found.extend(senders().find_map(interrupted));
    found.extend(hops.iter().flat_map(|hop| slow_input(topic, hop)));
    found.extend(slow_node(&hops));
    found.extend(senders().find_map(old_stamps));
    found.extend(failing_lookups(topic));
    found.extend(senders().find_map(blocked));
    found.extend(senders().find_map(|sender| without_input(topic, sender)));
    found.extend(several_streams(topic));
    found
}

fn slow_service(service: Endpoint<'_>) -> Option<Finding> {
    let time = service.callback().filter(|it| it.is_exact && it.median >= STALE)?.median;
    let (node, name) = (service.node(), &service.detail.name);
    let what = format!("{node} answers on {name}, but its callback takes {}", latency(time));
    Some(
        note(what, "if a client gives up sooner, raise its timeout, or use an action")
            .cause(Cause::Late)
            .on(name)
            .of([node]),
    )
}

/// A note if the timers of a publisher's thread are always due. Where that may also be a loop that sleeps, the CPU time
/// has to show it.
fn overrun(sender: Endpoint<'_>) -> Option<Finding> {
    let is_computing = sender.cpu_percent().is_some_and(|percent| percent > 90.0);
    let round = sender.timing()?.round_without_wait(sender.subject()).filter(|it| it.is_exact || is_computing)?;
    let (node, name) = (sender.node(), &sender.detail.name);
    let what = format!(
        "the thread of {node} that publishes {name} is never idle: its timer or loop takes {} each time",
        latency(round.median)
    );
    let advice = "if the timer has a shorter period, it overruns that: make its callback faster, or its period longer";
    Some(note(what, advice).cause(Cause::Late).on(name).of([node]))
}

/// A note if other work of a publisher's thread makes its stream pause.
fn interrupted(sender: Endpoint<'_>) -> Option<Finding> {
    let (usual, work) = sender.timing()?.interruption(sender.subject())?;
    if work.longest < LATE.max(2 * usual) || sender.has_bursts() {
        return None;
    }
    let (node, name, blame) = (sender.node(), &sender.detail.name, blame(sender, work));
    let what = format!("{node} publishes {name} every {}, but pauses for {}", latency(usual), latency(work.longest));
    Some(
        note(what + &blame.what, format!("if that is too long: {}", blame.advice))
            .cause(Cause::Late)
            .on(name)
            .of([node]),
    )
}

/// The findings for a node on the way that skips its input, or lets it wait.
fn slow_input(topic: &Topic<'_>, hop: &Hop<'_>) -> Vec<Finding> {
    let input = Topic::of(topic.host, hop.input);
    let findings = input.reader_findings(&input.pairing(hop.input), false).into_iter();
    findings
        .filter(|it| matches!(it.cause, Cause::SlowReader | Cause::Late))
        .map(|it| it.means(Verdict::YesBut))
        .collect()
}

fn slow_node(hops: &[Hop<'_>]) -> Option<Finding> {
    let measured = || hops.iter().filter(|hop| hop.is_in_callback);
    let total = Some(measured().map(Hop::total).sum()).filter(|total| *total >= LAG)?;
    let slowest = measured().max_by_key(|hop| hop.total())?;
    let (node, name) = (slowest.input.node(), &slowest.output.detail.name);
    let (first, part) = (&hops[0].input.detail.name, latency(slowest.total()));
    let what = format!("from {first} on, the data need {}, of which {part} pass at {node}", latency(total));
    Some(
        note(what, format!("if that is too long, make the callback of {node} faster"))
            .cause(Cause::Late)
            .on(name)
            .of([node]),
    )
}

fn old_stamps(sender: Endpoint<'_>) -> Option<Finding> {
    let age = Stamp::of(sender).filter(|_| sender.sent().per_second > 0.0)?.known_age()?;
    let age = u64::try_from(age).ok().filter(|age| (LAG..=OFF_BY).contains(age))?;
    let (node, name) = (sender.node(), &sender.detail.name);
    let what = format!("the data of {name} are {} old when {node} publishes them (header.stamp)", latency(age));
    let advice = format!("if that is too old: check the buffers and the clock of the device or the inputs of {node}");
    Some(note(what, advice).cause(Cause::Stamp).on(name).of([node]))
}

/// What is wrong with the frames, if the messages name a frame, and a process that gets them listens to tf.
fn failing_lookups(topic: &Topic<'_>) -> Vec<Finding> {
    let has_frame = topic.senders.iter().any(|sender| frame_id(*sender).is_some());
    let is_listener = |end: &Endpoint<'_>| {
        end.detail.type_name == TF_TYPE && topic.readers.iter().any(|reader| reader.detail.ctx_id == end.detail.ctx_id)
    };
    let listeners = topic.home.all(Kind::Subscription).filter(|end| has_frame && is_listener(end));
    listeners.flat_map(|listener| tf::troubles(&Topic::of(topic.host, listener), false)).collect()
}

/// A note on a publisher that has stopped after a few messages, in a process that does not spin.
fn blocked(sender: Endpoint<'_>) -> Option<Finding> {
    let silence =
        sender.silence().filter(|it| is_stuck(*it, sender.rhythm().map_or(0, |rhythm| rhythm.longest_gap)))?;
    let timing = sender.timing().filter(|_| sender.has_client_library())?;
    let is_held = timing.holding_up(sender.subject()).is_some_and(|work| is_stuck(work.longest, 0));
    if sender.detail.qos.durability == Durability::TransientLocal || timing.has_executor() && !is_held {
        return None;
    }
    let (node, name, sent) = (sender.node(), &sender.detail.name, count(sender.sent().total as usize, "message"));
    let what = format!("{node} has published {sent} on {name}, then nothing for {}, and does not spin", span(silence));
    let advice = format!(
        "if it should go on, it is blocked. Timers, and in rclpy also Rate.sleep, need an executor that spins.{}",
        how_to_inspect(sender)
    );
    Some(note(what, advice).cause(Cause::Quiet).on(name).of([node]))
}

/// A note on one of several publishers that has never sent, and lacks an input.
fn without_input(topic: &Topic<'_>, sender: Endpoint<'_>) -> Option<Finding> {
    let node = Some(sender.node()).filter(|_| sender.sent().total == 0)?;
    let inputs = upstream::of_inputs(topic.host, topic.home, &node, false);
    let input = inputs.iter().find(|it| it.verdict == Verdict::No && it.name.as_deref() != Some(topic.name))?;
    let what = format!("{node} has published nothing on {} yet, and {}", topic.name, input.what);
    Some(note(what, format!("if it should publish: {}", input.advice)).cause(Cause::Silent).on(topic.name).of([node]))
}

/// tf and diagnostics are made for many publishers.
fn several_streams(topic: &Topic<'_>) -> Option<Finding> {
    let is_stream = |end: &&Endpoint<'_>| {
        let is_shared = end.detail.type_name == TF_TYPE || end.detail.type_name.starts_with("diagnostic_msgs/");
        end.sent().per_second > 1.0 && end.has_client_library() && !is_shared
    };
    let nodes =
        Some(distinct(topic.senders.iter().filter(is_stream).map(|end| end.node()))).filter(|it| it.len() > 1)?;
    let what = format!("{} publish on {} at the same time, so their messages alternate", list(&nodes), topic.name);
    Some(note(what, "check whether that is intended").cause(Cause::Rivals).on(topic.name).of(nodes))
}
