//! Waits with many idle entries through the C API.

use std::ffi::{CString, c_void};
use std::ptr::null_mut;
use std::sync::atomic::AtomicPtr;
use std::sync::atomic::Ordering::Relaxed;

use crate::common::{Text, World, a_day, take_error};
use rmw_shoal::sys;
use shoal_test_fixtures::when_asleep;
use shoal_test_support::isolated;

const NOW: sys::rmw_time_t = sys::rmw_time_t { sec: 0, nsec: 0 };

/// The indices of the subscriptions and of the events that a wait reports.
fn wait(
    world: &World,
    subscriptions: &[*mut sys::rmw_subscription_t],
    events: &[*mut sys::rmw_event_t],
    timeout: sys::rmw_time_t,
) -> [Vec<usize>; 2] {
    // SAFETY: live handles, and arrays that live across the call; absent arrays are NULL.
    unsafe {
        let mut readers: Vec<*mut c_void> = subscriptions.iter().map(|handle| (**handle).data).collect();
        let mut events: Vec<*mut c_void> = events.iter().map(|event| event.cast()).collect();
        let mut first = sys::rmw_subscriptions_t { subscriber_count: readers.len(), subscribers: readers.as_mut_ptr() };
        let mut last = sys::rmw_events_t { event_count: events.len(), events: events.as_mut_ptr() };
        let set = sys::rmw_create_wait_set(world.node.read().context, 0);
        let code = sys::rmw_wait(&mut first, null_mut(), null_mut(), null_mut(), &mut last, set, &timeout);
        assert!([sys::RMW_RET_OK, sys::RMW_RET_TIMEOUT].contains(&code), "{}", take_error());
        assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
        [readers, events].map(|entries| (0..entries.len()).filter(|index| !entries[*index].is_null()).collect())
    }
}

fn topic(number: usize) -> CString {
    CString::new(format!("/t{number}")).expect("no NUL")
}

fn publish(world: &World, number: usize) {
    let publisher = world.publisher(&topic(number));
    // SAFETY: a live publisher, and a message of its type.
    unsafe {
        assert_eq!(sys::rmw_publish(publisher, Text::new("text").as_ptr(), null_mut()), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_destroy_publisher(world.node, publisher), sys::RMW_RET_OK);
    }
}

fn destroy(world: &World, subscription: *mut sys::rmw_subscription_t) {
    // SAFETY: a subscription of this node, which is destroyed once.
    assert_eq!(unsafe { sys::rmw_destroy_subscription(world.node, subscription) }, sys::RMW_RET_OK);
}

#[test]
fn the_right_entries_are_reported_however_the_arrays_change_between_waits() {
    let world = World::new();
    let mut subscriptions: Vec<_> = (0..20).map(|number| world.subscription(&topic(number))).collect();
    publish(&world, 3);
    publish(&world, 19);
    for start in 0..20 {
        let expected: Vec<_> = [3usize, 19].iter().filter_map(|number| number.checked_sub(start)).collect();
        assert_eq!(wait(&world, &subscriptions[start..], &[], NOW)[0], expected);
    }
    subscriptions.reverse();
    assert_eq!(wait(&world, &subscriptions, &[], NOW)[0], [0, 16]);
    for subscription in subscriptions {
        destroy(&world, subscription);
    }
}

/// rclcpp does this with the services of a lifecycle node that is dropped while its executor waits.
#[test]
fn idle_entries_may_be_destroyed_during_a_wait_and_their_successors_are_not_reported() {
    struct Shared<'a>(&'a World, Vec<*mut sys::rmw_subscription_t>, Vec<*mut sys::rmw_event_t>);
    // SAFETY: the RMW API lets any thread create and destroy entities.
    unsafe impl Sync for Shared<'_> {}

    let world = World::new();
    let subscriptions: Vec<_> = (0..20).map(|number| world.subscription(&topic(number))).collect();
    // SAFETY: live subscriptions, and new events.
    let event = |subscription: &*mut sys::rmw_subscription_t| unsafe {
        let event = Box::into_raw(Box::new(sys::rmw_get_zero_initialized_event()));
        let code = sys::rmw_subscription_event_init(event, *subscription, sys::RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE);
        assert_eq!(code, sys::RMW_RET_OK);
        event
    };
    let events = subscriptions[1..].iter().map(event).collect();
    let shared = &Shared(&world, subscriptions, events);
    assert_eq!(wait(&world, &shared.1, &shared.2, NOW), [Vec::<usize>::new(), Vec::new()]);
    let replace_all_but_the_first = move || {
        let Shared(world, subscriptions, events) = shared;
        for (subscription, event) in subscriptions[1..].iter().zip(events) {
            // SAFETY: the box of `event`, which is freed once.
            drop(unsafe { Box::from_raw(*event) });
            destroy(world, *subscription);
        }
        let successors: Vec<_> = (1..20).map(|_| AtomicPtr::new(world.subscription(&topic(1)))).collect();
        publish(world, 1);
        publish(world, 0);
        successors
    };
    let (ready, successors) = when_asleep(|| wait(&world, &shared.1, &shared.2, a_day()), replace_all_but_the_first);
    assert_eq!(ready, [vec![0], vec![]]);
    for subscription in successors.into_iter().map(AtomicPtr::into_inner).chain([shared.1[0]]) {
        destroy(&world, subscription);
    }
}

/// rclcpp does this with the guard condition of a component that is unloaded while its executor waits.
#[test]
fn a_wait_for_a_destroyed_guard_condition_does_not_take_the_trigger_of_its_successor() {
    // Another test of this process could get the memory of the destroyed guard condition.
    isolated(|| {
        let world = World::new();
        // SAFETY: the context of a live node.
        let context = AtomicPtr::new(unsafe { world.node.read().context });
        // SAFETY: a live context.
        let create = || AtomicPtr::new(unsafe { sys::rmw_create_guard_condition(context.load(Relaxed)) });
        let destroy = |guard: &AtomicPtr<sys::rmw_guard_condition_t>| {
            // SAFETY: a live guard condition, which is destroyed once.
            assert_eq!(unsafe { sys::rmw_destroy_guard_condition(guard.load(Relaxed)) }, sys::RMW_RET_OK);
        };
        // SAFETY: live handles, and an array that lives across the call; absent arrays are NULL.
        let wait = |guards: &[&AtomicPtr<sys::rmw_guard_condition_t>], timeout| unsafe {
            let mut entries: Vec<_> = guards.iter().map(|guard| (*guard.load(Relaxed)).data).collect();
            let mut array = sys::rmw_guard_conditions_t {
                guard_condition_count: entries.len(),
                guard_conditions: entries.as_mut_ptr(),
            };
            let set = sys::rmw_create_wait_set(context.load(Relaxed), 0);
            sys::rmw_wait(null_mut(), &mut array, null_mut(), null_mut(), null_mut(), set, &timeout);
            assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
            entries.iter().map(|entry| !entry.is_null()).collect::<Vec<_>>()
        };
        let (old, stop) = (create(), create());
        let replace_and_trigger = || {
            destroy(&old);
            let successor = create();
            for guard in [&successor, &stop] {
                // SAFETY: a live guard condition.
                assert_eq!(unsafe { sys::rmw_trigger_guard_condition(guard.load(Relaxed)) }, sys::RMW_RET_OK);
            }
            successor
        };
        let (ready, successor) = when_asleep(|| wait(&[&old, &stop], a_day()), replace_and_trigger);
        assert_eq!((ready, wait(&[&successor], NOW)), (vec![false, true], vec![true]));
        destroy(&successor);
        destroy(&stop);
    });
}

/// A program with a static rclcpp has no library by which to know it. Its graph listener aborts after a time-out.
#[test]
fn an_interruption_is_no_time_out_for_an_endless_wait_that_has_watched_the_graph() {
    isolated(|| {
        let world = World::new();
        // SAFETY: live handles, and arrays that live across the calls; absent arrays are NULL.
        unsafe {
            let context = world.node.read().context;
            let own = sys::rmw_create_guard_condition(context);
            let graph = sys::rmw_node_get_graph_guard_condition(world.node);
            let interrupt = sys::shoal_interrupt_guard_create(std::ptr::null(), 0);
            let interrupted_wait = |set, mut entries: Vec<*mut c_void>| {
                assert_eq!(sys::shoal_interrupt_guard_interrupt(interrupt), sys::RMW_RET_OK);
                let mut guards = sys::rmw_guard_conditions_t {
                    guard_condition_count: entries.len(),
                    guard_conditions: entries.as_mut_ptr(),
                };
                let code =
                    sys::rmw_wait(null_mut(), &mut guards, null_mut(), null_mut(), null_mut(), set, std::ptr::null());
                assert_eq!(sys::shoal_interrupt_guard_resume(interrupt), sys::RMW_RET_OK);
                code
            };
            let set = sys::rmw_create_wait_set(context, 0);
            assert_eq!(interrupted_wait(set, vec![(*own).data]), sys::RMW_RET_TIMEOUT);
            assert_eq!(interrupted_wait(set, vec![(*own).data, (*graph).data]), sys::RMW_RET_OK);
            assert_eq!(interrupted_wait(set, vec![(*own).data]), sys::RMW_RET_OK);
        }
    });
}
