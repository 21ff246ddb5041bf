//! A context is shut down while other threads of the process use it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::common::{self, *};
use shoal_rmw::{
    graph, wait, Context, Encapsulation, Error, GuardCondition, History, LagBounds, Outcome, Outgoing, Qos, Result,
    Stream, SubscriptionBounds, Waitable, CDR_LITTLE_ENDIAN,
};
use shoal_test_support::patience;

/// A message that reports when it is serialized, and waits there until the test says go.
struct Slow {
    reached: Sender<()>,
    go: Mutex<Receiver<()>>,
}

impl Outgoing for Slow {
    fn size(&self) -> Result<usize> {
        Ok(4)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        self.reached.send(()).expect("the test listens");
        self.go.lock().expect("not poisoned").recv().expect("the test says go");
        out.copy_from_slice(b"late");
        Ok(4)
    }
}

#[test]
fn a_publication_under_way_does_not_write_into_the_slot_of_the_next_publisher() {
    let domain = domain();
    let (old, new, reader) = (context(domain), context(domain), context(domain));
    let publisher = publisher(&node(&old, "old"), "/old", depth(10));
    for n in 0..20 {
        send(&publisher, vec![n]);
    }
    let ((reached, is_reached), (go, going)) = (channel(), channel());
    let late = std::thread::spawn(move || publisher.publish(&Slow { reached, go: Mutex::new(going) }).is_ok());
    is_reached.recv().expect("the publication is under way");
    let (has_left, left) = channel();
    let leaver = {
        let old = old.clone();
        std::thread::spawn(move || {
            old.shutdown().expect("a shutdown works");
            has_left.send(()).expect("the test listens");
        })
    };
    // A shutdown that does not wait for the publication is over by then, and other publishers can have its slots.
    let _ = left.recv_timeout(Duration::from_millis(300));
    let node = node(&new, "new");
    let publishers: Vec<_> = (0..100).map(|n| common::publisher(&node, &format!("/new{n}"), depth(10))).collect();
    go.send(()).expect("the publication waits");
    late.join().expect("the publication ends");
    leaver.join().expect("the shutdown ends");
    let reading = common::node(&reader, "reader");
    for (n, publisher) in publishers.iter().enumerate() {
        let subscription = subscription(&reading, &format!("/new{n}"), depth(10));
        assert_eq!(send(publisher, vec![7]), 1);
        assert_eq!(take_all(&subscription), [vec![7]], "topic {n}");
    }
}

#[test]
fn a_context_leaves_only_after_a_take_under_way_even_if_that_take_destroys_an_entity() {
    let context = context(domain());
    let node = node(&context, "n");
    let subscription = subscription(&node, "/t", depth(1));
    let publisher = publisher(&node, "/t", depth(1));
    send(&publisher, vec![1]);
    let ((reached, is_reached), (has_left, left)) = (channel(), channel());
    let theirs = context.clone();
    let taker = std::thread::spawn(move || {
        let mut publisher = Some(publisher);
        let mut has_left_early = true;
        let taken = subscription.take(&mut |_| {
            reached.send(()).expect("the test listens");
            while !theirs.is_shut_down() {
                std::thread::yield_now();
            }
            drop(publisher.take());
            has_left_early = left.recv_timeout(Duration::from_millis(100)).is_ok();
            Ok(())
        });
        (taken.expect("the take began in time").is_some(), has_left_early)
    });
    is_reached.recv().expect("the take is under way");
    context.shutdown().expect("a shutdown works");
    let _ = has_left.send(());
    assert_eq!(taker.join().expect("the take ends"), (true, false));
}

/// rclpy does this: its signal thread shuts down while the main thread still uses the node.
#[test]
fn a_shutdown_does_not_wait_for_a_publication_under_way_and_completes_when_an_entity_ends() {
    let domain = domain();
    let peer = common::context(domain);
    let alone = files(domain);
    let context = common::context(domain);
    let node = common::node(&context, "n");
    let publisher = publisher(&node, "/t", depth(1));
    let ((reached, is_reached), (go, going)) = (channel(), channel());
    let (has_shut_down, shut_down) = channel();
    std::thread::scope(|scope| {
        scope.spawn(|| publisher.publish(&Slow { reached, go: Mutex::new(going) }).is_ok());
        is_reached.recv().expect("the publication is under way");
        scope.spawn(|| has_shut_down.send(context.shutdown()).expect("the test listens"));
        let answer = shut_down.recv_timeout(patience()).expect("the shutdown does not wait");
        answer.expect("a shutdown works");
        assert!(matches!(publisher.stream().end_of_day(), Err(Error::ShutDown)));
        assert!(graph::node_names(&peer).expect("the graph").is_empty(), "the graph does not show it any more");
        go.send(()).expect("the publication waits");
    });
    drop(publisher);
    assert_eq!(files(domain), alone, "all that the context had is gone with the first of its entities");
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
            // Long enough to notice, most times, a wait that the shutdown ends. Each yield may take long.
            let end = Instant::now() + Duration::from_micros(500);
            while Instant::now() < end {
                std::thread::yield_now();
            }
            triggered.store(true, Ordering::Release);
            guard.trigger();
            assert_eq!(waiter.join().expect("the wait ends"), (Outcome::Ready, [false, true], true));
        });
    }
}

/// A message that lets another thread shut the context down while it is serialized.
struct Last<'a>(&'a Context);

impl Outgoing for Last<'_> {
    fn size(&self) -> Result<usize> {
        std::thread::scope(|scope| scope.spawn(|| self.0.shutdown()).join().expect("no panic"))?;
        Ok(1)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, _: &mut [u8]) -> Result<usize> {
        Ok(1)
    }
}

#[test]
fn a_shutdown_ends_a_publication_that_waits_for_room_before_its_time_out() {
    let context = context(domain());
    let queue = publisher(&node(&context, "n"), "/t", Qos { history: History::KeepAll, ..Qos::default() });
    queue.stream().make_queue(1, Duration::from_secs(60)).expect("a queue");
    send(&queue, [1]);
    let answer = queue.publish(&Last(&context));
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
