//! rmw/rmw.h: wait sets, and the guard conditions that wake them.

use std::cell::RefCell;
use std::time::Duration;

use shoal_rmw::{InterruptMode, Outcome, WaitCache};

use crate::boundary::{Failure, In, InOut, exports};
use crate::entry::wait_arrays::Arrays;
use crate::handle::{GuardConditionData, Owner, WaitSetData};
use crate::sys;

exports! {
    /// Creates a guard condition.
    fn rmw_create_guard_condition(context: *mut sys::rmw_context_t) -> *mut sys::rmw_guard_condition_t = create_guard;
    /// Destroys a guard condition.
    fn rmw_destroy_guard_condition(guard_condition: *mut sys::rmw_guard_condition_t) -> sys::rmw_ret_t = destroy_guard;
    /// Wakes the threads that wait for a guard condition. Async-signal-safe: it takes no lock, allocates nothing, and
    /// makes no system call but futex. Calling it is safe even when the guard condition and its context no longer
    /// exist.
    fn rmw_trigger_guard_condition(guard_condition: *const sys::rmw_guard_condition_t) -> sys::rmw_ret_t
        = trigger_guard;
    /// Creates a wait set, which can wait for any number of conditions.
    fn rmw_create_wait_set(context: *mut sys::rmw_context_t, max_conditions: usize) -> *mut sys::rmw_wait_set_t
        = create_wait_set;
    /// Frees a wait set.
    fn rmw_destroy_wait_set(wait_set: *mut sys::rmw_wait_set_t) -> sys::rmw_ret_t = destroy_wait_set;
    /// Waits until at least one entry of the arrays is ready, and sets all entries that are not ready to NULL.
    fn rmw_wait(
        subscriptions: *mut sys::rmw_subscriptions_t,
        guard_conditions: *mut sys::rmw_guard_conditions_t,
        services: *mut sys::rmw_services_t,
        clients: *mut sys::rmw_clients_t,
        events: *mut sys::rmw_events_t,
        wait_set: *mut sys::rmw_wait_set_t,
        wait_timeout: *const sys::rmw_time_t,
    ) -> sys::rmw_ret_t = wait;
}

fn create_guard(context: InOut<sys::rmw_context_t>) -> Result<*mut sys::rmw_guard_condition_t, Failure> {
    // This also works after a shutdown, for the same reason as `create_wait_set`.
    Ok(GuardConditionData::create(&context.shared().initialized()?.context()?, context.pointer()?))
}

fn destroy_guard(guard: InOut<sys::rmw_guard_condition_t>) -> Result<(), Failure> {
    let owned = match guard.handle()?.owner {
        None => return GuardConditionData::destroy(guard),
        Some(Owner::Node) => "the graph guard condition of a node; destroy the node",
        Some(Owner::Stream) => "the credit of a stream; destroy the stream",
    };
    Err(Failure::invalid(format!("guard_condition is {owned} instead")))
}

fn trigger_guard(guard: In<sys::rmw_guard_condition_t>) -> Result<(), Failure> {
    guard.handle()?.trigger.fire();
    Ok(())
}

fn create_wait_set(
    context: InOut<sys::rmw_context_t>,
    _max_conditions: usize,
) -> Result<*mut sys::rmw_wait_set_t, Failure> {
    // This also works after a shutdown, until the context is finalized, because a signal handler may shut the context
    // down just before a thread waits.
    Ok(WaitSetData::expose(&context.shared().initialized()?.context()?))
}

fn destroy_wait_set(wait_set: InOut<sys::rmw_wait_set_t>) -> Result<(), Failure> {
    drop(wait_set.reclaim().map_err(Failure::with_conformance_code)?);
    Ok(())
}

fn wait(
    subscriptions: InOut<sys::rmw_subscriptions_t>,
    guards: InOut<sys::rmw_guard_conditions_t>,
    services: InOut<sys::rmw_services_t>,
    clients: InOut<sys::rmw_clients_t>,
    events: InOut<sys::rmw_events_t>,
    wait_set: InOut<sys::rmw_wait_set_t>,
    timeout: In<sys::rmw_time_t>,
) -> Result<(), Failure> {
    let set = wait_set.handle()?;
    let arrays = &Arrays::new(subscriptions, guards, services, clients, events)?;
    // rclcpp's graph listener waits for guard conditions only, without a timeout, and aborts the process if the wait
    // times out. So an interruption of its wait is reported as a success.
    let may_be_graph_listener = arrays.has_only_guards() && duration(timeout).is_none();
    if may_be_graph_listener {
        set.listener.on_wait(|| arrays.has_graph_guard());
    }
    match wait_in(InterruptMode::Once, set, arrays, timeout)? {
        Outcome::Ready => Ok(()),
        Outcome::Interrupted if may_be_graph_listener && set.listener.is_likely() => Ok(()),
        // No entry is ready. shoal_wait_outcome() reports why the wait ended.
        Outcome::TimedOut
        | Outcome::Interrupted
        | Outcome::EndOfStream
        | Outcome::Broken
        | Outcome::EndOfDay
        | Outcome::Shed => Err(Failure::timed_out()),
    }
}

thread_local! {
    /// The entries of this thread's last waits, so that a wait need not validate and poll unchanged entries again.
    static CACHE: RefCell<WaitCache> = RefCell::default();
}

/// Waits, sets the entries that are not ready to NULL, and stores in the wait set why the wait ended.
#[inline(always)]
pub(super) fn wait_in(
    mode: InterruptMode,
    set: &WaitSetData,
    arrays: &Arrays<'_>,
    timeout: In<sys::rmw_time_t>,
) -> Result<Outcome, Failure> {
    let wait = |cache: &mut WaitCache| wait_with(cache, mode, set, arrays, duration(timeout));
    match CACHE.try_with(|cache| cache.try_borrow_mut().map(|mut cache| wait(&mut cache))) {
        Ok(Ok(result)) => result,
        // The thread is exiting, or is inside another wait.
        _ => wait(&mut WaitCache::default()),
    }
}

#[inline(never)]
fn wait_with(
    cache: &mut WaitCache,
    mode: InterruptMode,
    set: &WaitSetData,
    arrays: &Arrays<'_>,
    timeout: Option<Duration>,
) -> Result<Outcome, Failure> {
    let mut waiting = set.begin()?;
    let context = waiting.context(|| arrays.running_context());
    let mut wait = cache.begin(set, mode, context.as_ref(), arrays.counts());
    arrays.add_to(&mut wait)?;
    let outcome = wait.wait(timeout)?;
    arrays.keep_only(wait.ready());
    // For rclpy: return only after the call that triggered a guard condition has returned.
    if set.outlasts_triggers {
        wait.outlast_triggers();
    }
    set.ended(outcome);
    Ok(outcome)
}

/// Converts a timeout. `None` means no timeout: the argument is NULL, or does not fit into 63 bits of nanoseconds.
pub(super) fn duration(timeout: In<sys::rmw_time_t>) -> Option<Duration> {
    finite_duration(*timeout.get_or_null()?)
}

/// `None`: the time does not fit into 63 bits of nanoseconds.
pub(super) fn finite_duration(time: sys::rmw_time_t) -> Option<Duration> {
    let nanoseconds = time.sec.checked_mul(1_000_000_000)?.checked_add(time.nsec)?;
    (nanoseconds < i64::MAX as u64).then(|| Duration::from_nanos(nanoseconds))
}
