//! Exit handlers that use an entity while a signal handler has interrupted a call on it. The signal is the SIGSEGV of a
//! message in protected memory, so it always arrives in the middle of the call.

use std::ffi::{c_int, c_void};
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicPtr, Ordering};

use crate::common::{Text, World, ok, options_of_role, take_error};
use rmw_shoal::sys;
use shoal_test_support::{TempDir, role, run};

/// More than a page on every platform.
const READABLE: usize = 1 << 16;

static PUBLISHER: AtomicPtr<sys::rmw_publisher_t> = AtomicPtr::new(null_mut());
static SUBSCRIPTION: AtomicPtr<sys::rmw_subscription_t> = AtomicPtr::new(null_mut());

/// Creates both entities, and returns a serialized message whose second half is protected. Its signal calls `exit`.
fn prepare(at_exit: extern "C" fn()) -> sys::rmw_serialized_message_t {
    extern "C" fn exit(_: c_int) {
        // SAFETY: takes no pointer.
        unsafe { libc::exit(0) };
    }
    // SAFETY: the handlers are functions of this program, and nothing else uses the mapping. SIGALRM ends a hang.
    unsafe {
        libc::atexit(at_exit);
        let world = Box::leak(Box::new(World::with(options_of_role(Some(c"/")))));
        PUBLISHER.store(world.publisher(c"/stop"), Ordering::Relaxed);
        SUBSCRIPTION.store(world.subscription(c"/stop"), Ordering::Relaxed);
        libc::alarm(60);
        libc::signal(libc::SIGSEGV, exit as extern "C" fn(c_int) as usize);
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        let buffer = libc::mmap(null_mut(), 2 * READABLE, libc::PROT_NONE, flags, -1, 0);
        assert_eq!(libc::mprotect(buffer, READABLE, libc::PROT_READ | libc::PROT_WRITE), 0);
        // The header of little-endian CDR.
        buffer.cast::<[u8; 4]>().write([0, 1, 0, 0]);
        let allocator = sys::rcutils_get_default_allocator();
        let length = 2 * READABLE;
        sys::rmw_serialized_message_t {
            buffer: buffer.cast(),
            buffer_length: length,
            buffer_capacity: length,
            allocator,
        }
    }
}

fn publish(text: &str) -> sys::rmw_ret_t {
    // SAFETY: a live publisher, and a message of its type.
    unsafe { sys::rmw_publish(PUBLISHER.load(Ordering::Relaxed), Text::new(text).as_ptr(), null_mut()) }
}

#[test]
fn a_publish_fails_instead_of_waiting_for_the_publish_that_its_thread_has_interrupted() {
    let root = TempDir::in_shared_memory();
    run(role("exits_during_a_publish").env("SHOAL_DIR", root.path()));
}

#[test]
#[ignore = "role"]
fn exits_during_a_publish() {
    extern "C" fn publish_again() {
        assert_eq!(publish("stop"), sys::RMW_RET_ERROR);
        assert!(take_error().contains("signal handler"));
    }
    let message = prepare(publish_again);
    // SAFETY: a live publisher. The signal handler does not return.
    unsafe { sys::rmw_publish_serialized_message(PUBLISHER.load(Ordering::Relaxed), &message, null_mut()) };
    panic!("the publish was not interrupted");
}

#[test]
fn an_events_executor_can_clear_its_callback_in_an_exit_that_has_interrupted_a_take() {
    let root = TempDir::in_shared_memory();
    run(role("exits_during_a_take").env("SHOAL_DIR", root.path()));
}

#[test]
#[ignore = "role"]
fn exits_during_a_take() {
    extern "C" fn ignore(_: *const c_void, _: usize) {}
    fn set_callback(callback: sys::rmw_event_callback_t) {
        let subscription = SUBSCRIPTION.load(Ordering::Relaxed);
        // SAFETY: a live subscription, and a callback that uses no data.
        ok(unsafe { sys::rmw_subscription_set_on_new_message_callback(subscription, callback, null()) });
    }
    extern "C" fn clear_callback() {
        // For these messages, the thread of the callbacks waits for the lock of the interrupted take.
        for _ in 0..10_000 {
            assert_eq!(publish("more"), sys::RMW_RET_OK);
            std::thread::yield_now();
        }
        set_callback(None);
    }
    let mut message = prepare(clear_callback);
    set_callback(Some(ignore));
    assert_eq!(publish(&"x".repeat(READABLE + 100)), sys::RMW_RET_OK);
    let subscription = SUBSCRIPTION.load(Ordering::Relaxed);
    // SAFETY: a live subscription. The signal handler does not return.
    unsafe { sys::rmw_take_serialized_message(subscription, &mut message, &mut false, null_mut()) };
    panic!("the take was not interrupted");
}

#[test]
fn an_exit_from_a_crash_handler_runs_the_exit_handlers_although_the_stack_cannot_be_walked() {
    let root = TempDir::in_shared_memory();
    run(role("exits_after_a_call_through_a_dangling_pointer").env("SHOAL_DIR", root.path()));
}

#[test]
#[ignore = "role"]
fn exits_after_a_call_through_a_dangling_pointer() {
    extern "C" fn succeed() {
        // SAFETY: takes no pointer.
        unsafe { libc::_exit(0) };
    }
    let message = prepare(succeed);
    // SAFETY: the call faults at once, because the page is protected, and the signal handler does not return.
    unsafe { std::mem::transmute::<*mut u8, extern "C" fn()>(message.buffer.add(READABLE))() };
    panic!("the call did not crash");
}
