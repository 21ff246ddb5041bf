//! The processes that are not killed in a storm. They exchange messages in rounds: each waits for an answer before it
//! goes on, so a lost message stops them. They also read the messages of the victims.

use super::board::{Fault, ITEMS, STREAMS};
use super::sequence::Sequence;
use super::talk::{PATIENCE, Talker, deep, deep_latched, streams};
use crate::payload::{Mark, mix};
use shoal_rmw::{
    Client, Context, ErrorKind, EventKind, Gid, Node, Outcome, Publisher, Qos, Subscription, SubscriptionOptions,
    Waitable, graph,
};
use shoal_test_fixtures::loans::fixed;
use shoal_test_fixtures::queues::keep_all;
use shoal_test_support::slowed;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// A survivor: its name, its function, and whether it has a PID namespace of its own.
pub type Survivor = (&'static str, fn(Talker, usize), bool);

/// All survivors, in the order in which they leave.
pub const SURVIVORS: [Survivor; 6] = [
    ("talker", talker, false),
    ("caller", caller, false),
    ("watcher", watcher, false),
    ("listener", listener, true),
    ("server", server, true),
    ("foreman", queue_producer, false),
];

const TALKER: usize = 0;
const CALLER: usize = 1;

/// The size of a message on "/large". It needs a chunk, and its type can be loaned.
pub const LARGE: usize = 8 << 10;

/// The topics on which victims publish. On the last one, messages have [`LARGE`] bytes and can be loaned.
pub fn victims_topics() -> [(&'static str, Qos); 4] {
    [("/v/flow", deep()), ("/v/latched", deep_latched()), ("/v/all", keep_all()), ("/v/lent", deep())]
}

/// The service of the victim in a slot.
pub fn victims_service(slot: usize) -> String {
    format!("/v/s{slot}")
}

/// The service of the server.
pub const ECHO: &str = "/s/echo";

/// Publishes a burst on each topic, then waits until the listener has received it.
fn talker(t: Talker, me: usize) {
    let (context, node) = t.start();
    let ack = t.subscription(&node, "/ack", Qos { depth: 1, ..Qos::default() });
    let publishers = streams().map(|(topic, qos)| stream_publisher(&t, &node, topic, qos));
    // Wait for the listener, which expects the first message to have the number 1.
    while publishers.iter().any(|publisher| t.ok("count", publisher.matched_subscriptions()) == 0) {
        t.wait(&context, &[Waitable::Guard(node.graph_guard())], Duration::from_millis(100));
    }
    let (mut total, mut seed) = (0, 1);
    while !t.board.is_over() {
        for (stream, publisher) in publishers.iter().enumerate() {
            seed = mix(seed);
            for _ in 0..=seed % 16 {
                let number = t.board.talked[stream].load(Ordering::Relaxed) + 1;
                t.send(publisher, Mark { life: stream as u64, number }, if stream == 2 { LARGE } else { 100 });
                t.board.talked[stream].store(number, Ordering::Release);
                total += 1;
            }
        }
        while t.take(&ack).is_none_or(|mark| mark.number < total) {
            if !t.wait(&context, &[Waitable::Subscription(&ack)], slowed(PATIENCE)) {
                t.board.fault(Fault::Hang, format_args!("the listener has not received all {total} samples"));
                return;
            }
        }
        t.board.round(me);
    }
}

/// Creates a publisher. On "/large" its type can be loaned.
fn stream_publisher(t: &Talker, node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Publisher> {
    match topic {
        "/large" => t.ok("create a publisher", Publisher::new(node, topic, fixed(LARGE), qos)),
        _ => t.publisher(node, topic, qos),
    }
}

/// Creates a subscription, with the same type as the topic's publishers.
pub fn stream_subscription(t: &Talker, node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Subscription> {
    let options = SubscriptionOptions::default();
    match topic {
        "/large" | "/v/lent" => {
            t.ok("create a subscription", Subscription::new(node, topic, fixed(LARGE), qos, options))
        }
        _ => t.subscription(node, topic, qos),
    }
}

/// Reads the messages of the talker and of the victims. Tells the talker how many of its messages have arrived.
fn listener(t: Talker, me: usize) {
    let (context, node) = t.start();
    let of_victims = victims_topics().map(|(topic, qos)| stream_subscription(&t, &node, topic, qos));
    let of_talker = streams().map(|(topic, qos)| stream_subscription(&t, &node, topic, qos));
    let ack = t.publisher(&node, "/ack", Qos { depth: 1, ..Qos::default() });
    let items: Vec<_> = of_talker.iter().chain(&of_victims).map(|reader| Waitable::Subscription(reader)).collect();
    let mut rows = [Sequence::default(); STREAMS];
    let mut lives: HashMap<(usize, u64), Sequence> = HashMap::new();
    let (mut total, mut said) = (0, 0);
    while !t.board.has_left(TALKER) || of_victims.iter().any(|reader| reader.has_data()) {
        t.wait(&context, &items, Duration::from_millis(200));
        for (stream, reader) in of_talker.iter().enumerate() {
            while let Some(mark) = t.take(reader) {
                total += 1;
                judge(&t, rows[stream].next(mark.number), mark, streams()[stream].0);
            }
        }
        for (topic, reader) in of_victims.iter().enumerate() {
            while let Some(mark) = t.take(reader) {
                let row = lives.entry((topic, mark.life)).or_default();
                judge(&t, row.next(mark.number), mark, victims_topics()[topic].0);
                got_from_victim(&t, mark);
            }
        }
        if total != said {
            said = total;
            t.send(&ack, Mark { life: me as u64, number: total }, 0);
        }
        t.board.round(me);
    }
}

fn judge(t: &Talker, judgement: Result<(), (Fault, u64)>, mark: Mark, what: &str) {
    if let Err((fault, due)) = judgement {
        t.board.fault(fault, format_args!("{} got {mark:?} on {what}, {due} was due", t.name));
    }
}

/// Counts a message from a victim, and checks that the victim can have sent it.
fn got_from_victim(t: &Talker, mark: Mark) {
    let Some(sent) = t.board.slot(mark.life).receive(mark) else { return };
    if mark.number > sent + 1 {
        t.board.fault(Fault::Doubled, format_args!("{} received {mark:?} when only {sent} were sent", t.name));
    }
}

/// Answers all requests, and checks that those of each client arrive in order.
fn server(t: Talker, me: usize) {
    let (context, node) = t.start();
    let service = t.service(&node, ECHO);
    let mut lives: HashMap<u64, Sequence> = HashMap::new();
    while !t.board.has_left(CALLER) {
        t.wait(&context, &[Waitable::Service(&service)], Duration::from_millis(200));
        while let Some((mark, info)) = t.take_request(&service) {
            judge(&t, lives.entry(mark.life).or_default().next(mark.number), mark, "a request");
            let answer = crate::payload::Message::new(mark, 200);
            t.ok("respond", service.respond(info.client, info.sequence, &answer));
        }
        t.board.round(me);
    }
}

/// Calls the server again and again, and also the victims that have a service.
fn caller(t: Talker, me: usize) {
    let (context, node) = t.start();
    let client = t.client(&node, ECHO);
    let victims: Vec<_> = (0..super::board::SLOTS).map(|slot| t.client(&node, &victims_service(slot))).collect();
    while !t.ok("check for the server", client.server_available()) {
        t.wait(&context, &[Waitable::Guard(node.graph_guard())], Duration::from_millis(100));
    }
    let items: Vec<_> = victims.iter().chain([&client]).map(|client| Waitable::Client(client)).collect();
    let mut of_victims: HashMap<u64, Sequence> = HashMap::new();
    for number in 1.. {
        let question = Mark { life: me as u64, number };
        t.ok("ask", client.send(&crate::payload::Message::new(question, 200)));
        loop {
            for client in &victims {
                while let Some((mark, _)) = t.take_response(client) {
                    judge(&t, of_victims.entry(mark.life).or_default().next(mark.number), mark, "a response");
                    got_from_victim(&t, mark);
                }
            }
            match t.take_response(&client) {
                Some((mark, _)) if mark == question => break,
                Some((mark, _)) => {
                    t.board.fault(Fault::Doubled, format_args!("an answer to {mark:?}, not {question:?}"))
                }
                None if t.wait(&context, &items, slowed(PATIENCE)) => {}
                None => return t.board.fault(Fault::Hang, format_args!("the server did not answer {question:?}")),
            }
        }
        ask_victim(&t, &victims[number as usize % victims.len()], number);
        t.board.round(me);
        if t.board.is_over() {
            break;
        }
    }
}

/// Calls a victim's service if it exists. The victim may die before it answers.
fn ask_victim(t: &Talker, client: &Client, number: u64) {
    if t.ok("check for a victim", client.server_available()) {
        let question = Mark { life: u64::MAX, number };
        t.ok("ask a victim", client.send(&crate::payload::Message::new(question, 200)));
    }
}

/// The survivors' queue.
pub const QUEUE: &str = "/queue";
const WINDOW: u64 = 64;
const LEASE: Duration = Duration::from_millis(250);

/// Puts items into the queue, and works on them together with the victims. Each item has to be acknowledged once, even
/// if a victim dies or is stopped after claiming it. The end of the queue has to follow the last item.
fn queue_producer(t: Talker, me: usize) {
    let (context, node) = t.start();
    let worker = t.subscription(&node, QUEUE, keep_all());
    t.ok("share work", worker.work_queue().share());
    worker.streams().watch();
    let publisher = t.publisher(&node, QUEUE, keep_all());
    t.ok("make a queue", publisher.stream().make_queue(WINDOW as usize, LEASE));
    let mut number = 0;
    while !t.board.is_over() {
        for _ in 0..WINDOW / 4 {
            number += 1;
            if !enqueue(&t, &publisher, &worker, me, number) {
                return;
            }
        }
        // The survivor claims at most this many items, and leaves the others to the victims. Sometimes it leaves none.
        let most = if number % (4 * WINDOW) == 0 { WINDOW } else { WINDOW / 8 };
        let _ = (0..most).take_while(|_| t.work(&worker)).count();
        t.board.round(me);
    }
    t.ok("end the queue", publisher.stream().finish());
    let begun = Instant::now();
    while t.ok("take an event", worker.streams().take_event()).is_none() {
        t.wait(&context, &[Waitable::Subscription(&worker)], Duration::from_millis(200));
        t.work(&worker);
        if begun.elapsed() > slowed(PATIENCE) {
            return t.board.fault(Fault::Hang, format_args!("the end does not arrive after {number} items"));
        }
    }
    for item in number.saturating_sub(WINDOW)..=number {
        was_claimed(&t, item);
    }
}

/// Sends an item as soon as there is room for it. Then an older item must have been acknowledged, so check that one.
fn enqueue(t: &Talker, publisher: &Publisher, worker: &Subscription, me: usize, number: u64) -> bool {
    let item = crate::payload::Message::new(Mark { life: me as u64, number }, 100);
    let begun = Instant::now();
    loop {
        match publisher.publish(&item) {
            Err(error) if error.kind() == ErrorKind::Timeout && begun.elapsed() < slowed(PATIENCE) => {
                while t.work(worker) {}
            }
            Err(error) if error.kind() == ErrorKind::Timeout => {
                t.board.fault(Fault::Hang, format_args!("there is no room for item {number}: {error}"));
                return false;
            }
            sent => {
                t.ok("publish", sent);
                was_claimed(t, number.saturating_sub(WINDOW));
                return true;
            }
        }
    }
}

fn was_claimed(t: &Talker, item: u64) {
    if t.board.items[item as usize % ITEMS].claimed.load(Ordering::Acquire) < item {
        t.board.fault(Fault::Lost, format_args!("item {item} is done, but was never claimed"));
    }
}

/// Watches the graph. Also subscribes to the talker's latched topic again and again, and checks that its history is
/// complete.
fn watcher(t: Talker, me: usize) {
    let (context, node) = t.start();
    let watched = t.subscription(&node, "/v/flow", Qos { depth: 1, ..Qos::default() });
    let (matched, alive) = (watched.event(EventKind::Matched), watched.event(EventKind::Liveliness));
    let graph = Waitable::Guard(node.graph_guard());
    watched.streams().watch();
    let mut ended = HashSet::new();
    while !t.board.is_over() {
        t.wait(&context, &[graph, Waitable::Event(matched), Waitable::Event(alive)], Duration::from_millis(100));
        for event in [&matched, &alive] {
            t.ok("take an event", event.take());
        }
        check_stream_ends(&t, &watched, &mut ended);
        check_the_graph(&t, &context);
        if !t.board.is_quiet() {
            late_join(&t, &node);
        }
        let round = t.board.round(me);
        if round.is_multiple_of(16) {
            while t.take(&watched).is_some() {}
        }
    }
}

/// Checks that each stream ends only once. It ends when the publisher says so, or when the publisher dies.
fn check_stream_ends(t: &Talker, watched: &Subscription, ended: &mut HashSet<Gid>) {
    while let Some(event) = t.ok("take an event", watched.streams().take_event()) {
        let Some(publisher) = event.publisher else { continue };
        if event.outcome != Outcome::EndOfDay && !ended.insert(publisher) {
            t.board.fault(Fault::Doubled, format_args!("a stream ended twice, the second time {:?}", event.outcome));
        }
    }
}

/// Checks that the graph contains each survivor that has made a round.
fn check_the_graph(t: &Talker, context: &Arc<Context>) {
    let there = SURVIVORS.iter().zip(&t.board.rounds).filter(|(_, rounds)| rounds.load(Ordering::Acquire) > 0);
    let there: Vec<_> = there.map(|((name, ..), _)| *name).collect();
    let names = t.ok("list the nodes", graph::node_names(context));
    let missing: Vec<_> = there.iter().filter(|name| !names.iter().any(|node| node.name == **name)).collect();
    if !missing.is_empty() && !t.board.is_over() {
        t.board.fault(Fault::Lost, format_args!("running, but not in the graph: {missing:?}"));
    }
}

fn late_join(t: &Talker, node: &Arc<Node>) {
    let before = t.board.talked[1].load(Ordering::Acquire);
    let late = t.subscription(node, "/latched", deep_latched());
    let got: Vec<u64> = std::iter::from_fn(|| t.take(&late)).map(|mark| mark.number).collect();
    if before == 0 {
        return;
    }
    let kept = before.min(u64::from(streams()[1].1.depth)) as usize;
    let whole = got.windows(2).all(|two| two[1] == two[0] + 1);
    let wrong = !whole || got.len() < kept || got.last().is_none_or(|last| *last < before);
    // This is no fault if the talker has left meanwhile.
    if wrong && !t.board.is_over() {
        let (count, ends) = (got.len(), (got.first(), got.last()));
        t.board.fault(
            Fault::Lost,
            format_args!("a late joiner received {count} samples {ends:?}, without gaps: {whole}; {before} were sent"),
        );
    }
}
