//! The events of ros2_tracing, as a stand-in for libtracetools notes them (tests/c/tracetools.c).

use std::ffi::{CStr, c_char, c_void};
use std::path::{Path, PathBuf};
use std::ptr::null_mut;
use std::sync::OnceLock;

use crate::common::native::{Language, compiler, link};
use crate::common::{Text, World, default_profile, message_type, ok, set_bool_type, symbol};
use rmw_shoal::sys;
use shoal_test_support::isolated_with;

/// Where the stand-in is, for the process of a test.
const STAND_IN: &str = "SHOAL_TEST_TRACETOOLS";

/// Runs a test in a process of its own, because the plugin looks for the library once, with its first context.
fn in_new_process(test: impl FnOnce()) {
    let prepare = |mut command: std::process::Command| {
        command.env(STAND_IN, library());
        command
    };
    isolated_with(prepare, test);
}

/// The stand-in.
struct Tracetools {
    enable: extern "C" fn(bool),
    events: extern "C" fn() -> *const c_char,
}

impl Tracetools {
    /// Loads it, as Python loads the libraries of ROS: the rest of the process does not see its functions.
    fn load() -> Tracetools {
        let find = |name| symbol(library().to_str().expect("text"), name);
        // SAFETY: the signatures of the source.
        let (enable, events) = unsafe {
            let enable = std::mem::transmute::<*mut c_void, extern "C" fn(bool)>(find("standin_enable"));
            (enable, std::mem::transmute::<*mut c_void, extern "C" fn() -> *const c_char>(find("standin_notes")))
        };
        let loaded = Tracetools { enable, events };
        loaded.events();
        loaded
    }

    /// The events since the last call.
    fn events(&self) -> Vec<String> {
        // SAFETY: a text that lives until the next call.
        let events = unsafe { CStr::from_ptr((self.events)()) };
        events.to_str().expect("text").lines().map(str::to_owned).collect()
    }
}

/// The path of the stand-in, which is compiled once.
fn library() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| std::env::var_os(STAND_IN).map_or_else(compile, PathBuf::from))
}

fn compile() -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("libtracetools.so");
    let mut command = compiler(Language::C);
    command.args(["-shared", "-fPIC", "-Wl,-soname,libtracetools.so"]);
    link(command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/c/tracetools.c")), &path);
    path
}

fn hex(gid: [u8; 16]) -> String {
    gid.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn zero<T>() -> T {
    // SAFETY: only for C structs, whose fields are numbers and pointers.
    unsafe { std::mem::zeroed() }
}

/// A publisher and a subscription of one topic.
struct Pair<'w> {
    world: &'w World,
    publisher: *mut sys::rmw_publisher_t,
    subscription: *mut sys::rmw_subscription_t,
}

impl<'w> Pair<'w> {
    fn new(world: &'w World) -> Pair<'w> {
        Pair { world, publisher: world.publisher(c"/t"), subscription: world.subscription(c"/t") }
    }

    fn publish(&self, message: &Text) {
        // SAFETY: a handle and a message that live across the call.
        ok(unsafe { sys::rmw_publish(self.publisher, message.as_ptr(), null_mut()) });
    }

    /// The time of the message that was taken.
    fn take(&self, message: &mut Text) -> Option<i64> {
        let (mut taken, mut info) = (false, zero::<sys::rmw_message_info_t>());
        let at = message.as_mut_ptr();
        // SAFETY: as above.
        ok(unsafe { sys::rmw_take_with_info(self.subscription, at, &mut taken, &mut info, null_mut()) });
        taken.then_some(info.source_timestamp)
    }

    /// The GID of the subscription, as the graph shows it.
    fn gid_of_subscription(&self) -> [u8; 16] {
        // SAFETY: a handle and structs that live across the calls; the array has one entry.
        unsafe {
            let mut allocator = sys::rcutils_get_default_allocator();
            let mut found = sys::rmw_get_zero_initialized_topic_endpoint_info_array();
            let (node, topic) = (self.world.node, c"/t".as_ptr());
            ok(sys::rmw_get_subscriptions_info_by_topic(node, &mut allocator, topic, false, &mut found));
            assert_eq!(found.size, 1);
            let gid = (*found.info_array).endpoint_gid;
            ok(sys::rmw_topic_endpoint_info_array_fini(&mut found, &mut allocator));
            gid
        }
    }
}

impl Drop for Pair<'_> {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe { self.world.destroy(self.publisher, self.subscription) };
    }
}

#[test]
fn a_message_is_followed_from_publish_to_take_by_its_time() {
    in_new_process(|| {
        let tracetools = Tracetools::load();
        let world = World::new();
        let pair = Pair::new(&world);
        let Pair { publisher, subscription, .. } = pair;
        let mut gid = zero::<sys::rmw_gid_t>();
        // SAFETY: a handle and a place that live across the call.
        ok(unsafe { sys::rmw_get_gid_for_publisher(publisher, &mut gid) });
        let rest = "0".repeat(16);
        let made = format!("rmw_publisher_init {publisher:p} {}{rest}", hex(gid.data));
        let joined = format!("rmw_subscription_init {subscription:p} {}{rest}", hex(pair.gid_of_subscription()));
        assert_eq!(tracetools.events(), [made, joined]);

        let (sent, mut got) = (Text::new("text"), Text::new(""));
        pair.publish(&sent);
        let time = pair.take(&mut got).expect("a message");
        assert_eq!(pair.take(&mut got), None);
        let (sent, got) = (sent.as_ptr(), got.as_ptr());
        let published = format!("rmw_publish {publisher:p} {sent:p} {time}");
        let taken = format!("rmw_take {subscription:p} {got:p} {time} 1");
        let nothing = format!("rmw_take {subscription:p} {got:p} 0 0");
        assert_eq!(tracetools.events(), [published, taken, nothing]);
    });
}

/// A word of a line, counted from its end: 0 is the last one.
fn word(line: &str, behind: usize) -> &str {
    line.rsplit(' ').nth(behind).expect("a line has this many words")
}

#[test]
fn messages_in_other_forms_are_traced_as_well() {
    in_new_process(|| {
        let tracetools = Tracetools::load();
        let world = World::new();
        let pair = Pair::new(&world);
        let Pair { publisher, subscription, .. } = pair;
        let (mut text, mut taken) = (Text::new("text"), false);
        tracetools.events();
        // SAFETY: handles, messages and sequences that live across the calls.
        unsafe {
            let mut bytes = sys::rcutils_get_zero_initialized_uint8_array();
            ok(sys::rcutils_uint8_array_init(&mut bytes, 0, &sys::rcutils_get_default_allocator()));
            pair.publish(&text);
            ok(sys::rmw_take_serialized_message(subscription, &mut bytes, &mut taken, null_mut()));
            ok(sys::rmw_publish_serialized_message(publisher, &bytes, null_mut()));
            ok(sys::rmw_take(subscription, text.as_mut_ptr(), &mut taken, null_mut()));
            let (events, at, text_at) = (tracetools.events(), &raw const bytes, text.as_ptr());
            let time = [word(&events[0], 0), word(&events[2], 0)];
            let expected = [
                format!("rmw_publish {publisher:p} {text_at:p} {}", time[0]),
                format!("rmw_take {subscription:p} {at:p} {} 1", time[0]),
                format!("rmw_publish {publisher:p} {at:p} {}", time[1]),
                format!("rmw_take {subscription:p} {text_at:p} {} 1", time[1]),
            ];
            assert_eq!(events, expected);
            ok(sys::rcutils_uint8_array_fini(&mut bytes));

            pair.publish(&text);
            let (mut place, mut infos) = ([text.as_mut_ptr(); 2], [zero::<sys::rmw_message_info_t>(); 2]);
            let mut messages = sys::rmw_get_zero_initialized_message_sequence();
            messages.data = place.as_mut_ptr();
            messages.capacity = 2;
            let mut info = sys::rmw_get_zero_initialized_message_info_sequence();
            info.data = infos.as_mut_ptr();
            info.capacity = 2;
            let mut count = 0;
            ok(sys::rmw_take_sequence(subscription, 2, &mut messages, &mut info, &mut count, null_mut()));
            let events = tracetools.events();
            let taken = format!("rmw_take {subscription:p} {text_at:p} {} 1", infos[0].source_timestamp);
            assert_eq!(events[1..], [taken, format!("rmw_take {subscription:p} {text_at:p} 0 0")]);
        }
    });
}

#[test]
fn loaned_messages_are_traced_where_they_lie() {
    in_new_process(|| {
        let tracetools = Tracetools::load();
        let world = World::new();
        let types = message_type("c", "std_msgs", "UInt64");
        let (publisher, subscription) = world.endpoints(types, c"/loans");
        // SAFETY: handles and places that live across the calls.
        unsafe {
            tracetools.events();
            let (mut lent, mut got, mut none, mut taken) = (null_mut(), null_mut(), null_mut(), false);
            ok(sys::rmw_borrow_loaned_message(publisher, types, &mut lent));
            ok(sys::rmw_publish_loaned_message(publisher, lent, null_mut()));
            let mut info = zero::<sys::rmw_message_info_t>();
            ok(sys::rmw_take_loaned_message_with_info(subscription, &mut got, &mut taken, &mut info, null_mut()));
            ok(sys::rmw_take_loaned_message(subscription, &mut none, &mut taken, null_mut()));
            let time = info.source_timestamp;
            let expected = [
                format!("rmw_publish {publisher:p} {lent:p} {time}"),
                format!("rmw_take {subscription:p} {got:p} {time} 1"),
                format!("rmw_take {subscription:p} (nil) 0 0"),
            ];
            assert_eq!(tracetools.events(), expected);
            ok(sys::rmw_return_loaned_message_from_subscription(subscription, got));
            world.destroy(publisher, subscription);
        }
    });
}

/// The response of `std_srvs/srv/SetBool` in memory. The request is a bool.
#[repr(C)]
struct Response {
    success: bool,
    message: Text,
}

#[test]
fn a_request_is_followed_to_its_response_by_client_and_number() {
    in_new_process(|| {
        let tracetools = Tracetools::load();
        let world = World::new();
        let (types, profile) = (set_bool_type(), default_profile());
        // SAFETY: handles and arguments that live across the calls; the messages have the layout that rosidl generates.
        unsafe {
            let service = sys::rmw_create_service(world.node, types, c"/s".as_ptr(), &profile);
            let client = sys::rmw_create_client(world.node, types, c"/s".as_ptr(), &profile);
            let mut gid = zero::<sys::rmw_gid_t>();
            ok(sys::rmw_get_gid_for_client(client, &mut gid));
            let gid = hex(gid.data);
            assert_eq!(tracetools.events(), [format!("rmw_client_init {client:p} {gid}")]);

            let (mut question, mut number, mut taken) = (true, 0, false);
            let mut answer = Response { success: true, message: Text::new("done") };
            let (ask, reply) = ((&raw mut question).cast::<c_void>(), (&raw mut answer).cast::<c_void>());
            let mut info = zero::<sys::rmw_service_info_t>();
            ok(sys::rmw_take_request(service, &mut info, ask, &mut taken));
            ok(sys::rmw_send_request(client, ask, &mut number));
            ok(sys::rmw_take_request(service, &mut info, ask, &mut taken));
            ok(sys::rmw_take_response(client, &mut zero(), reply, &mut taken));
            ok(sys::rmw_send_response(service, &mut info.request_id, reply));
            ok(sys::rmw_take_response(client, &mut info, reply, &mut taken));
            let time = info.source_timestamp;
            let expected = [
                format!("rmw_take_request {service:p} {ask:p} {} 0 0", hex([0; 16])),
                format!("rmw_send_request {client:p} {ask:p} {number}"),
                format!("rmw_take_request {service:p} {ask:p} {gid} {number} 1"),
                format!("rmw_take_response {client:p} {reply:p} 0 0 0"),
                format!("rmw_send_response {service:p} {reply:p} {gid} {number} {time}"),
                format!("rmw_take_response {client:p} {reply:p} {number} {time} 1"),
            ];
            assert_eq!(tracetools.events(), expected);
            ok(sys::rmw_destroy_client(world.node, client));
            ok(sys::rmw_destroy_service(world.node, service));
        }
    });
}

#[test]
fn a_disabled_event_is_not_recorded() {
    in_new_process(|| {
        let tracetools = Tracetools::load();
        let world = World::new();
        (tracetools.enable)(false);
        let pair = Pair::new(&world);
        let mut text = Text::new("text");
        pair.publish(&text);
        assert!(pair.take(&mut text).is_some());
        (tracetools.enable)(true);
        assert_eq!(tracetools.events(), [""; 0]);
    });
}

#[test]
fn without_the_library_nothing_is_recorded() {
    in_new_process(|| {
        let world = World::new();
        let pair = Pair::new(&world);
        // The plugin looks for the library once. So it does not find one that comes after the first context.
        let tracetools = Tracetools::load();
        let mut text = Text::new("text");
        pair.publish(&text);
        assert!(pair.take(&mut text).is_some());
        assert_eq!(tracetools.events(), [""; 0]);
    });
}
