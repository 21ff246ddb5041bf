//! What a context has found out about removed files of its domain, and what it logs about them.

use parking_lot::Mutex;
use shoal_shm::segment::REMOVED;
use shoal_shm::sync::AtomicU64;
use std::collections::BTreeMap;

const ADVICE: &str = "`shoal doctor` reports how to keep systemd from removing the files";

/// One finding.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Removal {
    /// Files were unlinked, but newcomers can still join.
    Unlinked,
    /// Newcomers start a second domain.
    CutOff,
    /// Newcomers start a second domain, because the path no longer leads to the directory, which still exists.
    Hidden,
    /// This context is in a second domain, beside survivors.
    SecondDomain,
    /// This process may no longer open the files.
    Denied,
    /// The context with this id has lost a segment.
    Segment(u64),
}

impl Removal {
    pub(crate) fn warning(self, own: u64) -> String {
        match self {
            Removal::Unlinked => format!(
                "files of this domain were removed while its nodes run. New nodes still join them and get their \
                 messages, unless they cannot reach the running processes. {ADVICE}"
            ),
            Removal::CutOff => REMOVED.to_owned(),
            Removal::Hidden => {
                "the folder of this domain was renamed, or hidden by a mount, while its nodes run. Nodes \
                                that start from now on do not see them: start all of them again"
                    .to_owned()
            }
            Removal::SecondDomain => format!(
                "nodes still run in this domain whose files were removed, renamed or hidden by a mount, so this process \
                 is in a second domain and does not see them: start those nodes again. {ADVICE}"
            ),
            Removal::Denied => "this process may no longer open the files of its domain, so it loses messages and may \
                                fail to publish. If it changes its user, do that before ROS is initialized, or set \
                                SHOAL_GROUP to a group that it keeps"
                .to_owned(),
            Removal::Segment(owner) if owner == own => format!(
                "files with messages of this process were removed, so other nodes lose those messages: start this \
                 process again. {ADVICE}"
            ),
            Removal::Segment(owner) => format!(
                "files with messages of another process (context {owner:016x}) were removed, so this process loses those \
                 messages: start that process again. {ADVICE}"
            ),
        }
    }
}

/// A context's findings.
#[derive(Default)]
pub(crate) struct Removals {
    /// The value of the header's alert word at the last check.
    pub(crate) seen: AtomicU64,
    /// Each finding, and whether it was logged.
    found: Mutex<BTreeMap<Removal, bool>>,
}

impl Removals {
    /// Records a finding, and returns whether it is new. No finding counts as new after [`Removal::CutOff`].
    pub(crate) fn add(&self, removal: Removal) -> bool {
        let mut found = self.found.lock();
        let is_new = !found.contains_key(&Removal::CutOff) && !found.contains_key(&removal);
        if is_new {
            found.insert(removal, false);
        }
        is_new
    }

    pub(crate) fn has(&self, removal: Removal) -> bool {
        self.found.lock().contains_key(&removal)
    }

    pub(crate) fn next_to_log(&self) -> Option<Removal> {
        let mut found = self.found.lock();
        let (removal, is_logged) = found.iter_mut().find(|(_, is_logged)| !**is_logged)?;
        *is_logged = true;
        Some(*removal)
    }
}
