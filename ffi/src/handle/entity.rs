//! The entities behind the handles: nodes, publishers, subscriptions, services, clients and streams.
//!
//! The context owns these entities. An entity *ends* (is dropped) when its handle is destroyed or when its context is
//! finalized, whichever comes first. Wait sets and users' guard conditions outlive a context, because executors reuse
//! them.
//!
//! Client libraries finalize a context while they still have handles of it. rclpy, for example, never destroys one
//! service of each node. The plugin still frees the descriptors, mappings and shared memory of these entities. Later
//! calls on such a handle behave as after a shutdown.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use shoal_rmw::{
    Anchor, Client, Context, Error, ForkSafe, GuardCondition, Node, Publisher, Result, Service, SharedBytes, Stream,
    Subscription,
};

use crate::programs::rclcpp::Grace;

/// An entity that a context can own.
pub trait ContextOwned: Any + Send + Sync {
    /// Whether the entity must outlive a finalized context. That is so when the user still has a message on loan from
    /// it, and when another thread is in one of its callbacks. Waiting for that callback could deadlock: it may need a
    /// lock of the thread that finalizes the context, such as that of the Python interpreter.
    fn is_in_use(&self) -> bool {
        false
    }

    fn is_node(&self) -> bool {
        false
    }

    /// The received messages that the user has on loan from this entity.
    fn loans_in_shared_memory(&self) -> Vec<SharedBytes> {
        Vec::new()
    }
}

impl ContextOwned for Node {
    fn is_node(&self) -> bool {
        true
    }
}

impl ContextOwned for Context {}
impl ContextOwned for GuardCondition {}
impl ContextOwned for Stream {}

macro_rules! delegate_is_in_use {
    ($($entity:ty),*) => {$(
        impl ContextOwned for $entity {
            fn is_in_use(&self) -> bool {
                <$entity>::is_in_use(self)
            }
        }
    )*};
}
delegate_is_in_use!(Client, Publisher, Service);

impl ContextOwned for Subscription {
    fn is_in_use(&self) -> bool {
        Subscription::is_in_use(self)
    }

    fn loans_in_shared_memory(&self) -> Vec<SharedBytes> {
        Subscription::loans_in_shared_memory(self)
    }
}

/// All entities of one context.
pub struct Entities {
    by_address: ForkSafe<BTreeMap<usize, Arc<dyn ContextOwned>>>,
    /// Until when a shutdown waits, so that action servers of rclcpp can finish the requests that they have taken.
    pub grace: Grace,
}

impl Entities {
    /// The context itself is stored as the first entity, so it lives until the entities end.
    pub fn new(context: Arc<Context>) -> Arc<Entities> {
        let first: (usize, Arc<dyn ContextOwned>) = (Arc::as_ptr(&context).addr(), context);
        Arc::new(Entities { by_address: ForkSafe::new(BTreeMap::from([first])), grace: Grace::new() })
    }

    pub fn add<T: ContextOwned>(self: &Arc<Self>, entity: Arc<T>) -> Entity<T> {
        let added = Entity::new(Arc::downgrade(&entity), self);
        self.by_address.lock().insert(added.address(), entity);
        added
    }

    /// The received messages that the user has on loan from any entity.
    pub fn loans_in_shared_memory(&self) -> Vec<SharedBytes> {
        self.by_address.lock().values().flat_map(|entity| entity.loans_in_shared_memory()).collect()
    }

    /// For a context that was shut down: ends it if the program has destroyed its nodes. The process may be about to
    /// call `_exit`, as the workers of Python's `multiprocessing` do.
    pub fn end_if_without_nodes(&self) {
        let has_nodes = self.by_address.lock().values().any(|entity| entity.is_node());
        if !has_nodes {
            self.end();
        }
    }

    /// Ends all entities that are not in use. An entity in use ends when its handle is destroyed.
    pub fn end(&self) {
        let mut ended = Vec::new();
        self.by_address.lock().retain(|_, entity| {
            let is_in_use = entity.is_in_use();
            if !is_in_use {
                ended.push(entity.clone());
            }
            is_in_use
        });
        // Drop the entities after the lock was released, because ending them may take a while.
        drop(ended);
    }
}

/// The reference from a C handle to its entity, which the context owns.
pub struct Entity<T: ContextOwned> {
    entity: Weak<T>,
    owner: Arc<Entities>,
    /// What a wait caches of the entity, so that it can skip an idle entity without reading its handle.
    pub anchor: Anchor,
}

impl<T: ContextOwned> Entity<T> {
    fn new(entity: Weak<T>, owner: &Arc<Entities>) -> Self {
        Entity { anchor: Anchor::new(entity.clone()), entity, owner: owner.clone() }
    }

    /// The entity, for the duration of a call.
    ///
    /// # Errors
    /// [`Error::ShutDown`]: the entity's context was finalized.
    pub fn get(&self) -> Result<Arc<T>> {
        let Some(entity) = self.entity.upgrade() else { return Err(Error::ShutDown) };
        Ok(entity)
    }

    /// Takes the entity away from its context. `None` when the context was finalized.
    pub fn end(&self) -> Option<Arc<T>> {
        let entity = self.entity.upgrade();
        drop(self.remove_from_owner());
        entity
    }

    fn remove_from_owner(&self) -> Option<Arc<dyn ContextOwned>> {
        self.owner.by_address.lock().remove(&self.address())
    }

    /// Adds another entity to the same context.
    pub fn add_sibling<U: ContextOwned>(&self, other: Arc<U>) -> Entity<U> {
        self.owner.add(other)
    }

    /// Adds a new entity to the same context. After a shutdown this returns a reference to an ended entity, because
    /// programs keep creating entities until they notice the shutdown.
    ///
    /// # Errors
    /// The error of `created`, unless it is [`Error::ShutDown`].
    pub fn add_new_sibling<U: ContextOwned>(&self, created: Result<Arc<U>>) -> Result<Entity<U>> {
        match created {
            Err(Error::ShutDown) => Ok(Entity::new(Weak::new(), &self.owner)),
            created => Ok(self.add_sibling(created?)),
        }
    }

    pub fn owner(&self) -> &Arc<Entities> {
        &self.owner
    }

    /// The address of the entity. No other entity can get it while this reference exists.
    fn address(&self) -> usize {
        self.entity.as_ptr().addr()
    }
}

impl<T: ContextOwned> Drop for Entity<T> {
    fn drop(&mut self) {
        // `remove_from_owner` returns the entity, so it ends after the lock was released.
        drop(self.remove_from_owner());
    }
}
