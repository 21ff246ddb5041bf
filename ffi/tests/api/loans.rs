//! What `tests/c/rmw/loans.c` does not check of loaned messages: their initial values, their cost, forks, and the texts
//! of errors. Some types are made by hand for their size.

use std::cell::Cell;
use std::ffi::{CStr, CString, c_void};
use std::mem::zeroed;
use std::ptr::null_mut;
use std::time::Duration;

use crate::common::{World, find_itself, message_type, ok, string_type, take_error};
use crate::in_place::forks::child_keeps;
use rmw_shoal::sys::{self, rosidl_message_type_support_t as Support};

type Member = sys::rosidl_typesupport_introspection_c__MessageMember;
type Members = sys::rosidl_typesupport_introspection_c__MessageMembers;

thread_local! {
    static HOW: Cell<u32> = const { Cell::new(99) };
}

/// Gives the first byte its default, and records what was asked for.
unsafe extern "C" fn init(message: *mut c_void, how: sys::rosidl_runtime_c__message_initialization) {
    HOW.set(how);
    // SAFETY: a message of at least one byte.
    unsafe { message.cast::<u8>().write(7) };
}

/// A type of `size` bytes that lives as long as the process.
fn made(size: usize) -> *const Support {
    // SAFETY: NULL, zero, false and no function are values of every field.
    let (mut member, mut members, mut support) =
        unsafe { (zeroed::<Member>(), zeroed::<Members>(), zeroed::<Support>()) };
    member.name_ = c"x".as_ptr();
    member.type_id_ = sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 as u8;
    member.is_array_ = true;
    member.array_size_ = size;
    members.message_namespace_ = c"made_msgs__msg".as_ptr();
    members.message_name_ = CString::new(format!("Bytes{size}")).unwrap().into_raw();
    members.member_count_ = 1;
    members.size_of_ = size;
    members.init_function = Some(init);
    members.members_ = Box::leak(Box::new(member));
    support.typesupport_identifier = c"rosidl_typesupport_introspection_c".as_ptr();
    support.func = Some(find_itself);
    support.data = std::ptr::from_mut(Box::leak(Box::new(members))).cast();
    Box::leak(Box::new(support))
}

/// A publisher and a subscription of one type.
struct Pair<'w> {
    world: &'w World,
    types: *const Support,
    publisher: *mut sys::rmw_publisher_t,
    subscription: *mut sys::rmw_subscription_t,
}

impl<'w> Pair<'w> {
    fn new(world: &'w World, types: *const Support, topic: &CStr) -> Pair<'w> {
        let (publisher, subscription) = world.endpoints(types, topic);
        Pair { world, types, publisher, subscription }
    }

    fn borrow(&self) -> *mut u8 {
        let mut at = null_mut();
        // SAFETY: a handle, a type and a place that live across the call.
        ok(unsafe { sys::rmw_borrow_loaned_message(self.publisher, self.types, &mut at) });
        at.cast()
    }

    fn publish(&self, at: *mut u8) -> sys::rmw_ret_t {
        // SAFETY: a handle; whatever `at` is, it is only compared.
        unsafe { sys::rmw_publish_loaned_message(self.publisher, at.cast(), null_mut()) }
    }

    fn give_back(&self, at: *mut u8) -> sys::rmw_ret_t {
        // SAFETY: as above.
        unsafe { sys::rmw_return_loaned_message_from_publisher(self.publisher, at.cast()) }
    }

    fn take(&self) -> Option<*mut u8> {
        let (mut at, mut taken) = (null_mut(), false);
        // SAFETY: a handle and places that live across the call.
        ok(unsafe { sys::rmw_take_loaned_message(self.subscription, &mut at, &mut taken, null_mut()) });
        assert_eq!(taken, !at.is_null());
        taken.then_some(at.cast())
    }

    fn done(&self, at: *mut u8) -> sys::rmw_ret_t {
        // SAFETY: as for `publish`.
        unsafe { sys::rmw_return_loaned_message_from_subscription(self.subscription, at.cast()) }
    }
}

impl Drop for Pair<'_> {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe { self.world.destroy(self.publisher, self.subscription) };
    }
}

/// # Safety
/// `at` leads to `N` bytes.
unsafe fn bytes<const N: usize>(at: *const u8) -> [u8; N] {
    // SAFETY: the caller's promise.
    unsafe { at.cast::<[u8; N]>().read_unaligned() }
}

#[test]
fn a_forked_child_keeps_the_message_that_its_parent_returns() {
    shoal_test_support::isolated(|| {
        const SIZE: usize = 100_000;
        let world = World::new();
        let pair = Pair::new(&world, made(SIZE), c"/t");
        let send_and_take = |number| {
            let lent = pair.borrow();
            // SAFETY: the message has so many bytes.
            unsafe { lent.write_bytes(number, SIZE) };
            ok(pair.publish(lent));
            pair.take().expect("it was sent")
        };
        let held = send_and_take(1);
        let go_on = || {
            assert_eq!(pair.done(held), sys::RMW_RET_OK);
            for at in [2, 3, 4].map(send_and_take) {
                assert_eq!(pair.done(at), sys::RMW_RET_OK);
            }
        };
        assert!(child_keeps(&[(held.cast_const(), vec![1; SIZE])], go_on));
    });
}

#[test]
fn a_message_of_either_language_is_lent_sent_and_read() {
    let world = World::new();
    for language in ["c", "cpp"] {
        let pair = Pair::new(&world, message_type(language, "geometry_msgs", "Point"), c"/t");
        let lent = pair.borrow();
        // SAFETY: a Point is three doubles.
        unsafe {
            assert_eq!(bytes::<24>(lent), [0; 24], "initialised");
            lent.cast::<[f64; 3]>().write([1.0, 2.0, 3.0]);
        }
        ok(pair.publish(lent));
        // SAFETY: integers, an array and a bool.
        let mut info: sys::rmw_message_info_t = unsafe { zeroed() };
        let (mut at, mut taken) = (null_mut(), false);
        // SAFETY: a handle and places that live across the call; a Point as above.
        unsafe {
            let code =
                sys::rmw_take_loaned_message_with_info(pair.subscription, &mut at, &mut taken, &mut info, null_mut());
            assert_eq!((code, taken), (sys::RMW_RET_OK, true), "{}", take_error());
            assert_eq!(at.cast::<[f64; 3]>().read(), [1.0, 2.0, 3.0]);
        }
        assert_eq!((info.publication_sequence_number, info.reception_sequence_number), (1, 1));
        assert!(info.source_timestamp > 0 && info.received_timestamp >= info.source_timestamp);
        ok(pair.done(at.cast()));
    }
}

#[test]
fn a_lent_message_has_its_defaults() {
    let world = World::new();
    for language in ["c", "cpp"] {
        let pair = Pair::new(&world, message_type(language, "test_msgs", "Defaults"), c"/t");
        // SAFETY: handles of ours.
        let can_loan = unsafe { (*pair.publisher).can_loan_messages && (*pair.subscription).can_loan_messages };
        assert!(can_loan, "booleans and padding inside do not matter to a publisher");
        for _ in 0..3 {
            let lent = pair.borrow();
            // SAFETY: bool, byte, char, float32, float64, then integers.
            unsafe {
                assert_eq!(bytes::<3>(lent), [1, 50, 100]);
                assert_eq!(f32::from_ne_bytes(bytes(lent.add(4))), 1.125);
                assert_eq!(u64::from_ne_bytes(bytes(lent.add(40))), 50_000_000);
                lent.write_bytes(0x01, 48);
            }
            ok(pair.publish(lent));
            let read = pair.take().expect("the message");
            // SAFETY: a message of 48 bytes.
            unsafe { assert_eq!(bytes::<3>(read), [1, 1, 1]) };
            assert_eq!(pair.done(read), sys::RMW_RET_OK);
        }
    }
}

#[test]
fn a_boolean_that_is_none_is_no_message() {
    let world = World::new();
    let pair = Pair::new(&world, message_type("c", "test_msgs", "Defaults"), c"/t");
    let lent = pair.borrow();
    // SAFETY: the boolean is the first byte.
    unsafe { lent.write(2) };
    assert_eq!(pair.publish(lent), sys::RMW_RET_OK);
    let (mut at, mut taken) = (null_mut(), true);
    // SAFETY: a handle and places that live across the call.
    let code = unsafe { sys::rmw_take_loaned_message(pair.subscription, &mut at, &mut taken, null_mut()) };
    assert_eq!((code, taken, at.is_null()), (sys::RMW_RET_OK, false, true));
    assert_eq!(pair.take(), None, "it is dropped");
}

#[test]
fn small_messages_are_initialised_whole_and_large_ones_in_their_defaults() {
    let world = World::new();
    let whole = sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL;
    for (size, how) in [(64, whole), (16 << 10, whole), (1 << 20, sys::ROSIDL_RUNTIME_C_MSG_INIT_DEFAULTS_ONLY)] {
        let pair = Pair::new(&world, made(size), c"/t");
        let lent = pair.borrow();
        assert_eq!(HOW.get(), how, "{size}");
        // SAFETY: a message of `size` bytes.
        unsafe {
            assert_eq!(lent.read(), 7);
            lent.write_bytes(0xff, size);
        }
        ok(pair.give_back(lent));
        let again = pair.borrow();
        // SAFETY: as above.
        unsafe { assert_eq!((again.read(), again.add(size - 1).read() == 0), (7, how == whole), "{size}") };
        assert_eq!(pair.give_back(again), sys::RMW_RET_OK);
    }
}

#[test]
fn a_wrong_loan_is_refused_with_its_reason_and_sends_nothing() {
    let world = World::new();
    let (point, bytes) = (message_type("c", "geometry_msgs", "Point"), made(24));
    let (pair, other) = (Pair::new(&world, point, c"/t"), Pair::new(&world, point, c"/t"));
    let invalid = sys::RMW_RET_INVALID_ARGUMENT;
    let mut own = [0.0_f64; 3];
    let mut full = own.as_mut_ptr().cast::<c_void>();
    let (mut at, mut taken) = (null_mut(), false);
    // SAFETY: handles, types and places that live across the calls.
    unsafe {
        assert_eq!(sys::rmw_borrow_loaned_message(pair.publisher, point, &mut full), invalid, "to prevent leaks");
        assert!(take_error().contains("already points to a message"));
        assert_eq!(sys::rmw_borrow_loaned_message(pair.publisher, bytes, &mut at), invalid, "another type");
        assert!(take_error().contains("the publisher's type is geometry_msgs/msg/Point"));
        assert!(at.is_null());
        assert_eq!(sys::rmw_take_loaned_message(pair.subscription, &mut full, &mut taken, null_mut()), invalid);
        assert!(take_error().contains("already points to a message"));
    }
    let lent = pair.borrow();
    assert_eq!([other.publish(lent), other.give_back(lent)], [sys::RMW_RET_ERROR; 2], "lent by another publisher");
    take_error();
    assert_eq!(pair.give_back(lent), sys::RMW_RET_OK);
    assert_eq!(pair.give_back(lent), sys::RMW_RET_ERROR, "twice");
    assert!(take_error().contains("is not on loan from this publisher"));
    assert_eq!(pair.take(), None, "nothing was sent");
    assert_eq!(other.take(), None);
}

#[test]
fn a_type_without_loans_is_named_in_the_error() {
    let world = World::new();
    let pair = Pair::new(&world, string_type(), c"/t");
    let mut at = null_mut();
    // SAFETY: a handle, a type and a place that live across the call.
    let code = unsafe { sys::rmw_borrow_loaned_message(pair.publisher, pair.types, &mut at) };
    assert_eq!((code, at.is_null()), (sys::RMW_RET_UNSUPPORTED, true));
    let error = take_error();
    let null = [pair.publish(null_mut()), pair.give_back(null_mut()), pair.done(null_mut())];
    assert_eq!(null, [sys::RMW_RET_UNSUPPORTED; 3], "whatever the message is");
    take_error();
    assert!(error.contains("std_msgs/msg/String") && error.contains("a string, a sequence"), "{error}");
}

#[test]
fn entities_are_destroyed_with_what_they_have_lent() {
    let world = World::new();
    for _ in 0..10 {
        let pair = Pair::new(&world, made(1 << 20), c"/t");
        let (sent, _kept) = (pair.borrow(), pair.borrow());
        ok(pair.publish(sent));
        assert!(pair.take().is_some());
    }
}

/// The CPU time that the calling thread has used.
fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: a plain structure that lives through the call.
    assert_eq!(unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) }, 0);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The CPU time of the fastest of many rounds of lending, sending, reading and giving back.
fn fastest_round(world: &World, size: usize) -> Duration {
    let pair = Pair::new(world, made(size), c"/t");
    let round = || {
        let start = cpu_time();
        let lent = pair.borrow();
        // SAFETY: a message of `size` bytes.
        unsafe { lent.add(size - 1).write(9) };
        assert_eq!(pair.publish(lent), sys::RMW_RET_OK);
        let read = pair.take().expect("the message");
        // SAFETY: as above.
        assert_eq!(unsafe { read.add(size - 1).read() }, 9);
        assert_eq!(pair.done(read), sys::RMW_RET_OK);
        cpu_time() - start
    };
    (0..300).map(|_| round()).min().expect("rounds")
}

fn assert_neither_copied_nor_cleared(world: &World, size: usize) {
    let pair = Pair::new(world, made(size), c"/t");
    let mut has_seen_old_byte = false;
    for round in 1..=30 {
        let lent = pair.borrow();
        // SAFETY: a message of `size` bytes.
        has_seen_old_byte |= unsafe { lent.add(size / 2).read_volatile() } != 0;
        assert_eq!(pair.publish(lent), sys::RMW_RET_OK);
        let read = pair.take().expect("the message");
        // SAFETY: as above. The publisher's memory stays mapped while the subscription holds the message.
        unsafe {
            lent.add(size / 2).write_volatile(round);
            assert_eq!(read.add(size / 2).read_volatile(), round, "the subscription reads a copy");
        }
        assert_eq!(pair.done(read), sys::RMW_RET_OK);
    }
    assert!(has_seen_old_byte, "each loan was cleared");
}

#[test]
fn a_loan_costs_the_same_whatever_its_size() {
    let world = World::new();
    assert_neither_copied_nor_cleared(&world, 8 << 20);
    if !shoal_test_support::is_long_run() {
        return;
    }
    let [small, medium, large] = [64, 64 << 10, 8 << 20].map(|size| fastest_round(&world, size));
    let mut bytes = vec![1_u8; 8 << 20];
    let clear = |_| {
        let start = cpu_time();
        // SAFETY: the whole vector.
        unsafe { std::hint::black_box(bytes.as_mut_ptr()).write_bytes(0, bytes.len()) };
        cpu_time() - start
    };
    let clearing = (0..10).map(clear).min().expect("rounds");
    assert!(medium.max(large) < small + clearing / 3, "{small:?}, {medium:?}, {large:?}; clearing 8 MiB: {clearing:?}");
}
