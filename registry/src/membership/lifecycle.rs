//! A context joins its domain, sweeps it for dead contexts, and leaves.

use crate::cleanup::context_files::ContextFiles;
use crate::cleanup::reap::{Probed, Reaper, reaped};
use crate::error::JoinError;
use crate::graph::entity::{Registration, Side};
use crate::graph::slots::Slots;
use crate::layout::{CONTEXT_BATCH, ContextState, End, MAX_CONTEXTS, MAX_NAME, SlotState, bitmap};
use crate::membership::clock::use_host_clock;
use crate::membership::domain_files::{self, Arrival, JoinOptions};
use crate::memory::shortage::Unread;
use crate::registry::Registry;
use crate::removed_files::detection::FileCheck;
use crate::removed_files::fd_server::{self, Keeper};
use crate::wakeup::announce::Announcer;
use crate::wakeup::handshake::increment_generation;
use shoal_shm::crash_point;
use shoal_shm::futex::Deadline;
use shoal_shm::lock::fork_generation;
use shoal_shm::segment::CreateError;
use shoal_shm::sync::{AtomicU64, Ordering};
use std::sync::Arc;

/// The least time between two sweeps of a domain by any of its processes, in milliseconds.
const SWEEP_INTERVAL_MS: u64 = 100;

/// The least time between two periodic sweeps that do not trust the life words. The word of a dead context still shows
/// life if it was damaged, or if the out-of-memory killer took the process's memory before its threads had ended.
const FULL_SWEEP_INTERVAL_MS: u64 = 10_000;

impl Registry {
    /// Joins a domain, and creates it if nobody is there.
    ///
    /// # Errors
    /// See [`JoinError`]. A failed attempt leaves nothing behind.
    pub fn join(o: &JoinOptions) -> Result<Arc<Registry>, JoinError> {
        if o.enclave.len() > MAX_NAME || o.enclave.contains('\0') {
            return Err(JoinError::Enclave { len: o.enclave.len(), limit: MAX_NAME });
        }
        use_host_clock();
        let fork = fork_generation();
        let mut registry = Registry::without_entry(domain_files::enter(o)?, o.scope, fork);
        registry.shortage().record_ipc_namespace();
        let mut entered = registry.take_entry(&o.enclave);
        if is_full(&entered) {
            // The table may be full of dead contexts that no process has noticed yet: reap them, then try again.
            registry.sweep_now();
            entered = registry.take_entry(&o.enclave);
        }
        while is_full(&entered) && registry.drop_half_of_ended() {
            entered = registry.take_entry(&o.enclave);
        }
        if !entered? {
            return Err(JoinError::ContextsFull { path: registry.dir.path().to_owned(), limit: MAX_CONTEXTS });
        }
        registry.start_life_thread();
        // Each joining context reaps dead contexts, so that they do not accumulate in a domain where no process queries
        // the graph. If this context has the last entry of a block, sweep regardless of the interval: otherwise the
        // next context might add a block, and the registry never shrinks.
        if (usize::from(registry.index) + 1) % CONTEXT_BATCH == 0 {
            registry.sweep_now();
        } else {
            registry.sweep();
        }
        if registry.arrival == Arrival::SecondDomain {
            FileCheck::of(&registry).report_survivors();
        } else {
            FileCheck::of(&registry).check_files();
        }
        Ok(Arc::new(registry))
    }

    /// Joins a domain that has members, if that is possible at once. Never waits for another process, and creates no
    /// domain.
    pub fn try_join(o: &JoinOptions) -> Option<Arc<Registry>> {
        use_host_clock();
        let fork = fork_generation();
        let mut registry = Registry::without_entry(domain_files::enter_existing(o)?, o.scope, fork);
        registry.take_entry("/").ok()?.then(|| Arc::new(registry))
    }

    /// Like [`try_join`](Self::try_join), only to free memory. The visitor has no entry in the table of contexts, so
    /// this also works in a full file system. It must claim no slot.
    pub fn visit(o: &JoinOptions) -> Option<Registry> {
        use_host_clock();
        let fork = fork_generation();
        let mut registry = Registry::without_entry(domain_files::enter_existing(o)?, o.scope, fork);
        registry.shortage().check_ipc_namespaces();
        registry.become_evictor().then_some(registry)
    }

    /// Removes the files of other domains whose names start with `prefix` and whose processes were all killed. This is
    /// for domains with random names, which no process will ever join again. `o` holds the options with which this
    /// context joined.
    pub fn clear_deserted(&self, o: &JoinOptions, prefix: &str) {
        domain_files::clear_deserted(o, &self.dir, prefix);
    }

    /// Records that this context was shut down. If its process ends before the context leaves, its entities then count
    /// as deleted, not as killed. Takes no lock.
    ///
    /// This also increments the generation of each topic that the context reads. The data writers then search for their
    /// readers again and skip those of this context, but still check its hazards. If the process dies before the
    /// increments, its reaper makes them.
    pub fn record_shutdown(&self) {
        self.mark_shut_down();
        // Scan the directory, because the list of this context's slots would need a lock.
        for index in 0..self.map.slots() as u32 {
            let Some(word) = self.graph().word(index).filter(|word| word.is_readable()) else { continue };
            if word.kind().is_some_and(|kind| kind.side() == Side::DataReader) && self.owns(index) {
                // ORDERING(registry.generation): a data writer that sees the new generation sees the end.
                increment_generation(self.map.readers_gen(word.topic()));
            }
        }
    }

    /// If the process dies between the two stores, it counts as killed, and its reaper clears the bit.
    fn mark_shut_down(&self) {
        bitmap::set(&self.map.header().has_orphan_hazards, self.index.into());
        crash_point!("registry.leave.orphans");
        if let Some(entry) = self.entry() {
            entry.record_end(End::ShutDown);
        }
    }

    /// Announces that this context is about to leave. From now on the graph does not show its entities.
    fn hide(&self) {
        self.mark_shut_down();
        crash_point!("registry.leave.marked");
        if let Some(entry) = self.entry() {
            entry.set(ContextState::Left, self.incarnation);
        }
        crash_point!("registry.leave.left");
    }

    /// Records that this process exits with status 0. If the context does not leave, its nodes then do not count among
    /// the [`deaths`](crate::Graph::deaths). Takes no lock.
    pub fn record_successful_exit(&self) {
        if self.is_forked() || !self.has_entry() {
            return;
        }
        if let Some(entry) = self.entry() {
            entry.record_end(End::Exited);
        }
    }

    /// Declares that an exit status other than 0 means that this context's nodes have failed. Call this before the
    /// first node.
    pub fn count_exit_status(&self) {
        if let Some(entry) = self.entry() {
            entry.set_status_counts();
        }
    }

    /// Records that the process was asked to stop, so that its exit status no longer counts. Takes no lock.
    pub fn record_stop_request(&self) {
        if let Some(entry) = self.entry().filter(|_| !self.is_forked()) {
            entry.set_asked_to_stop();
        }
    }

    /// Records a node as failed, as if its process had been killed: the node counts among the
    /// [`deaths`](crate::Graph::deaths), and a free slot has its name. The graph never shows the node. If this process
    /// is killed on the way, its reaper does the same.
    pub fn report_failed_node(&self, name: &str, namespace: &str) {
        // Claim the slot that has been free longest. `shoal why` reads from recently freed slots which node had which
        // endpoint, so those must not be overwritten.
        let free = (0..self.map.slots() as u32)
            .filter(|&index| self.graph().word(index).is_some_and(|word| word.state() == Some(SlotState::Free)));
        // Among slots freed in the same millisecond, spare those of failed nodes that were just reported.
        let gone = |index| self.map.record(index).and_then(|record| record.gone());
        let left_at = |&index: &u32| gone(index).map(|gone| (gone.at_ms, gone.end != End::ShutDown));
        if let Some(index) = free.rev().min_by_key(left_at) {
            self.hint.store(index as usize, Ordering::Relaxed);
        }
        let Ok(slot) = self.slots().claim(&Registration::of_node(name, namespace)) else { return };
        self.count_death(slot.index);
        if let Some(record) = self.map.record(slot.index) {
            record.died(Deadline::now().nanos(), End::Failed);
        }
        self.slots().withdraw(slot);
    }

    /// Starts this context's keeper, if the domain is open to a group. The keeper ends when the context leaves.
    pub fn start_keeper(self: &Arc<Self>) {
        fd_server::start(self);
    }

    /// Checks for dead contexts and reaps them, unless a process of the domain did so within the last 100 ms. Never
    /// waits for another process.
    pub fn sweep(&self) {
        let now = Deadline::now().nanos() / 1_000_000;
        let header = self.map.header();
        if self.is_forked() || !renew_if_older(&header.last_sweep, now, SWEEP_INTERVAL_MS) {
            FileCheck::of(self).check_alert();
        } else if renew_if_older(&header.last_full_sweep, now, FULL_SWEEP_INTERVAL_MS) {
            self.sweep_now();
        } else {
            self.sweep_among(Probed::NotKnownAlive, Unread::Keep);
        }
    }

    /// Like [`sweep`](Registry::sweep), but ignores the interval and the life words. It takes one system call per
    /// context.
    pub fn sweep_now(&self) {
        self.sweep_with(Unread::Keep);
    }

    /// Like [`sweep_now`](Registry::sweep_now), with a choice of what happens to the unread samples of dead contexts.
    pub fn sweep_with(&self, unread: Unread) {
        if !self.is_forked() {
            self.sweep_among(Probed::All, unread);
        }
    }

    fn sweep_among(&self, probed: Probed, unread: Unread) {
        self.shortage().check_ipc_namespaces();
        Reaper::lock(self).find_and_reap(probed, unread, usize::MAX);
        // Check only after releasing our locks: the logger may wait for a thread that is leaving the domain.
        FileCheck::of(self).check_files();
    }

    /// Drops the older half of the dead contexts that stay for their unread samples, to make room for a new context.
    /// Returns whether that freed any.
    pub fn drop_half_of_ended(&self) -> bool {
        let before = reaped(self, Probed::All).len();
        if before == 0 || self.is_forked() {
            return false;
        }
        Reaper::lock(self).find_and_reap(Probed::All, Unread::Keep, before / 2);
        reaped(self, Probed::All).len() < before
    }
}

/// Sets a time stamp to `now` if `interval` has passed since. Returns true to one of the threads that try that at once.
fn renew_if_older(stamp: &AtomicU64, now: u64, interval: u64) -> bool {
    let last = stamp.load(Ordering::Relaxed);
    // The stamp may be ahead of our clock: a process without /proc does not know the offset of its time namespace.
    // So compare the absolute difference: such a process then sweeps too often instead of too rarely.
    now.abs_diff(last) >= interval && stamp.compare_exchange(last, now, Ordering::Relaxed, Ordering::Relaxed).is_ok()
}

/// Whether a context got no entry, because the table or the file system is full.
fn is_full(entered: &Result<bool, JoinError>) -> bool {
    matches!(entered, Ok(false) | Err(JoinError::Create(CreateError::NoSpace { .. })))
}

/// Leaves the domain: withdraws every slot, or closes it while a reader still wants its samples. The last context that
/// leaves removes the domain's files.
impl Drop for Registry {
    fn drop(&mut self) {
        if self.is_forked() {
            return;
        }
        self.sweep();
        let index = usize::from(self.index);
        let entry = if self.has_entry() { self.entry() } else { None };
        let Some(entry) = entry else {
            domain_files::leave(&self.dir, &self.lock, &self.beacon);
            return;
        };
        Keeper::of(self).stop();
        self.hide();
        let files = ContextFiles::of(self, self.index, self.id);
        files.unlink_timeline();
        let mut kept = Slots::of(self).withdraw_or_close_all();
        if kept > 0 {
            // A second pass may free more: now that they are closed, the samples of newer data writers can replace
            // those of older ones.
            kept = Slots::of(self).withdraw_or_close_all();
        }
        crash_point!("registry.leave.slots");
        Announcer::of(self.graph()).unwatch(index);
        domain_files::leave(&self.dir, &self.lock, &self.beacon);
        // This process still holds the liveness lock, so no reaper touches the entry. If readers still want samples,
        // the entry stays. It counts as dead once the lock file is closed, and another context reaps it later.
        if kept == 0 && files.unlink() {
            crash_point!("registry.drop.unlinked");
            bitmap::clear(&self.map.header().has_orphan_hazards, index);
            self.free_entry(entry, index, self.incarnation);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ClaimError;
    use crate::layout::MAX_SLOTS;
    use shoal_shm::segment::Access;
    use shoal_test_support::TempDir;

    fn options(root: &std::path::Path) -> JoinOptions {
        JoinOptions {
            root: root.to_owned(),
            access: Access::Owner,
            domain: "1".into(),
            enclave: "/".into(),
            scope: Default::default(),
        }
    }

    /// Fills every entry but the first with a context whose process is dead: nobody holds its lock.
    fn fill_the_table(registry: &Registry) {
        for index in 1..MAX_CONTEXTS {
            registry.map.grow_contexts(index).expect("room");
            registry.map.context(index).expect("reserved").set(ContextState::Live, 0);
            bitmap::set(&registry.map.header().taken, index);
        }
    }

    #[test]
    fn a_full_domain_reports_what_is_full() {
        let root = TempDir::in_shared_memory();
        let registry = Registry::join(&options(&root)).expect("an empty domain");
        // Each step of growth would search the whole table first, which takes long without optimization.
        registry.map.grow_slots(MAX_SLOTS).expect("room");
        let claim = || registry.slots().claim(&Registration::of_node("n", "/"));
        let slots: Vec<_> = (0..MAX_SLOTS).map(|_| claim().expect("a free slot")).collect();
        let refused = claim().expect_err("the table is full");
        assert!(matches!(refused, ClaimError::Full { limit: 65536, .. }), "{refused}");
        registry.slots().withdraw(slots[7]);
        claim().expect("one is free again");
    }

    #[test]
    fn a_dead_context_whose_life_word_shows_life_is_reaped_by_a_full_sweep() {
        let root = TempDir::in_shared_memory();
        let registry = Registry::join(&options(&root)).expect("an empty domain");
        let header = registry.map.header();
        registry.map.grow_contexts(1).expect("room");
        registry.map.context(1).expect("reserved").set(ContextState::Live, 0);
        bitmap::set(&header.taken, 1);
        // SAFETY: the thread is dropped before the registry.
        let _without_lock = unsafe { registry.map.start_life_thread(1) }.expect("a thread");
        registry.sweep_among(Probed::NotKnownAlive, Unread::Keep);
        assert_eq!(registry.graph().usage().contexts, 2, "the word spares the test of the lock");
        for stamp in [&header.last_sweep, &header.last_full_sweep] {
            stamp.store(u64::MAX / 2, Ordering::Relaxed);
        }
        registry.sweep();
        assert_eq!(registry.graph().usage().contexts, 1);
    }

    #[test]
    fn the_dead_do_not_keep_newcomers_out_of_a_full_table() {
        let root = TempDir::in_shared_memory();
        let first = Registry::join(&options(&root)).expect("an empty domain");
        fill_the_table(&first);
        // Suppress the periodic sweep for dead contexts.
        first.map.header().last_sweep.store(u64::MAX / 2, shoal_shm::sync::Ordering::Relaxed);
        let living = crate::liveness::hold_all(&first.dir, 2..MAX_CONTEXTS);
        let second = Registry::join(&options(&root)).expect("one of the dead makes room");
        assert_eq!(second.context_index(), 1);
        let refused = Registry::join(&options(&root)).err().expect("all the others live");
        assert!(matches!(refused, JoinError::ContextsFull { limit: MAX_CONTEXTS, .. }), "{refused}");
        // The refused process has left. The other two still share the domain, and the last to leave removes it.
        assert!(first.dir.is_current() && first.context_alive(1, second.context_id()));
        drop(living);
        drop(second);
        drop(first);
        std::fs::remove_dir(&root).expect("empty");
    }
}
