//! Warns about topics that a passive recorder may miss. Publishers do not count a passive recorder's subscriptions. But
//! lazy drivers, and nodes with intra-process communication, send a message through the middleware only if they count a
//! subscription in another process.

use super::split_events;
use shoal_client::counts;
use shoal_rmw::{Context, Detail, Kind};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// A topic has this much time for its first message. It is also the least time between two warnings.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The sentence for a whole bag names at most this many topics.
const MAX_NAMED: usize = 10;

const REASON: &str = "With --passive, lazy drivers and nodes with intra-process communication are recorded only while \
                      another process subscribes, or if --active names their topics";

/// The topics that have a publisher to which no other process subscribes.
#[derive(Default)]
pub(super) struct UnseenTopics {
    /// Since when each topic has had such a publisher. `None`: the user has been warned about the topic.
    since: BTreeMap<String, Option<Instant>>,
    /// The publishers to which no other process subscribes.
    publishers: Vec<Detail>,
    warned: Option<Instant>,
}

impl UnseenTopics {
    /// Call this after each change of the graph. `graph` does not list passive subscriptions.
    pub(super) fn update(&mut self, graph: &[Detail]) {
        let mut readers = HashMap::<&str, Vec<u64>>::new();
        for subscription in graph.iter().filter(|entry| entry.kind == Kind::Subscription) {
            readers.entry(&subscription.name).or_default().push(subscription.ctx_id);
        }
        let is_read = |publisher: &Detail| {
            readers.get(publisher.name.as_str()).is_some_and(|ids| ids.iter().any(|id| *id != publisher.ctx_id))
        };
        let unread = graph.iter().filter(|entry| entry.kind == Kind::Publisher && !is_read(entry));
        self.publishers = unread.filter(|entry| !is_event(&entry.name)).cloned().collect();
        let names: BTreeSet<&String> = self.publishers.iter().map(|entry| &entry.name).collect();
        self.since.retain(|name, _| names.contains(name));
        for name in names {
            self.since.entry(name.clone()).or_insert_with(|| Some(Instant::now()));
        }
    }

    /// A warning about the topics that have no message in the bag, or a publisher that has never sent one. `recorded`
    /// yields each topic, and whether the bag has a message of it. No topic is reported twice.
    pub(super) fn warning<'a>(
        &mut self,
        context: &Context,
        recorded: impl Iterator<Item = (&'a str, bool)>,
    ) -> Option<String> {
        if self.warned.is_some_and(|time| time.elapsed() < FIRST_MESSAGE_TIMEOUT) {
            return None;
        }
        let mut names = Vec::new();
        let silent = self.publishers.iter().filter(|publisher| !counts::has_sent(context.registry(), publisher));
        let silent: BTreeSet<&str> = silent.map(|publisher| publisher.name.as_str()).collect();
        for (name, _) in recorded.filter(|(name, has_messages)| !has_messages || silent.contains(name)) {
            let Some(since) = self.since.get_mut(name) else { continue };
            if since.is_some_and(|time| time.elapsed() >= FIRST_MESSAGE_TIMEOUT) {
                *since = None;
                names.push(name);
            }
        }
        if names.is_empty() {
            return None;
        }
        self.warned = Some(Instant::now());
        Some(format!("the black box may not see {}: it has no message of a publisher. {REASON}", names.join(", ")))
    }
}

/// A sentence about the `silent` topics of a passive recorder's bag.
pub(super) fn describe_silent<'a>(silent: impl Iterator<Item = &'a str>, was_cut_short: bool) -> Option<String> {
    let names: Vec<&str> = silent.filter(|name| !is_event(name)).collect();
    if names.is_empty() {
        return None;
    }
    let more = if names.len() > MAX_NAMED { format!(" and {} more", names.len() - MAX_NAMED) } else { String::new() };
    let size = if was_cut_short { "Its size limit has removed older messages. " } else { "" };
    Some(format!("the bag has no message of {}{more}. {size}{REASON}", names[..names.len().min(MAX_NAMED)].join(", ")))
}

/// Whether a topic is silent most of the time in every robot.
pub(super) fn is_event(name: &str) -> bool {
    ["/rosout", "/parameter_events", split_events::TOPIC].contains(&name) || name.contains("/_")
}
