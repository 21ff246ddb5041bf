//! Flags that let a take skip the code of extensions which the reader does not use. A refresh computes them.

/// A set of hooks: points in a take where extensions run. A needless hook costs only time, and changes no result.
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
