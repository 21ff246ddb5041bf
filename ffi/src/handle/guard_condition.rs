//! The Rust values behind `rmw_guard_condition_t`.
//!
//! The memory of a guard condition from `rmw_create_guard_condition` is never freed; the next guard condition reuses
//! it. The reason is rclpy: its signal thread triggers all guard conditions of a list, while the main thread may be
//! destroying them. Such a late trigger only reads the identifier, the `data` pointer and the `trigger` field, which
//! never change.

use std::cell::UnsafeCell;
use std::sync::{Arc, Weak};

use shoal_rmw::{Context, ForkSafe, GuardCondition, Trigger};

use super::c_struct::{IDENTIFIER, expose, handle};
use super::entity::{Entities, Entity};
use crate::boundary::{Failure, InOut};
use crate::programs::signal_handler;
use crate::sys;

/// The Rust value that the `data` field of a `rmw_guard_condition_t` points to.
pub struct GuardConditionData {
    pub trigger: Arc<Trigger>,
    /// The node or stream that owns and destroys the guard condition. `None` if `rmw_destroy_guard_condition` destroys
    /// it.
    pub owner: Option<Owner>,
    /// `None` after the guard condition was destroyed. Only `rmw_trigger_guard_condition` may run at the same time as
    /// the creation or the destruction, and that function does not read this field.
    condition: UnsafeCell<Option<Ownership>>,
}

/// What keeps a guard condition alive.
enum Ownership {
    /// The handle owns the guard condition, because executors keep their guard conditions from one context to the next.
    Handle(Arc<GuardCondition>),
    /// The context owns the guard condition, like its other entities.
    Context(Entity<GuardCondition>),
}

/// An object that has a guard condition of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// A node has a guard condition for changes of the graph.
    Node,
    /// A [`shoal_rmw::Stream`] has a guard condition that is set while it may send more.
    Stream,
}

handle!(sys::rmw_guard_condition_t => GuardConditionData, data, "guard condition");

/// The memory of a destroyed guard condition, which the next guard condition reuses.
struct PooledHandle {
    handle: *mut sys::rmw_guard_condition_t,
    /// The destroyed condition, which stays alive while a wait or a thread's wait cache refers to it.
    destroyed: Weak<GuardCondition>,
}

// SAFETY: only late triggers still use the memory, and they are allowed on any thread.
unsafe impl Send for PooledHandle {}

impl PooledHandle {
    fn data(&self) -> &GuardConditionData {
        // SAFETY: `expose` has leaked the C struct and its `GuardConditionData`, and they are never freed.
        unsafe { &*(*self.handle).data.cast() }
    }

    /// Whether the memory can be reused. A late trigger in progress would set the new guard condition, and a wait on
    /// the old one would clear it. In a forked child, such calls of the parent's threads never finish.
    fn is_free(&self) -> bool {
        self.destroyed.strong_count() == 0 && !self.data().trigger.is_firing()
    }

    fn take_free() -> Option<PooledHandle> {
        let mut pool = POOL.lock();
        let index = pool.iter().rposition(PooledHandle::is_free)?;
        Some(pool.swap_remove(index))
    }
}

static POOL: ForkSafe<Vec<PooledHandle>> = ForkSafe::new(Vec::new());

impl GuardConditionData {
    pub fn create(context: &Arc<Context>, outer: *mut sys::rmw_context_t) -> *mut sys::rmw_guard_condition_t {
        let Some(pooled) = PooledHandle::take_free() else {
            let condition = GuardCondition::new(context);
            let trigger = condition.shared_trigger().clone();
            return Self::expose(Ownership::Handle(condition), trigger, None, outer);
        };
        let condition = GuardCondition::with_trigger(context, pooled.data().trigger.clone());
        // SAFETY: only this call uses the reused memory, except for late triggers, which read neither field.
        unsafe {
            *pooled.data().condition.get() = Some(Ownership::Handle(condition));
            (*pooled.handle).context = outer;
        }
        pooled.handle
    }

    /// Destroys a guard condition that [`create`](Self::create) made.
    pub fn destroy(guard: InOut<'_, sys::rmw_guard_condition_t>) -> Result<(), Failure> {
        signal_handler::check_may_destroy()?;
        let destroyed = guard.handle()?.condition()?.as_ref().map(Arc::downgrade).unwrap_or_default();
        // SAFETY: the caller does not use the guard condition any more, so nothing else reads this field.
        drop(unsafe { (*guard.handle()?.condition.get()).take() });
        let pooled = PooledHandle { handle: guard.pointer()?, destroyed };
        // Wait caches identify entries by address, and this address is about to be reused.
        shoal_rmw::outdate_caches();
        POOL.lock().push(pooled);
        Ok(())
    }

    fn expose(
        condition: Ownership,
        trigger: Arc<Trigger>,
        owner: Option<Owner>,
        context: *mut sys::rmw_context_t,
    ) -> *mut sys::rmw_guard_condition_t {
        let data = GuardConditionData { trigger, owner, condition: UnsafeCell::new(Some(condition)) };
        expose::<sys::rmw_guard_condition_t>(data, |data, _| sys::rmw_guard_condition_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data,
            context,
        })
    }

    /// The guard condition, for every use except triggering. The inner error means that its context was finalized.
    pub fn condition(&self) -> Result<shoal_rmw::Result<Arc<GuardCondition>>, Failure> {
        // SAFETY: only a trigger may be called at the same time as the creation or the destruction.
        match unsafe { &*self.condition.get() } {
            Some(Ownership::Handle(condition)) => Ok(Ok(condition.clone())),
            Some(Ownership::Context(condition)) => Ok(condition.get()),
            None => Err(Failure::invalid("the guard condition was destroyed")),
        }
    }
}

/// A C handle of a guard condition that belongs to another object. Dropping it destroys the handle.
pub struct OwnedGuard(*mut sys::rmw_guard_condition_t);

impl OwnedGuard {
    /// Creates the C handle of a guard condition. The handle is valid as long as the result lives.
    pub fn new(
        guard: &Arc<GuardCondition>,
        entities: &Arc<Entities>,
        owner: Owner,
        context: *mut sys::rmw_context_t,
    ) -> OwnedGuard {
        let ownership = Ownership::Context(entities.add(guard.clone()));
        let trigger = guard.shared_trigger().clone();
        OwnedGuard(GuardConditionData::expose(ownership, trigger, Some(owner), context))
    }

    pub fn as_ptr(&self) -> *const sys::rmw_guard_condition_t {
        self.0
    }
}

impl Drop for OwnedGuard {
    fn drop(&mut self) {
        // SAFETY: the constructor created this box, and nothing else frees a guard condition that has an owner.
        let outer = unsafe { Box::from_raw(self.0) };
        // SAFETY: the constructor created this box, too, and only the freed handle pointed to it.
        drop(unsafe { Box::from_raw(outer.data.cast::<GuardConditionData>()) });
    }
}
