//! Formats how far messages get, stage by stage, as lines and as JSON. For each subscription of a topic, the stages are
//! published, matched, taken and handled. For each client of a service, they are sent, taken, answered and received.

use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::role::Role;
use crate::diagnosis::stages::{Call, Pairing};
use crate::diagnosis::timing::{Durations, Load};
use crate::diagnosis::traffic::json::durations;
use crate::format::{count, distinct, latency, list, number, rate, span, wrapped};
use serde_json::{Value, json};
use shoal_registry::Kind;

/// The maximum number of endpoints that are described on each side of a topic.
pub const MAX_ENDPOINTS: usize = 8;

/// A block of lines for each reader of a topic, or for each client of a service. The `concerned` nodes come first, and
/// then the other nodes of the robot. A client that has called comes before an idle one.
pub fn blocks<'a>(topic: &Topic<'a>, concerned: &[String], width: usize) -> Vec<Vec<String>> {
    let mut ends = if topic.kind == TopicKind::Service { topic.senders.clone() } else { topic.readers.clone() };
    ends.retain(|end| topic.kind == TopicKind::Service || topic.senders_for(*end).next().is_some());
    ends.sort_by_key(|end| (!concerned.contains(&end.node()), Role::of(*end), end.sent().total == 0));
    ends.truncate(if topic.senders.is_empty() { 0 } else { MAX_ENDPOINTS });
    let nodes = |ends: &[Endpoint<'_>]| list(&distinct(ends.iter().map(|end| end.started_node())));
    let block = |heading: String, rows: Vec<(&str, String)>| {
        let rows = rows.into_iter().flat_map(|(stage, text)| wrapped(&text, &format!("    {stage:<11}"), width));
        wrapped(&heading, "", width).into_iter().chain(rows).collect()
    };
    if topic.kind == TopicKind::Service {
        let of_client = |client: &Endpoint<'_>| {
            let services = topic.readers_of(*client);
            block(format!("{} -> {}", client.node(), nodes(&services)), call_rows(*client, &services))
        };
        return ends.iter().map(of_client).collect();
    }
    let of_reader = |reader: &Endpoint<'a>| {
        let heading = format!("{} -> {}", nodes(&topic.senders), reader.started_node());
        block(heading, message_rows(topic, &topic.pairing(*reader)))
    };
    ends.iter().map(of_reader).collect()
}

fn message_rows(topic: &Topic<'_>, pairing: &Pairing<'_>) -> Vec<(&'static str, String)> {
    let (stages, reader) = (pairing.stages(), pairing.reader);
    let total: u64 = topic.senders.iter().map(|sender| sender.sent().total).sum();
    let per_second: f64 = topic.senders.iter().map(|sender| sender.sent().per_second).sum();
    let mut published = format!("{total}, {}/s", rate(per_second));
    let silence = topic.senders.iter().filter_map(|sender| sender.silence()).min();
    published.extend(silence.map(|silence| format!(", the last one {} ago", span(silence))));
    let mut age = stages.age.map(|age| format!("{} when taken", latency(age)));
    if topic.senders.iter().any(|sender| sender.is_remote()) {
        published += ", not counting what a bridge has not brought";
        age = age.map(|age| format!("at least {age}; the time on the network may be missing"));
    } else if per_second == 0.0 && reader.may_be_intra_process() {
        published += ", not counting intra-process messages";
    }
    let mut taken = format!("{}, {}/s", stages.total.taken, rate(pairing.taken_per_second()));
    if reader.is_remote() {
        taken = format!("at most {taken}, through a bridge");
    }
    let counts = stages.total;
    for (number, fate) in [(counts.skipped, "skipped"), (counts.lost, "lost"), (counts.rejected, "filtered out")] {
        if number > 0 {
            taken += &format!("; {number} {fate}");
        }
    }
    vec![
        ("published", published),
        ("matched", format!("{} of {}", stages.published.len(), count(topic.senders.len(), "publisher"))),
        ("taken", taken),
        ("handled", handled(reader)),
        ("age", age.unwrap_or_else(|| "not known".into())),
    ]
}

fn call_rows(client: Endpoint<'_>, services: &[Endpoint<'_>]) -> Vec<(&'static str, String)> {
    let call = Call::of(client, services);
    let mut taken = format!("{} of all clients", taken_requests(services));
    let age = services.iter().filter_map(|service| service.received().age).max();
    taken.extend(age.map(|age| format!(", after {}", latency(age))));
    let mut answered = call.answered.to_string();
    answered.extend(call.handled.map(|time| format!("; the callback takes {}", callback_time(time))));
    let received = match call.received {
        None => "not known".to_owned(),
        Some(0) => "0".to_owned(),
        Some(number) => format!("{number}, the last one after {}", latency(call.last_age)),
    };
    vec![("sent", call.sent.to_string()), ("taken", taken), ("answered", answered), ("received", received)]
}

fn taken_requests(services: &[Endpoint<'_>]) -> u32 {
    services.iter().map(|service| service.received().since_start.taken).max().unwrap_or(0)
}

fn handled(reader: Endpoint<'_>) -> String {
    let Some(time) = reader.callback() else { return "not known".into() };
    let mut text = format!("in {}", callback_time(time));
    text.extend(reader.loads().first().map(|load| format!(". {}", thread_load("The thread", load))));
    text
}

/// For example, `20 ms, at most 31 ms`.
pub fn callback_time(time: Durations) -> String {
    let (median, longest) = (latency(time.median), latency(time.longest));
    if !time.has_exact_time {
        format!("at most {median}: this executor does not show when a callback ends")
    } else if median == longest {
        median
    } else {
        format!("{median}, at most {longest}")
    }
}

/// For example, `Its thread 4711 is 40 % busy, 5 % with timers and other work that takes no message`.
pub fn thread_load(subject: &str, load: &Load) -> String {
    let id = load.thread.map(|id| format!(" {id}")).unwrap_or_default();
    if load.waits_for_cpu {
        return format!("{subject}{id} waits for a CPU for longer than it runs");
    }
    let (busy, other) = (number(load.busy), number(load.unattributed));
    let bound = if load.has_exact_time { "" } else { "at most " };
    format!("{subject}{id} is {bound}{busy} % busy, {other} % with timers and other work that takes no message")
}

/// The counts of each stage for a subscription, service or client.
pub fn json<'a>(topic: &Topic<'a>, end: Endpoint<'a>) -> Value {
    if end.detail.kind == Kind::Client {
        let services = topic.readers_of(end);
        let call = Call::of(end, &services);
        return json!({
            "sent": call.sent, "taken": taken_requests(&services), "answered": call.answered,
            "received": call.received, "age_ns": (call.received > Some(0)).then_some(call.last_age),
        });
    }
    let stages = topic.pairing(end).stages();
    json!({
        "published": stages.published.iter().map(|sender| sender.total).sum::<u64>(),
        "matched": stages.published.len(), "unmatched": stages.unmatched, "taken": stages.total.taken,
        "handled": stages.handled.map(durations), "age_ns": stages.age,
    })
}
