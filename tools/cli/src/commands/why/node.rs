//! Describes a node, when the user asks `shoal why` for the name of a node instead of a topic.

use super::endpoints::process_sentence;
use super::stages::{callback_time, thread_load};
use crate::diagnosis::answer::Question;
use crate::diagnosis::cause::mismatch::is_match;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Endpoint, full_name};
use crate::format::{distinct, latency, list, rate};
use shoal_registry::Kind;
use shoal_rmw::action_names::{self, SEND_GOAL};

/// A running node with its topics and services. Each topic has only the endpoints that concern the node.
pub struct NodeReport<'a> {
    pub name: String,
    pub node: Endpoint<'a>,
    pub topics: Vec<Topic<'a>>,
}

impl<'a> NodeReport<'a> {
    /// `None` unless the question names a running node, and no topic or service has the same name.
    pub fn of(question: &Question<'a>) -> Option<NodeReport<'a>> {
        let (domain, name) = (question.domain?, question.named_node()?);
        let node = domain.all(Kind::Node).find(|node| full_name(node.detail) == name)?;
        let all =
            [TopicKind::Topic, TopicKind::Service].into_iter().flat_map(|kind| Topic::all(question.host, domain, kind));
        let topics = all.filter(|topic| !is_builtin(topic.name)).filter_map(|topic| topic.narrowed_to(&name)).collect();
        Some(NodeReport { name, node, topics })
    }

    /// The node's own endpoints, each with its topic.
    pub fn endpoints(&self) -> impl Iterator<Item = (&Topic<'a>, Endpoint<'a>)> {
        let all = self.topics.iter().flat_map(|topic| topic.endpoints().map(move |end| (topic, end)));
        all.filter(|(_, end)| end.node() == self.name)
    }

    /// A heading, and a sentence for each topic, service and action of the node.
    pub fn paragraph(&self) -> Vec<String> {
        let mut sentences: Vec<String> = self.endpoints().filter_map(|(topic, end)| sentence(topic, end)).collect();
        if sentences.is_empty() {
            sentences.push("It has no topics or services of its own.".into());
        }
        sentences.insert(0, format!("{} is a node. {}", self.name, process_sentence(self.node)));
        sentences.extend(self.node.loads().iter().map(|load| format!("{}.", thread_load("Its thread", load))));
        sentences
    }
}

fn sentence<'a>(topic: &Topic<'a>, end: Endpoint<'a>) -> Option<String> {
    let nodes = |ends: &[Endpoint<'_>]| list(&distinct(ends.iter().map(|end| end.node())));
    let mut whole = Topic::new(topic.host, topic.domain, topic.name, topic.kind);
    whole.senders.retain(|sender| is_match(sender.detail, end.detail));
    whole.readers.retain(|reader| is_match(end.detail, reader.detail));
    // An action is listed once, for its `send_goal` service. Its other parts are skipped.
    let name = match action_names::split(topic.name) {
        Some((action, SEND_GOAL)) => format!("the action {action}"),
        Some(_) => return None,
        None => topic.name.to_owned(),
    };
    let callback =
        end.callback().map(|time| format!(" Its callback takes {}.", callback_time(time))).unwrap_or_default();
    Some(match end.detail.kind {
        Kind::Publisher => {
            let jitter = end.jitter().map(|jitter| format!(" (jitter {})", latency(jitter))).unwrap_or_default();
            format!("It publishes {name} at {} Hz{jitter}, to {}.", rate(end.sent().per_second), nodes(&whole.readers))
        }
        Kind::Subscription => {
            let pairing = topic.pairing(end);
            let age = end.received().age.map(|age| format!(", {} old when taken", latency(age))).unwrap_or_default();
            format!(
                "It takes {name} at {} Hz, from {}{age}.{callback}",
                rate(pairing.taken_per_second()),
                nodes(&pairing.senders)
            )
        }
        Kind::Service => format!("It offers {name}, to {}.{callback}", nodes(&whole.senders)),
        Kind::Client => format!("It calls {name}, offered by {}.", nodes(&whole.readers)),
        Kind::Node => return None,
    })
}
