//! A wait that skips idle items touches none of them, and still reports everything that a plain wait reports.

use std::any::Any;
use std::cell::RefCell;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::wake_ups::race;
use crate::common::services::{echo, response};
use crate::common::*;
use shoal_rmw::{
    Anchor, Context, EventKind, GuardCondition, InterruptMode, Outcome, Qos, Reliability, Subscription, WaitCache,
    WaitCounts, Wanted,
};
use shoal_test_support::{isolated, patience, until};

/// The result of a wait in which no item is ready.
const NOTHING: [usize; 0] = [];

thread_local! {
    static CACHE: RefCell<WaitCache> = RefCell::default();
}

/// A reader or an event. The address of its anchor is its key.
#[derive(Clone)]
struct Entry(Arc<Anchor>, Wanted);

impl Entry {
    fn new<T: Any + Send + Sync>(entity: &Arc<T>, wanted: Wanted) -> Entry {
        Entry(Arc::new(Anchor::new(Arc::<T>::downgrade(entity))), wanted)
    }

    fn key(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }
}

struct Executor<'a> {
    context: &'a Arc<Context>,
    readers: Vec<Entry>,
    guards: Vec<Arc<GuardCondition>>,
    events: Vec<Entry>,
    /// How many entities the last wait has asked.
    touched: AtomicUsize,
}

impl<'a> Executor<'a> {
    /// An executor whose first wait has found all items idle.
    fn new(context: &'a Arc<Context>, entries: impl IntoIterator<Item = Entry>) -> Self {
        let (events, readers) = entries.into_iter().partition(|entry| matches!(entry.1, Wanted::SubscriptionEvent(_)));
        let executor = Executor { context, readers, guards: Vec::new(), events, touched: AtomicUsize::new(0) };
        assert_eq!(executor.wait(Duration::ZERO), NOTHING);
        executor
    }

    /// The positions of the ready items.
    fn wait(&self, timeout: Duration) -> Vec<usize> {
        let Ok(ready) = CACHE.with_borrow_mut(|cache| self.wait_with(cache, timeout));
        ready
    }

    fn wait_with(&self, cache: &mut WaitCache, timeout: Duration) -> Result<Vec<usize>, Infallible> {
        let Executor { readers, guards, events, .. } = self;
        let counts = WaitCounts { readers: readers.len(), guards: guards.len(), events: events.len() };
        let mut wait = cache.begin(self, InterruptMode::Once, Some(self.context), counts);
        for reader in readers {
            wait.set_readers::<Infallible>(reader.1, &[reader.key()], |_| Ok(&reader.0))?;
        }
        let keys: Vec<_> = guards.iter().map(|guard| Arc::as_ptr(guard).addr()).collect();
        wait.set_guards::<Infallible>(&keys, |index| Ok(Some(guards[index].clone())))?;
        let keys = events.iter().map(|event| (event.key(), 0));
        wait.set_events::<Infallible>(keys, |index| Ok((&events[index].0, events[index].1)))?;
        let outcome = wait.wait(Some(timeout)).expect("waiting works");
        assert_eq!(outcome, if wait.ready().is_empty() { Outcome::TimedOut } else { Outcome::Ready });
        self.touched.store(wait.active_count(), Ordering::Relaxed);
        Ok(wait.ready().to_vec())
    }

    /// The end of any handle outdates all caches of its process, so a test that asserts this count is [`isolated`].
    fn touched(&self) -> usize {
        self.touched.load(Ordering::Relaxed)
    }

    fn woken_by<R: Send>(&self, cause: impl FnOnce() -> R + Send) -> (Vec<usize>, R) {
        when_asleep(|| self.wait(A_DAY), cause)
    }

    /// Sends and takes until a wait finds the message of its first entry by the watermarks. That needs two rounds, or
    /// more if other tests of this process outdate the cache.
    fn warm_up(&self, subscription: &Subscription, send: impl Fn()) {
        until("a wait that does not ask the subscription", || {
            send();
            assert_eq!(self.wait(A_DAY), [0]);
            assert!(take(subscription).is_some());
            self.touched() == 0
        });
    }
}

fn message_of(subscription: &Arc<Subscription>) -> Entry {
    Entry::new(subscription, Wanted::Message)
}

fn readers(subscriptions: &[Arc<Subscription>]) -> impl Iterator<Item = Entry> + '_ {
    subscriptions.iter().map(message_of)
}

#[test]
fn a_wait_touches_only_the_items_that_have_something() {
    isolated(|| {
        let context = context(domain());
        let node = node(&context, "n");
        let topics = (0..100).map(|number| format!("/t{number}"));
        let (publishers, subscriptions): (Vec<_>, Vec<_>) =
            topics.map(|topic| (publisher(&node, &topic, depth(5)), subscription(&node, &topic, depth(5)))).unzip();
        let kinds = [EventKind::IncompatibleQos, EventKind::IncompatibleType];
        let events =
            subscriptions.iter().flat_map(|one| kinds.map(|kind| Entry::new(one, Wanted::SubscriptionEvent(kind))));
        let executor = Executor::new(&context, readers(&subscriptions).chain(events));
        assert_eq!((executor.wait(Duration::from_millis(1)), executor.touched()), (vec![], 0));

        assert_eq!((executor.woken_by(|| send(&publishers[42], [1])).0, executor.touched()), (vec![42], 1));
        for position in [99, 0, 42] {
            send(&publishers[position], [2]);
        }
        assert_eq!((executor.wait(A_DAY), executor.touched()), (vec![0, 42, 99], 3));
        for position in [0, 42, 99] {
            assert!(take(&subscriptions[position]).is_some());
        }
        assert_eq!(executor.wait(A_DAY), [42], "one of its two messages is left");
    });
}

#[test]
fn a_skipped_service_gets_its_request_and_a_skipped_client_its_response() {
    let context = context(domain());
    let node = node(&context, "n");
    let (service, client) = (service(&node, "/s"), client(&node, "/s"));
    let executor =
        Executor::new(&context, [Entry::new(&service, Wanted::Request), Entry::new(&client, Wanted::Response)]);
    assert_eq!(executor.woken_by(|| client.send(&Bytes(vec![1])).expect("a request")).0, [0]);
    assert_eq!(echo(&service), 1);
    assert_eq!(executor.wait(A_DAY), [1]);
    assert_eq!(executor.wait(A_DAY), [1], "the response was not taken");
    assert!(response(&client).is_some());
    assert_eq!(executor.wait(Duration::ZERO), NOTHING);
}

#[test]
fn a_message_wakes_a_thread_that_uses_the_notes_of_another_thread() {
    let context = context(domain());
    let node = node(&context, "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", depth(1)));
    let first_wait = || Executor::new(&context, [message_of(&subscription)]);
    let executor = std::thread::scope(|scope| scope.spawn(first_wait).join().expect("the first thread"));
    assert_eq!(executor.woken_by(|| send(&publisher, [1])).0, [0]);
}

#[test]
fn an_incompatible_peer_is_reported_before_a_wait_and_during_one_until_the_event_is_taken() {
    let domain = domain();
    let (near, far) = (context(domain), context(domain));
    let (subscription, far_node) = (subscription(&node(&near, "near"), "/t", depth(1)), node(&far, "far"));
    let event = subscription.event(EventKind::IncompatibleQos);
    let executor = Executor::new(&near, [Entry::new(&subscription, Wanted::SubscriptionEvent(event.kind()))]);
    let best_effort = || publisher(&far_node, "/t", Qos { reliability: Reliability::BestEffort, ..depth(1) });
    let (ready, _first) = executor.woken_by(best_effort);
    assert_eq!(ready, [0]);
    for _ in 0..2 {
        assert_eq!(executor.wait(Duration::ZERO), [0]);
    }
    event.take().expect("a status");
    assert_eq!(executor.wait(Duration::ZERO), NOTHING);
    let _second = best_effort();
    assert_eq!(executor.wait(Duration::ZERO), [0]);
}

#[test]
fn a_change_of_another_topic_makes_a_wait_touch_nothing() {
    isolated(|| {
        let context = context(domain());
        let node = node(&context, "n");
        let subscription = subscription(&node, "/t", depth(1));
        let event = Entry::new(&subscription, Wanted::SubscriptionEvent(EventKind::IncompatibleQos));
        let executor = Executor::new(&context, [message_of(&subscription), event]);
        let _other = publisher(&node, "/other", depth(1));
        assert_eq!((executor.wait(Duration::ZERO), executor.touched()), (vec![], 0));
    });
}

#[test]
fn a_subscription_that_begins_to_watch_streams_or_to_share_work_is_skipped_no_longer() {
    isolated(|| {
        let context = context(domain());
        let node = node(&context, "n");
        let keep_all = Qos { history: shoal_rmw::History::KeepAll, ..Qos::default() };
        let subscriptions = ["/stream", "/work"].map(|topic| subscription(&node, topic, keep_all));
        let executor = Executor::new(&context, readers(&subscriptions));
        let touched_when_settled = || {
            for _ in 0..2 {
                assert_eq!(executor.wait(Duration::ZERO), NOTHING);
            }
            executor.touched()
        };
        assert_eq!(touched_when_settled(), 0);
        subscriptions[0].streams().watch();
        assert_eq!(touched_when_settled(), 1);
        subscriptions[1].work_queue().share().expect("a lossless subscription");
        assert_eq!(touched_when_settled(), 2);
    });
}

#[test]
fn the_notes_of_one_context_do_not_hold_in_the_wait_of_another() {
    let (own, other) = (context(domain()), context(domain()));
    let node = node(&own, "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", depth(1)));
    let executor = Executor { context: &other, ..Executor::new(&own, [message_of(&subscription)]) };
    assert_eq!(executor.wait(Duration::ZERO), NOTHING);
    assert_eq!(executor.woken_by(|| send(&publisher, [1])).0, [0]);
}

#[test]
fn a_warm_wait_finds_the_message_of_each_publisher_without_asking_the_subscription() {
    let context = context(domain());
    let node = node(&context, "n");
    let subscription = subscription(&node, "/tf", depth(100));
    let publishers: Vec<_> = (0..40).map(|_| publisher(&node, "/tf", depth(100))).collect();
    let executor = Executor::new(&context, [message_of(&subscription)]);
    for publisher in &publishers {
        executor.warm_up(&subscription, || _ = send(publisher, [1]));
        assert_eq!(executor.wait(Duration::ZERO), NOTHING);
    }
}

#[test]
fn a_warm_wait_reports_nothing_that_a_take_would_not_find() {
    type Change = fn(&Arc<shoal_rmw::Publisher>, &Subscription);
    let changes: [(&str, Change); 3] = [
        ("a mark without a sample", |publisher, _| publisher.stream().end_of_day().expect("a day")),
        ("a new join", |publisher, subscription| {
            send(publisher, [2]);
            subscription.bounds().rejoin(&publisher.gid()).expect("a known publisher");
        }),
        ("a shutdown by another thread", |publisher, subscription| {
            send(publisher, [2]);
            std::thread::scope(|scope| drop(scope.spawn(|| subscription.context().shutdown())));
        }),
    ];
    for (name, change) in changes {
        let context = context(domain());
        let node = node(&context, "n");
        let (publisher, subscription) = (publisher(&node, "/t", depth(5)), subscription(&node, "/t", depth(5)));
        let executor = Executor::new(&context, [message_of(&subscription)]);
        executor.warm_up(&subscription, || _ = send(&publisher, [1]));
        change(&publisher, &subscription);
        assert_eq!(executor.wait(Duration::ZERO), NOTHING, "{name}");
    }
}

#[test]
fn a_wait_does_not_report_the_message_that_another_thread_is_reading() {
    let context = context(domain());
    let node = node(&context, "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(5)), subscription(&node, "/t", depth(5)));
    let executor = Executor::new(&context, [message_of(&subscription)]);
    executor.warm_up(&subscription, || _ = send(&publisher, [1]));
    send(&publisher, [2]);
    let (reading, is_reading) = std::sync::mpsc::channel();
    let (waited, has_waited) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            subscription.take(&mut |_| {
                reading.send(()).expect("the test");
                // A right wait blocks until this read has ended, and a wrong one returns at once.
                let _ = has_waited.recv_timeout(Duration::from_millis(200));
                Ok(())
            })
        });
        is_reading.recv_timeout(patience()).expect("a message");
        assert_eq!(executor.wait(Duration::ZERO), NOTHING);
        drop(waited);
    });
}

#[test]
fn a_wait_reports_the_right_positions_however_its_entries_change() {
    const EACH: usize = 4;
    let context = context(domain());
    let node = node(&context, "n");
    let topics = (0..EACH).map(|number| format!("/t{number}"));
    let (publishers, subscriptions): (Vec<_>, Vec<_>) =
        topics.map(|topic| (publisher(&node, &topic, depth(1)), subscription(&node, &topic, depth(1)))).unzip();
    let entries: Vec<_> = readers(&subscriptions).collect();
    let guards = [(); EACH].map(|()| GuardCondition::new(&context));
    let mut executor = Executor::new(&context, []);
    // One bit for each subscription, and then one for each guard condition.
    let members = |mask: usize| (0..2 * EACH).filter(move |bit| mask >> bit & 1 == 1);
    let mut pending = 0;
    for round in 0..20_000_u64 {
        let [listed, ..] = (round / 3).pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes().map(usize::from);
        let caused = (round * round % 11) as usize % (2 * EACH);
        match publishers.get(caused) {
            Some(publisher) => _ = send(publisher, [1]),
            None => guards[caused - EACH].trigger(),
        }
        pending |= 1 << caused;
        executor.readers = members(listed).filter_map(|bit| entries.get(bit).cloned()).collect();
        executor.guards = members(listed >> EACH).map(|bit| guards[bit].clone()).collect();
        let expected = members(listed).enumerate().filter(|(_, bit)| pending >> bit & 1 == 1);
        assert_eq!(
            executor.wait(Duration::ZERO),
            expected.map(|(position, _)| position).collect::<Vec<_>>(),
            "{round}"
        );
        for subscription in members(listed & pending).filter_map(|bit| subscriptions.get(bit)) {
            assert!(take(subscription).is_some());
        }
        pending &= !listed;
    }
}

#[test]
fn no_trigger_of_a_skipped_guard_condition_is_lost_in_races_against_parking() {
    isolated(|| {
        let context = context(domain());
        let guard = GuardCondition::new(&context);
        let executor = Executor { guards: vec![guard.clone()], ..Executor::new(&context, []) };
        race(|| guard.trigger(), || assert_eq!((executor.wait(A_DAY), executor.touched()), (vec![0], 0)));
    });
}

#[test]
fn no_sample_of_a_skipped_subscription_is_lost_in_races_against_parking() {
    let domain = domain();
    let (near, far) = (context(domain), context(domain));
    let (near_node, publisher) = (node(&near, "near"), publisher(&node(&far, "far"), "/t7", depth(1)));
    let subscriptions: Vec<_> =
        (0..20).map(|number| subscription(&near_node, &format!("/t{number}"), depth(1))).collect();
    let executor = Executor::new(&near, readers(&subscriptions));
    race(
        || {
            send(&publisher, [1]);
        },
        || {
            assert_eq!(executor.wait(A_DAY), [7]);
            assert!(take(&subscriptions[7]).is_some());
        },
    );
}
