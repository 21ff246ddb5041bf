//! Guard conditions: flags of this process that end a wait.

use std::sync::{Arc, Weak};

use shoal_registry::{GraphChanges, Registry};
use shoal_shm::lock::ForkSafe;
use shoal_shm::sync::{AtomicU64, Ordering};
use shoal_shm::wait::Trigger;

use crate::domain::context::Context;

/// A flag that ends a wait. It is set by the user, by a change of the graph, or by the credit of a stream.
pub struct GuardCondition {
    trigger: Arc<Trigger>,
    kind: GuardKind,
}

enum GuardKind {
    /// Only the user sets the condition. It can outlive its context, because executors keep their guard conditions from
    /// one context to the next.
    User(UserContext),
    /// Ready while there are changes of the graph that were not reported.
    Graph(GraphChanges),
    /// Ready while a publisher's stream has credit or is over. The function `has_credit` returns whether that is so.
    Credit { registry: Arc<Registry>, has_credit: Box<dyn Fn() -> bool + Send + Sync> },
}

/// The context whose waiting threads a user's condition wakes.
struct UserContext {
    context: ForkSafe<Weak<Context>>,
    /// The id of that context, so that most waits need not lock `context`.
    id: AtomicU64,
}

impl GuardCondition {
    /// A condition that [`trigger`](Self::trigger) sets.
    pub fn new(context: &Arc<Context>) -> Arc<Self> {
        Self::with_trigger(context, Arc::default())
    }

    /// A condition that reuses the trigger of a destroyed condition.
    pub fn with_trigger(context: &Arc<Context>, trigger: Arc<Trigger>) -> Arc<Self> {
        let id = AtomicU64::new(context.registry().context_id());
        let user = UserContext { context: ForkSafe::new(Arc::downgrade(context)), id };
        Self::of_kind(GuardKind::User(user), context, trigger)
    }

    /// A condition that every change of the graph sets, from now on.
    pub(crate) fn graph(context: &Arc<Context>) -> Arc<Self> {
        Self::of_kind(GuardKind::Graph(GraphChanges::new(context.registry())), context, Arc::default())
    }

    /// A condition that is set as long as a publisher's stream has credit or is over.
    pub(crate) fn credit(context: &Arc<Context>, has_credit: impl Fn() -> bool + Send + Sync + 'static) -> Arc<Self> {
        let kind = GuardKind::Credit { registry: context.registry().clone(), has_credit: Box::new(has_credit) };
        Self::of_kind(kind, context, Arc::default())
    }

    fn of_kind(kind: GuardKind, context: &Arc<Context>, trigger: Arc<Trigger>) -> Arc<Self> {
        trigger.ring_at(context.registry().doorbell_index());
        trigger.clear();
        Arc::new(Self { trigger, kind })
    }

    /// Sets the condition and wakes waiting threads. Async-signal-safe.
    pub fn trigger(&self) {
        self.trigger.fire();
    }

    /// The trigger that sets the condition. The trigger stays valid without the condition and its context, so a caller
    /// that may trigger after both have ended keeps a clone.
    pub fn shared_trigger(&self) -> &Arc<Trigger> {
        &self.trigger
    }

    /// Whether a wait for this condition has to check for killed processes, which send no wake-up.
    pub(crate) fn needs_sweeps(&self) -> bool {
        matches!(self.kind, GuardKind::Graph(_) | GuardKind::Credit { .. })
    }

    /// Whether this is the graph guard condition of a node.
    pub fn is_graph(&self) -> bool {
        matches!(self.kind, GuardKind::Graph(_))
    }

    /// The registry of the condition's context. `None` for a user's condition: see
    /// [`other_context`](Self::other_context).
    pub(crate) fn registry(&self) -> Option<&Arc<Registry>> {
        match &self.kind {
            GuardKind::User(_) => None,
            GuardKind::Graph(changes) => Some(changes.registry()),
            GuardKind::Credit { registry, .. } => Some(registry),
        }
    }

    /// The context of a user's condition. `None` if that context has ended, and for the other kinds of conditions.
    pub fn context(&self) -> Option<Arc<Context>> {
        match &self.kind {
            GuardKind::User(user) => user.context.lock().upgrade(),
            GuardKind::Graph(_) | GuardKind::Credit { .. } => None,
        }
    }

    /// Whether this is a user's condition whose trigger wakes the threads of this context.
    #[inline]
    pub(crate) fn is_user_condition_of(&self, context: &Context) -> bool {
        matches!(&self.kind, GuardKind::User(user) if user.id.load(Ordering::Relaxed) == context.id())
    }

    /// Returns the context of a user's condition if that is not `waiting`, the context of the waiting thread. If the
    /// condition's context has ended, the condition belongs to `waiting` from now on, and the result is `None`. Call
    /// this before the thread prepares to sleep.
    #[inline]
    pub(crate) fn other_context(&self, waiting: &Arc<Context>) -> Option<Arc<Context>> {
        let GuardKind::User(user) = &self.kind else { return None };
        let id = waiting.registry().context_id();
        if user.id.load(Ordering::Relaxed) == id {
            return None;
        }
        let mut context = user.context.lock();
        let other = context.upgrade().filter(|other| !other.registry().is_forked());
        if other.is_none() {
            *context = Arc::downgrade(waiting);
            self.trigger.ring_at(waiting.registry().doorbell_index());
            user.id.store(id, Ordering::Relaxed);
        }
        other
    }

    pub(crate) fn is_set(&self) -> bool {
        let is_ready = || match &self.kind {
            GuardKind::User(_) => false,
            GuardKind::Graph(changes) => changes.has_changes(),
            GuardKind::Credit { has_credit, .. } => has_credit(),
        };
        self.trigger.is_set() || is_ready()
    }

    /// Reports and clears the condition. If several waits race for it, only one gets true. Credit is not cleared.
    pub(crate) fn consume(&self) -> bool {
        let is_ready = match &self.kind {
            GuardKind::User(_) => false,
            GuardKind::Graph(changes) => changes.report(),
            GuardKind::Credit { has_credit, .. } => has_credit(),
        };
        self.trigger.take() || is_ready
    }
}
