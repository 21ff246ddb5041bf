//! Messages whose arrays stay in shared memory, in C and C++: held over the death of their publisher, over the end of
//! their own context, over a fork, and when there are too many of them.

use std::io::Write;

use super::programs::{Program, Stage};
use crate::common::watchdog;

const HOLDERS: [&str; 2] = ["shoal_in_place.c", "shoal_in_place.cpp"];

/// A holder of `count` messages, of which `in_place` are in shared memory, and their sender. The topic is theirs alone:
/// the sender waits for a subscription, and that must be the holder's.
fn held(stage: &Stage, source: &str, [role, topic]: [&str; 2], count: usize, in_place: usize) -> (Program, Program) {
    let holder = stage.start(source, &[role, topic, &count.to_string()]);
    let sender = stage.start(HOLDERS[0], &["send", topic, &count.to_string()]);
    sender.expect("sent");
    holder.expect(&format!("holding {in_place}"));
    (holder, sender)
}

fn is_unchanged(holder: &mut Program) {
    holder.input().write_all(b"\n").expect("a pipe");
    holder.expect("unchanged");
}

fn end(mut holder: Program) {
    holder.close_input();
    holder.expect("done");
    assert_eq!(holder.end(), Some(0));
}

#[test]
fn held_messages_outlive_their_killed_publisher() {
    watchdog();
    for source in HOLDERS {
        let stage = Stage::new();
        let (mut holder, sender) = held(&stage, source, ["hold", "/first"], 7, 7);
        is_unchanged(&mut holder);
        drop(sender);
        // The next one removes what the killed one has left.
        let (next, other) = held(&stage, source, ["hold", "/second"], 3, 3);
        is_unchanged(&mut holder);
        end(next);
        drop(other);
        end(holder);
    }
}

#[test]
fn held_messages_outlive_their_context_and_a_fork() {
    watchdog();
    for source in HOLDERS {
        let stage = Stage::new();
        let (mut holder, _sender) = held(&stage, source, ["outlive", "/bytes"], 7, 7);
        is_unchanged(&mut holder);
        end(holder);
    }
}

#[test]
fn messages_are_copied_when_too_many_are_held() {
    watchdog();
    for source in HOLDERS {
        let stage = Stage::new();
        let (mut holder, _sender) = held(&stage, source, ["hold", "/bytes"], 70, 56);
        is_unchanged(&mut holder);
        end(holder);
    }
}

#[test]
fn a_zero_copy_message_has_one_array_that_behaves_like_that_of_an_ordinary_message() {
    // This includes the compiler, which takes long for templates under the address sanitizer.
    shoal_test_support::watchdog(600);
    let stage = Stage::new();
    let mut program = stage.start("shoal_in_place_one_array.cpp", &[]);
    program.expect("done");
    assert_eq!(program.end(), Some(0));
}
