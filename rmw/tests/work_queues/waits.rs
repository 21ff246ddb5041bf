//! Workers that wait or have a callback are told of each item that they can claim, also when it is given on.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::common::queues::*;
use crate::common::*;
use shoal_rmw::{Error, Outcome, Publisher, Subscription, Waitable, wait};
use shoal_test_support::patience;

/// The counts that the worker's callback is called with.
fn calls(worker: &Subscription) -> Receiver<usize> {
    let (told, calls) = channel();
    let callback = move |count| {
        let _ = told.send(count);
    };
    worker.on_new_message(Some(Arc::new(callback))).expect("a callback can be set");
    calls
}

#[test]
fn a_callback_is_called_again_for_the_item_of_a_killed_worker() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let mut victim = Other::start(domain);
    let worker = subscription(&node(&b, "w"), "/t", keep_all());
    let calls = calls(&worker);
    worker.work_queue().share().expect("it is reliable and KEEP_ALL");
    send(&queue, [1]);
    assert_eq!(calls.recv_timeout(patience()), Ok(1));
    assert_eq!(victim.claims(), "1");
    victim.dies();
    assert_eq!(calls.recv_timeout(patience()), Ok(1), "it is given on");
    assert_eq!(claim(&worker).expect("the dead one's").0, [1]);
}

#[test]
fn a_callback_is_called_again_each_time_that_a_lease_runs_out() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, Duration::from_millis(50));
    let (mut slow, worker) = (Other::start(domain), worker(&b));
    let calls = calls(&worker);
    send(&queue, [1]);
    assert_eq!(calls.recv_timeout(patience()), Ok(1));
    for _ in 0..3 {
        assert_eq!(slow.claims(), "1");
        assert_eq!(calls.recv_timeout(patience()), Ok(1), "it is given on");
    }
    slow.dies();
}

#[test]
fn a_callback_counts_only_items_that_can_be_claimed() {
    let domain = domain();
    let (a, b, c) = (context(domain), context(domain), context(domain));
    let queue = queue(&a, LONG);
    let (first, second) = (worker(&b), worker(&c));
    for number in 1..=3 {
        assert!(send(&queue, [number]) > 0);
    }
    let (_, item) = claim(&first).expect("an item");
    let calls = calls(&second);
    assert_eq!(calls.recv_timeout(patience()), Ok(2), "one is claimed");
    assert!(first.work_queue().give_back(&item).expect("the context lives"));
    assert_eq!(calls.recv_timeout(patience()), Ok(1), "it is given on");
    assert!(claim(&second).is_some());
    send(&queue, [4]);
    assert_eq!(calls.recv_timeout(patience()), Ok(1), "what it knows is not told again");
}

#[test]
fn a_callback_is_not_called_again_for_an_item_that_its_own_worker_cannot_read() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let worker = worker(&b);
    let calls = calls(&worker);
    send(&queue, [1]);
    assert_eq!(calls.recv_timeout(patience()), Ok(1));
    for _ in 0..3 {
        let failed = worker.work_queue().claim(&mut |_| Err(Error::Other("no memory".into())));
        assert!(failed.is_err_and(|error| error.to_string() == "no memory"));
    }
    send(&queue, [2]);
    assert_eq!(calls.recv_timeout(patience()), Ok(1), "the second one alone");
    assert_eq!(claim(&worker).expect("it was given back").0, [1]);
    assert!(claim(&worker).is_some());
    assert_eq!(calls.try_recv().ok(), None);
}

/// Returns the thread that calls the worker's callback. Sends an item for that.
fn caller(worker: &Subscription, queue: &Publisher) -> i32 {
    let (told, calls) = channel();
    let callback = move |_| {
        let _ = told.send(this_thread());
    };
    worker.on_new_message(Some(Arc::new(callback))).expect("a callback can be set");
    send(queue, [1]);
    calls.recv_timeout(patience()).expect("a call")
}

#[test]
fn a_waiting_worker_sleeps_while_there_is_no_work() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let worker = worker(&b);
    let caller = caller(&worker, &queue);
    let (_, item) = claim(&worker).expect("an item");
    assert!(acknowledge(&worker, &item));
    std::thread::scope(|scope| {
        let (told, threads) = channel();
        let (b, worker) = (&b, &worker);
        scope.spawn(move || {
            told.send(this_thread()).expect("somebody wants to know");
            wait(b, &[Waitable::Subscription(worker)], &mut [false], Some(A_DAY)).expect("waiting works")
        });
        let waiter = threads.recv().expect("it says so");
        let idle = stays_asleep(waiter) && stays_asleep(caller);
        send(&queue, [2]);
        assert!(idle, "they look though there is nothing");
    });
}

#[test]
fn the_callback_thread_sleeps_after_a_shutdown() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (queue, worker) = (queue(&a, LONG), worker(&b));
    let caller = caller(&worker, &queue);
    std::thread::scope(|scope| scope.spawn(|| b.shutdown().expect("it lives")).join().expect("it shuts down"));
    until_it_sleeps(caller);
}

#[test]
fn a_wait_that_began_before_its_subscription_shares_work_notices_a_killed_worker() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let mut victim = Other::start(domain);
    send(&queue, [1]);
    assert_eq!(victim.claims(), "1");
    let late = subscription(&node(&b, "w"), "/t", keep_all());
    std::thread::scope(|scope| {
        let (told, threads) = channel();
        let (b, late) = (&b, &late);
        let waiting = scope.spawn(move || {
            told.send(this_thread()).expect("somebody wants to know");
            // Without a time-out, because the wait would look once more at its end.
            wait(b, &[Waitable::Subscription(late)], &mut [false], None).expect("waiting works")
        });
        until_it_sleeps(threads.recv().expect("it says so"));
        late.work_queue().share().expect("it is reliable and KEEP_ALL");
        victim.dies();
        assert_eq!(waiting.join().expect("it ends"), Outcome::Ready);
    });
}
