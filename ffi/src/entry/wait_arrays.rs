//! The five arrays of `rmw_wait`: passes their entries to a wait, and afterwards sets those that are not ready to NULL.
//!
//! A wait caches its entries by *key*, which is normally the entry's address. Only an entry that is not in the cache is
//! dereferenced, to get its `Anchor`: the part of a handle through which a wait reaches the entity.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::Arc;

use shoal_rmw::{Anchor, CachedWait, Context, WaitCounts, Wanted};

use crate::boundary::{Failure, InOut};
use crate::entry::event::Source;
use crate::handle::{ClientData, GuardConditionData, ServiceData, SubscriptionData};
use crate::sys;

/// The `data` pointer of a handle, or a pointer to an event.
type Entry = Cell<*mut c_void>;

/// All arrays of a wait. The *position* of an entry is its index in the concatenation of the arrays, in this order.
pub(super) struct Arrays<'call> {
    subscriptions: &'call [Entry],
    services: &'call [Entry],
    clients: &'call [Entry],
    guards: &'call [Entry],
    events: &'call [Entry],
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

    #[inline]
    pub(super) fn counts(&self) -> WaitCounts {
        let readers = self.subscriptions.len() + self.services.len() + self.clients.len();
        WaitCounts { readers, guards: self.guards.len(), events: self.events.len() }
    }

    pub(super) fn has_only_guards(&self) -> bool {
        self.counts().readers == 0 && self.events.is_empty()
    }

    #[cold]
    pub(super) fn has_graph_guard(&self) -> bool {
        let condition = |entry| value::<GuardConditionData>(entry)?.condition().ok()?.ok();
        self.guards.iter().filter_map(condition).any(|condition| condition.is_graph())
    }

    /// The first context that is still running, among those of the endpoints and the user's guard conditions.
    #[cold]
    pub(super) fn running_context(&self) -> Option<Arc<Context>> {
        let of_subscription =
            |entry| Some(value::<SubscriptionData>(entry)?.subscription.get().ok()?.context().clone());
        let of_guard = |entry| value::<GuardConditionData>(entry)?.condition().ok()?.ok()?.context();
        let of_service = |entry| Some(value::<ServiceData>(entry)?.service.get().ok()?.context().clone());
        let of_client = |entry| Some(value::<ClientData>(entry)?.client.get().ok()?.context().clone());
        (self.subscriptions.iter().filter_map(of_subscription))
            .chain(self.guards.iter().filter_map(of_guard))
            .chain(self.services.iter().filter_map(of_service))
            .chain(self.clients.iter().filter_map(of_client))
            .find(|context| !context.is_shut_down())
    }

    /// Passes the entries to a wait, which calls the closures for those that it has not cached. The wait reads no
    /// handle after this, because another thread may destroy it.
    #[inline(always)]
    pub(super) fn add_to(&self, wait: &mut CachedWait<'_>) -> Result<(), Failure> {
        let Arrays { subscriptions, services, clients, guards, events } = *self;
        wait.set_readers(Wanted::Message, keys(subscriptions), move |index| {
            look_up::<SubscriptionData>(subscriptions, index, "subscriptions").map(|data| &data.subscription.anchor)
        })?;
        wait.set_readers(Wanted::Request, keys(services), move |index| {
            look_up::<ServiceData>(services, index, "services").map(|data| &data.service.anchor)
        })?;
        wait.set_readers(Wanted::Response, keys(clients), move |index| {
            look_up::<ClientData>(clients, index, "clients").map(|data| &data.client.anchor)
        })?;
        if !guards.is_empty() {
            wait.set_guards(keys(guards), move |index| {
                look_up::<GuardConditionData>(guards, index, "guard_conditions")?.condition().map(Result::ok)
            })?;
        }
        if !events.is_empty() {
            let source = move |index| source_of_event(look_up(events, index, "events")?);
            wait.set_events(events.iter().map(key_of_event), source)?;
        }
        Ok(())
    }

    /// Sets all entries to NULL, except those at the `ready` positions, which are sorted.
    #[inline(always)]
    pub(super) fn keep_only(&self, mut ready: &[usize]) {
        let WaitCounts { readers, guards, events } = self.counts();
        if ready.len() == readers + guards + events {
            return;
        }
        let mut position = 0;
        for mut rest in [self.subscriptions, self.services, self.clients, self.guards, self.events] {
            // `rest` starts at `position`, and `gap` entries that are not ready precede the next ready one.
            while let Some(gap) = ready.first().map(|next| next - position).filter(|gap| *gap < rest.len()) {
                clear(&rest[..gap]);
                rest = &rest[gap + 1..];
                position += gap + 1;
                ready = &ready[1..];
            }
            clear(rest);
            position += rest.len();
        }
    }
}

#[inline]
fn clear(entries: &[Entry]) {
    for entry in entries {
        entry.set(std::ptr::null_mut());
    }
}

#[inline]
fn keys(array: &[Entry]) -> &[usize] {
    // SAFETY: an entry is laid out like an address. No entry is written before the wait has ended.
    unsafe { std::slice::from_raw_parts(array.as_ptr().cast(), array.len()) }
}

/// The address of an event cannot be its cache key: the caller owns the struct, and may initialize it again.
#[inline]
fn key_of_event(entry: &Entry) -> (usize, u32) {
    value::<sys::rmw_event_t>(entry).map_or((0, 0), |event| (event.data.addr(), event.event_type))
}

#[inline(always)]
fn source_of_event(event: &sys::rmw_event_t) -> Result<(&Anchor, Wanted), Failure> {
    Ok(match Source::of(event, "events")? {
        Source::Publisher(data, kind) => (&data.publisher.anchor, Wanted::PublisherEvent(kind)),
        Source::Subscription(data, kind) => (&data.subscription.anchor, Wanted::SubscriptionEvent(kind)),
    })
}

#[inline]
fn look_up<'a, D>(array: &'a [Entry], index: usize, name: &str) -> Result<&'a D, Failure> {
    value(&array[index]).ok_or_else(|| has_null_entry(name, index))
}

/// Reads the array of an argument of `rmw_wait`. The argument may be NULL.
#[inline(always)]
fn entries<'call, T>(
    argument: InOut<'call, T>,
    parts: impl FnOnce(&T) -> (usize, *mut *mut c_void),
) -> Result<&'call [Entry], Failure> {
    let Some((count @ 1.., start)) = argument.shared().get_or_null().map(parts) else { return Ok(&[]) };
    let name = argument.shared().name();
    if start.is_null() {
        return Err(has_no_array(name, count));
    }
    // SAFETY: the C struct has the number of its entries, and this call may write the entries.
    let entries = unsafe { std::slice::from_raw_parts_mut(start, count) };
    Ok(Cell::from_mut(entries).as_slice_of_cells())
}

#[cold]
fn has_no_array(name: &str, count: usize) -> Failure {
    Failure::invalid(format!("{name} has {count} entries, but its array is NULL"))
}

#[cold]
fn has_null_entry(name: &str, index: usize) -> Failure {
    Failure::invalid(format!("entry {index} of {name} is NULL"))
}

/// The Rust value of an entry of one of the [`Arrays`].
#[inline(always)]
fn value<D>(entry: &Entry) -> Option<&D> {
    // SAFETY: rcl fills each array with the `data` pointers of its kind of handle, and the array of events with the
    // events themselves. This is called only at the start of a wait, when these objects exist.
    unsafe { entry.get().cast_const().cast::<D>().as_ref() }
}
