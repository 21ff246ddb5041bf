//! How a context notices and logs that files of its domain were removed, as systemd does at a logout. A process that
//! starts afterwards (a *newcomer*) and cannot reach the old members (*survivors*) creates a second domain.
//!
//! A context checks its files when it joins and when it sweeps. A process that finds a removal changes the header's
//! *alert word* and wakes all contexts, which then check too. The word is only a hint and needs no memory ordering: a
//! context that misses the wake-up sees the change in its next wait or publish.

use crate::layout::{FILE, LOCK};
use crate::registry::Registry;
use crate::removed_files::recovery;
use crate::removed_files::warnings::Removal;
use shoal_shm::sync::Ordering;

/// Checks whether the files of a context's domain still exist, and logs those that were removed.
#[derive(Clone, Copy)]
pub struct FileCheck<'a> {
    registry: &'a Registry,
}

impl<'a> FileCheck<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// Checks the files if a process has found a removal since the last call. Otherwise this is one load of shared
    /// memory. The caller must hold no lock, because the logger may wait for another thread.
    #[inline]
    pub fn check_alert(self) {
        if self.registry.map.header().alert.load(Ordering::Relaxed)
            != self.registry.removals.seen.load(Ordering::Relaxed)
        {
            self.check_files();
        }
    }

    /// Checks the files, and returns whether nodes that start now cannot find this context. The caller must hold no
    /// lock.
    pub fn is_cut_off(self) -> bool {
        self.check_files();
        self.registry.removals.has(Removal::CutOff) || self.registry.removals.has(Removal::Hidden)
    }

    /// Checks the domain's files, and logs each finding once. The caller must hold no lock.
    #[cold]
    pub(crate) fn check_files(self) {
        if self.registry.is_forked() {
            return;
        }
        let alert = self.registry.map.header().alert.load(Ordering::Relaxed);
        let is_alerted = self.registry.removals.seen.swap(alert, Ordering::Relaxed) != alert;
        self.registry.dir.restore();
        let removal = self.find_removal();
        if removal.is_some() || is_alerted {
            self.registry.dir.removed_files().set_owners(self.registry.map.processes().collect());
        }
        if let Some(removal) = removal {
            self.record(removal);
        }
        // An alert for a removed segment is the id of the segment's owner.
        if is_alerted && alert == self.registry.id {
            self.record(Removal::Segment(self.registry.id));
        }
        while let Some(removal) = self.registry.removals.next_to_log() {
            log::warn!("{}: {}", self.registry.dir.path().display(), removal.warning(self.registry.id));
        }
    }

    /// Checks the domain's directory, its registry and its lock file. `None`: nothing is wrong with them.
    fn find_removal(self) -> Option<Removal> {
        if self.registry.dir.is_lost() {
            return Some(if self.registry.dir.is_removed() { Removal::CutOff } else { Removal::Hidden });
        }
        // Each member holds a *beacon*: a lock outside the domain's directory that identifies the member's lock file.
        // The domain is split if a beacon shows a member with another lock file.
        let is_split = self.registry.beacon.sees_others();
        let has_registry = self.registry.map.file().is_some_and(|file| self.registry.dir.names_file(FILE, file));
        if has_registry && self.registry.lock.is_named(&self.registry.dir, LOCK) {
            return is_split.then_some(Removal::SecondDomain);
        }
        if self.registry.dir.is_denied() {
            return Some(Removal::Denied);
        }
        // The registry or the lock file is gone. Newcomers can still join (`Unlinked`), unless a second domain exists.
        Some(if is_split || self.registry.dir.is_removed() { Removal::CutOff } else { Removal::Unlinked })
    }

    /// Records a finding. If it is new, alerts the other contexts.
    pub(super) fn record(self, removal: Removal) {
        if self.registry.removals.add(removal) {
            match removal {
                // Alert only once per domain: every newcomer finds this again, and alerts disturb real-time threads.
                Removal::Unlinked if self.registry.map.header().unlink_alerted.swap(1, Ordering::Relaxed) != 0 => {}
                Removal::Segment(owner) => self.registry.map.alert(Some(owner)),
                _ => self.registry.map.alert(None),
            }
            // Force this context's next `check_alert` to log the finding, even if the alert word has not changed.
            self.registry.removals.seen.store(u64::MAX, Ordering::Relaxed);
        }
    }

    /// For a context that has created a second domain: makes both sides log the split.
    pub(crate) fn report_survivors(self) {
        let members = recovery::members_in_proc(self.registry.dir.path());
        for survivor in members.iter().filter(|process| !process.uses_lock(self.registry.lock.inode())) {
            survivor.alert();
        }
        self.record(Removal::SecondDomain);
        self.check_files();
    }

    /// For a reader that has not found the file `name` of the context `owner`. Returns whether it is worth trying
    /// again, because the owner may still have the file open.
    #[cold]
    pub fn may_recover(self, owner: u64, name: &str) -> bool {
        let Registry { map, dir, .. } = self.registry;
        let may_recover = map.header().alert.load(Ordering::Relaxed) != 0 || map.is_open_in_owner(owner, name);
        if may_recover {
            dir.removed_files().set_owners(map.processes().collect());
        }
        may_recover
    }

    /// For a reader that cannot recover the file `name` of the context `owner`. That is normal if the owner has stopped
    /// using the segment. Otherwise the reader and the owner log the removal later.
    #[cold]
    pub fn report_missing_segment(self, owner: u64, name: &str) {
        let map = &self.registry.map;
        if (0..map.slots() as u32).any(|index| map.has_lost_segment(index, owner, |used| used == name)) {
            self.report_removed_segment(owner);
        }
    }

    /// For a reader that could not open a file. If it has lost its access to the domain, it logs that later.
    #[cold]
    pub fn check_access(self) {
        if self.registry.dir.is_denied() {
            self.record(Removal::Denied);
        }
    }

    /// For a reader that knows that a missing segment of the context `owner` is still in use.
    #[cold]
    pub fn report_removed_segment(self, owner: u64) {
        self.record(Removal::Segment(owner));
    }
}
