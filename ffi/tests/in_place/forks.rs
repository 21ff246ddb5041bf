//! A forked child keeps the zero-copy messages that its parent held at the fork, whatever the parent does later.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::ptr::null_mut;

use rmw_shoal::sys;
use shoal_test_support::isolated;

use crate::common::arrays::{LANGUAGES, Message, Pair, Type, first};
use crate::common::{World, ok};
use shoal_test_fixtures::loans::body;

/// Frames of this size share their first and last page with other frames.
const SIZE: usize = 10_000;

/// Forks, and runs `go_on` in the parent. Returns whether the child still finds `expected` at each address afterwards.
pub fn child_keeps(frames: &[(*const u8, Vec<u8>)], go_on: impl FnOnce()) -> bool {
    let (mut to_child, mut from_parent) = UnixStream::pair().expect("sockets");
    // SAFETY: the child only reads memory that was mapped at the fork, and makes system calls.
    unsafe {
        let child = libc::fork();
        if child == 0 {
            drop(to_child);
            let _ = from_parent.read(&mut [0]);
            let is_kept =
                frames.iter().all(|(at, expected)| std::slice::from_raw_parts(*at, expected.len()) == expected);
            libc::_exit(i32::from(!is_kept));
        }
        go_on();
        to_child.write_all(&[0]).expect("the child listens");
        let mut status = 0;
        assert_eq!(libc::waitpid(child, &mut status, 0), child);
        status == 0
    }
}

fn send(pair: &Pair<'_>, number: u8) {
    ok(pair.publish(&mut Message::new(pair.ty), &[("data", 'B', &body(number, SIZE))]));
}

/// Makes the publisher overwrite each buffer that no subscription has on loan.
fn send_and_hold_others(pair: &Pair<'_>) {
    let mut held = Vec::new();
    for number in 100..120 {
        send(pair, number);
        held.push(pair.take());
    }
}

#[test]
fn a_child_keeps_the_received_frames_that_its_parent_releases() {
    isolated(|| {
        let world = World::new();
        for language in LANGUAGES {
            let pair = Pair::new(&world, Type::new(language, "Image"));
            let (mut held, mut frames) = (Vec::new(), Vec::new());
            for number in 1..=3 {
                send(&pair, number);
                let mut message = pair.take();
                frames.push((first(&mut message).cast_const(), body(number, SIZE)));
                held.push(message);
            }
            let go_on = || {
                drop(held);
                send_and_hold_others(&pair);
            };
            assert!(child_keeps(&frames, go_on), "{language}");
        }
    });
}

#[test]
fn a_child_keeps_a_lent_frame_that_its_parent_changes_and_publishes() {
    isolated(|| {
        let world = World::new();
        let pair = Pair::new(&world, Type::new("cpp", "Image"));
        let mut message = Message::new(pair.ty);
        ok(pair.lend(&mut message, c"data", SIZE));
        message.elements("data", 1).fill(1);
        let frames = [(first(&mut message).cast_const(), vec![1; SIZE])];
        let go_on = || {
            message.elements("data", 1).fill(2);
            // SAFETY: a handle, and a message of its type.
            ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
            assert_eq!(pair.take().bytes("data"), [2; SIZE]);
        };
        assert!(child_keeps(&frames, go_on));
    });
}
