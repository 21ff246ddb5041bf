//! Each item goes to one worker, is acknowledged once, and goes to another worker when the first one is gone.

use std::sync::Arc;
use std::time::Duration;

use crate::common::queues::*;
use crate::common::*;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{Error, ErrorKind, Incoming, Outcome};

#[test]
fn each_item_goes_to_one_worker_and_is_acknowledged_once() {
    let domain = domain();
    let (a, b, c) = (context(domain), context(domain), context(domain));
    let queue = queue(&a, LONG);
    let workers = [worker(&b), worker(&c)];
    for number in 1..=4 {
        assert_eq!(send(&queue, [number]), u64::from(number));
    }
    let first = claim(&workers[0]).expect("an item");
    let second = claim(&workers[1]).expect("an item");
    assert_eq!((&first.0[..], &second.0[..]), (&[1][..], &[2][..]));
    assert!(acknowledge(&workers[1], &second.1), "out of order");
    assert!(!acknowledge(&workers[1], &second.1), "once");
    assert!(!acknowledge(&workers[1], &first.1), "it is the other one's");
    assert!(acknowledge(&workers[0], &first.1));
    let rest: Vec<_> = std::iter::from_fn(|| claim(&workers[0])).map(|(body, _)| body).collect();
    assert_eq!(rest, [[3], [4]]);
    assert!(claim(&workers[1]).is_none() && !workers[1].has_data());
}

#[test]
fn a_late_worker_finds_items_that_were_sent_before() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    for number in 1..=3 {
        assert!(send(&queue, [number]) > 0);
    }
    let early = worker(&b);
    let (_, item) = claim(&early).expect("an item");
    assert!(acknowledge(&early, &item));
    let late = worker(&b);
    assert!(late.has_data());
    assert_eq!(claim(&late).expect("an item").0, [2]);
}

#[test]
fn an_item_goes_to_another_worker_when_it_is_given_back_or_its_worker_leaves() {
    let domain = domain();
    let (a, b, c) = (context(domain), context(domain), context(domain));
    let queue = queue(&a, LONG);
    let (first, second) = (worker(&b), worker(&c));
    send(&queue, [1]);
    let (_, item) = claim(&first).expect("an item");
    assert!(!second.has_data());
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| wait_for(&c, &second, A_DAY));
        assert!(first.work_queue().give_back(&item).expect("the context lives"));
        assert_eq!(waiting.join().expect("it ends"), Outcome::Ready, "it is told");
    });
    let (_, again) = claim(&second).expect("the same item");
    assert!(
        !acknowledge(&first, &item) && !first.work_queue().give_back(&item).expect("the context lives"),
        "it has lost it"
    );
    drop(second);
    assert_eq!(wait_for(&b, &first, A_DAY), Outcome::Ready);
    let (body, item) = claim(&first).expect("the same item");
    assert_eq!((&body[..], again.sequence), (&[1][..], 1));
    assert!(acknowledge(&first, &item));
}

#[test]
fn an_item_whose_lease_runs_out_goes_to_another_worker_and_the_slow_one_has_lost_it() {
    let domain = domain();
    let (a, b, c) = (context(domain), context(domain), context(domain));
    let queue = queue(&a, Duration::from_millis(30));
    let (slow, next) = (worker(&b), worker(&c));
    send(&queue, [1]);
    let (_, lost) = claim(&slow).expect("an item");
    assert_eq!(wait_for(&c, &next, A_DAY), Outcome::Ready, "nobody rings for that");
    let (_, item) = claim(&next).expect("the same item");
    assert!(!acknowledge(&slow, &lost));
    assert!(acknowledge(&next, &item), "late or not, nobody else has claimed it");
}

#[test]
fn all_workers_are_told_of_the_end_after_the_last_acknowledgement() {
    let domain = domain();
    let (a, b, c) = (context(domain), context(domain), context(domain));
    let queue = queue(&a, LONG);
    let workers = [worker(&b), worker(&c)];
    for number in 1..=2 {
        assert!(send(&queue, [number]) > 0);
    }
    let items = [0, 1].map(|index: usize| claim(&workers[index]).expect("an item").1);
    queue.stream().finish().expect("it finishes");
    for worker in &workers {
        assert_eq!(worker.streams().take_event().expect("it lives"), None, "two are not acknowledged");
    }
    assert!(acknowledge(&workers[0], &items[0]));
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| wait_for(&b, &workers[0], A_DAY));
        assert!(acknowledge(&workers[1], &items[1]));
        assert_eq!(waiting.join().expect("it ends"), Outcome::EndOfStream, "it is told");
    });
    assert_eq!(wait_for(&c, &workers[1], A_DAY), Outcome::EndOfStream);
    for worker in &workers {
        let event = worker.streams().take_event().expect("it lives").expect("an end");
        assert_eq!((event.outcome, event.last_sequence), (Outcome::EndOfStream, 2));
    }
}

#[test]
fn items_can_be_done_after_their_producer_has_left() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let worker = worker(&b);
    for number in 1..=3 {
        assert!(send(&queue, [number]) > 0);
    }
    queue.stream().finish().expect("it finishes");
    drop(queue);
    for number in 1..=3 {
        let (body, item) = claim(&worker).expect("an item");
        assert_eq!(body, [number]);
        assert!(acknowledge(&worker, &item));
    }
    assert_eq!(wait_for(&b, &worker, A_DAY), Outcome::EndOfStream);
    drop((worker, a));
    assert!(files(domain).iter().all(|name| !name.contains("queue")), "{:?}", files(domain));
}

#[test]
fn a_producer_waits_while_its_window_is_full_and_no_longer() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let worker = worker(&b);
    for number in 0..WINDOW as u8 {
        assert!(send(&queue, [number]) > 0);
    }
    let full = queue.publish(&Bytes(vec![99])).expect_err("no room");
    assert_eq!(full.kind(), ErrorKind::Timeout, "{full}");
    assert!(full.to_string().contains("item 1 was not acknowledged"), "{full}");
    let (_, first) = claim(&worker).expect("an item");
    let (_, second) = claim(&worker).expect("an item");
    assert!(acknowledge(&worker, &second));
    assert!(queue.publish(&Bytes(vec![99])).is_err(), "the first one is what counts");
    std::thread::scope(|scope| {
        scope.spawn(|| while queue.publish(&Bytes(vec![99])).is_err() {});
        assert!(acknowledge(&worker, &first));
    });
    assert_eq!(claim(&worker).expect("an item").0, [2]);
}

#[derive(Debug)]
struct All;

impl SampleFilter for All {
    fn accepts(&self, _: Incoming) -> bool {
        true
    }
}

#[test]
fn publishers_and_subscriptions_that_do_not_fit_a_work_queue_are_refused() {
    let domain = domain();
    let a = context(domain);
    let producer = node(&a, "p");
    let refused = |result: shoal_rmw::Result<()>, what: &str| match result {
        Err(Error::InvalidArgument(text)) => assert!(text.contains(what), "{text}"),
        other => panic!("{other:?}"),
    };
    let first = publisher(&producer, "/t", keep_all());
    refused(first.stream().make_queue(0, LONG), "a window of 0 items");
    refused(first.stream().make_queue(1, Duration::ZERO), "a lease of 0ns");
    refused(publisher(&producer, "/t", depth(1)).stream().make_queue(1, LONG), "KeepLast");
    send(&first, [1]);
    refused(first.stream().make_queue(1, LONG), "has sent 1 samples");
    let second = queue(&a, LONG);
    refused(second.stream().make_queue(1, LONG), "a queue or a stream already");
    refused(subscription(&producer, "/t", depth(1)).work_queue().share(), "KeepLast");
    let worker = worker(&a);
    assert!(worker.take(&mut |_| Ok(())).is_err(), "it claims");
    refused(worker.set_filter(Some(Arc::new(All))), "shares work");
    worker.set_filter(None).expect("it has none");
    refused(worker.streams().hold_credit(), "shares work");
    let (filters, holds) = (subscription(&producer, "/t", keep_all()), subscription(&producer, "/t", keep_all()));
    filters.set_filter(Some(Arc::new(All))).expect("it takes");
    refused(filters.work_queue().share(), "shares work");
    holds.streams().hold_credit().expect("it takes");
    refused(holds.work_queue().share(), "shares work");
    let plain = subscription(&producer, "/t", keep_all());
    assert!(plain.work_queue().claim(&mut |_| Ok(())).is_err(), "it takes");
    for number in 0..100 {
        assert!(send(&first, [number]) > 0, "an ordinary publisher does not wait for workers");
    }
}

#[test]
fn the_item_of_a_killed_worker_goes_to_another_one() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let queue = queue(&a, LONG);
    let mut victim = Other::start(domain);
    for number in 1..=2 {
        assert!(send(&queue, [number]) > 0);
    }
    assert_eq!(victim.claims(), "1");
    let worker = worker(&b);
    let (body, second) = claim(&worker).expect("an item");
    assert_eq!(body, [2]);
    assert!(claim(&worker).is_none(), "the other one lives");
    victim.dies();
    assert_eq!(wait_for(&b, &worker, A_DAY), Outcome::Ready);
    let (body, first) = claim(&worker).expect("the dead one's");
    assert_eq!(body, [1]);
    assert!(acknowledge(&worker, &first) && acknowledge(&worker, &second));
    queue.stream().finish().expect("it finishes");
    assert_eq!(wait_for(&b, &worker, A_DAY), Outcome::EndOfStream);
}
