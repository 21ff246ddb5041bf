//! Names the bags that a black box (the crash recorder) saves after incidents, and removes surplus ones.
//!
//! A *repetition* is an incident with the same cause as a recent one, as when a node keeps crashing and restarting.

use super::cause::{REPETITION_PERIOD, SAVED_BECAUSE, SaveCause};
use super::ownership::is_unchanged;
use super::report::{Event, OnEvent};
use crate::error::{Result, at};
use crate::topic::yaml::Node;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The suffix in the name of a repetition's bag.
const AGAIN: &str = "_again";

/// How many bags of a kind are kept by default, if the black box has saved them by itself.
const DEFAULT_LIMIT: usize = 3;

/// The form of the time in a name, and its length.
const TIME_FORMAT: &str = "%Y-%m-%d_%H-%M-%S";
const TIME_LENGTH: usize = 19;

/// Why a bag was saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The recorder ended without closing the black box.
    Crash,
    NodeDied,
    Trigger,
    Stop,
}

impl Reason {
    const ALL: [Reason; 4] = [Reason::Crash, Reason::NodeDied, Reason::Trigger, Reason::Stop];

    fn name(self) -> &'static str {
        match self {
            Reason::Crash => "crash",
            Reason::NodeDied => "node_died",
            Reason::Trigger => "trigger",
            Reason::Stop => "stop",
        }
    }

    /// What has happened, as in "because ...".
    pub(super) fn text(self) -> &'static str {
        match self {
            Reason::Crash => "the previous recorder did not end regularly",
            Reason::NodeDied => "a node failed",
            Reason::Trigger => "it was requested",
            Reason::Stop => "the recorder was stopped",
        }
    }
}

/// A folder named `NUMBER_TIME_REASON`. The number gives the order, because a robot's clock may be wrong.
pub(super) struct Saved {
    pub(super) path: PathBuf,
    number: u64,
    pub(super) reason: Reason,
    is_repetition: bool,
}

impl Saved {
    fn parse(path: PathBuf) -> Option<Saved> {
        let (number, rest) = path.file_name()?.to_str()?.split_once('_')?;
        let (time, name) = rest.split_at_checked(TIME_LENGTH)?;
        jiff::civil::DateTime::strptime(TIME_FORMAT, time).ok()?;
        let is_repetition = name.ends_with(AGAIN);
        let name = name.trim_suffix(AGAIN).strip_prefix('_')?;
        let reason = Reason::ALL.into_iter().find(|reason| reason.name() == name)?;
        Some(Saved { number: number.parse().ok()?, reason, is_repetition, path })
    }

    /// Whether an equal incident would now be a repetition.
    pub(super) fn is_recent(&self) -> bool {
        let age = self.path.metadata().and_then(|found| found.modified()).ok().and_then(|time| time.elapsed().ok());
        age.is_some_and(|age| age < REPETITION_PERIOD)
    }
}

/// Why a black box has saved a bag. At a crash or a stop the bag is only renamed, so only its name has the reason.
pub(crate) fn because(folder: Option<&Path>, custom_data: &Node) -> Option<String> {
    match custom_data.at(SAVED_BECAUSE).text() {
        "" => Some(Saved::parse(folder?.canonicalize().ok()?)?.reason.text().into()),
        stored => Some(stored.into()),
    }
}

/// The saved bags in a folder, oldest first. A folder that the user has renamed is not among them.
pub(super) fn list(folder: &Path) -> Result<Vec<Saved>> {
    let entries = std::fs::read_dir(folder).map_err(at("read", folder))?;
    let mut saved: Vec<Saved> = entries.flatten().filter_map(|entry| Saved::parse(entry.path())).collect();
    saved.sort_by_key(|bag| bag.number);
    Ok(saved)
}

/// The name of the bag that is saved after these.
pub(super) fn next_name(saved: &[Saved], reason: Reason, is_repetition: bool, time: SystemTime) -> String {
    let number = saved.iter().map(|bag| bag.number).max().map_or(1, |last| last.saturating_add(1));
    let time = jiff::ZonedDateTime::try_from(time).unwrap_or_default().strftime(TIME_FORMAT);
    let again = if is_repetition { AGAIN } else { "" };
    format!("{number:04}_{time}_{}{again}", reason.name())
}

/// How many more bags the disk must have room for after a requested one. The first few requests need less room, so that
/// they succeed on a small disk.
pub(super) fn reserve(saved: &[Saved]) -> u64 {
    let count = |reason| saved.iter().filter(|bag| bag.reason == reason).count();
    if count(Reason::Trigger) < DEFAULT_LIMIT {
        return 1;
    }
    let to_come = [Reason::Crash, Reason::NodeDied].map(|reason| DEFAULT_LIMIT.saturating_sub(count(reason)));
    // A new bag is written before the surplus one is removed.
    1 + to_come.iter().sum::<usize>() as u64
}

/// Removes bags until `limit` are left for each kind of incident, and one from a regular stop. A bag that the user
/// has changed does not count, and stays.
pub(super) fn remove_surplus(folder: &Path, limit: Option<usize>, on_event: OnEvent<'_>) -> Result<()> {
    let saved = list(folder)?;
    for reason in Reason::ALL {
        let limit = match reason {
            Reason::Stop => 1,
            Reason::Trigger => limit.unwrap_or(usize::MAX).max(1),
            Reason::Crash | Reason::NodeDied => limit.unwrap_or(DEFAULT_LIMIT).max(1),
        };
        let bags = saved.iter().filter(|bag| bag.reason == reason);
        if bags.clone().count() <= limit {
            continue;
        }
        let bags = bags.filter(|bag| is_unchanged(&bag.path));
        let mut bags: Vec<_> = bags.map(|bag| (bag, SaveCause::of_bag(&bag.path))).collect();
        while bags.len() > limit {
            let (bag, _) = bags.remove(least_needed(&bags));
            std::fs::remove_dir_all(&bag.path).map_err(at("remove", &bag.path))?;
            on_event(Event::Removed(bag.path.clone()));
        }
    }
    Ok(())
}

/// The index of the bag to remove next, which is never the newest of several. Repetitions are removed first, so that a
/// restart loop keeps the incident that began it. Next are bags whose cause a newer bag shares, so that a node that
/// fails often does not displace the only bag of another node.
fn least_needed(bags: &[(&Saved, SaveCause)]) -> usize {
    let is_unique = |index: usize| bags[index + 1..].iter().all(|(_, cause)| *cause != bags[index].1);
    (0..bags.len() - 1).min_by_key(|index| (!bags[*index].0.is_repetition, is_unique(*index))).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_fails_every_hour_does_not_remove_the_bag_of_another_one() {
        let bag = Saved { path: PathBuf::new(), number: 0, reason: Reason::NodeDied, is_repetition: false };
        let removed = |causes: [&str; 4]| least_needed(&causes.map(|text| (&bag, SaveCause::parse(text))));
        assert_eq!(removed(["/planner died", "/script died", "/script died", "/script died"]), 1);
        assert_eq!(removed(["/a died", "/b died", "/c died", "/d died"]), 0);
    }
}
