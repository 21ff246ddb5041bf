//! What `take.c`, `waits.c` and `services.c` in `tests/c/rmw` do not check of messages, waits and requests.

use std::ffi::c_void;
use std::ptr::{null, null_mut};

use crate::common::{Pair, Text, World, a_day, default_profile, ok, set_bool_type, take_error};
use rmw_shoal::sys;

const NOW: sys::rmw_time_t = sys::rmw_time_t { sec: 0, nsec: 0 };

fn zero_info() -> sys::rmw_message_info_t {
    // SAFETY: returns a struct by value.
    unsafe { sys::rmw_get_zero_initialized_message_info() }
}

fn publish(publisher: *const sys::rmw_publisher_t, text: &str) {
    let message = Text::new(text);
    // SAFETY: handles and a message that live across the call.
    ok(unsafe { sys::rmw_publish(publisher, message.as_ptr(), null_mut()) });
}

fn take(subscription: *const sys::rmw_subscription_t) -> Option<String> {
    let (mut message, mut taken, mut info) = (Text::new("untouched"), true, zero_info());
    // SAFETY: as above.
    ok(unsafe { sys::rmw_take_with_info(subscription, message.as_mut_ptr(), &mut taken, &mut info, null_mut()) });
    assert!(taken || message.text() == "untouched");
    taken.then(|| message.text())
}

#[test]
fn a_take_leaves_the_messages_untouched_that_it_does_not_fill() {
    let pair = Pair::new();
    assert!(take(pair.subscription).is_none());
    for text in ["a", "b", "c"] {
        publish(pair.publisher, text);
    }
    let mut messages: Vec<Text> = (0..4).map(|_| Text::new("")).collect();
    let mut pointers: Vec<*mut c_void> = messages.iter_mut().map(Text::as_mut_ptr).collect();
    let mut infos = vec![zero_info(); 4];
    let mut taken = 0;
    // SAFETY: sequences over vectors that live across the calls.
    unsafe {
        let mut sequence = sys::rmw_get_zero_initialized_message_sequence();
        sequence.data = pointers.as_mut_ptr();
        sequence.capacity = 4;
        let mut info_sequence = sys::rmw_get_zero_initialized_message_info_sequence();
        info_sequence.data = infos.as_mut_ptr();
        info_sequence.capacity = 4;
        let mut call = |count| {
            let (m, i) = (&raw mut sequence, &raw mut info_sequence);
            sys::rmw_take_sequence(pair.subscription, count, m, i, &mut taken, null_mut())
        };
        assert_eq!(call(5), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("holds 4 entries"));
        ok(call(4));
    }
    assert_eq!(messages.iter().map(Text::text).collect::<Vec<_>>(), ["a", "b", "c", ""]);
}

#[test]
fn a_serialized_message_without_a_whole_header_is_refused_with_its_length() {
    let pair = Pair::new();
    let mut bytes = [0, 1, 0];
    // SAFETY: a live publisher, and an array over bytes that outlive the call.
    let code = unsafe {
        let mut array = sys::rcutils_get_zero_initialized_uint8_array();
        array.buffer = bytes.as_mut_ptr();
        array.buffer_length = bytes.len();
        sys::rmw_publish_serialized_message(pair.publisher, &array, null_mut())
    };
    assert_eq!(code, sys::RMW_RET_INVALID_ARGUMENT);
    assert!(take_error().contains("3 bytes"));
}

/// Takes a message as bytes, into an array that contained something longer before.
fn take_bytes(subscription: *const sys::rmw_subscription_t) -> Vec<u8> {
    // SAFETY: an array that is initialized, written and finalized here.
    unsafe {
        let allocator = sys::rcutils_get_default_allocator();
        let mut array = sys::rcutils_get_zero_initialized_uint8_array();
        assert_eq!(sys::rcutils_uint8_array_init(&mut array, 64, &allocator), 0);
        array.buffer.write_bytes(0xa5, 64);
        let mut taken = false;
        let code = sys::rmw_take_serialized_message(subscription, &mut array, &mut taken, null_mut());
        assert_eq!((code, taken), (sys::RMW_RET_OK, true), "{}", take_error());
        let bytes = std::slice::from_raw_parts(array.buffer, array.buffer_length).to_vec();
        assert_eq!(sys::rcutils_uint8_array_fini(&mut array), 0);
        bytes
    }
}

#[test]
fn taken_bytes_are_padded_with_zeros_to_four_and_can_be_published_again() {
    let pair = Pair::new();
    for (text, bytes) in [
        ("abc", b"\0\x01\0\0\x04\0\0\0abc\0".as_slice()),
        ("abcd", b"\0\x01\0\0\x05\0\0\0abcd\0\0\0\0"),
        ("hello", b"\0\x01\0\0\x06\0\0\0hello\0\0\0"),
        ("abcdef", b"\0\x01\0\0\x07\0\0\0abcdef\0\0"),
    ] {
        publish(pair.publisher, text);
        let mut taken = take_bytes(pair.subscription);
        assert_eq!(taken, bytes, "{text}");
        // SAFETY: an array over a vector that outlives the call.
        unsafe {
            let mut again = sys::rcutils_get_zero_initialized_uint8_array();
            again.buffer = taken.as_mut_ptr();
            again.buffer_length = taken.len();
            assert_eq!(sys::rmw_publish_serialized_message(pair.publisher, &again, null_mut()), sys::RMW_RET_OK);
            assert_eq!(sys::rmw_publish_serialized_message(pair.publisher, &again, null_mut()), sys::RMW_RET_OK);
        }
        assert_eq!(take(pair.subscription).expect("a message"), text);
        assert_eq!(take_bytes(pair.subscription), bytes, "{text} again");
    }
}

/// Waits for one subscription and one guard condition; the code, and which of them was ready.
fn wait(
    world: &World,
    subscription: *const sys::rmw_subscription_t,
    guard: *const sys::rmw_guard_condition_t,
    timeout: *const sys::rmw_time_t,
) -> (sys::rmw_ret_t, bool, bool) {
    // SAFETY: handles of ours and arrays that live across the calls.
    unsafe {
        let set = sys::rmw_create_wait_set((&raw const *world.context).cast_mut(), 2);
        assert!(!set.is_null(), "{}", take_error());
        let (mut one, mut other) = ([(*subscription).data], [(*guard).data]);
        let mut subscriptions = sys::rmw_subscriptions_t { subscriber_count: 1, subscribers: one.as_mut_ptr() };
        let mut guards = sys::rmw_guard_conditions_t { guard_condition_count: 1, guard_conditions: other.as_mut_ptr() };
        let (s, g) = (&raw mut subscriptions, &raw mut guards);
        let code = sys::rmw_wait(s, g, null_mut(), null_mut(), null_mut(), set, timeout);
        assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
        (code, !one[0].is_null(), !other[0].is_null())
    }
}

#[test]
fn a_message_is_reported_until_it_is_taken_and_any_timeout_is_accepted() {
    let pair = Pair::new();
    let context = (&raw const *pair.world.context).cast_mut();
    // SAFETY: as above.
    let guard = unsafe { sys::rmw_create_guard_condition(context) };
    assert!(!guard.is_null(), "{}", take_error());
    publish(pair.publisher, "x");
    assert_eq!(wait(&pair.world, pair.subscription, guard, &a_day()), (sys::RMW_RET_OK, true, false));
    assert_eq!(wait(&pair.world, pair.subscription, guard, null()), (sys::RMW_RET_OK, true, false));
    assert!(take(pair.subscription).is_some());
    // SAFETY: as above.
    assert_eq!(unsafe { sys::rmw_trigger_guard_condition(guard) }, sys::RMW_RET_OK);
    let endless = sys::rmw_time_t { sec: u64::MAX, nsec: u64::MAX };
    assert_eq!(wait(&pair.world, pair.subscription, guard, &endless), (sys::RMW_RET_OK, false, true));
    assert_eq!(wait(&pair.world, pair.subscription, guard, &NOW), (sys::RMW_RET_TIMEOUT, false, false));
    // SAFETY: as above.
    assert_eq!(unsafe { sys::rmw_destroy_guard_condition(guard) }, sys::RMW_RET_OK);
}

#[test]
fn the_error_of_a_wait_names_the_null_entry() {
    let world = World::new();
    let mut entries = [null_mut()];
    // SAFETY: as above.
    unsafe {
        let set = sys::rmw_create_wait_set((&raw const *world.context).cast_mut(), 0);
        let mut clients = sys::rmw_clients_t { client_count: 1, clients: entries.as_mut_ptr() };
        let code = sys::rmw_wait(null_mut(), null_mut(), null_mut(), &mut clients, null_mut(), set, &NOW);
        assert_eq!(code, sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("entry 0 of clients is NULL"));
        assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
    }
}

/// `std_srvs/srv/SetBool`'s request and response in memory.
#[repr(C)]
struct Request {
    data: bool,
}

#[repr(C)]
pub struct Response {
    pub success: bool,
    pub message: Text,
}

#[test]
fn a_request_names_its_client_and_a_response_arrives_whole() {
    let world = World::new();
    let (types, profile) = (set_bool_type(), default_profile());
    // SAFETY: as above; the messages have the layout that rosidl generates for SetBool.
    unsafe {
        let client = sys::rmw_create_client(world.node, types, c"/s".as_ptr(), &profile);
        let service = sys::rmw_create_service(world.node, types, c"/s".as_ptr(), &profile);
        let (request, mut sequence) = (Request { data: true }, 0);
        ok(sys::rmw_send_request(client, (&raw const request).cast(), &mut sequence));
        let mut info: sys::rmw_service_info_t = std::mem::zeroed();
        let (mut asked, mut taken) = (Request { data: false }, false);
        let code = sys::rmw_take_request(service, &mut info, (&raw mut asked).cast(), &mut taken);
        assert_eq!((code, taken, asked.data), (sys::RMW_RET_OK, true, true), "{}", take_error());
        assert_eq!(info.request_id.sequence_number, sequence);
        let mut gid: sys::rmw_gid_t = std::mem::zeroed();
        assert_eq!(sys::rmw_get_gid_for_client(client, &mut gid), sys::RMW_RET_OK);
        assert_eq!(gid.data, info.request_id.writer_guid);

        let mut answer = Response { success: true, message: Text::new("done") };
        ok(sys::rmw_send_response(service, &mut info.request_id, (&raw mut answer).cast()));
        let mut got = Response { success: false, message: Text::new("") };
        let code = sys::rmw_take_response(client, &mut info, (&raw mut got).cast(), &mut taken);
        assert_eq!((code, taken), (sys::RMW_RET_OK, true), "{}", take_error());
        assert_eq!((got.success, got.message.text().as_str()), (true, "done"));
        assert_eq!(sys::rmw_destroy_service(world.node, service), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_destroy_client(world.node, client), sys::RMW_RET_OK);
    }
}
