//! The five arrays of `rmw_wait`.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::Arc;

use shoal_rmw::{Context, WaitList};

use crate::boundary::{Failure, InOut};
use crate::entry::event::Source;
use crate::entry::wait_items::{HeldItems, Wanted};
use crate::handle::{ClientData, GuardConditionData, PublisherData, ServiceData, SubscriptionData};
use crate::sys;

/// The `data` pointer of a handle, or a pointer to an event.
type Entry = Cell<*mut c_void>;

/// All arrays of a wait. The *position* of an entry counts through the arrays, in this order.
#[derive(Clone, Copy)]
pub(super) struct Arrays<'call> {
    subscriptions: &'call [Entry],
    guards: &'call [Entry],
    services: &'call [Entry],
    clients: &'call [Entry],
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

    #[inline(always)]
    fn all(&self) -> [&'call [Entry]; 5] {
        [self.subscriptions, self.guards, self.services, self.clients, self.events]
    }

    pub(super) fn len(&self) -> usize {
        self.all().iter().map(|array| array.len()).sum()
    }

    pub(super) fn has_only_guards(&self) -> bool {
        self.guards.len() == self.len()
    }

    /// The first context of an endpoint or of a user's guard condition that was not shut down.
    #[cold]
    pub(super) fn running_context(&self) -> Option<Arc<Context>> {
        let of_subscription = |entry| Some(value::<SubscriptionData>(entry).subscription.get().ok()?.context().clone());
        let of_guard = |entry| value::<GuardConditionData>(entry).condition().ok()?.ok()?.context();
        let of_service = |entry| Some(value::<ServiceData>(entry).service.get().ok()?.context().clone());
        let of_client = |entry| Some(value::<ClientData>(entry).client.get().ok()?.context().clone());
        (self.subscriptions.iter().filter_map(of_subscription))
            .chain(self.guards.iter().filter_map(of_guard))
            .chain(self.services.iter().filter_map(of_service))
            .chain(self.clients.iter().filter_map(of_client))
            .find(|context| !context.is_shut_down())
    }

    /// Checks all entries, and adds them to a wait and to its `items`.
    #[inline(always)]
    pub(super) fn add_to(&self, list: &mut WaitList<'_>, items: &HeldItems) -> Result<(), Failure> {
        for entry in self.subscriptions {
            let subscription = &value::<SubscriptionData>(entry).subscription;
            items.set_endpoint(list.next_position(), subscription.anchor.to_ref(), Wanted::Message);
            list.add_reader(&subscription.notes);
        }
        for entry in self.guards {
            items.set_guard(list.next_position(), value::<GuardConditionData>(entry).condition()?.ok());
            list.add_active();
        }
        for entry in self.services {
            let service = &value::<ServiceData>(entry).service;
            items.set_endpoint(list.next_position(), service.anchor.to_ref(), Wanted::Request);
            list.add_reader(&service.notes);
        }
        for entry in self.clients {
            let client = &value::<ClientData>(entry).client;
            items.set_endpoint(list.next_position(), client.anchor.to_ref(), Wanted::Response);
            list.add_reader(&client.notes);
        }
        for entry in self.events {
            let position = list.next_position();
            match Source::of(value(entry), "events")? {
                Source::Publisher(PublisherData { publisher, .. }, kind) => {
                    items.set_endpoint(position, publisher.anchor.to_ref(), Wanted::PublisherEvent(kind));
                    list.add_event(&publisher.notes, kind);
                }
                Source::Subscription(SubscriptionData { subscription, .. }, kind) => {
                    items.set_endpoint(position, subscription.anchor.to_ref(), Wanted::SubscriptionEvent(kind));
                    list.add_event(&subscription.notes, kind);
                }
            }
        }
        Ok(())
    }

    #[inline]
    pub(super) fn entry(&self, mut position: usize) -> &'call Entry {
        for array in self.all() {
            match array.get(position) {
                Some(entry) => return entry,
                None => position -= array.len(),
            }
        }
        unreachable!("a position is less than the number of entries")
    }

    /// Sets all entries to NULL.
    #[inline]
    pub(super) fn clear(&self) {
        for array in self.all() {
            for entry in array {
                entry.set(std::ptr::null_mut());
            }
        }
    }
}

/// Reads the array of an argument of `rmw_wait`. The argument may be NULL, but an entry may not.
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
    match entries.iter().position(|entry| entry.is_null()) {
        Some(index) => Err(has_null_entry(name, index)),
        None => Ok(Cell::from_mut(entries).as_slice_of_cells()),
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

/// The Rust value of an entry of one of the [`Arrays`].
#[inline(always)]
fn value<D>(entry: &Entry) -> &D {
    // SAFETY: rcl fills each array with the `data` pointers of its kind of handle, and the array of events with the
    // events themselves. This is called only at the start of a wait, when these objects exist and no entry is NULL.
    unsafe { &*entry.get().cast_const().cast::<D>() }
}
