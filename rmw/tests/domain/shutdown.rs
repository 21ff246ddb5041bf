//! A context is shut down while other threads of the process use it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::clock::in_simulated_time;
use crate::common::{self, *};
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{
    CDR_LITTLE_ENDIAN, Context, Encapsulation, Error, GuardCondition, History, LagBounds, Outcome, Outgoing, Qos,
    Result, Stream, SubscriptionBounds, Waitable, graph, wait,
};

/// A message that shuts its context down while it is serialized, as a signal handler in that thread would.
struct Interrupted<'a>(&'a Context);

impl Outgoing for Interrupted<'_> {
    fn size(&self) -> Result<usize> {
        self.0.shutdown()?;
        Ok(1)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out[0] = 7;
        Ok(1)
    }
}

#[test]
fn a_shutdown_inside_a_publish_or_a_take_returns_and_lets_that_call_finish() {
    let domain = domain();
    let (sender, receiver) = (context(domain), context(domain));
    let subscription = subscription(&node(&receiver, "s"), "/t", depth(1));
    publisher(&node(&sender, "p"), "/t", depth(1)).publish(&Interrupted(&sender)).expect("it began in time");
    let taken = subscription.take(&mut |_| receiver.shutdown());
    assert!(taken.expect("it began in time").is_some());
}

#[test]
fn entities_stay_in_the_graph_after_a_shutdown_until_they_are_dropped() {
    let domain = domain();
    let peer = context(domain);
    let alone = files(domain);
    let context = context(domain);
    let publisher = publisher(&node(&context, "n"), "/t", depth(1));
    send(&publisher, [1]);
    context.shutdown().expect("a shutdown works");
    assert_eq!(graph::node_names(&peer).expect("the graph").len(), 1);
    drop(publisher);
    assert!(graph::node_names(&peer).expect("the graph").is_empty());
    drop(context);
    assert_eq!(files(domain), alone);
}

/// The first filter of a subscription stores a word into its slot that is the ring of a publisher.
#[test]
fn no_call_after_a_shutdown_reaches_the_slot_of_another_publisher() {
    #[derive(Debug)]
    struct All;
    impl SampleFilter for All {
        fn accepts(&self, _: shoal_rmw::Incoming<'_>) -> bool {
            true
        }
    }
    let domain = domain();
    let (old, new) = (context(domain), context(domain));
    let (leaving, staying) = (node(&old, "old"), node(&new, "new"));
    let _behind = subscription(&staying, "/old", depth(1));
    let (unread, filtered) = (publisher(&leaving, "/old", depth(1)), subscription(&leaving, "/in", depth(1)));
    let _source = publisher(&staying, "/in", depth(1));
    send(&unread, [1]);
    old.shutdown().expect("a shutdown works");
    let publishers: Vec<_> = (0..300).map(|n| publisher(&staying, &format!("/t{n}"), latched(1))).collect();
    for publisher in &publishers {
        send(publisher, [7]);
    }
    filtered.set_filter(Some(Arc::new(All))).expect("a filter can be set");
    for n in 0..publishers.len() {
        assert_eq!(take_all(&subscription(&staying, &format!("/t{n}"), latched(1))), [[7]], "topic {n}");
    }
}

#[test]
fn a_server_answers_the_request_that_has_shut_it_down() {
    let domain = domain();
    let context = context(domain);
    let server = service(&node(&context, "s"), "/stop");
    let caller = client(&node(&common::context(domain), "c"), "/stop");
    caller.send(&Bytes(vec![1])).expect("sent");
    let (_, asked) = services::request(&server).expect("a request");
    context.shutdown().expect("a shutdown works");
    server.respond(asked.client, asked.sequence, &Bytes(vec![2])).expect("it may answer");
    drop((server, context));
    assert_eq!(services::response(&caller).expect("the answer").0, [2]);
}

#[test]
fn a_shutdown_ends_an_endless_wait() {
    let context = context(domain());
    let subscription = subscription(&node(&context, "n"), "/t", depth(1));
    let endless = || wait(&context, &[Waitable::Subscription(&subscription)], &mut [false], None);
    let (outcome, ()) = when_asleep(endless, || context.shutdown().expect("a shutdown works"));
    assert_eq!(outcome.expect("without an error"), Outcome::TimedOut);
}

/// After a shutdown, an executor is told by a guard condition. It takes any other end of an endless wait for an error.
#[test]
fn a_shutdown_leaves_the_end_of_a_wait_to_its_guard_condition() {
    // In real time, the wait would also end a second after the shutdown.
    in_simulated_time(|| {
        for _ in 0..200 {
            let context = context(domain());
            let subscription = subscription(&node(&context, "n"), "/t", depth(1));
            let guard = GuardCondition::new(&context);
            let (waiting, triggered) = (AtomicBool::new(false), AtomicBool::new(false));
            std::thread::scope(|scope| {
                let waiter = scope.spawn(|| {
                    let mut ready = [false; 2];
                    let items = [Waitable::Subscription(&subscription), Waitable::Guard(&guard)];
                    waiting.store(true, Ordering::Release);
                    let outcome = wait(&context, &items, &mut ready, None).expect("without an error");
                    (outcome, ready, triggered.load(Ordering::Acquire))
                });
                while !waiting.load(Ordering::Acquire) {
                    std::thread::yield_now();
                }
                context.shutdown().expect("a shutdown works");
                // Long enough to notice, most times, a wait that the shutdown ends.
                std::thread::sleep(Duration::from_micros(500));
                triggered.store(true, Ordering::Release);
                guard.trigger();
                assert_eq!(waiter.join().expect("the wait ends"), (Outcome::Ready, [false, true], true));
            });
        }
    });
}

#[test]
fn a_shutdown_ends_a_publication_that_waits_for_room_before_its_time_out() {
    let context = context(domain());
    let queue = publisher(&node(&context, "n"), "/t", Qos { history: History::KeepAll, ..Qos::default() });
    queue.stream().make_queue(1, Duration::from_secs(60)).expect("a queue");
    send(&queue, [1]);
    let answer = queue.publish(&Interrupted(&context));
    assert!(matches!(answer, Err(Error::ShutDown)), "{answer:?}");
}

#[test]
fn every_call_of_the_wait_contract_says_that_its_context_was_shut_down() {
    let context = context(domain());
    let node = node(&context, "n");
    let keep_all = Qos { history: History::KeepAll, ..Qos::default() };
    let (publisher, subscription) = (publisher(&node, "/t", keep_all), subscription(&node, "/t", keep_all));
    let worker = common::subscription(&node, "/work", keep_all);
    let queue = common::publisher(&node, "/work", keep_all);
    queue.stream().make_queue(4, Duration::from_secs(60)).expect("a queue");
    worker.work_queue().share().expect("it shares");
    send(&queue, [1]);
    let (_, item) = worker.work_queue().claim(&mut |_| Ok(())).expect("claiming works").expect("an item");
    let stream = Stream::new(&publisher, 4, 16, &[]).expect("a stream");
    context.shutdown().expect("a shutdown works");
    let (gid, none) = (publisher.gid(), &mut |_: shoal_rmw::Incoming| Ok(()));
    let answers = [
        ("finish", publisher.stream().finish()),
        ("end_of_day", publisher.stream().end_of_day()),
        ("end_of_day of all", context.end_of_day()),
        ("publisher's lag", publisher.stream().lag().map(drop)),
        ("flush", publisher.stream().flush(None).map(drop)),
        ("make_queue", publisher.stream().make_queue(4, Duration::from_secs(1))),
        ("a second stream", Stream::new(&publisher, 4, 16, &[]).map(drop)),
        ("offer", stream.offer(&[1]).map(drop)),
        ("write", stream.write(&[1], 0, 0).map(drop)),
        ("a stream's state", stream.state().map(drop)),
        ("take_stream_event", subscription.streams().take_event().map(drop)),
        ("subscription's lag", subscription.bounds().lag().map(drop)),
        ("set_bounds", subscription.bounds().set(LagBounds::default())),
        ("join_bound", subscription.bounds().join_bound(&gid).map(drop)),
        ("rejoin", subscription.bounds().rejoin(&gid).map(drop)),
        ("join_many", SubscriptionBounds::join_many(&[&subscription])),
        ("hold_credit", subscription.streams().hold_credit()),
        ("consumed", subscription.streams().consumed(1)),
        ("share_work", subscription.work_queue().share()),
        ("claim", worker.work_queue().claim(none).map(drop)),
        ("acknowledge", worker.work_queue().acknowledge(&item).map(drop)),
        ("give_back", worker.work_queue().give_back(&item).map(drop)),
        ("tick", context.tick(0, 1).map(drop)),
        ("tock", context.tock(0, 1).map(drop)),
    ];
    for (call, answer) in answers {
        assert!(matches!(answer, Err(Error::ShutDown)), "{call}: {answer:?}");
    }
    // A wait for credit ends, because no credit can come any more.
    assert_eq!(wait(&context, &[Waitable::Guard(stream.credit())], &mut [false], None).ok(), Some(Outcome::Ready));
}

/// rclpy's handler of SIGTERM first triggers the guard condition and then shuts down. A thread that begins its next
/// wait in between would wait for ever.
#[test]
fn a_wait_ends_after_a_shutdown_although_nobody_triggers_its_guard_condition() {
    for first_waits in [true, false] {
        let context = context(domain());
        let guard = GuardCondition::new(&context);
        let waiting = AtomicBool::new(false);
        std::thread::scope(|scope| {
            if !first_waits {
                context.shutdown().expect("a shutdown works");
            }
            let waiter = scope.spawn(|| {
                let mut ready = [true];
                waiting.store(true, Ordering::Release);
                let outcome = wait(&context, &[Waitable::Guard(&guard)], &mut ready, None).expect("without an error");
                (outcome, ready)
            });
            while !waiting.load(Ordering::Acquire) {
                std::thread::yield_now();
            }
            context.shutdown().expect("a second shutdown changes nothing");
            assert_eq!(waiter.join().expect("the wait ends"), (Outcome::Ready, [false]));
        });
    }
}
