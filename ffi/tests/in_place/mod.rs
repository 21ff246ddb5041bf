//! Messages whose long arrays lie in shared memory, with types of both languages.

pub mod forks;
mod lending;

use std::ffi::c_char;
use std::ptr::null_mut;

use crate::common::arrays::{LANGUAGES, Message, Pair, Type, first, owned};
use crate::common::{World, ok, take_error};
use rmw_shoal::sys;
use shoal_test_fixtures::loans::body;

#[test]
fn only_long_arrays_stay_in_place() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "LaserScan"));
        let (long, short) = (body(1, 4096), body(2, 4092));
        let sent = [("ranges", 'f', &long[..]), ("intensities", 'f', &short[..])];
        let mut message = Message::new(pair.ty);
        ok(pair.publish(&mut message, &sent));
        let mut taken = pair.take();
        assert_eq!(taken.arrays(), owned(&sent[..1]), "{language}");
        assert!(message.arrays().is_empty(), "the message that was sent is as before");
        // What was taken can be sent on, and then has all of its arrays.
        let mut again = Message::new(pair.ty);
        // SAFETY: a handle, and a message of its type.
        ok(unsafe { sys::rmw_publish(pair.publisher, taken.at(), null_mut()) });
        assert!(pair.take_into(&mut again));
        assert_eq!(again.arrays(), owned(&sent[..1]));
    }
}

#[test]
fn an_array_is_named_by_its_way_through_the_message() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "MultiEchoLaserScan"));
        let mut message = Message::new(pair.ty);
        message.resize("ranges", 3);
        message.resize("intensities", 1);
        let (first, last) = (body(1, 5000), body(2, 9000));
        let sent = [
            ("ranges[0].echoes", 'f', &first[..]),
            ("ranges[2].echoes", 'f', &last),
            ("intensities[0].echoes", 'f', &first),
        ];
        ok(pair.publish(&mut message, &sent));
        assert_eq!(pair.take().arrays(), owned(&sent), "{language}");
    }
}

#[test]
fn a_message_can_be_taken_into_again_in_either_way() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "Image"));
        let mut message = Message::new(pair.ty);
        let mut taken = Message::new(pair.ty);
        for number in 0..100 {
            let sent = body(number, 5000 + usize::from(number));
            ok(pair.publish(&mut message, &[("data", 'B', &sent)]));
            match number % 3 {
                0 => {
                    pair.take_a_copy(&mut taken);
                    assert!(taken.arrays().is_empty());
                }
                _ => {
                    assert!(pair.take_into(&mut taken));
                    assert_eq!(taken.arrays(), owned(&[("data", 'B', &sent)]));
                }
            }
        }
        assert!(!pair.take_into(&mut taken), "there is nothing more");
        assert_eq!(taken.arrays().len(), 0, "message 99 was copied");
    }
}

#[test]
fn a_message_outlives_everything_that_it_came_from() {
    for language in LANGUAGES {
        let world = World::new();
        let pair = Pair::new(&world, Type::new(language, "Image"));
        let sent = body(9, 1 << 20);
        ok(pair.publish(&mut Message::new(pair.ty), &[("data", 'B', &sent)]));
        let mut taken = pair.take();
        let mut lent = Message::new(pair.ty);
        ok(pair.lend(&mut lent, c"data", sent.len()));
        drop(pair);
        drop(world);
        assert_eq!(taken.arrays(), owned(&[("data", 'B', &sent)]));
        // SAFETY: memory that was lent for as many bytes.
        unsafe { first(&mut lent).copy_from_nonoverlapping(sent.as_ptr(), sent.len()) };
    }
}

#[test]
fn what_does_not_fit_is_refused_with_the_reason() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "PointCloud2"));
        let mut message = Message::new(pair.ty);
        message.resize("fields", 1);
        let cases = [
            (c"dates", "has no field 'dates'"),
            (c"height", "'height' is no sequence of numbers"),
            (c"fields", "'fields' does not lead to an array of numbers"),
            (c"fields.name", "name an element, as in fields[0]"),
            (c"fields[1].name", "there is no fields[1]"),
            (c"fields[x].name", "write header.stamp or poses[0].position"),
            (c"fields[0].name", "'name' is no sequence of numbers"),
            (c"header[0].stamp", "'header' is not an array"),
            (c"", "'' is not a field"),
        ];
        for (path, reason) in cases {
            assert_eq!(pair.lend(&mut message, path, 5), sys::RMW_RET_INVALID_ARGUMENT);
            let error = take_error();
            assert!(error.contains(reason), "{path:?}: {error}");
        }
        assert_eq!(pair.lend(&mut message, c"data", usize::MAX), sys::RMW_RET_INVALID_ARGUMENT);
        take_error();
        assert_ne!(pair.lend(&mut message, c"data", usize::MAX / 4), sys::RMW_RET_OK);
        take_error();
        assert_eq!(pair.publish(&mut message, &[("data", 'f', &[0; 8])]), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("of type 'f', but it needs 'B'"));
        assert!(message.arrays().is_empty() && !pair.take_into(&mut message), "nothing was sent");
    }
}

#[test]
fn an_impossible_number_of_elements_is_refused() {
    let world = World::new();
    for language in LANGUAGES {
        let pair = Pair::new(&world, Type::new(language, "LaserScan"));
        let mut message = Message::new(pair.ty);
        let first = 0.5_f32;
        let (path, data, format) = (c"ranges".as_ptr(), (&raw const first).cast(), b'f' as c_char);
        let array = sys::shoal_array_t { path, data, size: (1 << 62) + 1, format };
        // SAFETY: a handle, a message of its type, and an array whose elements are not looked at.
        let code = unsafe { sys::shoal_publisher_publish_arrays(pair.publisher, message.at(), &array, 1) };
        assert_eq!(code, sys::RMW_RET_INVALID_ARGUMENT, "{language}");
        assert!(take_error().contains("has 4611686018427387905 elements"));
    }
}
