//! The transforms of a topic such as `/tf`: their names in the file, and how long each has been missing.

use crate::diagnosis::observe::SeenTransforms;
use std::collections::BTreeMap;

const ARROW: &str = "->";

/// For each transform, the longer of its last gap and its present silence, in ns.
pub type Gaps = BTreeMap<String, u64>;

/// The name of a transform, however it is typed: `map -> odom`. tf2 ignores a slash before a frame.
pub fn name(text: &str) -> Result<String, String> {
    let arrows = text.replace('→', ARROW);
    let frames = arrows.split(ARROW).map(str::trim).map(|frame| frame.strip_prefix('/').unwrap_or(frame));
    match Vec::from_iter(frames)[..] {
        [parent, child] if !parent.is_empty() && !child.is_empty() => Ok(format!("{parent} {ARROW} {child}")),
        _ => Err(format!("{text:?} is not the name of a transform; give its parent and its child: \"map -> odom\"")),
    }
}

/// Of several publishers of one transform, the one with the shortest gap counts.
pub fn gaps<'a>(publishers: impl Iterator<Item = &'a SeenTransforms>) -> Gaps {
    let mut gaps = Gaps::new();
    for publisher in publishers {
        for ((child, parent), seen) in &publisher.frames {
            let gap = publisher.read_at.saturating_sub(seen.sent_at).max(seen.gap);
            if let Ok(name) = name(&format!("{parent} {ARROW} {child}")) {
                let shortest = gaps.entry(name).or_insert(gap);
                *shortest = gap.min(*shortest);
            }
        }
    }
    gaps
}
