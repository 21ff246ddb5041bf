//! The parameters that differ between the runs of one `shoal sim`. A *hold* is an injected switch or delay.

use crate::deadline::Deadline;
use crate::options::{Delay, Options};
use crate::point::{Hold, Point};
use std::collections::HashMap;

#[derive(Clone, Copy, Default, PartialEq)]
pub enum Purpose {
    /// The only run, whose output the user sees.
    #[default]
    Single,
    /// A run of `--check`, which stores its output and its trace. The user sees only the first run.
    Check { is_shown: bool },
    /// A run of `--seeds`, which stores its output with the supervisor's messages.
    Search,
    /// Like `Search`, but no other run is under way, so it shows its own progress.
    Alone,
    /// Like `Search`, and it stores its events. It ends with the command, so that its output ends with the failure.
    Shrink,
    /// Like `Shrink`, and it stores the stacks of the threads that are held, and of those that run meanwhile.
    Explain,
}

#[derive(Clone, Default)]
pub struct Plan {
    pub purpose: Purpose,
    /// Decides the holds.
    pub seed: u64,
    /// Decides the random numbers.
    pub random_seed: u64,
    /// Delays in addition to those of the options. Unlike those, they may match nothing.
    pub delays: Vec<Delay>,
    /// The holds of a seed, to be replayed. Unlike a pattern, each key names exactly one point, or every hit of one.
    pub replay: HashMap<Point, Hold>,
    /// Limits the replay to one thread.
    pub replayed_thread: Option<u32>,
    pub deadline: Deadline,
    /// Replaces `--timeout`.
    pub timeout: Option<u64>,
    pub ignores_duration: bool,
}

impl Purpose {
    pub fn is_shrinking(self) -> bool {
        matches!(self, Self::Shrink | Self::Explain)
    }
}

impl Plan {
    pub fn of_seed(seed: u64, purpose: Purpose) -> Self {
        Self { purpose, seed, random_seed: seed, ..Self::default() }
    }

    pub fn of_options(options: &Options, purpose: Purpose) -> Self {
        let seed = options.seed.unwrap_or(0);
        Self { random_seed: options.random_seed.unwrap_or(seed), ..Self::of_seed(seed, purpose) }
    }
}
