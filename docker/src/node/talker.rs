//! A node with the entities of an rclcpp node. It publishes, subscribes, calls a service and answers calls.

use super::channel::{TextReceiver, TextSender, got};
use super::counters::lost_requests_and_responses;
use super::input::Input;
use super::witness::is_memory_short;
use crate::note::{Event, RecordWriter, Span, now};
use crate::problem::{Problem, Result};
use shoal_bench::node::{StandardEntities, service_name};
use shoal_bench::rmw_api::{Client, Message, MessageType, Profile, Publisher, Session, Subscription};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The place of a node in the ring of its domain.
#[derive(Copy, Clone)]
pub struct Place {
    pub domain: usize,
    pub node: usize,
    /// The number of nodes in a container.
    pub stride: usize,
    pub size: usize,
}

/// The time between two publications.
const PERIOD: Duration = Duration::from_millis(200);
/// A node calls another node's service after this many publications.
const ASK: u64 = 5;
/// After this many publications, the node publishes its second latched sample. Late joiners then get only the second
/// sample.
const UPDATE: u64 = 10;
/// The history depth. It exceeds the number of messages that arrive while a container is paused.
const DEPTH: usize = 1000;
/// The sizes of samples in bytes. The number of the node selects one.
const SIZES: [usize; 4] = [64, 256, 1 << 10, LARGEST];
const LARGEST: usize = 16 << 10;
/// How many unread samples of the largest size a publisher may have. The judge allows no loss outside the phase in which
/// the test fills the memory. Without this limit, readers that get no CPU for seconds would cause a shortage too.
const MAX_UNREAD: u32 = 10;
/// The index of the service that nodes call: the type description service.
const ASKED: usize = 6;

/// Runs until the input ends and everything that was sent before is read.
pub fn run(session: &Session, input: &Input, notes: &mut RecordWriter, place: Place) -> Result<()> {
    let (during, usual) = Span::of(|| StandardEntities::new(session, place.node));
    let usual = usual?;
    for topic in ["/parameter_events".to_owned(), service_name(place.node, ASKED)] {
        notes.write(Event::Joined { topic, history: 0, during });
    }
    let subscriptions = subscribe(session, place, notes)?;
    let mut talker = Talker::new(session, &usual, &subscriptions, notes, place)?;
    // Let the nodes publish at different moments.
    let mut due = Instant::now() + PERIOD.mul_f64(place.node as f64 / place.size as f64);
    while !input.has_ended() {
        let left = due.saturating_duration_since(Instant::now());
        let all: Vec<_> = talker.readers.iter().map(|reader| reader.subscription).collect();
        session.wait(&all, &usual.services, &talker.client, Some(left))?;
        talker.take_all(notes)?;
        if due <= Instant::now() {
            if talker.may_send()? {
                talker.send_all(notes);
            }
            // Like a timer of rclcpp, this skips the periods that the node has missed.
            due = Instant::now() + PERIOD;
        }
    }
    notes.write(Event::Leaving { at: now() });
    talker.take_all(notes)?;
    let (requests, responses) = lost_requests_and_responses(place.domain, notes.life).expect("this node's counters");
    notes.write(Event::Lost { topic: service_name(place.node, ASKED), total: requests });
    notes.write(Event::Lost { topic: answers_to(notes.life), total: responses });
    notes.write(Event::Left { at: now() });
    Ok(())
}

/// Subscribes to the topics of the previous node and of the node with the same place in the previous container, and to
/// the common latched topic.
fn subscribe<'s>(
    session: &'s Session,
    place: Place,
    notes: &mut RecordWriter,
) -> Result<[(String, Subscription<'s>); 3]> {
    let ty = MessageType::load("std_msgs", "String")?;
    let mut subscribe = |topic: String, profile: Profile| {
        let (during, subscription) = Span::of(|| Subscription::new(session, &topic, ty, profile));
        notes.write(Event::Joined { topic: topic.clone(), history: usize::from(profile.latched), during });
        Ok::<_, Problem>((topic, subscription?))
    };
    let flow = |places| flow((place.node + place.size - places) % place.size);
    Ok([
        subscribe(flow(1), Profile::last(DEPTH))?,
        subscribe(flow(place.stride), Profile::last(DEPTH))?,
        subscribe("/latched".into(), Profile::latched(DEPTH))?,
    ])
}

/// The topic that a node publishes.
pub fn flow(node: usize) -> String {
    format!("/flow_{node}")
}

/// The name that the records use for the responses to a process.
fn answers_to(life: u64) -> String {
    format!("answers to {life:016x}")
}

struct Talker<'a> {
    place: Place,
    usual: &'a StandardEntities<'a>,
    readers: Vec<TextReceiver<'a>>,
    flow: (Publisher<'a>, TextSender),
    latched: (Publisher<'a>, TextSender),
    events: TextSender,
    /// The only client. It is an array, because a wait takes a slice.
    client: [Client<'a>; 1],
    questions: TextSender,
    answer: Message,
    question: Message,
    /// The responses to each process that has called this node.
    answers: HashMap<u64, TextSender>,
    rounds: u64,
    /// How many samples the node has published since its readers last had taken all.
    unread: u32,
}

impl<'a> Talker<'a> {
    fn new(
        session: &'a Session,
        usual: &'a StandardEntities<'a>,
        subscriptions: &'a [(String, Subscription<'a>)],
        notes: &mut RecordWriter,
        place: Place,
    ) -> Result<Talker<'a>> {
        let ty = MessageType::load("std_msgs", "String")?;
        let publisher = |topic: &str, profile| {
            let publisher = Publisher::new(session, topic, ty, profile)?;
            Ok::<_, Problem>((publisher, TextSender::new(topic, Message::new(ty)?)))
        };
        let service = usual.service_types[ASKED];
        let (question, answer) = Message::of_service(service)?;
        let asked = service_name((place.node + place.stride) % place.size, ASKED);
        let (during, client) = Span::of(|| Client::new(session, &asked, service, Profile::last(DEPTH)));
        notes.write(Event::Joined { topic: answers_to(notes.life), history: 0, during });
        let mut readers =
            vec![TextReceiver::new("/parameter_events", &usual.events_in, Message::new(usual.event_type)?)];
        for (topic, subscription) in subscriptions {
            readers.push(TextReceiver::new(topic, subscription, Message::new(ty)?));
        }
        Ok(Talker {
            place,
            usual,
            readers,
            flow: publisher(&flow(place.node), Profile::last(DEPTH))?,
            latched: publisher("/latched", Profile::latched(1))?,
            events: TextSender::new("/parameter_events", Message::new(usual.event_type)?),
            client: [client?],
            questions: TextSender::new(asked, Message::of_service(service)?.0),
            answer,
            question,
            answers: HashMap::new(),
            rounds: 0,
            unread: 0,
        })
    }

    fn take_all(&mut self, notes: &mut RecordWriter) -> Result<()> {
        for reader in &mut self.readers {
            reader.take_all(notes)?;
        }
        self.serve(notes)?;
        while self.client[0].take(&mut self.answer)? {
            got(&answers_to(notes.life), &mut self.answer, notes);
        }
        notes.keep();
        Ok(())
    }

    /// Answers all requests. The responses to each client have their own numbers.
    fn serve(&mut self, notes: &mut RecordWriter) -> Result<()> {
        let service = &self.usual.services[ASKED];
        while let Some(request) = service.take(&mut self.question)? {
            let Some(from) = got(&service_name(self.place.node, ASKED), &mut self.question, notes) else { continue };
            if !self.answers.contains_key(&from) {
                let (_, answer) = Message::of_service(self.usual.service_types[ASKED])?;
                self.answers.insert(from, TextSender::new(answers_to(from), answer));
            }
            if let Some(writer) = self.answers.get_mut(&from) {
                writer.send(SIZES[1], notes, |answer| service.respond(request, answer));
            }
        }
        Ok(())
    }

    fn size(&self) -> usize {
        SIZES[self.place.node % SIZES.len()]
    }

    /// Applies [`MAX_UNREAD`], except in a shortage, where the test wants publishers to drop samples.
    fn may_send(&mut self) -> Result<bool> {
        if self.size() < LARGEST {
            return Ok(true);
        }
        if self.flow.0.is_flushed()? {
            self.unread = 0;
        }
        Ok(self.unread < MAX_UNREAD || is_memory_short()?)
    }

    fn send_all(&mut self, notes: &mut RecordWriter) {
        self.rounds += 1;
        self.unread += 1;
        let size = self.size();
        let Talker { flow: (flow, texts), latched: (latched, kept), .. } = self;
        texts.send(size, notes, |text| flow.publish(text));
        if self.rounds == 1 {
            self.events.send(SIZES[0], notes, |event| self.usual.events_out.publish(event));
        }
        if self.rounds == 1 || self.rounds == UPDATE {
            kept.send(SIZES[1], notes, |text| latched.publish(text));
        }
        if self.rounds.is_multiple_of(ASK) {
            self.questions.send(SIZES[1], notes, |question| self.client[0].send(question));
        }
    }
}
