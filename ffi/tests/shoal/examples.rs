//! The examples in C++ print what their descriptions promise.

use super::programs::{Program, Stage};

fn example(stage: &Stage, name: &str) -> Program {
    stage.start(&format!("../../examples/rmw_{name}.cpp"), &[])
}

fn prints(name: &str, lines: &[&str]) {
    let stage = Stage::new();
    let mut example = example(&stage, name);
    for line in lines {
        example.expect(line);
    }
    assert_eq!(example.end(), Some(0));
}

#[test]
fn an_interruption_ends_when_a_signal_arrives() {
    let stage = Stage::new();
    let mut example = example(&stage, "interrupt");
    example.expect("waiting");
    example.signal(libc::SIGTERM);
    example.expect("interrupted, goodbye");
    assert_eq!(example.end(), Some(0));
}

#[test]
fn a_stream_shows_its_ends_in_order() {
    let session = ["got 1", "got 2", "the session of the publisher has ended", "got 3"];
    prints(
        "stream",
        &[&session[..], &["the stream of the publisher has ended", "the stream of the topic has ended"]].concat(),
    );
}

#[test]
fn a_slow_subscriber_is_shed_and_joins_again() {
    prints("slow_subscriber", &["shed with all samples after 0 unread", "joined again at sample 10", "got 11"]);
}

#[test]
fn completion_is_reached_once_everything_was_taken() {
    prints("completion", &["late subscriptions: 1", "got 1", "got 2", "got 3", "everything was taken"]);
}

#[test]
fn credit_lets_three_chunks_be_in_flight() {
    let first = ["sent 6 bytes", "consumed 01", "consumed 23", "consumed 45"];
    prints("credit", &[&first[..], &["sent 10 bytes", "consumed 67", "consumed 89", "the stream has ended"]].concat());
}

#[test]
fn a_work_queue_gives_an_item_on() {
    let done = ["worker 1 has done item 1", "worker 0 has done item 2", "worker 1 has done item 3"];
    prints("work_queue", &[&["worker 0 gives back item 1"], &done[..], &["the queue has ended"]].concat());
}

#[test]
fn joining_tells_history_from_live_samples() {
    prints("join", &["1 history", "2 history", "3 history", "4 live", "5 live"]);
}

#[test]
fn counters_are_tickets() {
    prints("counters", &["ticket 101", "ticket 102"]);
}

#[test]
fn a_long_message_is_never_copied() {
    prints("in_place", &["sent; 0 bytes are left", "got 8388608 bytes, the last is x; arrays in place: 1"]);
}
