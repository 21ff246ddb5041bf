//! Predicts whether tf2 can look up a frame from the root of its tree. All times are in ns.
//!
//! A lookup at some time needs a transform from before and one from after that time, for each frame on its path that is
//! not static. tf2 keeps the transforms of the [`CACHE_TIME`] before a frame's newest one. A node has to wait for a
//! lookup at the present time, so the prediction is for [`MAX_CLOCK_OFFSET`] ago.

use super::cause::clock::MAX_CLOCK_OFFSET;
use std::collections::BTreeMap;

/// The default of `tf2::BufferCore`.
const CACHE_TIME: i64 = 10_000_000_000;

/// The transform of a frame.
pub struct Link<'a> {
    pub parent: &'a str,
    /// How old its newest stamp is. `None`: it is static.
    pub age: Option<i64>,
}

/// By their child frames.
pub type Links<'a> = BTreeMap<&'a str, Link<'a>>;

#[derive(Debug, PartialEq)]
pub enum Failure<'a> {
    /// No transform has the frame.
    Unknown,
    /// The frame is in a cycle, or below one.
    Cycle,
    /// The frame is below the first root, and the robot below the second.
    Disconnected(&'a str, &'a str),
    /// The stamps of this frame's transform are too old, or too far ahead.
    Extrapolation(&'a str),
}

/// Whether a lookup can use a periodic transform whose newest stamp has this age.
pub fn is_current(age: i64) -> bool {
    (0..=CACHE_TIME).contains(&(MAX_CLOCK_OFFSET as i64).saturating_sub(age))
}

/// The frame and all frames above it, up to its root. `None`: that path has a cycle.
pub fn path<'a>(links: &Links<'a>, frame: &'a str) -> Option<Vec<&'a str>> {
    let upwards = std::iter::successors(Some(frame), |frame| links.get(frame).map(|link| link.parent));
    Some(Vec::from_iter(upwards.take(links.len() + 2))).filter(|path| path.len() <= links.len() + 1)
}

/// The roots of the trees in which something moves. If nothing moves: those of the largest trees.
fn robot_roots<'a>(links: &Links<'a>) -> Vec<&'a str> {
    let has_motion = links.values().any(|link| link.age.is_some());
    let mut sizes: BTreeMap<&str, usize> = BTreeMap::new();
    for (frame, _) in links.iter().filter(|(_, link)| link.age.is_some() || !has_motion) {
        if let Some(root) = path(links, frame).and_then(|mut path| path.pop()) {
            *sizes.entry(root).or_default() += 1;
        }
    }
    let largest = sizes.values().copied().max();
    sizes.into_iter().filter(|(_, size)| has_motion || Some(*size) == largest).map(|(root, _)| root).collect()
}

pub fn look_up<'a>(links: &Links<'a>, frame: &'a str) -> Result<(), Failure<'a>> {
    if !links.contains_key(frame) && links.values().all(|link| link.parent != frame) {
        return Err(Failure::Unknown);
    }
    let path = path(links, frame).ok_or(Failure::Cycle)?;
    let (root, roots) = (path[path.len() - 1], robot_roots(links));
    if let Some(other) = roots.first().filter(|_| !roots.contains(&root)) {
        return Err(Failure::Disconnected(root, other));
    }
    let is_outdated = |frame: &&str| links.get(frame).and_then(|link| link.age).is_some_and(|age| !is_current(age));
    path.into_iter().find(is_outdated).map_or(Ok(()), |frame| Err(Failure::Extrapolation(frame)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each transform has a parent, a child, and the age of its stamp in ms.
    fn links(transforms: &[(&'static str, &'static str, Option<i64>)]) -> Links<'static> {
        let link =
            |&(parent, child, age): &(_, _, Option<i64>)| (child, Link { parent, age: age.map(|ms| ms * 1_000_000) });
        transforms.iter().map(link).collect()
    }

    #[test]
    fn each_transform_above_a_frame_needs_a_stamp_near_the_present() {
        for (age, is_usable) in [(2001, false), (2000, true), (-8000, true), (-8001, false)] {
            let tree = links(&[("map", "odom", Some(age)), ("odom", "base", Some(0)), ("base", "laser", None)]);
            assert_eq!(look_up(&tree, "laser"), if is_usable { Ok(()) } else { Err(Failure::Extrapolation("odom")) });
            assert_eq!(look_up(&tree, "map"), Ok(()));
        }
    }

    #[test]
    fn a_frame_has_to_be_in_a_tree_of_the_robot() {
        let camera = [("camera", "lens", None), ("camera", "imu", None), ("a", "b", None), ("b", "a", None)];
        let moving = links(&[&camera[..], &[("odom", "base", Some(0)), ("odom2", "base2", Some(0))]].concat());
        assert_eq!(look_up(&moving, "lens"), Err(Failure::Disconnected("camera", "odom")));
        assert_eq!([look_up(&moving, "base"), look_up(&moving, "base2")], [Ok(()), Ok(())]);
        assert_eq!([look_up(&moving, "a"), look_up(&moving, "laser")], [Err(Failure::Cycle), Err(Failure::Unknown)]);
        let still = links(&[&camera[..], &[("world", "table", None)]].concat());
        assert_eq!(look_up(&still, "lens"), Ok(()));
        assert_eq!(look_up(&still, "table"), Err(Failure::Disconnected("world", "camera")));
    }
}
