//! Scans the graph for the topics that are to be recorded, and reports the options that matched nothing.
//!
//! A black box (a recorder that runs indefinitely, and keeps only the last seconds) also forgets the topics that have
//! lost their publishers, so that its state does not grow without bound.

use super::losses::RecentLosses;
use super::offers::Offers;
use super::options::{MAX_DEPTH, RecordOptions};
use super::seen::{SeenTopics, TopicKey};
use crate::error::Result;
use crate::topic::installed::Definitions;
use crate::topic::overrides::{self, Override, Overrides};
use crate::topic::selection::Selection;
use crate::topic::{Topic, profile, types};
use nix::time::ClockId;
use shoal_client::{FirstMessages, FoundPublisher, TapOptions};
use shoal_rmw::tools::Start;
use shoal_rmw::{Kind, Node, Qos, Reliability, graph};
use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// While a large system starts, the graph changes constantly. After a scan of the graph, the recorder waits this many
/// times the CPU time of the scan before it scans again. A recorder that was suspended in a scan must not pause longer.
const SCAN_PAUSE_FACTOR: u32 = 10;

fn thread_cpu_time() -> Duration {
    ClockId::CLOCK_THREAD_CPUTIME_ID.now().map(Duration::from).unwrap_or_default()
}

/// A topic that is recorded, and its publishers.
pub(super) struct Found {
    pub(super) key: TopicKey,
    pub(super) publishers: Vec<FoundPublisher>,
    /// `None`: an earlier scan has found the topic.
    pub(super) new: Option<NewTopic>,
}

pub(super) struct NewTopic {
    pub(super) topic: Topic,
    /// How the recorder subscribes to the topic.
    pub(super) tap: TapOptions,
    /// Why the bag has no definition of the type.
    pub(super) warning: Option<String>,
}

/// What a scan has found of one topic.
#[derive(Default)]
struct Offered {
    publishers: Vec<FoundPublisher>,
    profiles: Vec<Qos>,
}

/// What the recorder knows of the graph.
pub(super) struct Discovery {
    selection: Selection,
    overrides: Overrides,
    /// The file from which `overrides` were read.
    profiles: Option<PathBuf>,
    /// Topics without subscriptions are not recorded.
    ignores_leaves: bool,
    /// How much time a black box keeps. `None`: the recorder is not a black box.
    span: Option<Duration>,
    /// Only the first scan adds topics.
    is_fixed: bool,
    /// Makes new publishers keep their first messages until a scan has found them. `misses` counts the failures.
    first_messages: FirstMessages,
    misses: RecentLosses,
    seen: SeenTopics,
    definitions: Definitions,
    /// The QoS profiles with which a player has to publish the recorded topics.
    pub(super) offers: Offers,
    has_scanned: bool,
    /// The graph has changed since the last scan.
    pub(super) is_due: bool,
    next_scan: Instant,
}

impl Discovery {
    pub(super) fn new(node: &Arc<Node>, options: &RecordOptions) -> Result<Discovery> {
        let asked: Option<Vec<&str>> = match options.topics.only_topics() {
            _ if options.is_fixed => Some(Vec::new()),
            Some(topics) => Some(topics.iter().map(String::as_str).collect()),
            None => None,
        };
        Ok(Discovery {
            selection: options.topics.clone(),
            overrides: overrides::read(options.profiles.as_deref())?,
            profiles: options.profiles.clone(),
            ignores_leaves: options.ignores_leaves,
            span: options.black_box.as_ref().map(|black_box| black_box.span),
            is_fixed: options.is_fixed,
            first_messages: FirstMessages::keep_for(node, asked.as_deref())?,
            misses: RecentLosses::default(),
            seen: SeenTopics::default(),
            definitions: Definitions::installed(),
            offers: Offers::default(),
            has_scanned: false,
            is_due: true,
            next_scan: Instant::now(),
        })
    }

    /// Forces a scan in the next round, however recent the last scan is.
    pub(super) fn force_scan(&mut self) {
        self.is_due = true;
        self.next_scan = Instant::now();
    }

    /// The time until the next scan. `None`: no scan is needed until the graph changes.
    pub(super) fn time_to_scan(&self) -> Option<Duration> {
        self.is_due.then(|| self.next_scan.saturating_duration_since(Instant::now()))
    }

    /// Scans the graph, and calls `join` for each recorded topic that has publishers or a journal.
    pub(super) fn scan(&mut self, node: &Node, mut join: impl FnMut(Found)) -> Result<()> {
        let begun = thread_cpu_time();
        self.is_due = false;
        let offered = self.offered(node)?;
        let needs_graph = self.ignores_leaves || self.span.is_some();
        let entries = if needs_graph { graph::entries(node.context())? } else { Vec::new() };
        let topics_of = |kind| entries.iter().filter(move |entry| entry.kind == kind).map(|entry| entry.name.as_str());
        let running: HashSet<_> = topics_of(Kind::Publisher).collect();
        self.seen.on_scan(|key| offered.contains_key(key), |key| running.contains(key.name.as_str()));
        let read: HashSet<_> = topics_of(Kind::Subscription).collect();
        let found: Vec<Found> =
            offered.into_iter().filter_map(|(key, offered)| self.consider(key, offered, &read)).collect();
        for Found { key, publishers, new } in &found {
            if let Some(new) = new {
                self.offers.add_topic(&key.name, &key.type_name, &new.topic.profiles);
            }
            self.offers.update(&key.name, &key.type_name, publishers);
        }
        self.has_scanned = true;
        self.next_scan = Instant::now() + thread_cpu_time().saturating_sub(begun) * SCAN_PAUSE_FACTOR;
        for topic in found {
            join(topic);
        }
        // Publishers that have ended may be freed only now, after `join` has subscribed to their topics.
        self.first_messages.release();
        Ok(())
    }

    fn offered(&self, node: &Node) -> Result<BTreeMap<TopicKey, Offered>> {
        let mut offered = BTreeMap::<TopicKey, Offered>::new();
        for publisher in self.first_messages.publishers()? {
            let detail = &publisher.detail;
            // The recorder's own split events only repeat the list of the bag's files.
            if detail.ctx_id == node.context().id() {
                continue;
            }
            let key =
                TopicKey { name: detail.name.clone(), type_name: detail.type_name.clone(), hash: detail.type_hash };
            let topic = offered.entry(key).or_default();
            topic.profiles.push(detail.qos);
            topic.publishers.push(publisher);
        }
        // Journals are listed only in the first scan. A journal that appears later is found through its publisher.
        if !self.has_scanned {
            for journal in node.context().journaled_topics() {
                let key = TopicKey { name: journal.name, type_name: journal.ty.name, hash: journal.ty.hash };
                offered.entry(key).or_insert_with(|| Offered { publishers: Vec::new(), profiles: vec![journal.qos] });
            }
        }
        Ok(offered)
    }

    /// Decides whether a topic is recorded. `read`: the topics that have a subscription.
    fn consider(&mut self, key: TopicKey, offered: Offered, read: &HashSet<&str>) -> Option<Found> {
        let was_recorded = self.seen.is_recorded(&key);
        if was_recorded == Some(true) {
            return Some(Found { key, publishers: offered.publishers, new: None });
        }
        if self.is_fixed && self.has_scanned {
            return None;
        }
        let is_wanted =
            self.selection.has(&key.name, &key.type_name) && (!self.ignores_leaves || read.contains(key.name.as_str()));
        self.seen.insert(key.clone(), is_wanted);
        if !is_wanted {
            return None;
        }
        let tap = self.tap_options(&key, was_recorded.is_some());
        let new = Some(self.describe(&key, &offered.profiles, tap));
        Some(Found { key, publishers: offered.publishers, new })
    }

    /// `was_left_out`: an earlier scan skipped the topic, because it had no subscription then.
    fn tap_options(&self, key: &TopicKey, was_left_out: bool) -> TapOptions {
        let wanted = self.overrides.get(&key.name);
        let start = match wanted {
            // The topic appeared after the recorder started, so all of its messages belong in the bag.
            _ if self.has_scanned && !was_left_out => Start::Oldest,
            Some(wanted) if wanted.is_volatile => Start::Now,
            _ => Start::Latched,
        };
        let since = (!was_left_out).then(|| self.first_messages.since());
        let reliability = wanted.map_or(Reliability::Reliable, |wanted| wanted.qos.reliability);
        TapOptions { start, since, depth: MAX_DEPTH, reliability }
    }

    fn describe(&mut self, key: &TopicKey, profiles: &[Qos], tap: TapOptions) -> NewTopic {
        let TopicKey { name, type_name, hash } = key.clone();
        let definition = self.definitions.with_hash(&type_name, &hash);
        let type_hash = types::text(&hash);
        let warning = definition.is_none().then(|| {
            let cause = if self.definitions.of(&type_name).is_some() {
                format!("its publisher has another version of {type_name} (type hash {type_hash}) than this shell")
            } else {
                format!("{type_name} is not installed here")
            };
            format!(
                "{name} is recorded without a definition, so other tools cannot decode it: {cause}; source the \
                 publisher's workspace before recording"
            )
        });
        NewTopic {
            topic: Topic { name, type_name, type_hash, profiles: profile::list(profiles), definition },
            tap,
            warning,
        }
    }

    /// Why the bag lacks messages that the recorder could not count.
    pub(super) fn missed(&self) -> Option<&'static str> {
        let reason = self.first_messages.missed()?;
        (self.misses.of(self.first_messages.misses()) > 0).then_some(reason)
    }

    /// Makes a black box forget the misses that occurred before its oldest file. `files` has the numbers of its files.
    pub(super) fn expire_misses(&mut self, files: &Range<usize>) {
        if self.span.is_some() {
            self.misses.update(self.first_messages.misses(), files);
        }
    }

    /// The topics that have had no running publisher for the whole span of a black box.
    pub(super) fn ended(&self) -> impl Iterator<Item = &TopicKey> {
        self.span.into_iter().flat_map(|span| self.seen.absent_for(span))
    }

    /// The ended topics that a black box may forget. A topic whose closed publisher is still listed is excluded,
    /// because the next scan would add it again. With `is_fixed` none qualifies, because no scan could add it again.
    pub(super) fn gone(&self) -> impl Iterator<Item = &TopicKey> {
        self.ended().filter(|key| !self.is_fixed && !self.seen.is_found(key))
    }

    /// Forgets topics that are [`gone`](Self::gone). If they reappear, they count as new.
    pub(super) fn forget(&mut self, keys: &[TopicKey]) {
        if keys.is_empty() {
            return;
        }
        let report = (self.missing(), self.without_effect());
        let removed = self.seen.remove(keys);
        // Forgetting must not change the final report. Only a few topics affect it, such as those requested by name.
        if (self.missing(), self.without_effect()) != report {
            self.seen.keep_for_report(removed);
        }
        for TopicKey { name, type_name, .. } in keys {
            let of_type = || self.seen.keys().filter(|key| key.type_name == *type_name);
            if !of_type().any(|key| key.name == *name) {
                self.offers.remove_topic(name, type_name);
            }
            // The last topic of this type is gone, so drop the cached definitions.
            if of_type().next().is_none() {
                self.definitions = Definitions::installed();
            }
        }
    }

    /// The topics that were asked for by name, and never had a publisher.
    pub(super) fn missing(&self) -> Vec<String> {
        self.selection.missing(&self.seen.names())
    }

    /// A sentence for each option that had no effect.
    pub(super) fn without_effect(&self) -> Vec<String> {
        let seen = self.seen.names();
        let recorded = self.seen.recorded_names();
        let overrides = self.overrides.iter().filter_map(|(name, wanted)| {
            if recorded.iter().any(|(topic, _)| topic == name) {
                ignored_policies(name, wanted)
            } else {
                Some(format!("the QoS override of {name} has no effect: no topic of that name was recorded"))
            }
        });
        let missing = self.selection.missing(&seen);
        let left_out = self.selection.missing(&recorded).into_iter().filter(|name| !missing.contains(name));
        let left_out = left_out.map(|name| format!("{name} was named, but another option has left it out"));
        let empty = overrides::without_effect(self.profiles.as_deref(), &self.overrides);
        let mut notes: Vec<_> = overrides.chain(empty).chain(left_out).collect();
        notes.extend(self.selection.without_effect(&seen));
        notes.extend(self.selection.overruled(&recorded));
        notes
    }
}

/// A sentence if the override of a recorded topic sets policies that the recorder does not need.
fn ignored_policies(topic: &str, wanted: &Override) -> Option<String> {
    let used = usize::from(wanted.is_volatile) + usize::from(wanted.qos.reliability == Reliability::BestEffort);
    let extent = if used == 0 { "has no effect" } else { "has no effect in part" };
    (wanted.policy_count > used).then(|| {
        format!(
            "the QoS override of {topic} {extent}: the recorder accepts the QoS of every publisher, and obeys only \
             `durability: volatile` and `reliability: best_effort`"
        )
    })
}
