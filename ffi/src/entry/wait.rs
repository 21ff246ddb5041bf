//! rmw/rmw.h: wait sets.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::{Client, Context, GuardCondition, InterruptMode, Outcome, Service, Subscription, Waitable};

use crate::boundary::{exports, Failure, In, InOut};
use crate::entry::event::{event_of, Held};
use crate::handle::{ClientData, GuardConditionData, ServiceData, SubscriptionData, WaitSetData};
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

/// Reads the array of an argument of `rmw_wait`: the `data` pointers of handles, or pointers to events. The argument may
/// be NULL, but an entry may not.
#[inline(always)]
fn entries<'call, T>(
    argument: InOut<'call, T>,
    parts: impl FnOnce(&T) -> (usize, *mut *mut c_void),
) -> Result<&'call mut [*mut c_void], Failure> {
    let Some((count @ 1.., start)) = argument.shared().get_or_null().map(parts) else { return Ok(&mut []) };
    let name = argument.shared().name();
    if start.is_null() {
        return Err(has_no_array(name, count));
    }
    // SAFETY: the C struct has the number of its entries, and this call may write the entries.
    let entries = unsafe { std::slice::from_raw_parts_mut(start, count) };
    match entries.iter().position(|entry| entry.is_null()) {
        Some(index) => Err(has_null_entry(name, index)),
        None => Ok(entries),
    }
}

#[cold]
fn has_no_array(name: &str, count: usize) -> Failure {
    Failure::invalid(format!("{name} has {count} entries, but its array is NULL"))
}

#[cold]
fn has_null_entry(name: &str, index: usize) -> Failure {
    Failure::invalid(format!("entry {index} of {name} is NULL"))
}

/// The Rust values of the entries of one of the [`Arrays`].
fn values<'a, D: 'a>(entries: &'a [*mut c_void]) -> impl Iterator<Item = &'a D> {
    // SAFETY: rcl fills each array with the `data` pointers of its kind of handle, and the array of events with the
    // events themselves. These objects outlive the wait, and no entry is NULL.
    entries.iter().map(|entry| unsafe { &*entry.cast_const().cast::<D>() })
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
        // No entry is ready. shoal_wait_outcome() reports why the wait ended.
        Outcome::TimedOut
        | Outcome::Interrupted
        | Outcome::EndOfStream
        | Outcome::Broken
        | Outcome::EndOfDay
        | Outcome::Shed => Err(Failure::timed_out()),
    }
}

/// The temporary lists of a wait. They are empty between waits but keep their capacity, so a wait allocates only if it
/// has more entries than any earlier wait of its thread.
#[derive(Default)]
struct Lists {
    items: Vec<Item>,
    waitables: Vec<Waitable<'static>>,
    ready: Vec<bool>,
}

thread_local! {
    static LISTS: Cell<Option<Box<Lists>>> = const { Cell::new(None) };
}

/// Reuses the allocation of `list` for an empty list with another lifetime. std collects such an iterator without
/// allocating.
fn emptied<'to>(list: Vec<Waitable<'_>>) -> Vec<Waitable<'to>> {
    list.into_iter().map_while(|_| None).collect()
}

/// The entity that an entry of `rmw_wait` refers to, kept alive during the wait.
#[repr(u8)]
enum Item {
    Subscription(Arc<Subscription>),
    Guard(Arc<GuardCondition>),
    Service(Arc<Service>),
    Client(Arc<Client>),
    Event(Held),
    /// The entity's context was finalized, so this entry is never ready.
    Ended,
}

impl Item {
    fn new<T>(entity: shoal_rmw::Result<Arc<T>>, item: fn(Arc<T>) -> Item) -> Item {
        entity.map_or(Item::Ended, item)
    }

    /// The context of an endpoint or of a user's guard condition, unless it was shut down.
    fn context(&self) -> Option<Arc<Context>> {
        let context = match self {
            Item::Subscription(subscription) => subscription.context().clone(),
            Item::Service(service) => service.context().clone(),
            Item::Client(client) => client.context().clone(),
            Item::Guard(guard) => guard.context()?,
            Item::Event(_) | Item::Ended => return None,
        };
        (!context.is_shut_down()).then_some(context)
    }

    fn waitable(&self) -> Option<Waitable<'_>> {
        Some(match self {
            Item::Subscription(subscription) => Waitable::Subscription(subscription),
            Item::Guard(guard) => Waitable::Guard(guard),
            Item::Service(service) => Waitable::Service(service),
            Item::Client(client) => Waitable::Client(client),
            Item::Event(held) => Waitable::Event(held.event()),
            Item::Ended => return None,
        })
    }
}

/// All arrays of a wait.
pub(super) struct Arrays<'call> {
    subscriptions: &'call mut [*mut c_void],
    guards: &'call mut [*mut c_void],
    services: &'call mut [*mut c_void],
    clients: &'call mut [*mut c_void],
    events: &'call mut [*mut c_void],
}

impl<'call> Arrays<'call> {
    #[inline(always)]
    pub(super) fn new(
        subscriptions: InOut<'call, sys::rmw_subscriptions_t>,
        guards: InOut<'call, sys::rmw_guard_conditions_t>,
        services: InOut<'call, sys::rmw_services_t>,
        clients: InOut<'call, sys::rmw_clients_t>,
        events: InOut<'call, sys::rmw_events_t>,
    ) -> Result<Self, Failure> {
        Ok(Arrays {
            subscriptions: entries(subscriptions, |array| (array.subscriber_count, array.subscribers))?,
            guards: entries(guards, |array| (array.guard_condition_count, array.guard_conditions))?,
            services: entries(services, |array| (array.service_count, array.services))?,
            clients: entries(clients, |array| (array.client_count, array.clients))?,
            events: entries(events, |array| (array.event_count, array.events))?,
        })
    }

    /// Appends the entity of each entry of all arrays to `items`.
    fn add_items(&self, items: &mut Vec<Item>) -> Result<(), Failure> {
        for data in values::<SubscriptionData>(self.subscriptions) {
            items.push(Item::new(data.subscription.get(), Item::Subscription));
        }
        for data in values::<GuardConditionData>(self.guards) {
            items.push(Item::new(data.condition()?, Item::Guard));
        }
        for data in values::<ServiceData>(self.services) {
            items.push(Item::new(data.service.get(), Item::Service));
        }
        for data in values::<ClientData>(self.clients) {
            items.push(Item::new(data.client.get(), Item::Client));
        }
        for event in values::<sys::rmw_event_t>(self.events) {
            items.push(match event_of(event, "events") {
                Ok(held) => Item::Event(held),
                Err(failure) if failure.is_late() => Item::Ended,
                Err(failure) => return Err(failure),
            });
        }
        Ok(())
    }

    /// Sets each entry to NULL that is not ready. `ready` has an element for each of the `items` that has not ended.
    fn keep_ready(&mut self, items: &[Item], ready: &[bool]) {
        let mut items = items.iter();
        let mut ready = ready.iter();
        let mut keep = |entries: &mut [*mut c_void]| {
            for entry in entries {
                if matches!(items.next(), Some(Item::Ended)) || ready.next() != Some(&true) {
                    *entry = std::ptr::null_mut();
                }
            }
        };
        keep(self.subscriptions);
        keep(self.guards);
        keep(self.services);
        keep(self.clients);
        keep(self.events);
    }
}

/// Waits, sets the entries that are not ready to NULL, and stores in the wait set why the wait ended.
pub(super) fn wait_in(
    mode: InterruptMode,
    set: &WaitSetData,
    mut arrays: Arrays<'_>,
    timeout: In<sys::rmw_time_t>,
) -> Result<Outcome, Failure> {
    // The thread-local lists no longer exist while a thread exits. Such a thread uses new lists.
    let mut lists = LISTS.try_with(Cell::take).ok().flatten().unwrap_or_default();
    let Lists { items, waitables: spare, ready } = &mut *lists;
    arrays.add_items(items)?;
    let mut waitables: Vec<Waitable<'_>> = std::mem::take(spare);
    waitables.reserve(items.len());
    for waitable in items.iter().filter_map(Item::waitable) {
        waitables.push(waitable);
    }
    // The wait overwrites the results of earlier waits.
    if ready.len() < waitables.len() {
        ready.resize(waitables.len(), false);
    }
    let mut waiting = set.begin()?;
    let outcome = match waiting.context(|| items.iter().find_map(Item::context)) {
        Some(context) => shoal_rmw::wait_in(mode, &context, &waitables, ready, duration(timeout))?,
        None => shoal_rmw::wait_without_context(mode, &waitables, ready, duration(timeout)),
    };
    if set.outlasts_triggers {
        outlast_triggers(&waitables, ready);
    }
    arrays.keep_ready(items, ready);
    set.ended(outcome);
    *spare = emptied(waitables);
    items.clear();
    let _ = LISTS.try_with(|place| place.set(Some(lists)));
    Ok(outcome)
}

/// Waits until the calls that triggered the `ready` guard conditions have returned.
#[inline(never)]
fn outlast_triggers(waitables: &[Waitable<'_>], ready: &[bool]) {
    for (waitable, &is_ready) in waitables.iter().zip(ready) {
        if let Waitable::Guard(guard) = waitable {
            if is_ready {
                guard.shared_trigger().outlast_pulls();
            }
        }
    }
}

/// Converts a timeout. `None` means no timeout: the argument is NULL, or does not fit into 63 bits of nanoseconds.
pub(super) fn duration(timeout: In<sys::rmw_time_t>) -> Option<Duration> {
    let time = timeout.get_or_null()?;
    let nanoseconds = time.sec.checked_mul(1_000_000_000)?.checked_add(time.nsec)?;
    (nanoseconds < i64::MAX as u64).then(|| Duration::from_nanos(nanoseconds))
}
