//! The node next to a bridge. It exchanges messages with its counterpart on the other host, and records the graph.

use super::channel::{TextReceiver, TextSender};
use super::input::Input;
use crate::containers::{self, DOMAIN, Side};
use crate::note::{Event, RecordWriter, Span, now};
use crate::problem::Result;
use shoal_bench::rmw_api::{Message, MessageType, Profile, Publisher, Session, Subscription};
use std::time::Duration;

/// The time between two publications.
const PERIOD: Duration = Duration::from_millis(200);
/// The history depth. It exceeds the number of messages that queue up while a bridge has no memory.
const DEPTH: usize = 1000;
/// The size of a sample in bytes.
const SIZE: usize = 256;

/// The topic that the node publishes, and those that it reads. On the second host these are also the common latched
/// topic, and the topic of one node in each container.
fn topics(side: Side, nodes: usize) -> (&'static str, Vec<(String, Profile)>) {
    if side == Side::Local {
        return ("/from_near", vec![("/from_far".into(), Profile::last(DEPTH))]);
    }
    let flows = (0..containers::ring(DOMAIN)).map(|place| super::talker::flow(place * nodes));
    let volatile = flows.chain(["/from_near".into()]).map(|topic| (topic, Profile::last(DEPTH)));
    ("/from_far", volatile.chain([("/latched".into(), Profile::latched(DEPTH))]).collect())
}

/// Runs until the input ends. Each of the larger containers has `nodes` nodes.
pub fn run(session: &Session, input: &Input, notes: &mut RecordWriter, side: Side, nodes: usize) -> Result<()> {
    let ty = MessageType::load("std_msgs", "String")?;
    let (own, read) = topics(side, nodes);
    let publisher = Publisher::new(session, own, ty, Profile::last(DEPTH))?;
    let mut writer = TextSender::new(own, Message::new(ty)?);
    let (mut subscriptions, mut readers, mut graph) = (Vec::new(), Vec::new(), Vec::new());
    for (topic, profile) in read {
        let (during, subscription) = Span::of(|| Subscription::new(session, &topic, ty, profile));
        notes.write(Event::Joined { topic: topic.clone(), history: usize::from(profile.latched), during });
        subscriptions.push((topic, subscription?));
    }
    for (topic, subscription) in &subscriptions {
        readers.push(TextReceiver::new(topic, subscription, Message::new(ty)?));
    }
    while !input.has_ended() {
        for reader in &mut readers {
            reader.take_all(notes)?;
        }
        let mut nodes = session.node_names()?;
        nodes.sort_unstable();
        if nodes != graph {
            graph.clone_from(&nodes);
            notes.write(Event::Graph { at: now(), nodes, is_memory_short: false });
        }
        writer.send(SIZE, notes, |text| publisher.publish(text));
        session.wait(&[], &[], &[], Some(PERIOD))?;
    }
    Ok(())
}
