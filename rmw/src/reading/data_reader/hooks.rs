//! The points at which extensions join a take. A refresh decides which of them a reader needs.

/// A set of hooks. Each hook asks its extensions again, so an unnecessary hook costs only time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Hooks(u8);

impl Hooks {
    pub(super) const NONE: Hooks = Hooks(0);
    /// Before a sample is chosen: lifespans, keys, bounds and bridges skip samples.
    pub(super) const SKIPS: Hooks = Hooks(1);
    /// After a sample was taken: credit, bridges and stream events update their state.
    pub(super) const REPORTS: Hooks = Hooks(2);
    /// All hooks, until the next refresh.
    pub(super) const UNDECIDED: Hooks = Hooks(u8::MAX);

    pub(super) fn new(skips: bool, reports: bool) -> Hooks {
        let mut hooks = 0;
        if skips {
            hooks |= Hooks::SKIPS.0;
        }
        if reports {
            hooks |= Hooks::REPORTS.0;
        }
        Hooks(hooks)
    }

    pub(super) fn has(self, hook: Hooks) -> bool {
        self.0 & hook.0 != 0
    }
}
