//! What a publisher costs once it is warm and its receiver is awake: no system call, no page fault, no allocation; and
//! the receiver's take makes no system call either. Triggering a guard condition, which signal handlers do, and counting
//! matches allocate nothing.
//!
//! This program has an allocator of its own.

mod common;
mod real_time;
mod system_calls;

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicPtr, Ordering};

use common::{Text, World, message_type, ok, take_error};
use rmw_shoal::sys;
use system_calls::Calls;

/// Counts the allocations of each thread.
struct Counting;

thread_local! {
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
}

// SAFETY: the system's allocator, with a count that itself does not allocate.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let _ = ALLOCATIONS.try_with(|count| count.set(count.get() + 1));
        // SAFETY: the caller's duty.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller's duty.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Page faults of this thread so far.
fn faults() -> i64 {
    // SAFETY: integers only, and a result that lives across the call.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        assert_eq!(libc::getrusage(libc::RUSAGE_THREAD, &mut usage), 0);
        usage.ru_minflt + usage.ru_majflt
    }
}

/// A topic with a publisher and a subscription that is not asleep.
struct Topic<'w> {
    world: &'w World,
    publisher: *mut sys::rmw_publisher_t,
    subscription: *mut sys::rmw_subscription_t,
    sent: Text,
    got: Text,
}

impl<'w> Topic<'w> {
    fn new(world: &'w World, length: usize) -> Topic<'w> {
        let (publisher, subscription) = (world.publisher(c"/t"), world.subscription(c"/t"));
        let text = "x".repeat(length);
        Topic { world, publisher, subscription, sent: Text::new(&text), got: Text::new(&text) }
    }

    fn publish(&self) {
        // SAFETY: a handle and a message that live across the call.
        let code = unsafe { sys::rmw_publish(self.publisher, self.sent.as_ptr(), null_mut()) };
        assert_eq!(code, sys::RMW_RET_OK);
    }

    fn take(&mut self) {
        let mut taken = false;
        // SAFETY: as above.
        let code = unsafe { sys::rmw_take(self.subscription, self.got.as_mut_ptr(), &mut taken, null_mut()) };
        assert_eq!((code, taken), (sys::RMW_RET_OK, true));
    }

    /// Waits for a millisecond; answers whether something can be taken.
    fn wait(&self, set: *mut sys::rmw_wait_set_t) -> bool {
        let mut entry = [self.subscription()];
        let mut subscriptions = sys::rmw_subscriptions_t { subscriber_count: 1, subscribers: entry.as_mut_ptr() };
        let time = sys::rmw_time_t { sec: 0, nsec: 1_000_000 };
        let null = (null_mut(), null_mut(), null_mut(), null_mut());
        // SAFETY: arguments that live across the call.
        let code = unsafe { sys::rmw_wait(&mut subscriptions, null.0, null.1, null.2, null.3, set, &time) };
        assert!(matches!(code, sys::RMW_RET_OK | sys::RMW_RET_TIMEOUT));
        !entry[0].is_null()
    }

    /// What the arrays of a wait hold.
    fn subscription(&self) -> *mut std::ffi::c_void {
        // SAFETY: a handle.
        unsafe { (*self.subscription).data }
    }

    fn both(&mut self, times: usize) {
        for _ in 0..times {
            self.publish();
            self.take();
        }
    }
}

impl Drop for Topic<'_> {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe { self.world.destroy(self.publisher, self.subscription) };
    }
}

/// How many rounds to run before measuring. In these, everything that is created only once gets created.
const WARM_UP: usize = 100;

/// The lengths of messages: one that fits into a slot, one for a chunk, and one for a chunk of many pages.
const LENGTHS: [usize; 3] = [40, 3_000, 100_000];

/// A program that reads a bag has no endpoint of the type. So this test has a process without the other tests' endpoints.
#[test]
fn serializing_without_an_endpoint_compiles_the_type_only_once() {
    shoal_test_support::isolated(|| {
        let support = common::string_type();
        let mut message = Text::new("abc");
        // SAFETY: a message of the type, and an array that is initialized and finalized here.
        unsafe {
            let mut bytes = sys::rcutils_get_zero_initialized_uint8_array();
            assert_eq!(sys::rcutils_uint8_array_init(&mut bytes, 0, &sys::rcutils_get_default_allocator()), 0);
            assert_eq!(sys::rmw_serialize(message.as_ptr(), support, &mut bytes), sys::RMW_RET_OK);
            let before = ALLOCATIONS.get();
            assert_eq!(sys::rmw_deserialize(&bytes, support, message.as_mut_ptr()), sys::RMW_RET_OK);
            assert_eq!(sys::rmw_serialize(message.as_ptr(), support, &mut bytes), sys::RMW_RET_OK);
            assert_eq!(ALLOCATIONS.get() - before, 0);
            assert_eq!(sys::rcutils_uint8_array_fini(&mut bytes), 0);
        }
    });
}

#[test]
fn publishing_to_a_running_receiver_makes_no_system_call() {
    for length in LENGTHS {
        let world = World::new();
        let mut topic = Topic::new(&world, length);
        topic.both(WARM_UP);
        assert_eq!(Calls::All.first_in(|| topic.both(100)), None, "of {length} bytes, in turns");
        // Now the ring holds its whole depth.
        for _ in 0..WARM_UP {
            topic.publish();
        }
        let call = Calls::All.first_in(|| {
            for _ in 0..100 {
                topic.publish();
            }
        });
        assert_eq!(call, None, "of {length} bytes, unread");
    }
}

#[test]
fn publishing_and_taking_touch_no_new_page_once_warm() {
    let faults_when_warm = |length| {
        let world = World::new();
        let mut topic = Topic::new(&world, length);
        topic.both(WARM_UP);
        let before = faults();
        topic.both(1000);
        faults() - before
    };
    for length in LENGTHS {
        // A page that the kernel takes away (memory pressure, migration) comes back by a fault. That spoils one
        // measurement, whereas a new page of the plugin shows in each.
        let counts = [length; 5].map(faults_when_warm);
        assert!(counts.contains(&0), "{counts:?} page faults in 1000 rounds of {length} bytes");
    }
}

#[test]
fn publishing_allocates_nothing_whatever_the_size() {
    for length in LENGTHS {
        let world = World::new();
        let mut topic = Topic::new(&world, length);
        topic.both(WARM_UP);
        let before = ALLOCATIONS.get();
        topic.both(100);
        assert_eq!(ALLOCATIONS.get() - before, 0, "of {length} bytes");
        assert!(std::hint::black_box(vec![1u8]).len() + ALLOCATIONS.get() > before, "the count works");
    }
}

#[test]
fn a_warm_up_with_longer_messages_is_enough() {
    let world = World::new();
    let mut topic = Topic::new(&world, 2500);
    topic.both(WARM_UP);
    topic.sent = Text::new(&"x".repeat(1500));
    assert_eq!(allocations(|| topic.both(100)), 0);
}

#[test]
fn waiting_allocates_nothing_whether_or_not_something_comes() {
    let world = World::new();
    let mut topic = Topic::new(&world, 40);
    topic.both(WARM_UP);
    // SAFETY: a context that lives as long as the world.
    let set = unsafe { sys::rmw_create_wait_set(std::ptr::from_ref(&*world.context).cast_mut(), 1) };
    assert!(!topic.wait(set), "nothing was sent");
    let before = ALLOCATIONS.get();
    for _ in 0..10 {
        assert!(!topic.wait(set), "nothing was sent");
        topic.publish();
        assert!(topic.wait(set), "a sample was sent");
        topic.take();
    }
    assert_eq!(ALLOCATIONS.get() - before, 0);
    // SAFETY: what was made above.
    assert_eq!(unsafe { sys::rmw_destroy_wait_set(set) }, sys::RMW_RET_OK);
}

fn allocations(f: impl FnOnce()) -> usize {
    let before = ALLOCATIONS.get();
    f();
    ALLOCATIONS.get() - before
}

#[test]
fn publishing_does_not_allocate_once_warm() {
    let world = World::new();
    let (publisher, subscription) = (world.publisher(c"/t"), world.subscription(c"/t"));
    let message = Text::new("text");
    let publish = || {
        // SAFETY: handles and a message that live across the call.
        let code = unsafe { sys::rmw_publish(publisher, message.as_ptr(), null_mut()) };
        assert_eq!(code, sys::RMW_RET_OK);
    };
    for _ in 0..50 {
        publish();
    }
    let allocated = allocations(|| {
        for _ in 0..50 {
            publish();
        }
    });
    assert_eq!(allocated, 0);
    assert!(allocations(|| drop(std::hint::black_box(Box::new(1)))) > 0, "the count works");
    // SAFETY: as above.
    unsafe { world.destroy(publisher, subscription) };
}

#[test]
fn loaned_messages_do_not_allocate_once_warm() {
    // A fourth loan needs a quarter of the file system free, which the disk that stands in for /dev/shm may not have.
    if !shoal_test_support::has_ample_shared_memory() {
        return println!("skipped: /dev/shm has less than 1 GiB");
    }
    let world = World::new();
    let types = message_type("c", "std_msgs", "Float64");
    let (publisher, subscription) = world.endpoints(types, c"/t");
    // SAFETY: handles and places that live across the calls.
    unsafe {
        let exchange = || {
            let mut messages = [null_mut(); 20];
            for message in &mut messages {
                ok(sys::rmw_borrow_loaned_message(publisher, types, message));
            }
            for message in &mut messages {
                ok(sys::rmw_publish_loaned_message(publisher, *message, null_mut()));
                *message = null_mut();
                ok(sys::rmw_take_loaned_message(subscription, message, &mut false, null_mut()));
            }
            for message in messages {
                ok(sys::rmw_return_loaned_message_from_subscription(subscription, message));
            }
        };
        for _ in 0..5 {
            exchange();
        }
        assert_eq!(allocations(exchange), 0);
        world.destroy(publisher, subscription);
    }
}

#[test]
fn counting_matches_does_not_allocate() {
    let world = World::new();
    let (publisher, subscription) = (world.publisher(c"/t"), world.subscription(c"/t"));
    let (mut readers, mut writers) = (0, 0);
    // A count searches for dead processes if nobody has for 100 ms, and that must not allocate either.
    std::thread::sleep(std::time::Duration::from_millis(110));
    // SAFETY: handles and counts that live across the calls.
    let allocated = allocations(|| unsafe {
        assert_eq!(sys::rmw_publisher_count_matched_subscriptions(publisher, &mut readers), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_subscription_count_matched_publishers(subscription, &mut writers), sys::RMW_RET_OK);
    });
    assert_eq!((readers, writers, allocated), (1, 1, 0));
    // SAFETY: as above.
    unsafe { world.destroy(publisher, subscription) };
}

static GUARD: AtomicPtr<sys::rmw_guard_condition_t> = AtomicPtr::new(null_mut());

extern "C" fn on_signal(_signal: libc::c_int) {
    // SAFETY: the guard condition is destroyed only after the handler was taken away.
    let code = unsafe { sys::rmw_trigger_guard_condition(GUARD.load(Ordering::Acquire)) };
    assert_eq!(code, sys::RMW_RET_OK);
}

fn handle_signal(handler: libc::sighandler_t) {
    // SAFETY: a handler that calls only what is async-signal-safe, or the default.
    assert_ne!(unsafe { libc::signal(libc::SIGUSR1, handler) }, libc::SIG_ERR);
}

#[test]
fn a_signal_handler_may_trigger_a_guard_condition() {
    let world = World::new();
    let context = (&raw const *world.context).cast_mut();
    // SAFETY: handles of ours and arrays that live across the calls.
    unsafe {
        let guard = sys::rmw_create_guard_condition(context);
        let set = sys::rmw_create_wait_set(context, 1);
        assert!(!guard.is_null() && !set.is_null(), "{}", take_error());
        GUARD.store(guard, Ordering::Release);
        handle_signal(on_signal as extern "C" fn(libc::c_int) as libc::sighandler_t);
        let count = allocations(|| assert_eq!(libc::raise(libc::SIGUSR1), 0));
        handle_signal(libc::SIG_DFL);
        assert_eq!(count, 0);
        let mut entries = [(*guard).data];
        let mut guards =
            sys::rmw_guard_conditions_t { guard_condition_count: 1, guard_conditions: entries.as_mut_ptr() };
        let g = &raw mut guards;
        let code = sys::rmw_wait(null_mut(), g, null_mut(), null_mut(), null_mut(), set, null());
        assert_eq!((code, entries[0].is_null()), (sys::RMW_RET_OK, false));
        assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_destroy_guard_condition(guard), sys::RMW_RET_OK);
    }
}
