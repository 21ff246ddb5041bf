//! shoal.h: waits that report why they ended, and guards that interrupt the waits of this process.

use std::ffi::c_int;

use shoal_rmw::{Interrupt, InterruptMode, Outcome};

use crate::boundary::{Failure, In, InOut, exports};
use crate::entry::wait::wait_in;
use crate::entry::wait_arrays::Arrays;
use crate::handle::InterruptData;
use crate::sys;

exports! {
    /// Waits as `rmw_wait` does, and reports why the wait ended.
    fn shoal_wait(
        subscriptions: *mut sys::rmw_subscriptions_t,
        guard_conditions: *mut sys::rmw_guard_conditions_t,
        services: *mut sys::rmw_services_t,
        clients: *mut sys::rmw_clients_t,
        events: *mut sys::rmw_events_t,
        wait_set: *mut sys::rmw_wait_set_t,
        wait_timeout: *const sys::rmw_time_t,
        outcome: *mut sys::shoal_outcome_t,
    ) -> sys::rmw_ret_t = wait;
    /// Reports why the last wait on a wait set ended.
    fn shoal_wait_outcome(wait_set: *const sys::rmw_wait_set_t, outcome: *mut sys::shoal_outcome_t) -> sys::rmw_ret_t
        = last_outcome;
    /// Creates a guard, which catches signals until it is destroyed.
    fn shoal_interrupt_guard_create(signals: *const c_int, count: usize) -> *mut sys::shoal_interrupt_guard_t
        = create_guard;
    /// Destroys a guard, and restores the earlier handlers of its signals.
    fn shoal_interrupt_guard_destroy(guard: *mut sys::shoal_interrupt_guard_t) -> sys::rmw_ret_t = destroy_guard;
    /// Sets the interrupt flag of the process and wakes its waiting threads. Async-signal-safe.
    fn shoal_interrupt_guard_interrupt(guard: *const sys::shoal_interrupt_guard_t) -> sys::rmw_ret_t = interrupt;
    /// Whether the interrupt flag of the process is set.
    fn shoal_interrupt_guard_interrupted(guard: *const sys::shoal_interrupt_guard_t) -> bool = interrupted;
    /// Clears the interrupt flag of the process.
    fn shoal_interrupt_guard_resume(guard: *const sys::shoal_interrupt_guard_t) -> sys::rmw_ret_t = resume;
}

#[allow(clippy::too_many_arguments, reason = "the signature is that of rmw_wait and one more")]
fn wait(
    subscriptions: InOut<sys::rmw_subscriptions_t>,
    guards: InOut<sys::rmw_guard_conditions_t>,
    services: InOut<sys::rmw_services_t>,
    clients: InOut<sys::rmw_clients_t>,
    events: InOut<sys::rmw_events_t>,
    wait_set: InOut<sys::rmw_wait_set_t>,
    timeout: In<sys::rmw_time_t>,
    outcome: InOut<sys::shoal_outcome_t>,
) -> Result<(), Failure> {
    let set = wait_set.handle()?;
    outcome.pointer()?;
    let arrays = &Arrays::new(subscriptions, guards, services, clients, events)?;
    outcome.write(code(wait_in(InterruptMode::UntilResumed, set, arrays, timeout)?))
}

fn last_outcome(wait_set: In<sys::rmw_wait_set_t>, outcome: InOut<sys::shoal_outcome_t>) -> Result<(), Failure> {
    outcome.write(wait_set.handle()?.last())
}

pub(super) fn code(outcome: Outcome) -> sys::shoal_outcome_t {
    match outcome {
        Outcome::Ready => sys::SHOAL_READY,
        Outcome::EndOfStream => sys::SHOAL_END_OF_STREAM,
        Outcome::TimedOut => sys::SHOAL_TIMED_OUT,
        Outcome::Interrupted => sys::SHOAL_INTERRUPTED,
        Outcome::Broken => sys::SHOAL_BROKEN,
        Outcome::EndOfDay => sys::SHOAL_END_OF_DAY,
        Outcome::Shed => sys::SHOAL_SHED,
    }
}

fn create_guard(signals: In<c_int>, count: usize) -> Result<*mut sys::shoal_interrupt_guard_t, Failure> {
    let interrupt = Interrupt::new(signals.array(count)?).map_err(|e| Failure::invalid(e.to_string()))?;
    Ok(InterruptData { interrupt }.expose())
}

fn destroy_guard(guard: InOut<sys::shoal_interrupt_guard_t>) -> Result<(), Failure> {
    drop(guard.reclaim()?);
    Ok(())
}

fn interrupt(guard: In<sys::shoal_interrupt_guard_t>) -> Result<(), Failure> {
    guard.handle()?.interrupt.interrupt();
    Ok(())
}

fn interrupted(guard: In<sys::shoal_interrupt_guard_t>) -> Result<bool, Failure> {
    Ok(guard.handle()?.interrupt.interrupted())
}

fn resume(guard: In<sys::shoal_interrupt_guard_t>) -> Result<(), Failure> {
    guard.handle()?.interrupt.resume();
    Ok(())
}
