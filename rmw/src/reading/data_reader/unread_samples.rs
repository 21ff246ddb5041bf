//! What a wait can find out about a reader's unread samples without the reader's lock.

use std::sync::Arc;

use shoal_registry::{KnownCell, Registry, TopicHash};
use shoal_shm::lock::ForkSafe;
use shoal_shm::ring;
use shoal_shm::unread::Watermarks;

/// The watermarks that a reader shares with waits. A wait may keep them after the reader and its context have ended.
#[repr(C)]
pub(crate) struct UnreadSamples {
    topic: TopicHash,
    pub(super) watermarks: Watermarks,
}

impl UnreadSamples {
    pub(super) fn new(topic: TopicHash) -> Self {
        Self { topic, watermarks: Watermarks::default() }
    }

    /// Call this when the reader ends. If a cache still has the watermarks, the end of a later reader frees them, because
    /// the cache's thread may be a real-time thread.
    pub(super) fn end(self: &Arc<Self>) {
        static ENDED: ForkSafe<Vec<Arc<UnreadSamples>>> = ForkSafe::new(Vec::new());
        self.watermarks.hide();
        if Arc::strong_count(self) > 1 {
            let mut ended = ENDED.lock();
            ended.retain(|other| Arc::strong_count(other) > 1);
            ended.push(self.clone());
        }
    }

    /// Whether a take would surely find a sample of the marked `classes`. If not, ask the reader.
    #[inline(always)]
    pub(crate) fn surely_exist(&self, registry: &Registry, classes: u64) -> bool {
        let head = |slot| ring::newest(registry.slot_words().cell(KnownCell::new(slot)).head());
        self.watermarks.has_sample(classes, registry.graph().writers_generation(self.topic), head)
    }
}
