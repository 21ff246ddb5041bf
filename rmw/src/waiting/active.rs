//! The active items of a cached wait. The [cache](super::cache) lets a wait skip idle entities. All others are
//! *active*: the wait keeps them alive and checks each directly. A position is an index into the caller's list of
//! entries.

use std::sync::Arc;

use super::anchor::AnchorRef;
use super::items::OtherContexts;
use super::waitable::{Item, Waitable};
use crate::entities::client::Client;
use crate::entities::events::status::EventKind;
use crate::entities::guard_condition::GuardCondition;
use crate::entities::publisher::Publisher;
use crate::entities::service::Service;
use crate::entities::subscription::Subscription;

/// What an entry of a wait is waiting for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// A message of a subscription.
    Message,
    /// A request of a service.
    Request,
    /// A response of a client.
    Response,
    /// An event of a publisher.
    PublisherEvent(EventKind),
    /// An event of a subscription.
    SubscriptionEvent(EventKind),
}

#[repr(u8)]
pub(super) enum Entity {
    Subscription(Arc<Subscription>),
    Guard(Arc<GuardCondition>),
    Service(Arc<Service>),
    Client(Arc<Client>),
    PublisherEvent(Arc<Publisher>, EventKind),
    SubscriptionEvent(Arc<Subscription>, EventKind),
}

impl Entity {
    /// The endpoint of an entry. `None` if it was destroyed, and so is never ready.
    #[inline]
    pub(super) fn of(anchor: AnchorRef, wanted: Wanted) -> Option<Entity> {
        Some(match wanted {
            Wanted::Message => Entity::Subscription(anchor.get()?),
            Wanted::Request => Entity::Service(anchor.get()?),
            Wanted::Response => Entity::Client(anchor.get()?),
            Wanted::PublisherEvent(kind) => Entity::PublisherEvent(anchor.get()?, kind),
            Wanted::SubscriptionEvent(kind) => Entity::SubscriptionEvent(anchor.get()?, kind),
        })
    }

    #[inline(always)]
    pub(super) fn waitable(&self) -> Waitable<'_> {
        match self {
            Entity::Subscription(subscription) => Waitable::Subscription(subscription),
            Entity::Guard(guard) => Waitable::Guard(guard),
            Entity::Service(service) => Waitable::Service(service),
            Entity::Client(client) => Waitable::Client(client),
            Entity::PublisherEvent(publisher, kind) => Waitable::Event(publisher.event(*kind)),
            Entity::SubscriptionEvent(subscription, kind) => Waitable::Event(subscription.event(*kind)),
        }
    }
}

pub(super) struct ActiveItem {
    pub(super) position: usize,
    entity: Entity,
}

impl Item for ActiveItem {
    #[inline]
    fn waitable(&self) -> Waitable<'_> {
        self.entity.waitable()
    }
}

/// The active items of one wait. Between waits there are none.
#[derive(Default)]
pub(super) struct ActiveItems {
    /// Sorted by position, so that a subscription is checked before its events: that check counts the lost messages.
    pub(super) items: Vec<ActiveItem>,
    /// Whether each item is ready. It has room for all entries.
    pub(super) ready: Vec<bool>,
    pub(super) others: OtherContexts,
}

impl ActiveItems {
    #[inline(never)]
    pub(super) fn clear(&mut self) {
        self.items.clear();
        self.others.clear();
    }

    /// Adds an endpoint. `None` if it was destroyed, and so is never ready.
    #[inline(never)]
    pub(super) fn add_endpoint(&mut self, position: usize, anchor: AnchorRef, wanted: Wanted) -> Option<Waitable<'_>> {
        Some(self.add(position, Entity::of(anchor, wanted)?))
    }

    /// Adds the positions of the ready items to a sorted list.
    #[inline(never)]
    pub(super) fn report(&self, positions: &mut Vec<usize>) {
        for (item, is_ready) in self.items.iter().zip(&self.ready) {
            if *is_ready {
                positions.push(item.position);
            }
        }
        positions.sort_unstable();
    }

    #[inline]
    pub(super) fn add(&mut self, position: usize, entity: Entity) -> Waitable<'_> {
        let index = self.items.iter().rposition(|item| item.position < position).map_or(0, |before| before + 1);
        self.items.insert(index, ActiveItem { position, entity });
        self.items[index].waitable()
    }
}
