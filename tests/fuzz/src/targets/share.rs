//! Damages registry, segments and queues, then uses the extensions: work queues, credit, progress, bounds, and the ends
//! of streams and days.

use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::{
    Durability, Gid, InterruptMode, LagBounds, Node, Publisher, Qos, Stream, Subscription, SubscriptionBounds,
    SubscriptionOptions, Waitable, WhenBehind, wait_in,
};
use shoal_test_fixtures::queues::keep_all;
use shoal_test_support::domain_root;

use super::damage::Files;
use super::talk::{Bytes, dir, join, sink, take_all, ty};
use crate::input::Input;

/// How many items and chunks can be in flight. A run sends fewer, so that no publish has to wait for room.
const WINDOW: usize = 16;

fn latched() -> Qos {
    Qos { depth: 5, durability: Durability::TransientLocal, ..Qos::default() }
}

struct Writer {
    queue: Arc<Publisher>,
    stream: Stream,
    days: Arc<Publisher>,
}

impl Writer {
    fn new(node: &Arc<Node>) -> Writer {
        let publisher = |topic, qos| Publisher::new(node, topic, ty(None), qos).expect("an empty domain");
        let queue = publisher("/work", keep_all());
        queue.stream().make_queue(WINDOW, Duration::from_millis(1)).expect("a queue");
        let stream = Stream::new(&publisher("/bytes", keep_all()), WINDOW, 1000, &[]).expect("a stream");
        Writer { queue, stream, days: publisher("/days", latched()) }
    }

    /// Publishes a message. With damaged files this may fail.
    fn publish(&self) {
        for size in [8, 700] {
            let _ =
                (self.queue.publish(&Bytes(size)), self.stream.offer(&vec![1; size]), self.days.publish(&Bytes(size)));
        }
        let days = self.days.stream();
        let _ = (days.end_of_day(), days.lag(), days.flush(Some(Duration::ZERO)));
        let _ = (self.stream.state(), self.queue.stream().flush(Some(Duration::ZERO)));
    }

    fn end(&self) {
        let _ = (self.stream.finish(), self.queue.stream().finish(), self.days.stream().finish());
    }
}

struct Consumer {
    worker: Arc<Subscription>,
    consumer: Arc<Subscription>,
    bounded: Arc<Subscription>,
    slow: Arc<Subscription>,
}

impl Consumer {
    fn new(node: &Arc<Node>) -> Consumer {
        let subscribe = |topic, qos| {
            Subscription::new(node, topic, ty(None), qos, SubscriptionOptions::default()).expect("an empty domain")
        };
        let reader = Consumer {
            worker: subscribe("/work", keep_all()),
            consumer: subscribe("/bytes", keep_all()),
            bounded: subscribe("/days", latched()),
            slow: subscribe("/days", keep_all()),
        };
        reader.worker.work_queue().share().expect("it is reliable and KEEP_ALL");
        reader.consumer.streams().hold_credit().expect("it is reliable and KEEP_ALL");
        for (subscription, when_behind) in [(&reader.bounded, WhenBehind::Shed), (&reader.slow, WhenBehind::KeepLast)] {
            let bounds =
                LagBounds { messages: Some(3), bytes: Some(900), age: Some(Duration::from_secs(9)), when_behind };
            subscription.bounds().set(bounds).expect("bounds that can be had");
        }
        for subscription in reader.all() {
            subscription.streams().watch();
        }
        reader
    }

    fn all(&self) -> [&Subscription; 4] {
        [&self.worker, &self.consumer, &self.bounded, &self.slow]
    }

    /// Calls each function once. It does not repeat calls until nothing is left, because damage can bring items back
    /// again and again.
    fn read(&self, node: &Arc<Node>, publisher: &Gid) {
        let items = self.all().map(Waitable::Subscription);
        let _ = wait_in(InterruptMode::UntilResumed, node.context(), &items, &mut [false; 4], Some(Duration::ZERO));
        let work = self.worker.work_queue();
        for number in 0..WINDOW {
            let Ok(Some((_, item))) = work.claim(&mut sink) else { break };
            let _ = if number % 4 == 3 { work.give_back(&item) } else { work.acknowledge(&item) };
        }
        take_all(&self.consumer);
        let _ = (1..=WINDOW as u64).take_while(|_| self.consumer.streams().consumed(1).is_ok()).count();
        take_all(&self.bounded);
        let (bounded, slow) = (self.bounded.bounds(), self.slow.bounds());
        let _ = (bounded.lag(), slow.lag(), bounded.join_bound(publisher), bounded.rejoin(publisher));
        let _ = SubscriptionBounds::join_many(&[&self.slow, &self.bounded]);
        take_all(&self.slow);
        for subscription in self.all() {
            let _ = (0..20).take_while(|_| matches!(subscription.streams().take_event(), Ok(Some(_)))).count();
        }
    }
}

pub(super) fn run(bytes: &[u8]) {
    domain_root();
    let mut input = Input(bytes);
    let ((one, writers), (two, readers)) = (join("writer"), join("reader"));
    let (writer, reader) = (Writer::new(&writers), Consumer::new(&readers));
    writer.publish();
    let files = Files::open(&dir());
    for _ in 0..3 {
        files.damage(&mut input);
        reader.read(&readers, &writer.days.gid());
        files.damage(&mut input);
        writer.publish();
    }
    writer.end();
    reader.read(&readers, &writer.days.gid());
    if input.byte() % 2 == 0 {
        let _ = (one.shutdown(), two.shutdown());
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seed = |step: u8| -> Vec<u8> { (0..200).map(|i: u8| i.wrapping_mul(step)).collect() };
    (1..9).map(seed).chain([vec![]]).collect()
}
