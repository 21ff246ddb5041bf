//! The node beside a bridge. It talks with the one on the other host, and records the graph.

use super::channel::{Reader, Writer};
use super::input::Input;
use crate::containers::{self, Side, DOMAIN};
use crate::note::{now, Notes, Span, What};
use crate::problem::Result;
use shoal_bench::rmw_api::{Message, MessageType, Profile, Publisher, Session, Subscription};
use std::time::Duration;

/// The time between two publications.
const PERIOD: Duration = Duration::from_millis(200);
/// The history depth. Fewer messages than this wait while a bridge has no memory.
const DEPTH: usize = 1000;
/// The size of a sample in bytes.
const SIZE: usize = 256;

/// The topic that the node publishes, and those that it reads. On the second host these are also the common latched
/// topic, and the topic of one node in each container.
fn topics(side: Side, nodes: usize) -> (&'static str, Vec<(String, Profile)>) {
    if side == Side::Near {
        return ("/from_near", vec![("/from_far".into(), Profile::last(DEPTH))]);
    }
    let flows = (0..containers::ring(DOMAIN)).map(|place| super::talker::flow(place * nodes));
    let volatile = flows.chain(["/from_near".into()]).map(|topic| (topic, Profile::last(DEPTH)));
    ("/from_far", volatile.chain([("/latched".into(), Profile::latched(DEPTH))]).collect())
}

/// Runs until the input ends. Each of the larger containers has `nodes` nodes.
pub fn run(session: &Session, input: &Input, notes: &mut Notes, side: Side, nodes: usize) -> Result<()> {
    let ty = MessageType::load("std_msgs", "String")?;
    let (own, read) = topics(side, nodes);
    let publisher = Publisher::new(session, own, ty, Profile::last(DEPTH))?;
    let mut writer = Writer::new(own, Message::new(ty)?);
    let (mut subscriptions, mut readers, mut graph) = (Vec::new(), Vec::new(), Vec::new());
    for (topic, profile) in read {
        let (during, subscription) = Span::of(|| Subscription::new(session, &topic, ty, profile));
        notes.write(What::Joined { topic: topic.clone(), history: usize::from(profile.latched), during });
        subscriptions.push((topic, subscription?));
    }
    for (topic, subscription) in &subscriptions {
        readers.push(Reader::new(topic, subscription, Message::new(ty)?));
    }
    while !input.has_ended() {
        readers.iter_mut().try_for_each(|reader| reader.take_all(notes))?;
        let mut nodes = session.node_names()?;
        nodes.sort_unstable();
        if nodes != graph {
            graph.clone_from(&nodes);
            notes.write(What::Graph { at: now(), nodes });
        }
        writer.send(SIZE, notes, |text| publisher.publish(text));
        session.wait(&[], &[], &[], Some(PERIOD))?;
    }
    Ok(())
}
