//! What docs/guides/real-time.md promises of waits, guard conditions and the C layer.

mod churn;

use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering};

use rmw_shoal::sys;
use shoal_rmw::ForkSafe;

use crate::common::{Text, World};
use crate::system_calls::Calls;
use crate::{ALLOCATIONS, Topic, WARM_UP};
use shoal_test_fixtures::{A_DAY, bind_to_one_cpu};

/// The first version of the kernel's `sched_attr`.
#[repr(C)]
#[derive(Default)]
struct Policy {
    size: u32,
    policy: u32,
    flags: u64,
    nice: i32,
    priority: u32,
    runtime_ns: u64,
    deadline_ns: u64,
    period_ns: u64,
}

impl Policy {
    fn fifo() -> Policy {
        Policy { policy: libc::SCHED_FIFO as u32, priority: 1, ..Policy::default() }
    }

    fn deadline() -> Policy {
        let (runtime_ns, deadline_ns, period_ns) = (1_000_000, 10_000_000, 10_000_000);
        Policy { policy: libc::SCHED_DEADLINE as u32, runtime_ns, deadline_ns, period_ns, ..Policy::default() }
    }

    /// Runs `f` with this policy, unless this user may not.
    fn during(self, f: impl FnOnce()) {
        // SAFETY: a plain structure that lives through the call. 0 is the calling thread.
        let set = |policy: &Policy| unsafe { libc::syscall(libc::SYS_sched_setattr, 0, policy, 0) == 0 };
        if !set(&self) {
            let error = std::io::Error::last_os_error();
            assert_eq!(error.raw_os_error(), Some(libc::EPERM), "{error}");
            return println!("skipped: this user may not have such real-time threads");
        }
        f();
        assert!(set(&Policy::default()));
    }
}

/// A wait set with guard conditions.
struct Guards {
    set: *mut sys::rmw_wait_set_t,
    all: Vec<*mut sys::rmw_guard_condition_t>,
    entries: Vec<*mut c_void>,
}

impl Guards {
    fn new(world: &World, count: usize) -> Guards {
        let context = (&raw const *world.context).cast_mut();
        // SAFETY: a context that lives across the calls.
        unsafe {
            let all = (0..count).map(|_| sys::rmw_create_guard_condition(context)).collect();
            Guards { set: sys::rmw_create_wait_set(context, count), all, entries: vec![null_mut(); count] }
        }
    }

    /// Waits for all of them, and returns whether one was triggered.
    fn wait(&mut self, sec: u64) -> bool {
        // SAFETY: handles and arrays that live across the call.
        unsafe {
            for (entry, guard) in self.entries.iter_mut().zip(&self.all) {
                *entry = (**guard).data;
            }
            let (guard_condition_count, guard_conditions) = (self.entries.len(), self.entries.as_mut_ptr());
            let mut guards = sys::rmw_guard_conditions_t { guard_condition_count, guard_conditions };
            let time = sys::rmw_time_t { sec, nsec: 0 };
            sys::rmw_wait(null_mut(), &mut guards, null_mut(), null_mut(), null_mut(), self.set, &time)
                == sys::RMW_RET_OK
        }
    }
}

impl Drop for Guards {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe {
            for guard in &self.all {
                assert_eq!(sys::rmw_destroy_guard_condition(*guard), sys::RMW_RET_OK);
            }
            assert_eq!(sys::rmw_destroy_wait_set(self.set), sys::RMW_RET_OK);
        }
    }
}

#[test]
fn a_real_time_wait_does_not_wait_for_the_thread_that_has_triggered_it() {
    const ROUNDS: usize = 5;
    let world = World::new();
    let mut guards = Guards::new(&world, 1);
    let (guard, asked) = (AtomicPtr::new(guards.all[0]), AtomicUsize::new(0));
    bind_to_one_cpu();
    std::thread::scope(|scope| {
        // This thread runs only while the other one sleeps, and is preempted inside its call.
        scope.spawn(|| {
            for round in 1..=ROUNDS {
                while asked.load(Ordering::Relaxed) < round {
                    std::thread::yield_now();
                }
                // SAFETY: a handle that outlives the thread.
                unsafe { sys::rmw_trigger_guard_condition(guard.load(Ordering::Relaxed)) };
            }
        });
        let mut round = || {
            asked.fetch_add(1, Ordering::Relaxed);
            guards.wait(A_DAY.as_secs())
        };
        let mut found = (None, true);
        Policy::fifo().during(|| {
            found.1 = round();
            found.0 = Calls::AllButFutex.first_in(|| {
                for _ in 1..ROUNDS {
                    found.1 &= round();
                }
            });
        });
        asked.store(ROUNDS, Ordering::Relaxed);
        assert_eq!(found, (None, true));
    });
}

fn empty_waits_make_no_system_call(policy: Policy) {
    let world = World::new();
    let mut guards = Guards::new(&world, 1);
    Calls::AllButFutex.prepare();
    policy.during(|| {
        assert!(!guards.wait(0));
        let call = Calls::AllButFutex.first_in(|| {
            for _ in 0..20 {
                assert!(!guards.wait(0));
            }
        });
        assert_eq!(call, None);
    });
}

#[test]
fn a_wait_after_the_end_of_an_endpoint_makes_no_system_call() {
    let world = World::new();
    let mut guards = Guards::new(&world, 1);
    assert!(!guards.wait(0));
    drop(Topic::new(&world, 1));
    assert_eq!(Calls::AllButFutex.first_in(|| assert!(!guards.wait(0))), None);
}

/// On a busy CPU, a yield would cost a loop that works between its waits half of its time.
#[test]
fn empty_waits_of_an_ordinary_thread_do_not_yield() {
    let world = World::new();
    let mut guards = Guards::new(&world, 1);
    assert!(!guards.wait(0));
    assert_eq!(Calls::AllButFutex.first_in(|| (0..20).for_each(|_| assert!(!guards.wait(0)))), None);
}

#[test]
fn empty_waits_do_not_yield_under_sched_fifo() {
    empty_waits_make_no_system_call(Policy::fifo());
}

#[test]
fn empty_waits_do_not_give_up_a_period_of_sched_deadline() {
    empty_waits_make_no_system_call(Policy::deadline());
}

#[test]
fn only_an_ordinary_thread_yields_and_only_while_nobody_takes_the_ready_message() {
    let world = World::new();
    let guards = Guards::new(&world, 0);
    let mut topic = Topic::new(&world, 40);
    topic.publish();
    let mut rounds = |takes: usize| {
        for _ in 0..WARM_UP {
            topic.both(takes);
            assert!(topic.wait(guards.set));
        }
    };
    rounds(1);
    assert_eq!(Calls::AllButFutex.first_in(|| rounds(1)), None);
    // A thread asks for its policy before it yields.
    assert_eq!(Calls::AllButFutex.first_in(|| rounds(0)), Some(libc::SYS_sched_getscheduler));
    Policy::fifo().during(|| {
        rounds(0);
        assert_eq!(Calls::AllButFutex.first_in(|| rounds(0)), None);
    });
}

#[test]
fn a_wait_for_hundreds_of_entries_allocates_nothing_once_warm() {
    let world = World::new();
    let mut guards = Guards::new(&world, 300);
    assert!(!guards.wait(0));
    let before = ALLOCATIONS.get();
    assert!(!guards.wait(0));
    // SAFETY: a handle that lives across the call.
    unsafe { sys::rmw_trigger_guard_condition(guards.all[299]) };
    assert!(guards.wait(0));
    assert_eq!(ALLOCATIONS.get() - before, 0);
}

#[test]
fn publish_and_take_go_on_during_a_fork_although_a_zero_copy_message_exists() {
    static ANY: ForkSafe<()> = ForkSafe::new(());
    let world = World::new();
    let (mut topic, mut other) = (Topic::new(&world, 40), Text::new(""));
    // SAFETY: a message that is released below.
    assert_eq!(unsafe { sys::shoal_message_accept_in_place(other.as_mut_ptr()) }, sys::RMW_RET_OK);
    topic.both(WARM_UP);
    // This takes the lock that a fork holds. A call that needs it blocks until the watchdog ends the test.
    let forking = ANY.lock();
    topic.both(3);
    drop(forking);
    // SAFETY: an initialized message.
    assert_eq!(unsafe { sys::shoal_message_release(other.as_mut_ptr()) }, sys::RMW_RET_OK);
}
