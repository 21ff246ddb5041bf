//! A wait that skips idle items touches none of them, and still reports everything that a plain wait reports.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;

use super::wake_ups::race;
use crate::common::services::{echo, response};
use crate::common::*;
use shoal_rmw::{
    Context, Entries, EventKind, IdleNotes, InterruptMode, Outcome, Qos, Reliability, Subscription, WaitBuffers,
    WaitList, Waitable,
};
use shoal_test_support::patience;

/// The items of an executor, each with its notes.
struct Executor<'a> {
    context: &'a Arc<Context>,
    items: Vec<(Waitable<'a>, IdleNotes)>,
    /// How often waits have asked for an item.
    touched: AtomicUsize,
}

impl Entries for Executor<'_> {
    fn item(&self, position: usize) -> Option<Waitable<'_>> {
        self.touched.fetch_add(1, Ordering::Relaxed);
        Some(self.items[position].0)
    }
}

impl<'a> Executor<'a> {
    /// An executor whose first wait has found all items idle.
    fn new(context: &'a Arc<Context>, items: impl IntoIterator<Item = Waitable<'a>>) -> Self {
        let items = items.into_iter().map(|item| (item, IdleNotes::default())).collect();
        let executor = Executor { context, items, touched: AtomicUsize::new(0) };
        assert_eq!(executor.wait(Duration::ZERO), []);
        executor
    }

    /// The positions of the ready items.
    fn wait(&self, timeout: Duration) -> Vec<usize> {
        self.touched.store(0, Ordering::Relaxed);
        let buffers = WaitBuffers::default();
        let mut list = WaitList::new(InterruptMode::Once, Some(self.context), self, self.items.len(), buffers);
        for (item, notes) in &self.items {
            match item {
                Waitable::Event(event) => list.add_event(notes, event.kind()),
                _ => list.add_reader(notes),
            }
        }
        let outcome = list.wait(Some(timeout)).expect("waiting works");
        let ready: Vec<_> = list.results().filter(|(_, is_ready)| *is_ready).map(|(position, _)| position).collect();
        assert_eq!(outcome, if ready.is_empty() { Outcome::TimedOut } else { Outcome::Ready });
        ready
    }

    fn touched(&self) -> usize {
        self.touched.load(Ordering::Relaxed)
    }

    fn woken_by<R: Send>(&self, cause: impl FnOnce() -> R + Send) -> (Vec<usize>, R) {
        when_asleep(|| self.wait(patience()), cause)
    }
}

fn readers(subscriptions: &[Arc<Subscription>]) -> impl Iterator<Item = Waitable<'_>> {
    subscriptions.iter().map(|subscription| Waitable::Subscription(subscription))
}

#[test]
fn a_wait_touches_only_the_items_that_have_something() {
    let context = context(domain());
    let node = node(&context, "n");
    let topics = (0..100).map(|number| format!("/t{number}"));
    let (publishers, subscriptions): (Vec<_>, Vec<_>) =
        topics.map(|topic| (publisher(&node, &topic, depth(5)), subscription(&node, &topic, depth(5)))).unzip();
    let kinds = [EventKind::IncompatibleQos, EventKind::IncompatibleType];
    let events = subscriptions.iter().flat_map(|one| kinds.map(|kind| Waitable::Event(one.event(kind))));
    let executor = Executor::new(&context, readers(&subscriptions).chain(events));
    assert_eq!((executor.wait(Duration::from_millis(1)), executor.touched()), (vec![], 0));

    assert_eq!((executor.woken_by(|| send(&publishers[42], [1])).0, executor.touched()), (vec![42], 1));
    for position in [99, 0, 42] {
        send(&publishers[position], [2]);
    }
    assert_eq!((executor.wait(patience()), executor.touched()), (vec![0, 42, 99], 3));
    for position in [0, 42, 99] {
        assert!(take(&subscriptions[position]).is_some());
    }
    assert_eq!(executor.wait(patience()), [42], "one of its two messages is left");
}

#[test]
fn a_skipped_service_gets_its_request_and_a_skipped_client_its_response() {
    let context = context(domain());
    let node = node(&context, "n");
    let (service, client) = (service(&node, "/s"), client(&node, "/s"));
    let executor = Executor::new(&context, [Waitable::Service(&service), Waitable::Client(&client)]);
    assert_eq!(executor.woken_by(|| client.send(&Bytes(vec![1])).expect("a request")).0, [0]);
    assert_eq!(echo(&service), 1);
    assert_eq!(executor.wait(patience()), [1]);
    assert_eq!(executor.wait(patience()), [1], "the response was not taken");
    assert!(response(&client).is_some());
    assert_eq!(executor.wait(Duration::ZERO), []);
}

#[test]
fn a_message_wakes_a_thread_that_uses_the_notes_of_another_thread() {
    let context = context(domain());
    let node = node(&context, "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", depth(1)));
    let first_wait = || Executor::new(&context, [Waitable::Subscription(&subscription)]);
    let executor = std::thread::scope(|scope| scope.spawn(first_wait).join().expect("the first thread"));
    assert_eq!(executor.woken_by(|| send(&publisher, [1])).0, [0]);
}

#[test]
fn an_incompatible_peer_is_reported_before_a_wait_and_during_one_until_the_event_is_taken() {
    let domain = domain();
    let (near, far) = (context(domain), context(domain));
    let (subscription, far_node) = (subscription(&node(&near, "near"), "/t", depth(1)), node(&far, "far"));
    let event = subscription.event(EventKind::IncompatibleQos);
    let executor = Executor::new(&near, [Waitable::Event(event)]);
    let best_effort = || publisher(&far_node, "/t", Qos { reliability: Reliability::BestEffort, ..depth(1) });
    let (ready, _first) = executor.woken_by(best_effort);
    assert_eq!(ready, [0]);
    for _ in 0..2 {
        assert_eq!(executor.wait(Duration::ZERO), [0]);
    }
    event.take().expect("a status");
    assert_eq!(executor.wait(Duration::ZERO), []);
    let _second = best_effort();
    assert_eq!(executor.wait(Duration::ZERO), [0]);
}

#[test]
fn a_subscription_that_begins_to_watch_streams_or_to_share_work_is_skipped_no_longer() {
    let context = context(domain());
    let node = node(&context, "n");
    let keep_all = Qos { history: shoal_rmw::History::KeepAll, ..Qos::default() };
    let subscriptions = ["/stream", "/work"].map(|topic| subscription(&node, topic, keep_all));
    let executor = Executor::new(&context, readers(&subscriptions));
    let touched_when_settled = || {
        for _ in 0..2 {
            assert_eq!(executor.wait(Duration::ZERO), []);
        }
        executor.touched()
    };
    assert_eq!(touched_when_settled(), 0);
    subscriptions[0].streams().watch();
    assert_eq!(touched_when_settled(), 1);
    subscriptions[1].work_queue().share().expect("a lossless subscription");
    assert_eq!(touched_when_settled(), 2);
}

#[test]
fn the_notes_of_one_context_do_not_hold_in_the_wait_of_another() {
    let (own, other) = (context(domain()), context(domain()));
    let node = node(&own, "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", depth(1)));
    let executor = Executor { context: &other, ..Executor::new(&own, [Waitable::Subscription(&subscription)]) };
    assert_eq!(executor.wait(Duration::ZERO), []);
    assert_eq!(executor.woken_by(|| send(&publisher, [1])).0, [0]);
}

#[test]
fn no_sample_of_a_skipped_subscription_is_lost_in_100_000_races_against_parking() {
    let domain = domain();
    let (near, far) = (context(domain), context(domain));
    let (near_node, publisher) = (node(&near, "near"), publisher(&node(&far, "far"), "/t7", depth(1)));
    let subscriptions: Vec<_> =
        (0..20).map(|number| subscription(&near_node, &format!("/t{number}"), depth(1))).collect();
    let executor = Executor::new(&near, readers(&subscriptions));
    race(
        100_000,
        || {
            send(&publisher, [1]);
        },
        || {
            assert_eq!(executor.wait(patience()), [7]);
            assert!(take(&subscriptions[7]).is_some());
        },
    );
}
