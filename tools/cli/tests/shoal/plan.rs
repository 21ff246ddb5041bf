//! The plan of a peer: its node and endpoints, written in one line.
//!
//! `lidar domain=5; pub /scan best_effort; sub /cmd type=Twist` is the node `/lidar` in domain 5 with two endpoints.
//! The roles `talker`, `listener` and `detector` are short for the plans that most tests need. With `clock_ns=`
//! after its name, a peer has a simulated clock that begins at that time.

use shoal_rmw::{
    Client, Context, ContextOptions, Durability, History, Node, Publisher, Qos, Reach, Reliability, Scope, Service,
    Subscription, SubscriptionOptions, TypeHash, TypeInfo,
};
use shoal_test_fixtures::Bytes;
use shoal_test_fixtures::clock;
use std::sync::Arc;
use std::time::Duration;

/// Everything that a peer has.
#[derive(Default)]
pub struct Endpoints {
    pub publishers: Vec<Arc<Publisher>>,
    pub subscriptions: Vec<Arc<Subscription>>,
    pub services: Vec<Arc<Service>>,
    pub clients: Vec<Arc<Client>>,
    _others: Vec<Box<dyn std::any::Any>>,
}

pub fn carry_out(role: &str) -> Endpoints {
    let plan = match role {
        "talker" => "talker; pub /chatter; pub /all keep_all",
        "listener" => "listener; sub /chatter; sub /all keep_all",
        "detector" => "detector; sub /chatter depth=2",
        other => other,
    };
    let mut parts = plan.split(';').map(|part| part.split_whitespace().collect::<Vec<_>>());
    let first = parts.next().expect("a name");
    if let Some(ns) = value(&first, "clock_ns") {
        clock::simulate_from(Duration::from_nanos(ns.parse().expect("a number")));
    }
    let node = Node::new(&context(&first[1..]), first[0].rsplit('/').next().unwrap_or(""), namespace(first[0]));
    let node = node.expect("a node");
    let mut made = Endpoints::default();
    for words in parts {
        let (name, ty, qos) = (words[1], type_of(&words), profile(&words));
        match words[0] {
            "pub" => made.publishers.push(Publisher::new(&node, name, ty, qos).expect("a publisher")),
            "sub" => {
                let ignore_local_publications = words.contains(&"ignore_local");
                let options = SubscriptionOptions { ignore_local_publications, ..SubscriptionOptions::default() };
                let subscription = Subscription::new(&node, name, ty, qos, options).expect("a subscription");
                made.subscriptions.push(subscription);
            }
            "srv" => made.services.push(Service::new(&node, name, ty, qos).expect("a service")),
            "cli" => made.clients.push(Client::new(&node, name, ty, qos).expect("a client")),
            "tf" | "scan" => {
                // No time may pass between the stamp and the publish, because `shoal` judges their difference.
                clock::simulate_from(clock::now());
                let (type_name, body) = framed_message(&words);
                let publisher = Publisher::new(&node, name, TypeInfo { name: type_name.into(), ..ty }, qos);
                let publisher = publisher.expect("a publisher");
                publisher.publish(&Bytes(body)).expect("publish");
                made._others.push(Box::new(publisher));
            }
            "bridge" => made._others.push(Box::new(Node::new_remote(node.context(), name, "/", 1).expect("a node"))),
            "remote" => {
                let far = Node::new_remote(node.context(), words[2], "/", 2).expect("a node");
                made.subscriptions.push(Subscription::new(&far, name, ty, qos, Default::default()).expect("a proxy"));
            }
            "remote_pub" => {
                let far = Node::new_remote(node.context(), words[2], "/", 2).expect("a node");
                made.publishers.push(Publisher::new(&far, name, ty, qos).expect("a proxy"));
            }
            "remote_cli" => {
                let far = Node::new_remote(node.context(), words[2], "/", 2).expect("a node");
                made.clients.push(Client::new(&far, name, ty, qos).expect("a proxy"));
            }
            "denied" => made._others.push(Box::new(bridge_that_denies(node.context(), name))),
            other => panic!("{other} is no endpoint"),
        }
    }
    made._others.push(Box::new(node));
    made
}

/// The type and body for `tf /tf map odom` or `scan /scan laser`: the present time, and these frames. A last word
/// such as `stamp=0` or `age=20` changes the time, in seconds, `x=1` the translation, and `w=0` the quaternion.
fn framed_message(words: &[&str]) -> (&'static str, Vec<u8>) {
    let is_tf = words[0] == "tf";
    let mut body = if is_tf { 1u32.to_le_bytes().to_vec() } else { Vec::new() };
    let now = Duration::from_nanos(shoal_rmw::tools::wall_at(clock::now().as_nanos() as u64) as u64);
    let number = |key| value(words, key).map(|text| text.parse::<u32>().expect("a number"));
    // Without an age, the stamp is a second ahead, as that of a localizer.
    let seconds = number("age").map_or(now.as_secs() as u32 + 1, |age| now.as_secs() as u32 - age);
    let stamp = number("stamp").map_or([seconds, now.subsec_nanos()], |stamp| [stamp, 0]);
    body.extend(stamp.map(u32::to_le_bytes).concat());
    for frame in words[2..].iter().filter(|word| !word.contains('=')) {
        body.extend((frame.len() as u32 + 1).to_le_bytes());
        body.extend(frame.bytes());
        body.resize((body.len() + 1).next_multiple_of(4), 0);
    }
    body.resize(body.len().next_multiple_of(8), 0);
    body.extend(value(words, "x").map_or(0.0, |x| x.parse::<f64>().expect("a number")).to_le_bytes());
    body.resize(body.len() + 40, 0);
    body.extend(value(words, "w").map_or(1.0, |w| w.parse::<f64>().expect("a number")).to_le_bytes());
    (if is_tf { "tf2_msgs/msg/TFMessage" } else { "sensor_msgs/msg/LaserScan" }, body)
}

/// Leaves in the domain what a bridge with `--deny TOPIC` does: a remote node, and two notes.
fn bridge_that_denies(context: &Arc<Context>, topic: &str) -> Arc<Node> {
    let refused = serde_json::json!([{"name": format!("topic:{topic}"), "denied_by": topic}]);
    context.write_note("bridge", br#"{"name": "robot"}"#).expect("a note");
    context.write_note("refused", refused.to_string().as_bytes()).expect("a note");
    Node::new_remote(context, "_bridge", "/", 1).expect("a node")
}

fn context(words: &[&str]) -> Arc<Context> {
    let domain_id = value(words, "domain").map_or(0, |number| number.parse().expect("a number"));
    let scopes = [
        ("off", Scope::Node(Reach::Off)),
        ("localhost", Scope::Node(Reach::Localhost)),
        ("network", Scope::Bridge(Reach::Network)),
    ];
    let scope = scopes.iter().find(|(word, _)| words.contains(word)).map_or_else(Scope::default, |it| it.1);
    let options = ContextOptions { scope, ..ContextOptions::new(domain_id) };
    Context::new(options).expect("the domain can be joined")
}

fn namespace(name: &str) -> &str {
    match name.rsplit_once('/') {
        Some((namespace, _)) if !namespace.is_empty() => namespace,
        _ => "/",
    }
}

fn value<'a>(words: &[&'a str], key: &str) -> Option<&'a str> {
    words.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
}

fn type_of(words: &[&str]) -> TypeInfo {
    let hash = value(words, "hash").map_or(7, |number| number.parse().expect("a number"));
    let name = match value(words, "type") {
        Some(full) if full.contains('/') => full.to_owned(),
        short => format!("test/msg/{}", short.unwrap_or("Bytes")),
    };
    TypeInfo { name, hash: TypeHash { version: 1, value: [hash; 32] }, fixed_size: None, loanable_size: None }
}

fn profile(words: &[&str]) -> Qos {
    let mut qos = Qos::default();
    for word in words {
        match *word {
            "best_effort" => qos.reliability = Reliability::BestEffort,
            "transient_local" => qos.durability = Durability::TransientLocal,
            "keep_all" => qos.history = History::KeepAll,
            _ => {}
        }
    }
    if let Some(depth) = value(words, "depth") {
        qos.depth = depth.parse().expect("a number");
    }
    if let Some(ns) = value(words, "lifespan_ns") {
        qos.lifespan = ns.parse().expect("a number");
    }
    if let Some(ms) = value(words, "deadline") {
        qos.deadline = ms.parse::<i64>().expect("a number") * 1_000_000;
    }
    qos
}
