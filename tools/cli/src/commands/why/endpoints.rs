//! Describes the endpoints on both sides of a topic or service, in sentences and as JSON. A sender is a publisher or
//! client, and a reader is a subscription or service.

use super::copying::Copying;
use super::devices::DeviceBuffers;
use super::stages::{self, MAX_ENDPOINTS};
use crate::diagnosis::answer::Question;
use crate::diagnosis::cause::mismatch::obstacle;
use crate::diagnosis::cause::node_state::described;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::observe::Endpoint;
use crate::format::{bytes, count, distinct, history, latency, list, number, owner_name, rate, span};
use crate::json;
use serde_json::{Value, json};
use shoal_registry::{Durability, Kind, LossCause, Qos, Reliability};

/// A paragraph for each endpoint, and one about the domain. All sentences but the first of a paragraph are indented.
pub fn paragraphs(question: &Question<'_>) -> Vec<Vec<String>> {
    let Some(topic) = question.topic() else { return Vec::new() };
    let senders = topic.senders.iter().take(MAX_ENDPOINTS).map(|end| sender(&topic, *end));
    let readers = topic.readers.iter().take(MAX_ENDPOINTS).map(|end| reader(&topic, *end));
    let mut all: Vec<Vec<String>> = senders.chain(readers).collect();
    let more =
        [&topic.senders, &topic.readers].map(|ends| ends.len().saturating_sub(MAX_ENDPOINTS)).iter().sum::<usize>();
    if more > 0 {
        all.push(vec![format!("{more} more endpoints: shoal why {} NODE", question.name)]);
    }
    all.push(vec![domain_sentence(question, &topic)]);
    all
}

fn sender(topic: &Topic<'_>, end: Endpoint<'_>) -> Vec<String> {
    let (node, sent, ty) = (end.node(), end.sent(), &end.detail.type_name);
    let newest = end.newest().map(|newest| {
        let how_often = match end.send_pattern().filter(|_| end.is_irregular()) {
            Some(pattern) => format!("{} Hz on average", rate(pattern.mean_rate())),
            None => format!("{} Hz now", rate(sent.per_second)),
        };
        format!(
            ", {how_often}, the last one {} ago with {}",
            span(end.silence().unwrap_or(0)),
            bytes(newest.size.into())
        )
    });
    let newest = newest.unwrap_or_default();
    let first = match topic.kind {
        TopicKind::Topic => format!(
            "{node} publishes {ty} on {}: {} so far{newest}.",
            topic.name,
            count(sent.total as usize, "message")
        ),
        TopicKind::Service => {
            format!("{node} calls {} ({ty}): {} so far.", topic.name, count(sent.total as usize, "time"))
        }
    };
    let mut sentences = vec![first, qos_sentence("It offers", end), process_sentence(end)];
    sentences.extend(
        end.jitter().map(|jitter| format!("The time between its messages has a jitter of {}.", latency(jitter))),
    );
    if sent.dropped > 0 {
        sentences.push(format!("It dropped {} of its messages early, because shared memory was short.", sent.dropped));
    }
    sentences.extend(copying(topic, end));
    sentences
}

fn reader<'a>(topic: &Topic<'a>, end: Endpoint<'a>) -> Vec<String> {
    let (node, received, ty) = (end.node(), end.received(), &end.detail.type_name);
    let first = match topic.kind {
        TopicKind::Service => format!("{node} offers {} ({ty}).", topic.name),
        TopicKind::Topic => format!("{node} subscribes to {} ({ty}).", topic.name),
    };
    let mut sentences = vec![first, qos_sentence("It asks for", end), process_sentence(end)];
    let (unmatched, matched): (Vec<Endpoint<'_>>, Vec<Endpoint<'_>>) =
        topic.senders_for(end).partition(|sender| obstacle(*sender, end).is_some());
    if !matched.is_empty() {
        sentences.push(format!("It hears {}.", list(&distinct(matched.iter().map(|sender| sender.node())))));
    }
    if end.detail.kind == Kind::Service && received.stats.dropped > 0 {
        let dropped = received.stats.dropped;
        sentences.push(format!("It dropped {dropped} of its responses unread, because shared memory was short."));
    }
    let reasons = unmatched.iter().filter_map(|sender| obstacle(*sender, end));
    sentences.extend(reasons.take(MAX_ENDPOINTS).map(|finding| format!("{}.", finding.what)));
    sentences.extend(copying(topic, end));
    sentences
}

fn copying(topic: &Topic<'_>, end: Endpoint<'_>) -> Vec<String> {
    if let Some(buffers) = DeviceBuffers::of(topic, end) {
        return buffers.sentences();
    }
    let sentence = Copying::of(topic, end).and_then(|copying| copying.sentence(end.detail.kind));
    sentence.into_iter().map(str::to_owned).collect()
}

/// A sentence with a QoS profile, in the words that the ROS 2 client libraries use.
fn qos_sentence(start: &str, end: Endpoint<'_>) -> String {
    let q = &end.detail.qos;
    let reliability = match q.reliability {
        Reliability::Reliable => "RELIABLE",
        Reliability::BestEffort => "BEST_EFFORT",
    };
    let durability = match q.durability {
        Durability::Volatile => "VOLATILE (no earlier messages)",
        Durability::TransientLocal => "TRANSIENT_LOCAL (earlier messages, too)",
    };
    let mut text = format!("{start} {reliability}, {durability}");
    if end.domain.snapshot.knows_history(end.detail) {
        text += &format!(", {}", history(q).to_uppercase());
    }
    for (name, ns) in [("deadline", q.deadline), ("lifespan", q.lifespan), ("lease", q.lease)] {
        if ns != Qos::INFINITE {
            text += &format!(", {name} {}", span(ns.unsigned_abs()));
        }
    }
    text + "."
}

/// Names the process of a node or endpoint, with its state or CPU time.
pub fn process_sentence(end: Endpoint<'_>) -> String {
    let cpu = end.cpu_percent().map(|cpu| format!(", and uses {} % of a core", number(cpu))).unwrap_or_default();
    match (end.process(), end.pid()) {
        _ if end.is_remote() => "It is remote, so its counts and rates are those of the bridge.".to_owned(),
        (Some(process), _) if process.is_stopped => format!("Its process {} is stopped.", described(process)),
        (Some(process), _) => format!("Its process is {}{cpu}.", described(process)),
        (None, Some(pid)) => format!("Its process is {pid}."),
        (None, None) => "Its process has just ended.".to_owned(),
    }
}

/// A sentence that names the domain, other domains with nodes, and users whose nodes are not visible.
fn domain_sentence(question: &Question<'_>, topic: &Topic<'_>) -> String {
    let domain = topic.domain;
    let mut text = format!("All of this is in domain {} of {}", domain.name, owner_name(domain.owner));
    let others = distinct(question.host.domains.iter().filter(|d| !std::ptr::eq(*d, domain)).map(|d| d.name.clone()));
    if !others.is_empty() {
        text += &format!("; there are also nodes in domain {}", list(&others));
    }
    let hidden = distinct(question.host.hidden.iter().map(|neighbour| owner_name(neighbour.owner)));
    if !hidden.is_empty() {
        text += &format!("; the nodes of {} cannot be seen from here", list(&hidden));
    }
    text + "."
}

/// Each endpoint with its traffic. Keys that `ls --json` also has mean the same here.
pub fn json<'a>(endpoints: impl Iterator<Item = (&'a Topic<'a>, Endpoint<'a>)>) -> Value {
    let mut names = None;
    let ends = endpoints.map(|(topic, end)| {
        let names = names.get_or_insert_with(|| topic.domain.snapshot.node_names());
        let mut object = json::endpoint(end.detail, &topic.domain.snapshot, names);
        object["pid"] = json!(end.pid());
        let process = end.process();
        object["stopped"] = json!(process.map(|process| process.is_stopped));
        object["cpu_percent"] = json!(end.cpu_percent());
        object["copying"] = json!(Copying::of(topic, end).map(Copying::word));
        object["device_buffers"] = json!(DeviceBuffers::of(topic, end).map(|buffers| buffers.json()));
        if end.detail.kind != Kind::Publisher {
            object["lost"] = json!(end.lost());
            object["lost_because"] = end.received().stats.loss_causes.iter().map(LossCause::word).collect();
            object["stages"] = stages::json(topic, end);
        }
        match end.detail.kind {
            Kind::Publisher | Kind::Client => add_sent(&mut object, end),
            _ => add_received(&mut object, topic, end),
        }
        object
    });
    Value::Array(ends.collect())
}

fn add_sent(object: &mut Value, end: Endpoint<'_>) {
    let (sent, newest) = (end.sent(), end.newest());
    object["sent"] = json!(sent.total);
    object["per_second"] = json!(sent.per_second);
    object["jitter_ns"] = json!(end.jitter());
    object["dropped"] = json!(sent.dropped);
    object["bytes"] = json!(newest.map(|newest| newest.size));
    object["newest_age_ns"] = json!(newest.map(|newest| newest.age()));
}

fn add_received<'a>(object: &mut Value, topic: &Topic<'a>, end: Endpoint<'a>) {
    let received = end.received();
    let matched = topic.senders.iter().filter(|sender| obstacle(**sender, end).is_none());
    object["hears"] = json!(distinct(matched.map(|sender| sender.node())));
    object["age_ns"] = json!(received.age);
    if end.detail.kind == Kind::Service {
        object["dropped"] = json!(received.stats.dropped);
    }
    if end.detail.kind == Kind::Subscription {
        object["taken"] = json!(received.since_start.taken);
        object["missed"] = json!(received.since_start.missed);
        object["rejected"] = json!(received.stats.rejected);
        object["taken_per_second"] = json!(topic.pairing(end).taken_per_second());
    }
}
