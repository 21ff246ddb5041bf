//! Arrays that a publisher lends, and elements from elsewhere.

use std::ptr::null_mut;

use rmw_shoal::sys;

use crate::common::arrays::{LANGUAGES, Message, Pair, Type, first, owned};
use crate::common::{World, ok, take_error};
use shoal_test_fixtures::loans::body;

#[test]
fn an_array_that_a_publisher_lends_is_sent_from_where_it_is_also_when_other_fields_change_their_length() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "PointCloud2"));
        let mut message = Message::new(pair.ty);
        // Each field takes 20 bytes before the array.
        for (number, fields) in (0..).zip([2, 2, 3, 54, 105, 0, 1]) {
            ok(pair.lend(&mut message, c"data", 100_000));
            message.resize("fields", fields);
            let (_, _, room) = &message.arrays()[0];
            assert_eq!(room.len(), 100_000);
            let at = first(&mut message);
            let sent = body(number, 100_000);
            // SAFETY: memory that was lent for as many bytes.
            unsafe { at.copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
            // SAFETY: a handle, and a message of its type.
            ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
            assert!(message.arrays().is_empty(), "{language}: it was sent");
            let mut taken = pair.take();
            assert_eq!(taken.arrays(), owned(&[("data", 'B', &sent)]));
            // Nobody may do this, but it shows that the subscription looks at the same memory.
            // SAFETY: the memory is mapped as long as the publisher exists.
            unsafe { at.write(!sent[0]) };
            assert_eq!(taken.arrays()[0].2[0], !sent[0], "{language}: message {number} was copied");
        }
    }
}

#[test]
fn a_lent_array_is_copied_when_the_other_fields_have_grown_or_another_publisher_sends_it() {
    let world = World::new();
    for language in LANGUAGES {
        let ty = Type::new(language, "PointCloud2");
        let pair = Pair::new(&world, ty);
        let mut message = Message::new(ty);
        let sent = body(3, 50_000);
        for fields in [0, 1, 53, 4000, 2] {
            ok(pair.lend(&mut message, c"data", sent.len()));
            // SAFETY: memory that was lent for as many bytes.
            unsafe { first(&mut message).copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
            message.resize("fields", fields);
            let other = Pair::new(&world, ty);
            // SAFETY: handles, and a message of their type.
            unsafe {
                ok(sys::rmw_publish(other.publisher, message.at(), null_mut()));
                assert_eq!(message.arrays().len(), 1, "another publisher leaves it alone");
                ok(sys::rmw_publish(pair.publisher, message.at(), null_mut()));
            }
            assert!(message.arrays().is_empty());
            for _ in 0..2 {
                assert_eq!(pair.take().arrays(), owned(&[("data", 'B', &sent)]), "{language}, {fields} fields");
            }
        }
    }
}

#[test]
fn a_lent_array_that_is_shortened_or_emptied_arrives_without_the_other_elements() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "PointCloud2"));
        let mut message = Message::new(pair.ty);
        let sent = body(5, 50_000);
        for size in [sent.len(), 0, 20_000, 1, 0] {
            ok(pair.lend(&mut message, c"data", sent.len()));
            // SAFETY: memory that was lent for as many bytes.
            unsafe { first(&mut message).copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
            message.shorten("data", size);
            // The second publish finds the array empty.
            for expected in [&sent[..size], &[]] {
                // SAFETY: a handle, and a message of its type.
                ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
                assert_eq!(pair.take().bytes("data"), expected, "{language}, {size} bytes");
            }
        }
    }
}

#[test]
fn fields_behind_a_lent_array_may_grow_by_the_margin_before_it_is_copied() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "LaserScan"));
        let mut message = Message::new(pair.ty);
        let (margin, mut count) = (sys::SHOAL_IN_PLACE_MARGIN as usize / 4, 0);
        for (number, (more, stays)) in (0..).zip([(2000, false), (margin, true), (margin + 1, false), (0, true)]) {
            count += more;
            let sent = body(number, 20_000);
            ok(pair.lend(&mut message, c"ranges", sent.len() / 4));
            let at = first(&mut message);
            // SAFETY: memory that was lent for as many bytes.
            unsafe { at.copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
            message.resize("intensities", count);
            // SAFETY: a handle, and a message of its type.
            ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
            let mut taken = pair.take();
            let arrays = taken.arrays();
            assert_eq!((&arrays[0].2, arrays[1].2.len()), (&sent, 4 * count), "{language}");
            // The subscription sees this change only if it looks at the same memory.
            // SAFETY: the memory is mapped as long as the publisher exists.
            unsafe { at.write(!sent[0]) };
            assert_eq!(taken.arrays()[0].2[0] != sent[0], stays, "{language}, {count} intensities");
        }
    }
}

#[test]
fn elements_from_elsewhere_can_replace_a_lent_array_for_one_message() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "PointCloud2"));
        let mut message = Message::new(pair.ty);
        ok(pair.lend(&mut message, c"data", 50_000));
        let (lent, other) = (body(1, 50_000), body(2, 70_000));
        // SAFETY: memory that was lent for as many bytes.
        unsafe { first(&mut message).copy_from_nonoverlapping(lent.as_ptr(), lent.len()) };
        let at = first(&mut message);
        // SAFETY: memory that was lent for as many bytes, and that nobody writes to any more.
        let itself = unsafe { std::slice::from_raw_parts(at, lent.len()) };
        for elements in [&other[..], itself] {
            ok(pair.publish(&mut message, &[("data", 'B', elements)]));
            assert_eq!(pair.take().arrays(), owned(&[("data", 'B', elements)]), "{language}");
            assert_eq!(message.arrays(), owned(&[("data", 'B', &lent)]), "{language}: the message is as before");
        }
        // SAFETY: a handle, and a message of its type.
        ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
        assert_eq!(pair.take().arrays(), owned(&[("data", 'B', &lent)]), "{language}");
    }
}

#[test]
fn an_array_that_was_lent_after_a_shutdown_can_be_sent_by_another_context() {
    let (mut ended, world) = (World::new(), World::new());
    // SAFETY: a context that lives across the call.
    ok(unsafe { sys::rmw_shutdown(&mut *ended.context) });
    for language in LANGUAGES {
        let ty = Type::new(language, "PointCloud2");
        let (late, pair) = (Pair::new(&ended, ty), Pair::new(&world, ty));
        let mut message = Message::new(ty);
        assert_ne!(late.lend(&mut message, c"data", 1 << 62), sys::RMW_RET_OK, "{language}: no memory is that long");
        assert!(take_error().contains("4611686018427387904"));
        ok(late.lend(&mut message, c"data", 50_000));
        let sent = body(3, 50_000);
        // SAFETY: memory that was lent for as many bytes.
        unsafe { first(&mut message).copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
        // SAFETY: a handle, and a message of its type.
        ok(unsafe { sys::rmw_publish(pair.publisher, message.at(), null_mut()) });
        assert_eq!(pair.take().arrays(), owned(&[("data", 'B', &sent)]), "{language}");
    }
}

#[test]
fn a_wrong_path_costs_no_array_that_was_lent_before() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "PointCloud2"));
        let mut message = Message::new(pair.ty);
        ok(pair.lend(&mut message, c"data", 5000));
        for (path, size) in [(c"dates", 5000), (c"height", 5000)] {
            assert_eq!(pair.lend(&mut message, path, size), sys::RMW_RET_INVALID_ARGUMENT);
            take_error();
            assert_eq!(message.arrays().len(), 1, "{language}, {path:?}");
        }
    }
}
