//! rmw/rmw.h: wait sets.

use std::cell::Cell;
use std::ffi::c_void;
use std::time::Duration;

use shoal_rmw::{InterruptMode, Outcome, WaitBuffers, WaitList};

use crate::boundary::{exports, Failure, In, InOut};
use crate::entry::wait_arrays::Arrays;
use crate::entry::wait_items::{HeldItems, Item};
use crate::handle::WaitSetData;
use crate::sys;

exports! {
    /// Creates a wait set, which can wait for any number of conditions.
    fn rmw_create_wait_set(context: *mut sys::rmw_context_t, max_conditions: usize) -> *mut sys::rmw_wait_set_t
        = create;
    /// Frees a wait set.
    fn rmw_destroy_wait_set(wait_set: *mut sys::rmw_wait_set_t) -> sys::rmw_ret_t = destroy;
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

fn create(context: InOut<sys::rmw_context_t>, _max_conditions: usize) -> Result<*mut sys::rmw_wait_set_t, Failure> {
    // Creating a wait set also works after a shutdown, because a signal handler may shut the context down just before a
    // thread waits. That thread must not fail here: its wait then returns as usual.
    Ok(WaitSetData::expose(&context.shared().initialized()?.context))
}

fn destroy(wait_set: InOut<sys::rmw_wait_set_t>) -> Result<(), Failure> {
    drop(wait_set.reclaim().map_err(Failure::as_the_suite_asks)?);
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
    let arrays = Arrays::new(subscriptions, guards, services, clients, events)?;
    match wait_in(InterruptMode::Once, set, arrays, timeout)? {
        Outcome::Ready => Ok(()),
        Outcome::Interrupted if may_be_graph_listener(arrays, timeout) => Ok(()),
        // No entry is ready. shoal_wait_outcome() reports why the wait ended.
        Outcome::TimedOut
        | Outcome::Interrupted
        | Outcome::EndOfStream
        | Outcome::Broken
        | Outcome::EndOfDay
        | Outcome::Shed => Err(Failure::timed_out()),
    }
}

/// Whether a wait looks like that of rclcpp's graph listener, which aborts the process after a time-out.
#[cold]
fn may_be_graph_listener(arrays: Arrays<'_>, timeout: In<sys::rmw_time_t>) -> bool {
    if !arrays.has_only_guards() || duration(timeout).is_some() {
        return false;
    }
    // SAFETY: the name ends with NUL. This loads nothing, but keeps the library loaded from now on.
    !unsafe { libc::dlopen(c"librclcpp.so".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) }.is_null()
}

/// The temporary lists of a wait. They are empty between waits but keep their capacity, so a wait allocates only if it
/// has more entries than any earlier wait of its thread.
#[derive(Default)]
struct Lists {
    items: HeldItems,
    buffers: WaitBuffers<'static>,
    /// The positions of the entities that `items` holds, and what their entries are after the wait.
    results: Vec<(usize, *mut c_void)>,
}

thread_local! {
    static LISTS: Cell<Option<Box<Lists>>> = const { Cell::new(None) };
}

/// Waits, sets the entries that are not ready to NULL, and stores in the wait set why the wait ended.
pub(super) fn wait_in(
    mode: InterruptMode,
    set: &WaitSetData,
    arrays: Arrays<'_>,
    timeout: In<sys::rmw_time_t>,
) -> Result<Outcome, Failure> {
    // The thread-local lists no longer exist while a thread exits. Such a thread uses new lists.
    let mut lists = LISTS.try_with(Cell::take).ok().flatten().unwrap_or_default();
    let Lists { items, buffers, results } = &mut *lists;
    let count = arrays.len();
    items.make_room(count);
    results.reserve(count);
    let mut waiting = set.begin()?;
    let context = waiting.context(|| arrays.running_context());
    let mut list = WaitList::new(mode, context.as_ref(), items, count, std::mem::take(buffers));
    arrays.add_to(&mut list, items)?;
    let outcome = list.wait(duration(timeout))?;
    for (position, is_ready) in list.results() {
        results.push((position, if is_ready { arrays.entry(position).get() } else { std::ptr::null_mut() }));
    }
    *buffers = list.into_buffers();
    arrays.clear();
    for (position, entry) in results.drain(..) {
        let item = items.take(position);
        if entry.is_null() {
            continue;
        }
        arrays.entry(position).set(entry);
        if let (Some(Item::Guard(guard)), true) = (item, set.outlasts_triggers) {
            guard.shared_trigger().outlast_pulls();
        }
    }
    set.ended(outcome);
    let _ = LISTS.try_with(|place| place.set(Some(lists)));
    Ok(outcome)
}

/// Converts a timeout. `None` means no timeout: the argument is NULL, or does not fit into 63 bits of nanoseconds.
pub(super) fn duration(timeout: In<sys::rmw_time_t>) -> Option<Duration> {
    let time = timeout.get_or_null()?;
    let nanoseconds = time.sec.checked_mul(1_000_000_000)?.checked_add(time.nsec)?;
    (nanoseconds < i64::MAX as u64).then(|| Duration::from_nanos(nanoseconds))
}
