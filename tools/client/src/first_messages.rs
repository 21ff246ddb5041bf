//! Finds the publishers of a domain, also those that end before a tool can subscribe to them.
//! The tool becomes a follower by claiming dummy subscription slots, which the graph does not show. A new publisher
//! that finds a request for its topic sets its unread mark in the slot `newcomers`, and keeps its first messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use shoal_registry::{Detail, NEWCOMERS, Scope, SlotId, follower_slot};
use shoal_rmw::{Deadline, Node, Result};
use shoal_shm::unread;

/// While this value exists, a new publisher keeps its first messages until the node's context has subscribed to it with
/// a [`Tap`](crate::Tap), also if the publisher ends before that.
pub struct FirstMessages {
    node: Arc<Node>,
    /// The registry slot that new publishers mark. While it has a mark, a destroyed publisher keeps its messages.
    newcomers: SlotId,
    /// The slots that announce which topics are wanted.
    requests: Vec<SlotId>,
    since: u64,
    /// How many calls of [`publishers`](Self::publishers) have found that messages were freed before anyone read them.
    misses: AtomicU64,
}

/// A publisher that a [`Tap`](crate::Tap) can read.
#[derive(Clone, Debug)]
pub struct FoundPublisher {
    /// The topic, type and QoS profile.
    pub detail: Detail,
    /// A bridge passes the messages on. It fetches them with the QoS that the subscriptions request.
    pub is_bridged: bool,
}

impl FirstMessages {
    const MISSED: &str = "messages of short-lived publishers are missing, because too many had ended before the reader \
                          could subscribe";

    /// Why messages are missing, if publishers were dropped before [`publishers`](Self::publishers) could list them.
    pub fn missed(&self) -> Option<&'static str> {
        (self.misses() > 0).then_some(Self::MISSED)
    }

    /// How often messages were [`missed`](Self::missed).
    pub fn misses(&self) -> u64 {
        self.misses.load(Ordering::Relaxed)
    }

    /// Asks the publishers that are created from now on to keep their first messages: the publishers of these topics,
    /// or of all topics.
    ///
    /// # Errors
    /// The registry is full, or the context was shut down.
    pub fn keep_for(node: &Arc<Node>, topics: Option<&[&str]>) -> Result<FirstMessages> {
        let mut first = FirstMessages {
            node: node.clone(),
            newcomers: node.claim_follower_slot(NEWCOMERS)?,
            requests: Vec::new(),
            since: 0,
            misses: AtomicU64::new(0),
        };
        let names = match topics {
            Some(topics) => topics.iter().map(|topic| follower_slot(Some(topic))).collect(),
            None => vec![follower_slot(None)],
        };
        first.since = Deadline::now().nanos();
        for name in names {
            first.requests.push(node.claim_follower_slot(&name)?);
        }
        Ok(first)
    }

    /// When the publishers were asked, in ns of CLOCK_MONOTONIC.
    pub fn since(&self) -> u64 {
        self.since
    }

    /// The publishers of all topics, including the new ones that have ended already. The caller subscribes to those that
    /// it wants, and then calls [`release`](Self::release).
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn publishers(&self) -> Result<Vec<FoundPublisher>> {
        let context = self.node.context();
        context.check()?;
        let registry = context.registry();
        registry.sweep();
        if let Some(own) = registry.graph().hot(self.newcomers.index) {
            // Move the marks to `draining`, where they stay until `release`.
            unread::take_pending(own.pending(), own.draining());
        }
        let dropped = registry.own(self.newcomers).take_dropped(|notice| notice.samples_after(0));
        if dropped > 0 && self.misses.fetch_add(1, Ordering::Relaxed) == 0 {
            log::warn!(
                "{}. Give it more CPU time, or more shared memory (`shoal doctor -v` shows its limit)",
                Self::MISSED
            );
        }
        let publishers = registry.graph().publishers_with_ended(self.since).into_iter();
        let found = publishers.filter(|detail| registry.scope().sees(detail.scope)).map(|detail| {
            let is_bridged = matches!(detail.scope, Scope::Bridge(_));
            FoundPublisher { detail, is_bridged }
        });
        Ok(found.collect())
    }

    /// Lets the destroyed publishers from the last call of [`publishers`](Self::publishers) be freed, once their
    /// subscriptions have read them.
    pub fn release(&self) {
        let context = self.node.context();
        if !context.is_usable() {
            return;
        }
        if let Some(own) = context.registry().graph().hot(self.newcomers.index) {
            unread::finish(own.draining(), u64::MAX);
        }
    }
}

impl Drop for FirstMessages {
    fn drop(&mut self) {
        if self.node.context().is_intact() {
            for slot in self.requests.iter().chain([&self.newcomers]) {
                self.node.context().registry().slots().withdraw(*slot);
            }
        }
    }
}
