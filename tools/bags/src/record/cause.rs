//! Describes why a black box saves a bag, and recognizes repetitions: the same nodes dying again, as in a restart loop.

use crate::read::metadata::Metadata;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;
use std::time::{Duration, Instant};

/// An incident that follows an equal one within this time is a repetition.
pub(super) const REPETITION_PERIOD: Duration = Duration::from_mins(10);

/// The key under which `custom_data` says why a bag was saved.
pub(super) const SAVED_BECAUSE: &str = "saved because";

const DIED: &str = " died";
const ENDED: &str = " ended, and a node failed";
const SEPARATOR: &str = ", ";

/// A node that has left the graph within this time before a failure may be the one that has failed.
const SHUTDOWN_TIME: Duration = Duration::from_secs(5);

/// The reason for saving a bag, as in "because ...". If a failure was reported but no node is known to have `died`, the
/// text names the nodes that have just `ended` cleanly, so that different failures get different texts.
pub(super) fn describe_deaths(died: &[String], ended: &[String]) -> String {
    match (died, ended) {
        ([], []) => "a node failed".into(),
        ([], _) => format!("{}{ENDED}", ended.join(SEPARATOR)),
        _ => format!("{}{DIED}", died.join(SEPARATOR)),
    }
}

/// The nodes that have just left the graph.
#[derive(Default)]
pub(super) struct Departures {
    present: BTreeSet<String>,
    left: BTreeMap<String, Instant>,
}

impl Departures {
    pub(super) fn update(&mut self, present: BTreeSet<String>) {
        self.left.retain(|_, time| time.elapsed() < SHUTDOWN_TIME);
        self.left.extend(self.present.difference(&present).map(|node| (node.clone(), Instant::now())));
        self.present = present;
    }

    pub(super) fn recent(&self) -> Vec<String> {
        self.left.iter().filter(|(_, time)| time.elapsed() < SHUTDOWN_TIME).map(|(node, _)| node.clone()).collect()
    }
}

/// The names of the nodes for which a bag was saved, without the suffixes that differ from run to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SaveCause(BTreeSet<String>);

impl SaveCause {
    /// From the text of [`SAVED_BECAUSE`].
    pub(super) fn parse(text: &str) -> SaveCause {
        let nodes = text.strip_suffix(DIED).or(text.strip_suffix(ENDED)).unwrap_or(text).split(SEPARATOR);
        SaveCause(nodes.map(|node| without_serial_number(node).to_owned()).collect())
    }

    /// Reads the cause from `metadata.yaml`. All bags without that entry get the same cause.
    pub(super) fn of_bag(bag: &Path) -> SaveCause {
        let metadata = Metadata::read(bag).ok().flatten();
        SaveCause::parse(metadata.as_ref().map_or("", |metadata| metadata.at("custom_data").at(SAVED_BECAUSE).text()))
    }
}

/// Removes the process ID, address or random letters with which launch and tf2 end the names of their nodes. A model
/// number, as in `camera_d435`, stays.
fn without_serial_number(node: &str) -> &str {
    let is_serial = |text: &str| {
        let is_pid = text.len() >= 4 && text.chars().all(|c| c.is_ascii_digit());
        let is_address = text.len() >= 8 && text.chars().all(|c| c.is_ascii_hexdigit());
        let is_random = text.len() == 16 && text.chars().any(|c| c.is_ascii_uppercase());
        is_pid || is_address || is_random
    };
    node.rsplit_once('_').filter(|(_, end)| is_serial(end)).map_or(node, |(name, _)| name)
}

/// The time of each node's most recent death.
#[derive(Default)]
pub(super) struct RecentDeaths(HashMap<String, Instant>);

impl RecentDeaths {
    /// Whether all these nodes have died within the [`REPETITION_PERIOD`].
    pub(super) fn has(&self, cause: &SaveCause) -> bool {
        cause.0.iter().all(|node| self.0.get(node).is_some_and(|time| time.elapsed() < REPETITION_PERIOD))
    }

    pub(super) fn add(&mut self, cause: SaveCause) {
        self.0.retain(|_, time| time.elapsed() < REPETITION_PERIOD);
        self.0.extend(cause.0.into_iter().map(|node| (node, Instant::now())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_deaths_of_the_same_nodes_are_repetitions() {
        let mut recent = RecentDeaths::default();
        recent.add(SaveCause::parse("/camera_1, /transform_listener_impl_55d0c1a2, /map_add died"));
        recent.add(SaveCause::parse("/camera_d435, /static_transform_publisher_aB3dE6gH9jK2mN5p died"));
        for (text, is_repetition) in [
            ("/camera_1, /transform_listener_impl_5612ffe0 died", true),
            ("/map_add died", true),
            ("/map_bad died", false),
            ("/camera_2 died", false),
            ("/camera_1, /planner died", false),
            ("/camera_d455 died", false),
            ("/static_transform_publisher_Zq81LmNoPq0sTuVw died", true),
            (&describe_deaths(&[], &[]), false),
            (&describe_deaths(&[], &["/map_add".into()]), true),
            (&describe_deaths(&[], &["/planner".into()]), false),
        ] {
            assert_eq!(recent.has(&SaveCause::parse(text)), is_repetition, "{text}");
        }
    }
}
