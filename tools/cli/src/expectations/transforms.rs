//! The transforms of a topic such as `/tf`: their names in the file, and how long each has been missing.

use crate::diagnosis::observe::SeenTransforms;
use std::collections::BTreeMap;

const ARROW: &str = "->";

/// For each transform, the longer of its recent gaps and its present silence, in ns.
pub type Gaps = BTreeMap<String, u64>;

pub fn name_of(parent: &str, child: &str) -> String {
    format!("{parent} {ARROW} {child}")
}

/// The name of a transform, however it is typed: `map -> odom`. tf2 ignores a slash before a frame.
pub fn name(text: &str) -> Result<String, String> {
    let arrows = text.replace('→', ARROW);
    let frames = arrows.split(ARROW).map(str::trim).map(|frame| frame.strip_prefix('/').unwrap_or(frame));
    match Vec::from_iter(frames)[..] {
        [parent, child] if !parent.is_empty() && !child.is_empty() => Ok(name_of(parent, child)),
        _ => Err(format!("{text:?} is not the name of a transform; give its parent and its child: \"map -> odom\"")),
    }
}

/// The transforms that a topic has had. Times are in ns of CLOCK_MONOTONIC.
#[derive(Default)]
pub struct Transforms {
    /// When each has last had a new stamp, also if its publisher has gone since.
    updated_at: BTreeMap<String, u64>,
}

impl Transforms {
    /// Of several publishers of one transform, the one with the shortest gap counts. A gap that has ended before
    /// `start` does not count.
    pub fn read<'a>(&mut self, publishers: impl Iterator<Item = &'a SeenTransforms>, start: u64, now: u64) -> Gaps {
        let mut gaps = Gaps::new();
        for publisher in publishers {
            for ((child, parent), seen) in &publisher.frames {
                let Ok(name) = name(&name_of(parent, child)) else { continue };
                let ended_gap = if seen.gap_end >= start { seen.gap } else { 0 };
                let gap = publisher.read_at.saturating_sub(seen.updated_at).max(ended_gap);
                let shortest = gaps.entry(name.clone()).or_insert(gap);
                *shortest = gap.min(*shortest);
                let newest = self.updated_at.entry(name).or_default();
                *newest = seen.updated_at.max(*newest);
            }
        }
        for (name, updated_at) in &self.updated_at {
            gaps.entry(name.clone()).or_insert(now.saturating_sub(*updated_at));
        }
        gaps
    }
}
