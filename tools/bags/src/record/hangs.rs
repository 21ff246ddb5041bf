//! Finds the nodes that have stopped taking their messages. A long callback looks the same as a hang, so the black box
//! (the crash recorder) only warns. If it saved a bag, false alarms would displace the bags of real crashes.

use super::cause::REPETITION_PERIOD;
use super::clock;
use super::unseen::is_event;
use shoal_client::counts;
use shoal_rmw::{Context, Detail, Kind};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// How long messages may wait for a node that takes none.
const HANG_TIMEOUT: Duration = Duration::from_secs(5);

/// The local nodes that are not hidden, by their contexts and endpoint numbers.
#[derive(Default)]
pub(super) struct Hangs(BTreeMap<(u64, u32), WatchedNode>);

#[derive(Default)]
struct WatchedNode {
    name: String,
    subscriptions: Vec<Detail>,
    /// Changes when the node takes a message. 0: it has taken none.
    progress: u64,
    /// Since when messages have waited, without progress.
    waiting_since: Option<Instant>,
    warned: Option<Instant>,
}

impl Hangs {
    /// Call this after each change of the graph.
    pub(super) fn update(&mut self, graph: &[Detail]) {
        let mut before = std::mem::take(&mut self.0);
        let mut keys = BTreeMap::new();
        for node in graph.iter().filter(|entry| entry.is_local_visible_node()) {
            let key = (node.ctx_id, node.endpoint);
            let name = node.full_name();
            let known = before.remove(&key).unwrap_or_default();
            self.0.insert(key, WatchedNode { name, subscriptions: Vec::new(), ..known });
            keys.insert(node.slot.index, key);
        }
        // Ignore event topics and `/clock`: client libraries subscribe to them even for a node that is rarely spun.
        let is_input =
            |entry: &&Detail| entry.kind == Kind::Subscription && !is_event(&entry.name) && entry.name != clock::TOPIC;
        for subscription in graph.iter().filter(is_input) {
            if let Some(node) = subscription.node.and_then(|slot| self.0.get_mut(keys.get(&slot.index)?)) {
                node.subscriptions.push(subscription.clone());
            }
        }
    }

    /// A warning for each node that hangs, once in a [`REPETITION_PERIOD`]. Call this about once a second.
    pub(super) fn warnings(&mut self, context: &Context) -> Vec<String> {
        let mut warnings = Vec::new();
        for node in self.0.values_mut() {
            if node.hangs(context) && node.warned.is_none_or(|time| time.elapsed() >= REPETITION_PERIOD) {
                node.warned = Some(Instant::now());
                warnings.push(format!(
                    "{} may hang: it has taken no message for {} s, although messages wait. That saves no bag; to save \
                     one, send SIGUSR1 to the black box",
                    node.name,
                    HANG_TIMEOUT.as_secs()
                ));
            }
        }
        warnings
    }
}

impl WatchedNode {
    fn hangs(&mut self, context: &Context) -> bool {
        let mut progress = 0u64;
        let mut has_unread = false;
        for inbox in
            self.subscriptions.iter().filter_map(|subscription| counts::read_progress_of(context, subscription))
        {
            progress = progress.wrapping_add(inbox.newest_taken);
            has_unread |= inbox.has_unread;
        }
        let has_taken = self.progress != progress;
        self.progress = progress;
        // A node that has never taken a message may still be starting.
        if has_taken || progress == 0 || !has_unread {
            self.waiting_since = None;
            return false;
        }
        self.waiting_since.get_or_insert_with(Instant::now).elapsed() >= HANG_TIMEOUT
    }
}
