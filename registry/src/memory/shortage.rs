//! What contexts signal to each other when shared memory is short, and what an *evictor* needs to know: a context that
//! makes room by freeing the blocks that other contexts have offered.
//!
//! The signals are only hints, and need no memory ordering. A context that sees one late keeps some memory for
//! one more message.

use crate::graph::entity::Kind;
use crate::layout::MAX_CONTEXTS;
use crate::layout::bitmap;
use crate::liveness::{LivenessProbe, REAPERS_BYTE};
use crate::matching::qos::{History, Reliability};
use crate::registry::{Registry, evictor_of};
use shoal_shm::sync::Ordering;
use std::os::unix::fs::MetadataExt;

const SEVERAL_NAMESPACES: u64 = u64::MAX;

/// A dead context whose files have at most this many bytes keeps its samples, which are its last few short messages.
pub(crate) const SMALL_FILES: u64 = 64 << 10;

/// What happens to the unread samples of a publisher that has closed or died.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum Unread {
    /// The samples stay until every matched reader has read them or is gone.
    Keep,
    /// Memory is short: the samples are dropped if they take much memory and the publisher's QoS allows losing samples.
    /// The publisher's slot stays, so that its readers learn from its head how many samples they have lost.
    Evict,
}

/// What a context reports when shared memory is short, and what it needs to know to evict other contexts' samples.
#[derive(Clone, Copy)]
pub struct Shortage<'a> {
    registry: &'a Registry,
}

impl<'a> Shortage<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// Makes the publishers of the domain check whether they keep more memory for slow readers than their share allows.
    pub fn report(self) {
        self.registry.map.header().shortages.fetch_add(1, Ordering::Relaxed);
    }

    /// How often a shortage was reported.
    #[inline]
    pub fn count(self) -> u64 {
        self.registry.map.header().shortages.load(Ordering::Relaxed)
    }

    /// The index and id of each context that may own memory, whether or not it is alive.
    pub fn owners(self) -> impl Iterator<Item = (u16, u64)> + 'a {
        let taken = bitmap::members(&self.registry.map.header().taken);
        taken.filter_map(move |index| Some((index, self.registry.map.context(usize::from(index))?.id())))
    }

    /// Whether the memory of the context with this index counts against the same limit as this process's.
    pub fn is_in_own_control_group(self, index: u16) -> bool {
        let own = self.registry.dir.capacity().control_group();
        self.registry.map.context(index.into()).is_some_and(|entry| entry.control_group() == own)
    }

    /// Records this process's IPC namespace in the domain. A process counts as different if it cannot find that out,
    /// or may not use System V memory.
    pub(crate) fn record_ipc_namespace(self) {
        let own = std::fs::metadata("/proc/thread-self/ns/ipc").ok();
        let own = own.filter(|_| !self.registry.dir.capacity().was_refused()).map_or(SEVERAL_NAMESPACES, |it| it.ino());
        let word = &self.registry.map.header().ipc_namespace;
        if word.compare_exchange(0, own, Ordering::Relaxed, Ordering::Relaxed).is_err_and(|first| first != own) {
            word.store(SEVERAL_NAMESPACES, Ordering::Relaxed);
        }
        self.check_ipc_namespaces();
    }

    /// Whether the domain has had contexts in different IPC namespaces, which cannot read each other's System V
    /// segments. If so, this context creates no more of those. A context records its namespace before it has any
    /// endpoint, so a sender that has found a reader also finds that record.
    #[inline]
    pub fn check_ipc_namespaces(self) -> bool {
        let differ = self.registry.map.header().ipc_namespace.load(Ordering::Relaxed) == SEVERAL_NAMESPACES;
        if differ {
            self.registry.dir.capacity().record_other_ipc_namespace();
        }
        differ
    }

    /// This context's ID as an evictor. It is stored in an offer to claim that block for eviction.
    pub fn evictor(self) -> u32 {
        self.registry.evictor
    }

    /// Whether the process of an [`evictor`](Self::evictor) is alive, and so might still write. Makes one system call.
    pub fn is_evictor_alive(self, evictor: u32) -> bool {
        if evictor == self.evictor() {
            return true;
        }
        let index = evictor as usize % MAX_CONTEXTS;
        let id = self.registry.map.context(index).map_or(0, |entry| entry.id());
        evictor_of(index as u16, id) == evictor
            && LivenessProbe::new(&self.registry.dir, &self.registry.lock).is_alive(index)
    }

    /// Whether another context is cleaning up after dead ones, whose memory may then be free soon. Makes one system
    /// call.
    pub fn has_other_reaper(self) -> bool {
        self.registry.lock.is_held_by_another(REAPERS_BYTE).unwrap_or(false)
    }

    /// Whether this is a client, or a publisher whose QoS lets samples be lost: one that is not both reliable and
    /// KEEP_ALL.
    pub fn may_lose_samples(self, index: u32) -> bool {
        let Some(qos) = self.registry.map.hot(index).map(|hot| hot.qos()) else { return false };
        match self.registry.graph().word(index).and_then(|word| word.kind()) {
            Some(Kind::Publisher) => qos.history() == History::KeepLast || qos.reliability() == Reliability::BestEffort,
            Some(Kind::Client) => true,
            _ => false,
        }
    }

    /// Hides the key table of an ended publisher, before its samples are evicted. If samples are missing in a table, a
    /// reader assumes that newer ones have replaced them. Without a table, it counts them as lost.
    pub fn remove_key_table(self, index: u32) {
        if !self.registry.map.hot(index).is_some_and(|hot| hot.qos().is_keyed()) {
            return;
        }
        if let Some(writer) = self.registry.map.writer(index) {
            writer.key_table.store(0, Ordering::Relaxed);
        }
    }
}
