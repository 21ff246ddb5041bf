//! Turns a domain's traffic into the graph to draw: a vertex for each node, topic, service and action, and arrows.

use super::layout::Side;
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::traffic::{ReceiverTraffic, SenderTraffic, TopicTraffic, Traffic};
use crate::format::{bytes, latency, natural_order, rate};
use shoal_client::peek::Lag;
use shoal_rmw::action_names::action_of;
use std::collections::BTreeMap;

/// Vertices, and arrows between them. The key of an arrow has the indices of its two vertices.
#[derive(Debug, Default)]
pub struct Picture {
    pub vertices: Vec<Vertex>,
    pub arrows: BTreeMap<(usize, usize), Edge>,
    /// The side of each node, by the index of its vertex.
    pub sides: BTreeMap<usize, Side>,
    /// How many services are not drawn because they have no client.
    pub unused_services: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Vertex {
    Node(String),
    Topic(String),
    Service(String),
    /// The three services and two topics of an action are drawn as one vertex.
    Action(String),
}

impl Vertex {
    pub fn name(&self) -> &str {
        match self {
            Vertex::Node(name) | Vertex::Topic(name) | Vertex::Service(name) | Vertex::Action(name) => name,
        }
    }
}

/// The traffic along an arrow.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Edge {
    /// The text next to the arrow: the rate and size, or the receiver's problem.
    pub label: String,
    /// The text that a browser shows when the mouse is on the arrow.
    pub tooltip: String,
    pub per_second: f64,
    /// The receiver does not get every message, so the arrow is red.
    pub has_problem: bool,
}

impl Edge {
    /// Several publishers of a node on one topic share an arrow.
    fn join(&mut self, other: Edge) {
        if !other.tooltip.is_empty() {
            self.tooltip = [std::mem::take(&mut self.tooltip), other.tooltip].join("\n").trim().to_owned();
        }
        if self.label.is_empty() || (other.has_problem && !self.has_problem) {
            self.label = other.label;
        }
        self.per_second += other.per_second;
        self.has_problem |= other.has_problem;
    }
}

impl Picture {
    /// Arrows point in the direction of messages: publisher → topic → subscription, client → service → server. Without
    /// `all`, the built-in topics and services are skipped, and actions are one vertex each.
    pub fn of(traffic: &Traffic, all: bool) -> Picture {
        let mut picture = Picture::default();
        let mut nodes: Vec<&String> = traffic.contexts.iter().flat_map(|process| &process.nodes).collect();
        nodes.sort_by(|a, b| natural_order(a, b));
        for node in nodes {
            picture.find_or_add(Vertex::Node(node.clone()));
        }
        let mut topics: Vec<(&TopicTraffic, bool)> = traffic.topics.iter().map(|topic| (topic, false)).collect();
        topics.extend(traffic.services.iter().map(|topic| (topic, true)));
        topics.retain(|(topic, _)| all || !is_builtin(&topic.name));
        topics.sort_by(|a, b| natural_order(&a.0.name, &b.0.name));
        for (topic, is_service) in topics {
            let vertex = match (action_of(&topic.name), is_service) {
                // Leave out the topics of an action: its services already show the clients and the server.
                (Some(_), false) if !all => continue,
                (Some(action), true) if !all => Vertex::Action(action.to_owned()),
                (_, false) => Vertex::Topic(topic.name.clone()),
                (_, true) => Vertex::Service(topic.name.clone()),
            };
            picture.add(vertex, topic);
        }
        for (index, vertex) in picture.vertices.iter().enumerate() {
            if let Vertex::Node(name) = vertex {
                picture.sides.insert(index, side_of(name, &traffic.topics));
            }
        }
        picture
    }

    fn add(&mut self, vertex: Vertex, topic: &TopicTraffic) {
        let at = self.find_or_add(vertex);
        for sender in &topic.senders {
            let node = self.find_or_add(Vertex::Node(sender.node.clone()));
            self.arrows.entry((node, at)).or_default().join(outgoing(topic, sender));
        }
        for reader in &topic.receivers {
            let node = self.find_or_add(Vertex::Node(reader.node.clone()));
            self.arrows.entry((at, node)).or_default().join(incoming(topic, reader));
        }
    }

    fn find_or_add(&mut self, vertex: Vertex) -> usize {
        self.vertices.iter().position(|known| *known == vertex).unwrap_or_else(|| {
            self.vertices.push(vertex);
            self.vertices.len() - 1
        })
    }
}

fn outgoing(topic: &TopicTraffic, sender: &SenderTraffic) -> Edge {
    let size = sender.size.map(|size| format!(" · {}", bytes(size.into()))).unwrap_or_default();
    let label = if sender.per_second > 0.0 { format!("{}/s{size}", rate(sender.per_second)) } else { String::new() };
    let what = match (sender.total, label.is_empty()) {
        (0, _) => "has sent nothing yet".to_owned(),
        (_, true) => "sends nothing now".to_owned(),
        _ => format!("sends {label}"),
    };
    let tooltip = format!("{} {what} on {}", sender.node, topic.name);
    Edge { label, tooltip, per_second: sender.per_second, has_problem: false }
}

fn incoming(topic: &TopicTraffic, reader: &ReceiverTraffic) -> Edge {
    let per_second = reader.sent_per_second;
    let Some(problem) = &reader.problem else {
        let age = reader.age.map(|age| format!(", {} old when taken", latency(age))).unwrap_or_default();
        return Edge { tooltip: format!("{} reads {}{age}", reader.node, topic.name), per_second, ..Edge::default() };
    };
    let label = match (problem.cause.is_slowness(), reader.lag) {
        (true, Some(Lag::Samples(n))) => format!("{n} behind"),
        (true, _) => format!("{} of {}/s", rate(reader.taken_per_second), rate(reader.sent_per_second)),
        (false, _) => problem.cause.label(),
    };
    Edge { label, tooltip: problem.summary().to_owned(), per_second, has_problem: true }
}

/// Guesses whether a node is a sensor or an actuator. The arrows cannot show that, because a robot is a loop.
///
/// A sensor sends scans, images or point clouds, and reads none. An actuator reads commands, and sends none. A simulator
/// does both, and counts as a sensor.
fn side_of(node: &str, topics: &[TopicTraffic]) -> Side {
    let outgoing = || topics.iter().filter(|topic| topic.senders.iter().any(|sender| sender.node == node));
    let incoming = || topics.iter().filter(|topic| topic.receivers.iter().any(|reader| reader.node == node));
    if outgoing().any(is_sensor_data) && !incoming().any(is_sensor_data) {
        Side::Left
    } else if incoming().any(is_command) && !outgoing().any(is_command) {
        Side::Right
    } else {
        Side::Middle
    }
}

fn is_sensor_data(topic: &TopicTraffic) -> bool {
    matches!(topic.type_name.rsplit('/').next(), Some("LaserScan" | "Image" | "CompressedImage" | "PointCloud2"))
}

fn is_command(topic: &TopicTraffic) -> bool {
    topic.name.split(['/', '_']).any(|word| matches!(word, "cmd" | "command" | "commands"))
        || topic.name.ends_with("/joint_trajectory")
}
