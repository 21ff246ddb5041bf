//! Callbacks for QoS events.

use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Barrier};
use std::time::Duration;

use crate::common::events::*;
use crate::common::*;
use shoal_rmw::{Event, EventKind, Liveliness, Outcome, Qos};
use shoal_test_support::patience;

/// Sets a callback for the event. It sends its counts into a channel.
fn calls(event: Event<'_>) -> Receiver<usize> {
    let (tell, told) = channel();
    // A call may come after the receiver was dropped.
    let call = move |count| {
        let _ = tell.send(count);
    };
    event.on_new(Some(Arc::new(call))).expect("a callback can be set");
    told
}

#[test]
fn callbacks_get_the_backlog_and_then_each_event_once() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let writer = publisher(&near, "/t", Qos::default());
    let (one, _two) = (subscription(&far, "/t", Qos::default()), subscription(&far, "/t", Qos::default()));
    let event = writer.event(EventKind::Matched);
    let told = calls(event);
    assert_eq!(told.recv_timeout(patience()), Ok(2), "two were there");
    let _three = subscription(&far, "/t", Qos::default());
    assert_eq!(told.recv_timeout(patience()), Ok(1));
    drop(one);
    assert_eq!(told.recv_timeout(patience()), Ok(1), "one that goes is an event, too");
    event.on_new(None).unwrap();
    let _four = subscription(&far, "/t", Qos::default());
    assert_eq!(event.take().unwrap(), matched((4, 4), (3, 3)), "a call takes nothing");
    let _five = subscription(&far, "/t", Qos::default());
    assert_eq!(calls(event).recv_timeout(patience()), Ok(1), "what was taken meanwhile is not reported");
    drop(writer);
}

#[test]
fn a_wait_that_the_first_call_of_a_callback_holds_back_is_woken() {
    let context = context(domain());
    let node = node(&context, "n");
    let (writer, _reader) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", latched(1)));
    // A wait for this event does not wake up by itself to check for killed processes.
    let event = writer.event(EventKind::IncompatibleQos);
    let meeting = Arc::new(Barrier::new(2));
    let in_call = meeting.clone();
    let call = move |_| {
        in_call.wait();
        in_call.wait();
    };
    std::thread::scope(|scope| {
        scope.spawn(|| event.on_new(Some(Arc::new(call))).expect("a callback can be set"));
        meeting.wait();
        // A wait without an end, because a timeout would find the event too.
        let (outcome, _) = when_asleep(|| wait_for(&context, event, Duration::MAX), || meeting.wait());
        assert_eq!(outcome, Outcome::Ready);
    });
}

#[test]
fn callbacks_are_called_for_missed_deadlines_and_leases() {
    let context = context(domain());
    let node = node(&context, "n");
    let manual = Qos { liveliness: Liveliness::ManualByTopic, lease: 50 * MS, deadline: 50 * MS, ..Qos::default() };
    let (reader, writer) = (subscription(&node, "/t", manual), publisher(&node, "/t", manual));
    let kinds = [EventKind::DeadlineMissed, EventKind::Liveliness];
    let told = kinds.map(|kind| (calls(writer.event(kind)), calls(reader.event(kind))));
    std::thread::sleep(Duration::from_millis(100));
    assert!(told.iter().all(|(w, r)| w.try_recv().is_err() && r.try_recv().is_err()), "nothing happened yet");
    send(&writer, *b"x");
    for (of_writer, of_reader) in told {
        assert!(of_writer.recv_timeout(patience()).is_ok_and(|count| count > 0));
        assert!(of_reader.recv_timeout(patience()).is_ok_and(|count| count > 0));
    }
}
