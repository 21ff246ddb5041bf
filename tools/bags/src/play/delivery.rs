//! After a playback, finds the subscriptions that missed messages: because they lost some, are still behind, or never
//! matched because their type differs.

use super::publishers::PlayedTopic;
use super::report::Undelivered;
use crate::topic::installed;
use shoal_client::counts;
use shoal_rmw::{Context, Gid, History, Kind, Result, graph};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// How long subscriptions get to take the last messages before they count as behind.
const GRACE_PERIOD: Duration = Duration::from_millis(250);

/// How many messages each subscription had lost before the playback, by its GID.
pub(super) struct EarlierLosses(HashMap<Gid, u64>);

/// The state of one subscription, summed over all of the player's publishers that it matches.
#[derive(Default)]
struct Reader {
    /// How many messages these publishers have dropped because shared memory was short.
    dropped: u64,
    is_behind: bool,
}

impl EarlierLosses {
    pub(super) fn read(context: &Context) -> Result<EarlierLosses> {
        let entries = graph::entries(context)?;
        Ok(EarlierLosses(entries.iter().map(|entry| (entry.gid, counts::lost_by(context, entry))).collect()))
    }

    /// The matched reliable subscriptions that have lost messages of the `played` topics, or have not taken all yet.
    pub(super) fn undelivered(&self, context: &Context, played: &[Option<PlayedTopic>]) -> Result<Vec<Undelivered>> {
        let until = Instant::now() + GRACE_PERIOD;
        for topic in played.iter().flatten() {
            topic.wait_for_acked(Some(until), &|| false)?;
        }
        let entries = graph::entries(context)?;
        let by_gid: HashMap<_, _> = entries.iter().map(|entry| (entry.gid, entry)).collect();
        let mut found = Vec::new();
        for topic in played.iter().flatten() {
            let mut readers = BTreeMap::<_, Reader>::new();
            for publisher in &topic.publishers {
                let dropped = by_gid.get(&publisher.gid()).map_or(0, |own| counts::dropped_by(context, own));
                for lag in publisher.stream().lag()?.into_iter().filter(|lag| lag.reliable) {
                    let reader = readers.entry(lag.gid.0).or_default();
                    reader.dropped += dropped;
                    reader.is_behind |= lag.messages != Some(0);
                }
            }
            for (gid, Reader { dropped, is_behind }) in readers {
                let Some(subscription) = by_gid.get(&Gid(gid)) else { continue };
                let before = self.0.get(&subscription.gid).copied().unwrap_or(0);
                let mut lost = counts::lost_by(context, subscription).saturating_sub(before);
                // If the player dropped nothing, the losses of a KEEP_LAST subscription came from another publisher.
                if dropped == 0 && subscription.qos.history != History::KeepAll {
                    lost = 0;
                }
                // A subscription counts its losses only when it takes, so one that is behind may have lost any message
                // that the player dropped.
                let may_lose = if is_behind { dropped } else { 0 };
                if lost > 0 || may_lose > 0 || is_behind {
                    let node = entries.iter().find(|node| Some(node.slot) == subscription.node);
                    let node = node.map(|node| node.full_name());
                    found.push(Undelivered {
                        topic: topic.name.clone(),
                        node: node.unwrap_or_default(),
                        lost,
                        possibly_lost: may_lose.saturating_sub(lost),
                        is_behind,
                        is_memory_short: dropped > 0,
                        topic_bytes: topic.bytes,
                    });
                }
            }
        }
        Ok(found)
    }
}

/// A warning for each node that received nothing on a played topic, because it subscribes with another type or version.
pub(super) fn unmatched(context: &Context, played: &[Option<PlayedTopic>]) -> Result<BTreeSet<String>> {
    // Each search by name reads the whole graph, so first narrow the topics down to those with an unmatched type.
    let entries = graph::entries(context)?;
    let of_kind = |kind| {
        let found = entries.iter().filter(move |entry| entry.kind == kind);
        found.map(|entry| (&entry.name, &entry.type_name, entry.type_hash)).collect::<BTreeSet<_>>()
    };
    let (subscribed, published) = (of_kind(Kind::Subscription), of_kind(Kind::Publisher));
    let doubtful: BTreeSet<_> = subscribed.difference(&published).map(|(name, ..)| *name).collect();
    let mut warnings = BTreeSet::new();
    for topic in played.iter().flatten().filter(|topic| topic.bytes > 0 && doubtful.contains(&topic.name)) {
        let name = &topic.name;
        let publishers = graph::endpoints(context, Kind::Publisher, name)?;
        let Some(own) = publishers.iter().find(|found| topic.publishers.iter().any(|own| own.gid() == found.gid))
        else {
            continue;
        };
        for subscription in graph::endpoints(context, Kind::Subscription, name)? {
            let wanted = &subscription.type_name;
            // For a subscription without a type hash, a bridge substitutes the publisher's hash.
            let has_hash = |hash| !subscription.type_hash.is_known() || subscription.type_hash == hash;
            if publishers.iter().any(|found| found.type_name == *wanted && has_hash(found.type_hash)) {
                continue;
            }
            let stored = &own.type_name;
            // The advice to source a workspace is left out if the player already has the subscription's version.
            let reason = if wanted != stored {
                format!("it takes {wanted}, and the bag has {stored}. If that is an old name, edit metadata.yaml")
            } else if installed::hash(wanted) == Some(subscription.type_hash) {
                format!("it has another version of {wanted}")
            } else {
                format!("it has another version of {wanted}. Source its workspace for the player, too")
            };
            let node = format!("{}/{}", subscription.node_namespace.trim_end_matches('/'), subscription.node_name);
            warnings.insert(format!("{node} has got nothing of {name}: {reason}"));
        }
    }
    Ok(warnings)
}
