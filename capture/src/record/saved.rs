//! The bags that a black box has saved: their names, and which of them make room for new ones.

use crate::error::{at, Result};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// An incident that follows another of its kind within this time counts as a repetition, as in a loop of restarts.
const REPETITION_PERIOD: Duration = Duration::from_secs(600);

/// The end of the name of a repetition.
const AGAIN: &str = "_again";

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
}

/// A folder named `NUMBER_TIME_REASON`. The number gives the order, because a robot's clock may be wrong.
struct Saved {
    path: PathBuf,
    number: u64,
    reason: Reason,
    is_repetition: bool,
}

impl Saved {
    fn parse(path: PathBuf) -> Option<Saved> {
        let (number, rest) = path.file_name()?.to_str()?.split_once('_')?;
        let (time, name) = rest.split_at_checked(TIME_LENGTH)?;
        jiff::civil::DateTime::strptime(TIME_FORMAT, time).ok()?;
        let is_repetition = name.ends_with(AGAIN);
        let name = name.strip_suffix(AGAIN).unwrap_or(name).strip_prefix('_')?;
        let reason = Reason::ALL.into_iter().find(|reason| reason.name() == name)?;
        Some(Saved { number: number.parse().ok()?, reason, is_repetition, path })
    }

    fn is_recent(&self) -> bool {
        let age = self.path.metadata().and_then(|found| found.modified()).ok().and_then(|time| time.elapsed().ok());
        age.is_some_and(|age| age < REPETITION_PERIOD)
    }
}

/// The saved bags of a black box, oldest first. A folder that the user has renamed is not among them.
fn list(folder: &Path) -> Result<Vec<Saved>> {
    let entries = std::fs::read_dir(folder).map_err(at("read", folder))?;
    let mut saved: Vec<Saved> = entries.flatten().filter_map(|entry| Saved::parse(entry.path())).collect();
    saved.sort_by_key(|bag| bag.number);
    Ok(saved)
}

/// The path for the next saved bag.
pub(super) fn next_path(folder: &Path, reason: Reason, time: SystemTime) -> Result<PathBuf> {
    let saved = list(folder)?;
    let number = saved.last().map_or(1, |last| last.number.saturating_add(1));
    let can_repeat = matches!(reason, Reason::Crash | Reason::NodeDied);
    let is_repetition = can_repeat && saved.iter().rfind(|bag| bag.reason == reason).is_some_and(Saved::is_recent);
    let time = jiff::Zoned::try_from(time).unwrap_or_default().strftime(TIME_FORMAT);
    let again = if is_repetition { AGAIN } else { "" };
    Ok(folder.join(format!("{number:04}_{time}_{}{again}", reason.name())))
}

/// Removes bags until `limit` are left for each kind of incident, and one from a regular stop. The newest always stays.
/// Repetitions go first, so that a loop of restarts does not remove the incident that began it.
pub(super) fn remove_surplus(folder: &Path, limit: usize) -> Result<()> {
    let saved = list(folder)?;
    for reason in Reason::ALL {
        let mut older: Vec<&Saved> = saved.iter().filter(|bag| bag.reason == reason).collect();
        let surplus = older.len().saturating_sub(if reason == Reason::Stop { 1 } else { limit });
        older.pop();
        older.sort_by_key(|bag| !bag.is_repetition);
        for bag in older.iter().take(surplus) {
            std::fs::remove_dir_all(&bag.path).map_err(at("remove", &bag.path))?;
        }
    }
    Ok(())
}
