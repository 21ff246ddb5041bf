//! The five arrays of `rmw_wait`, and the entities that their entries refer to.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::Arc;

use shoal_rmw::{Client, Context, GuardCondition, Service, Subscription, WaitList, Waitable};

use crate::boundary::{Failure, InOut};
use crate::entry::event::{event_of, Held, Source};
use crate::handle::{ClientData, GuardConditionData, ServiceData, SubscriptionData};
use crate::sys;

/// The `data` pointer of a handle, or a pointer to an event.
type Entry = Cell<*mut c_void>;

#[derive(Clone, Copy)]
enum Kind {
    Subscription,
    Guard,
    Service,
    Client,
    Event,
}

/// All arrays of a wait. The *position* of an entry counts through the arrays, in this order.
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
    fn all(&self) -> [(Kind, &'call [Entry]); 5] {
        [
            (Kind::Subscription, self.subscriptions),
            (Kind::Guard, self.guards),
            (Kind::Service, self.services),
            (Kind::Client, self.clients),
            (Kind::Event, self.events),
        ]
    }

    pub(super) fn len(&self) -> usize {
        self.all().iter().map(|(_, array)| array.len()).sum()
    }

    /// Checks all entries, and adds them to a wait.
    #[inline(always)]
    pub(super) fn add_to(&self, list: &mut WaitList<'_>) -> Result<(), Failure> {
        for entry in self.subscriptions {
            list.add_reader(&value::<SubscriptionData>(entry).subscription.notes);
        }
        for entry in self.guards {
            value::<GuardConditionData>(entry).check_exists()?;
            list.add_active();
        }
        for entry in self.services {
            list.add_reader(&value::<ServiceData>(entry).service.notes);
        }
        for entry in self.clients {
            list.add_reader(&value::<ClientData>(entry).client.notes);
        }
        for entry in self.events {
            let (notes, kind) = Source::of(value(entry), "events")?.notes();
            list.add_event(notes, kind);
        }
        Ok(())
    }

    #[inline(always)]
    fn find(&self, mut position: usize) -> (Kind, &'call Entry) {
        for (kind, array) in self.all() {
            match array.get(position) {
                Some(entry) => return (kind, entry),
                None => position -= array.len(),
            }
        }
        unreachable!("a position is less than the number of entries")
    }

    #[inline]
    pub(super) fn entry(&self, position: usize) -> &'call Entry {
        self.find(position).1
    }

    /// The entity of an entry. `None` if the entity's context was finalized. Do not call this after
    /// [`clear`](Self::clear).
    #[inline]
    pub(super) fn item(&self, position: usize) -> Option<Item> {
        let (kind, entry) = self.find(position);
        Some(match kind {
            Kind::Subscription => Item::Subscription(value::<SubscriptionData>(entry).subscription.get().ok()?),
            Kind::Guard => Item::Guard(value::<GuardConditionData>(entry).condition().ok()?.ok()?),
            Kind::Service => Item::Service(value::<ServiceData>(entry).service.get().ok()?),
            Kind::Client => Item::Client(value::<ClientData>(entry).client.get().ok()?),
            Kind::Event => Item::Event(event_of(value(entry), "events").ok()?),
        })
    }

    /// Sets all entries to NULL.
    #[inline]
    pub(super) fn clear(&self) {
        for (_, array) in self.all() {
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
    // events themselves. These objects outlive the wait, and no entry is NULL until the wait has ended.
    unsafe { &*entry.get().cast_const().cast::<D>() }
}

/// The entity that an entry refers to, kept alive.
#[repr(u8)]
pub(super) enum Item {
    Subscription(Arc<Subscription>),
    Guard(Arc<GuardCondition>),
    Service(Arc<Service>),
    Client(Arc<Client>),
    Event(Held),
}

impl Item {
    /// The context of an endpoint or of a user's guard condition, unless it was shut down.
    pub(super) fn context(&self) -> Option<Arc<Context>> {
        let context = match self {
            Item::Subscription(subscription) => subscription.context().clone(),
            Item::Service(service) => service.context().clone(),
            Item::Client(client) => client.context().clone(),
            Item::Guard(guard) => guard.context()?,
            Item::Event(_) => return None,
        };
        (!context.is_shut_down()).then_some(context)
    }

    #[inline]
    pub(super) fn waitable(&self) -> Waitable<'_> {
        match self {
            Item::Subscription(subscription) => Waitable::Subscription(subscription),
            Item::Guard(guard) => Waitable::Guard(guard),
            Item::Service(service) => Waitable::Service(service),
            Item::Client(client) => Waitable::Client(client),
            Item::Event(held) => Waitable::Event(held.event()),
        }
    }
}
