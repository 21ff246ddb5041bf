//! The entities that the entries of a wait refer to. A wait reads the C handles only at its start, because another
//! thread may destroy them later.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;

use shoal_rmw::{Client, Entries, EventKind, GuardCondition, Publisher, Service, Subscription, Waitable};

use crate::handle::AnchorRef;

/// What an entry wants of its endpoint.
#[derive(Clone, Copy)]
pub(super) enum Wanted {
    Message,
    Request,
    Response,
    PublisherEvent(EventKind),
    SubscriptionEvent(EventKind),
}

/// The entity of an entry, kept alive.
#[repr(u8)]
pub(super) enum Item {
    Subscription(Arc<Subscription>),
    Guard(Arc<GuardCondition>),
    Service(Arc<Service>),
    Client(Arc<Client>),
    PublisherEvent(Arc<Publisher>, EventKind),
    SubscriptionEvent(Arc<Subscription>, EventKind),
}

impl Item {
    #[inline]
    fn of(endpoint: AnchorRef, wanted: Wanted) -> Option<Item> {
        Some(match wanted {
            Wanted::Message => Item::Subscription(endpoint.get()?),
            Wanted::Request => Item::Service(endpoint.get()?),
            Wanted::Response => Item::Client(endpoint.get()?),
            Wanted::PublisherEvent(kind) => Item::PublisherEvent(endpoint.get()?, kind),
            Wanted::SubscriptionEvent(kind) => Item::SubscriptionEvent(endpoint.get()?, kind),
        })
    }

    #[inline]
    fn waitable(&self) -> Waitable<'_> {
        match self {
            Item::Subscription(subscription) => Waitable::Subscription(subscription),
            Item::Guard(guard) => Waitable::Guard(guard),
            Item::Service(service) => Waitable::Service(service),
            Item::Client(client) => Waitable::Client(client),
            Item::PublisherEvent(publisher, kind) => Waitable::Event(publisher.event(*kind)),
            Item::SubscriptionEvent(subscription, kind) => Waitable::Event(subscription.event(*kind)),
        }
    }
}

#[derive(Default)]
struct Entry {
    endpoint: Cell<Option<(AnchorRef, Wanted)>>,
    /// Set when the wait first needs the entity.
    item: OnceCell<Item>,
}

/// What a wait knows of each of its entries, by position. Between waits it holds no entity.
#[derive(Default)]
pub(super) struct HeldItems(Vec<Entry>);

impl HeldItems {
    pub(super) fn make_room(&mut self, count: usize) {
        if self.0.len() < count {
            self.0.resize_with(count, Entry::default);
        }
    }

    #[inline]
    pub(super) fn set_endpoint(&self, position: usize, endpoint: AnchorRef, wanted: Wanted) {
        self.0[position].endpoint.set(Some((endpoint, wanted)));
    }

    /// `None` for a guard condition that has ended with its context.
    #[inline]
    pub(super) fn set_guard(&self, position: usize, guard: Option<Arc<GuardCondition>>) {
        let entry = &self.0[position];
        entry.endpoint.set(None);
        if let Some(guard) = guard {
            entry.item.get_or_init(|| Item::Guard(guard));
        }
    }

    /// Gives up the entity of an entry.
    #[inline]
    pub(super) fn take(&mut self, position: usize) -> Option<Item> {
        self.0[position].item.take()
    }
}

impl Entries for HeldItems {
    fn item(&self, position: usize) -> Option<Waitable<'_>> {
        let entry = &self.0[position];
        if let Some(item) = entry.item.get() {
            return Some(item.waitable());
        }
        let (endpoint, wanted) = entry.endpoint.get()?;
        let item = Item::of(endpoint, wanted)?;
        let _ = entry.item.set(item);
        entry.item.get().map(Item::waitable)
    }
}
