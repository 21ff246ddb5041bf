//! Callbacks for what a context sends to itself: the sending thread calls them, and no other thread wakes up.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, OnceLock};

use crate::common::callbacks::*;
use crate::common::{self, *};
use shoal_rmw::{Callback, Context, EventKind, Subscription};
use shoal_test_support::{isolated, patience};

/// Counts its calls, which have to come from the thread that creates it.
fn counter() -> (Arc<Sum>, Option<Callback>) {
    let (sum, here) = (Sum::new(), this_thread());
    let count = sum.callback().expect("a callback");
    let call = move |n| {
        assert_eq!(this_thread(), here, "called by another thread");
        count(n);
    };
    (sum, Some(Arc::new(call)))
}

/// The thread of a context that calls back for messages of other contexts.
fn notifier(context: &Arc<Context>, domain: usize) -> i32 {
    let other = common::context(domain);
    let subscription = subscription(&node(context, "n"), "/other", depth(1));
    let thread = Arc::new(OnceLock::new());
    let inside = thread.clone();
    set(&subscription, Some(Arc::new(move |_| inside.set(this_thread()).expect("one call"))));
    send(&publisher(&node(&other, "o"), "/other", depth(1)), *b"x");
    until("a call", || thread.get().is_some());
    *thread.get().expect("a call")
}

#[test]
fn own_messages_requests_and_responses_are_reported_before_sending_returns_and_wake_no_thread() {
    let domain = domain();
    let context = context(domain);
    let thread = notifier(&context, domain);
    let node = node(&context, "n");
    let (subscription, publisher) = (subscription(&node, "/t", depth(10)), publisher(&node, "/t", depth(10)));
    let (service, client) = (service(&node, "/s"), client(&node, "/s"));
    let ((messages, on_message), (requests, on_request), (responses, on_response)) = (counter(), counter(), counter());
    set(&subscription, on_message);
    service.on_new_request(on_request).expect("a callback can be set");
    client.on_new_response(on_response).expect("a callback can be set");
    // Executors set event callbacks too. They must not change anything here.
    subscription.event(EventKind::IncompatibleQos).on_new(Sum::new().callback()).expect("a callback can be set");
    let asleep = sleeps_through(thread, || {
        for sent in 1..=100 {
            send(&publisher, *b"x");
            assert_eq!(messages.get(), sent);
            assert!(take(&subscription).is_some());
            client.send(&Bytes(b"?".to_vec())).expect("sending works");
            assert_eq!(requests.get(), sent);
            let request = service.take(&mut |_| Ok(())).expect("taking works").expect("a request");
            service.respond(request.client, request.sequence, &Bytes(b"!".to_vec())).expect("answering works");
            assert_eq!(responses.get(), sent);
        }
    });
    assert!(asleep, "a thread was woken for what the senders report");
}

/// Passes each message on to the next topic, `left` times in all. Fails when one call comes within another.
fn pass_on(context: &Arc<Context>, from: &str, to: &str, left: &Arc<AtomicUsize>) -> Arc<Subscription> {
    let node = node(context, "n");
    let (subscription, publisher) = (subscription(&node, from, depth(10)), publisher(&node, to, depth(10)));
    let (taken, left, inside) = (Arc::downgrade(&subscription), left.clone(), AtomicUsize::new(0));
    set(
        &subscription,
        Some(Arc::new(move |_| {
            assert_eq!(inside.fetch_add(1, Ordering::Relaxed), 0, "a call within a call");
            let subscription = taken.upgrade().expect("it lives as long as its callback");
            assert!(!take_all(&subscription).is_empty());
            if left.load(Ordering::Relaxed) > 0 {
                left.fetch_sub(1, Ordering::Relaxed);
                send(&publisher, *b"x");
            }
            inside.store(0, Ordering::Relaxed);
        })),
    );
    subscription
}

#[test]
fn callbacks_that_send_to_themselves_or_in_a_circle_do_not_hold_up_the_first_sender() {
    let domain = domain();
    let context = context(domain);
    // The rings share no topic, because the last call of the first ring may still send after `drop`.
    for ring in [vec!["/self"], vec!["/a", "/b", "/c"]] {
        let left = Arc::new(AtomicUsize::new(usize::MAX));
        let next = ring.iter().cycle().skip(1);
        let passing: Vec<_> = ring.iter().zip(next).map(|(from, to)| pass_on(&context, from, to, &left)).collect();
        // If the sender made all the calls itself, this would never return.
        send(&publisher(&node(&context, "n"), ring[0], depth(10)), *b"x");
        until("10,000 calls", || left.load(Ordering::Relaxed) < usize::MAX - 10_000);
        left.store(0, Ordering::Relaxed);
        drop(passing);
    }
}

#[test]
fn a_sender_does_not_wait_for_a_callback_that_another_thread_runs() {
    let domain = domain();
    let context = context(domain);
    let node = node(&context, "n");
    let [one, other] =
        ["/one", "/other"].map(|topic| (subscription(&node, topic, depth(10)), publisher(&node, topic, depth(10))));
    // A lock of the user's code: the first callback needs it while this thread holds it and sends.
    let lock = Arc::new(Mutex::new(()));
    let (begun, begins) = channel();
    let (needed, sum) = (lock.clone(), Sum::new());
    set(
        &one.0,
        Some(Arc::new(move |_| {
            begun.send(()).expect("the test waits");
            drop(needed.lock());
        })),
    );
    set(&other.0, sum.callback());
    std::thread::scope(|scope| {
        let held = lock.lock().unwrap();
        scope.spawn(|| send(&one.1, *b"x"));
        begins.recv_timeout(patience()).expect("a call");
        send(&one.1, *b"x");
        send(&other.1, *b"x");
        assert_eq!(sum.get(), 0, "calls come one at a time");
        drop(held);
        sum.reaches(1);
        begins.recv_timeout(patience()).expect("the call for the second message");
    });
}

#[test]
fn a_callback_may_end_its_subscription_the_publisher_and_their_context() {
    let domain = domain();
    for shut_down in [false, true] {
        let context = context(domain);
        let node = node(&context, "n");
        let (subscription, publisher) = (subscription(&node, "/t", depth(10)), publisher(&node, "/t", depth(10)));
        let (sender, sum) = (Arc::downgrade(&publisher), Sum::new());
        let held = Mutex::new(Some((subscription.clone(), publisher, node, context.clone())));
        let count = sum.callback().expect("a callback");
        let call = move |n| {
            count(n);
            let (subscription, publisher, node, context) = held.lock().unwrap().take().expect("one call");
            if shut_down {
                context.shutdown().expect("the context leaves");
            }
            drop((subscription, publisher, node, context));
        };
        set(&subscription, Some(Arc::new(call)));
        drop((subscription, context));
        send(&sender.upgrade().expect("the callback holds it"), *b"x");
        // The context's thread makes the call if it was looking at that moment.
        sum.reaches(1);
        until("the end of the publisher", || sender.upgrade().is_none());
    }
    until("the end of the domain", || files(domain).is_empty());
}

#[test]
fn a_callback_may_fork_and_return_in_the_child() {
    // The child would inherit the locks and mappings of other tests.
    isolated(|| {
        let context = context(domain());
        let node = node(&context, "n");
        let (subscription, publisher) = (subscription(&node, "/t", depth(10)), publisher(&node, "/t", depth(10)));
        let child = Arc::new(OnceLock::new());
        let (inside, here) = (child.clone(), this_thread());
        let fork = move |_| {
            // The context's thread makes the call if it is looking at that moment.
            if this_thread() == here {
                // SAFETY: the child returns from the callback and ends. On its way it must not wait for threads that it
                // does not have.
                inside.set(unsafe { libc::fork() }).expect("one call");
            }
        };
        set(&subscription, Some(Arc::new(fork)));
        until("a call by this thread", || {
            send(&publisher, *b"x");
            child.get().is_some()
        });
        let child = *child.get().expect("a call");
        if child == 0 {
            // SAFETY: ends the child at once.
            unsafe { libc::_exit(7) };
        }
        let mut ended = 0;
        // SAFETY: the child just made.
        assert_eq!(unsafe { libc::waitpid(child, &mut ended, 0) }, child);
        assert_eq!(libc::WEXITSTATUS(ended), 7);
        let sum = Sum::new();
        set(&subscription, sum.callback());
        send(&publisher, *b"x");
        // The parent goes on.
        sum.reaches(1);
    });
}

#[test]
fn a_sender_does_not_wait_while_another_thread_takes() {
    let context = context(domain());
    let node = node(&context, "n");
    let (subscription, publisher) = (subscription(&node, "/t", depth(10)), publisher(&node, "/t", depth(10)));
    let sum = Sum::new();
    set(&subscription, sum.callback());
    send(&publisher, *b"x");
    let taken = subscription.take(&mut |_| {
        std::thread::scope(|scope| scope.spawn(|| send(&publisher, *b"y")).join()).expect("no panic");
        Ok(())
    });
    assert!(taken.expect("taking works").is_some());
    until("both are counted", || sum.get() == 2);
}
