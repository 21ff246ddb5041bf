//! Ordinary publishes, waits and takes of C and C++ messages read long arrays ahead.

use std::ptr::null_mut;
use std::sync::mpsc::channel;

use rmw_shoal::sys;
use shoal_test_support::{isolated, until};

use crate::common::arrays::{LANGUAGES, Message, Pair, Type};
use crate::common::{World, a_day, ok};

const BYTES: usize = 8 << 20;

/// Waits for one subscription.
fn wait(context: *mut sys::rmw_context_t, subscription: *mut sys::rmw_subscription_t) {
    // SAFETY: handles and arguments that live across the calls.
    unsafe {
        let set = sys::rmw_create_wait_set(context, 1);
        let mut entry = [(*subscription).data];
        let mut subscriptions = sys::rmw_subscriptions_t { subscriber_count: 1, subscribers: entry.as_mut_ptr() };
        ok(sys::rmw_wait(&mut subscriptions, null_mut(), null_mut(), null_mut(), null_mut(), set, &a_day()));
        ok(sys::rmw_destroy_wait_set(set));
    }
}

/// How many bytes `malloc` has handed out.
fn heap_bytes() -> usize {
    // SAFETY: takes no argument.
    let heap = unsafe { libc::mallinfo2() };
    heap.uordblks + heap.hblkhd
}

/// A take into a new message allocates no array only if it moves a copy in. A busy computer reads few messages ahead,
/// so the test goes on until it has counted enough.
fn count_messages_read_ahead(language: &str, name: &str, field: &str, width: usize) {
    let world = World::new();
    let pair = Pair::new(&world, Type::new(language, name));
    let (publisher, (ask, numbers)) = (pair.publisher.expose_provenance(), channel::<u8>());
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut sent = Message::new(Type::new(language, name));
            sent.resize(field, BYTES / width);
            for number in numbers {
                sent.elements(field, width).fill(number);
                let publisher = std::ptr::with_exposed_provenance(publisher);
                // SAFETY: a handle, and a message of its type.
                ok(unsafe { sys::rmw_publish(publisher, sent.at(), null_mut()) });
            }
        });
        let (mut number, mut moves) = (0_u8, 0);
        let mut receive = |got: &mut Message| {
            number = number.wrapping_add(1);
            ask.send(number).expect("the publisher listens");
            // SAFETY: the node's context.
            wait(unsafe { (*world.node).context }, pair.subscription);
            let before = heap_bytes();
            pair.take_a_copy(got);
            let has_allocated = heap_bytes() >= before + BYTES / 2;
            assert!(*got.elements(field, width) == *vec![number; BYTES]);
            has_allocated
        };
        let mut got = Message::new(pair.ty);
        assert!(receive(&mut got), "the first take allocates its array");
        until(&format!("a {name} in {language} is read ahead three times"), || {
            got = Message::new(pair.ty);
            moves += usize::from(!receive(&mut got));
            moves == 3
        });
        let address = got.elements(field, width).as_mut_ptr();
        receive(&mut got);
        assert_eq!(got.elements(field, width).as_mut_ptr(), address, "a reused {name} in {language}");
        drop(ask);
    });
}

#[test]
fn images_point_clouds_and_arrays_of_floats_are_read_ahead() {
    if std::thread::available_parallelism().is_ok_and(|cpus| cpus.get() == 1) {
        return println!("skipped: this process has one CPU");
    }
    let fields = [("Image", "data", 1), ("PointCloud2", "data", 1), ("LaserScan", "intensities", 4)];
    isolated(|| {
        for language in LANGUAGES {
            for (name, field, width) in fields {
                count_messages_read_ahead(language, name, field, width);
            }
        }
    });
}
