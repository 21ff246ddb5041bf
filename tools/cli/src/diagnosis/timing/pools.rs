//! Recognizes the threads of one multi-threaded executor by their common wait set.

use shoal_shm::timeline::Event;

/// Which wait sets a thread has used. Each pair of threads is compared, so this is computed once for each.
pub struct WaitSets {
    /// That of the last wait, if the thread still runs.
    current: Option<u16>,
    /// That of the last two waits.
    usual: Option<u16>,
    /// The wait set and the time of each wait that has a time, sorted.
    uses: Vec<(u16, u64)>,
}

impl WaitSets {
    pub fn new<'a>(waits: impl Iterator<Item = &'a Event>, is_running: bool) -> WaitSets {
        let mut uses = Vec::from_iter(waits.map(|wait| (wait.subject, wait.time)));
        let last = uses.last().map(|(set, _)| *set).filter(|set| *set != 0);
        let usual = last.filter(|_| matches!(uses[..], [.., (before, _), (set, _)] if before == set));
        uses.retain(|(_, time)| *time > 0);
        uses.sort_unstable();
        WaitSets { current: last.filter(|_| is_running), usual, uses }
    }

    pub fn are_shared_with(&self, other: &WaitSets) -> bool {
        (self.current.is_some() && self.current == other.current) || self.surround(other) || other.surround(self)
    }

    /// Whether this thread used a wait set both before and after `other` used it, as the threads of a pool do.
    fn surround(&self, other: &WaitSets) -> bool {
        let Some(set) = self.usual else { return false };
        let start = self.uses.partition_point(|it| it.0 < set);
        let [first, .., last] = self.uses[start..self.uses.partition_point(|it| it.0 <= set)] else { return false };
        other.uses.get(other.uses.partition_point(|it| *it <= first)).is_some_and(|next| *next < last)
    }
}
