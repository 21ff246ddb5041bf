//! rmw/rmw.h: guard conditions.

use crate::boundary::{exports, Failure, In, InOut};
use crate::handle::{GuardConditionData, Owner};
use crate::sys;

exports! {
    /// Creates a guard condition.
    fn rmw_create_guard_condition(context: *mut sys::rmw_context_t) -> *mut sys::rmw_guard_condition_t = create;
    /// Destroys a guard condition.
    fn rmw_destroy_guard_condition(guard_condition: *mut sys::rmw_guard_condition_t) -> sys::rmw_ret_t = destroy;
    /// Wakes the threads that wait for a guard condition. Async-signal-safe: it takes no lock, allocates nothing, and
    /// makes no system call but futex. Calling it is safe even when the guard condition and its context no longer
    /// exist.
    fn rmw_trigger_guard_condition(guard_condition: *const sys::rmw_guard_condition_t) -> sys::rmw_ret_t = trigger;
}

fn create(context: InOut<sys::rmw_context_t>) -> Result<*mut sys::rmw_guard_condition_t, Failure> {
    // Creating a guard condition also works after a shutdown, as `rmw_create_wait_set` does.
    Ok(GuardConditionData::create(&context.shared().initialized()?.context()?, context.pointer()?))
}

fn destroy(guard: InOut<sys::rmw_guard_condition_t>) -> Result<(), Failure> {
    let owned = match guard.handle()?.owner {
        None => return GuardConditionData::destroy(guard),
        Some(Owner::Node) => "the graph guard condition of a node; destroy the node",
        Some(Owner::Stream) => "the credit of a stream; destroy the stream",
    };
    Err(Failure::invalid(format!("guard_condition is {owned} instead")))
}

fn trigger(guard: In<sys::rmw_guard_condition_t>) -> Result<(), Failure> {
    guard.handle()?.trigger.pull();
    Ok(())
}
