//! Keeps the memory of a context's destroyed data writers until their readers no longer need it.
//!
//! Freeing megabytes takes milliseconds, so no publish, take or wait of another entity does it. The memory is freed
//! when an entity is created or destroyed (see [`MANY_WRITERS`]), at a graph query, and when a publisher finds no room.
//! While much memory is waiting to be freed, a background thread of ordinary priority also checks a few times a second.

use std::cmp::Reverse;
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use shoal_registry::{Registry, SlotId, Unread};
use shoal_shm::arena::{Arena, Block, Cache, MAX_IDLE_BYTES as NEGLIGIBLE_BYTES};
use shoal_shm::background;
use shoal_shm::ring::Writer;
use shoal_shm::sync::{AtomicU64, Mutex};

use crate::domain::extensions::journal_notice;
use crate::domain::extensions::work_queue;
use crate::domain::memory::shares::is_short;

/// How long the background thread sleeps between two checks.
const CHECK_PERIOD: Duration = Duration::from_millis(250);

/// Checking all closed data writers reads the whole registry. Once there are this many, closing another triggers that
/// check only if their number has grown by an eighth, or may exceed the registry's limit on closed data writers.
const MANY_WRITERS: usize = 64;

/// The shared memory of a data writer.
pub(crate) struct WriterMemory {
    pub(crate) cache: Cache,
    pub(crate) writers: Vec<Writer>,
    pub(crate) table: Option<Block>,
    /// The endpoint number of a publisher with a work queue, whose table is a file.
    pub(crate) queue: Option<u32>,
    /// The endpoint number of a publisher with a journal, whose notice file must be removed.
    pub(crate) journal: Option<u32>,
}

impl WriterMemory {
    /// Frees the rings, except the samples which readers are still using. `descriptor` is the word that tells readers
    /// where the ring is.
    fn close_rings(&mut self, registry: &Registry, descriptor: &AtomicU64) {
        let is_held = &mut |chunk| registry.hazard_scan().hazard_held_by_any(chunk);
        self.writers.retain_mut(|writer| !writer.close(&mut self.cache, descriptor, is_held));
        self.cache.shrink(0);
    }

    /// Frees all memory except that of the samples which readers are still using. Returns whether nothing is left.
    fn free(&mut self, registry: &Registry) -> bool {
        // The real descriptor was in the registry slot, which is already released.
        self.close_rings(registry, &AtomicU64::new(0));
        if let Some(block) = self.table.take() {
            self.cache.free_later(block);
        }
        let (dir, context) = (registry.dir(), registry.context_id());
        if let Some(endpoint) = self.queue.take() {
            work_queue::remove(dir, context, endpoint);
        }
        if let Some(endpoint) = self.journal.take() {
            journal_notice::remove(dir, context, endpoint);
        }
        self.writers.is_empty()
    }
}

struct Closed {
    /// The data writer's registry slot. `None` once no reader has samples to read. Readers may still be using samples
    /// that they took zero-copy.
    slot: Option<SlotId>,
    memory: WriterMemory,
}

pub(crate) struct ClosedWriters {
    arena: Arc<Mutex<Arena>>,
    list: Mutex<List>,
    /// Set when the context leaves its domain.
    stopped: OnceLock<()>,
    registry: Arc<Registry>,
}

#[derive(Default)]
struct List {
    closed: Vec<Closed>,
    /// How many more data writers may be closed without a check of the others.
    unchecked_left: usize,
    /// The background thread, while it runs. The thread clears this field as its last step.
    thread: Option<JoinHandle<()>>,
}

fn bytes(closed: &[Closed]) -> u64 {
    closed.iter().map(|closed| closed.memory.cache.bytes()).sum()
}

impl ClosedWriters {
    pub(crate) fn new(registry: Arc<Registry>, arena: Arc<Mutex<Arena>>) -> Arc<Self> {
        Arc::new(Self { registry, arena, list: Mutex::new(List::default()), stopped: OnceLock::new() })
    }

    /// Removes a data writer from the graph. Its memory is freed once its matched readers have read it.
    pub(crate) fn add(self: &Arc<Self>, slot: SlotId, mut memory: WriterMemory) {
        self.registry.slots().close(slot);
        memory.cache.shrink(0);
        let list = &mut *self.list.lock();
        let mut newest = vec![Closed { slot: Some(slot), memory }];
        if list.unchecked_left > 0 {
            list.unchecked_left -= 1;
            self.free(&mut newest, Unread::Keep);
            list.closed.append(&mut newest);
        } else {
            list.closed.append(&mut newest);
            self.free(&mut list.closed, Unread::Keep);
            let unread: Vec<SlotId> = list.closed.iter().filter_map(|closed| closed.slot).collect();
            if self.registry.slots().drop_excess(&unread) {
                self.free(&mut list.closed, Unread::Keep);
            }
            if list.closed.len() >= MANY_WRITERS {
                list.unchecked_left = (list.closed.len() / 8).min(self.registry.slots().room_for_closed());
            }
        }
        if list.thread.is_none() && self.has_much_to_free(list) && self.stopped.get().is_none() {
            let builder = thread::Builder::new().name("shoal-free".into());
            let closed = self.clone();
            // If no thread can be started, the memory stays until the next call of `collect`.
            list.thread = background::spawn(builder, move || closed.free_periodically()).ok();
        }
    }

    /// Frees what no reader needs any more.
    pub(crate) fn collect(&self, unread: Unread) {
        if !self.registry.is_forked() && self.stopped.get().is_none() {
            self.free(&mut self.list.lock().closed, unread);
        }
    }

    /// Frees unneeded memory for the last time, and waits for the background thread to end.
    pub(crate) fn stop(&self) {
        self.collect(Unread::Keep);
        let _ = self.stopped.set(());
        let thread = self.list.lock().thread.take();
        if let Some(thread) = thread {
            thread.thread().unpark();
            // If the thread panicked, the panic hook has already printed the message.
            let _ = thread.join();
        }
    }

    /// Frees the data writers that no reader needs. With `Unread::Evict`, others may lose their unread samples too.
    fn free(&self, closed: &mut Vec<Closed>, unread: Unread) {
        let registry = &*self.registry;
        let mut has_freed = false;
        if unread == Unread::Evict {
            closed.sort_by_key(|closed| Reverse(closed.memory.cache.bytes()));
        }
        let lingering = registry.lingering(closed.len());
        // Evict from the largest data writers first, and stop once the rest together are negligible.
        let mut remaining = bytes(closed);
        closed.retain_mut(|Closed { slot, memory }| {
            let is_over_limit = remaining > NEGLIGIBLE_BYTES;
            remaining -= memory.cache.bytes();
            if let Some(done) = slot.take_if(|slot| lingering.is_drained(*slot)) {
                registry.slots().withdraw(done);
            }
            let Some(slot) = slot else {
                has_freed = true;
                return !memory.free(registry);
            };
            let evicts = unread == Unread::Evict && is_over_limit && registry.shortage().may_lose_samples(slot.index);
            if let (true, Some(hot)) = (evicts, registry.graph().hot(slot.index)) {
                registry.shortage().remove_key_table(slot.index);
                memory.close_rings(registry, hot.ring());
                has_freed = true;
            }
            true
        });
        let mut arena = self.arena.lock();
        if has_freed || arena.leaving() > NEGLIGIBLE_BYTES {
            arena.trim();
        }
    }

    /// Whether much memory waits to be freed: that of the closed data writers, or blocks that the context's allocator
    /// (`arena`) frees after a delay.
    fn has_much_to_free(&self, list: &List) -> bool {
        bytes(&list.closed) > NEGLIGIBLE_BYTES || self.arena.lock().leaving() > NEGLIGIBLE_BYTES
    }

    /// The body of the background thread: frees memory periodically until little is left.
    fn free_periodically(&self) {
        background::drop_real_time_priority();
        let mut shortages = self.registry.shortage().count();
        loop {
            thread::park_timeout(CHECK_PERIOD);
            // Drop unread samples only if a publisher has reported a lack of shared memory since the last check.
            let previous = shortages;
            shortages = self.registry.shortage().count();
            let evicts = shortages != previous && self.registry.dir().space().is_some_and(is_short);
            let unread = if evicts { Unread::Evict } else { Unread::Keep };
            let list = &mut *self.list.lock();
            if self.stopped.get().is_some() {
                return;
            }
            self.free(&mut list.closed, unread);
            if !self.has_much_to_free(list) {
                list.thread = None;
                return;
            }
        }
    }
}
