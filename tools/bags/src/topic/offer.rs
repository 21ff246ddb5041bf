//! Parses the recorded QoS profiles of a topic, and derives the QoS profile with which the topic is played.

use super::yaml::{self, Node};
use shoal_rmw::{Durability, History, Liveliness, Qos, Reliability};

/// The type of `/tf_static`. Each node publishes its own static transforms, so a later message replaces no earlier one.
pub(crate) const TRANSFORMS: &str = "tf2_msgs/msg/TFMessage";

/// How many static transform messages the player keeps for late joiners.
const MAX_TRANSFORMS: u32 = 1000;

const SECOND: i64 = 1_000_000_000;

/// Parses the QoS profiles in a channel's metadata. rosbag2 writes a YAML list: newer versions name the policy values,
/// older versions use the numbers of the RMW API. A missing or unknown policy gets its default.
pub(crate) fn read(text: &str) -> Vec<Qos> {
    let Ok(document) = yaml::parse(text) else { return Vec::new() };
    let profiles = document.root.items().iter().filter(|item| !item.entries().is_empty()).map(|item| {
        let mut profile = Qos::DEFAULT;
        for (policy, value) in item.entries() {
            set(&mut profile, policy, value);
        }
        profile
    });
    profiles.collect()
}

/// Describes what [`read`] cannot understand in QoS profiles that a user has edited. The text completes "the QoS ...".
pub(crate) fn mistake(text: &str) -> Option<String> {
    let profiles = match yaml::parse(text).map(|document| document.root) {
        Ok(Node::List(profiles)) => profiles,
        Ok(nothing) if nothing.is_nothing() => return None,
        Ok(_) => return Some("is not a list".into()),
        Err(reason) => return Some(format!("cannot be read ({reason})")),
    };
    // Unknown numbers are not mistakes: recorders write them for values that their middleware does not know.
    let mut named = profiles.iter().flat_map(Node::entries).filter(|(_, value)| value.text().parse::<i64>().is_err());
    let (policy, value) = named.find(|(policy, value)| set(&mut Qos::default(), policy, value).is_none())?;
    Some(format!("has the unknown setting '{}: {}'", policy.escape_debug(), value.text().escape_debug()))
}

/// Sets one QoS policy. `None`: the policy or its value is unknown.
pub(super) fn set(profile: &mut Qos, policy: &str, value: &Node) -> Option<()> {
    match (policy, &*value.text().to_ascii_lowercase()) {
        ("history" | "reliability" | "durability" | "liveliness", "0" | "system_default" | "unknown") => {}
        ("history", "1" | "3" | "keep_last") => profile.history = History::KeepLast,
        ("history", "2" | "keep_all") => profile.history = History::KeepAll,
        ("reliability", "1" | "reliable" | "best_available") => profile.reliability = Reliability::Reliable,
        ("reliability", "2" | "best_effort") => profile.reliability = Reliability::BestEffort,
        ("durability", "1" | "transient_local" | "best_available") => profile.durability = Durability::TransientLocal,
        ("durability", "2" | "volatile") => profile.durability = Durability::Volatile,
        ("liveliness", "1" | "automatic" | "best_available") => profile.liveliness = Liveliness::Automatic,
        ("liveliness", "2" | "manual_by_node") => profile.liveliness = Liveliness::ManualByNode,
        ("liveliness", "3" | "manual_by_topic") => profile.liveliness = Liveliness::ManualByTopic,
        ("depth", "0") | ("avoid_ros_namespace_conventions", _) => {}
        ("depth", number) => profile.depth = u32::try_from(number.parse::<u64>().ok()?).unwrap_or(u32::MAX),
        ("deadline", _) => profile.deadline = duration(value)?,
        ("lifespan", _) => profile.lifespan = duration(value)?,
        ("liveliness_lease_duration", _) => profile.lease = duration(value)?,
        _ => return None,
    }
    Some(())
}

/// Parses a QoS duration into nanoseconds. Zero means infinite, and so do the huge values that rosbag2 versions write.
fn duration(value: &Node) -> Option<i64> {
    if value.is_nothing() || *value == Node::map([]) {
        return Some(Qos::INFINITE);
    }
    let mut total = if value.entries().is_empty() { value.text().parse::<u64>().ok()?.into() } else { 0u128 };
    for (unit, number) in value.entries() {
        let unit = [("sec", SECOND), ("nsec", 1)].into_iter().find(|(name, _)| name == unit)?.1;
        total += u128::from(number.text().parse::<u64>().ok()?) * unit as u128;
    }
    let is_limit = |total: &i64| *total > 0 && *total / SECOND < i32::MAX.into();
    Some(i64::try_from(total).ok().filter(is_limit).unwrap_or(Qos::INFINITE))
}

/// A QoS profile that matches every subscription that matched any of `profiles`. One publisher may have to replace all
/// recorded ones, so the depth is the sum of their depths.
///
/// The history is always KEEP_LAST, so that the player never waits for a subscription.
pub(crate) fn offer(name: &str, type_name: &str, profiles: &[Qos]) -> Qos {
    let Some(first) = profiles.first() else {
        let is_static = type_name == TRANSFORMS && name.ends_with("/tf_static");
        let latched = Qos { durability: Durability::TransientLocal, depth: MAX_TRANSFORMS, ..Qos::default() };
        return if is_static { latched } else { Qos::default() };
    };
    let kept = profiles.iter().map(|one| if one.history == History::KeepAll { u32::from(u16::MAX) } else { one.depth });
    let mut offer = Qos { history: History::KeepLast, depth: kept.fold(0, u32::saturating_add), ..*first };
    for one in profiles {
        offer.reliability = offer.reliability.max(one.reliability);
        offer.durability = offer.durability.max(one.durability);
        offer.deadline = offer.deadline.min(one.deadline);
        offer.lifespan = offer.lifespan.max(one.lifespan);
        offer.lease = offer.lease.min(one.lease);
        if one.liveliness as u8 > offer.liveliness as u8 {
            offer.liveliness = one.liveliness;
        }
    }
    if type_name == TRANSFORMS && offer.durability == Durability::TransientLocal {
        offer.depth = offer.depth.max(MAX_TRANSFORMS);
    }
    offer.depth = offer.depth.min(u32::from(u16::MAX));
    offer
}

/// Combines two results of [`offer`] into a profile that covers both. The depth is the larger one, not the sum.
pub(crate) fn widened(one: Qos, other: Qos) -> Qos {
    Qos { depth: one.depth.max(other.depth), ..offer("", "", &[one, other]) }
}

/// The key under which `custom_data` has the QoS profile of a topic with several publishers.
pub(crate) fn custom_data_key(name: &str, type_name: &str) -> String {
    format!("qos {name} {type_name}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic::profile;

    #[test]
    fn profiles_are_read_as_every_rosbag2_writes_them() {
        let latched = Qos { depth: 3, durability: Durability::TransientLocal, ..Qos::default() };
        let odd = Qos {
            history: History::KeepAll,
            reliability: Reliability::BestEffort,
            liveliness: Liveliness::ManualByTopic,
            deadline: 1_500_000_000,
            ..Qos::default()
        };
        assert_eq!(read(&profile::list(&[latched, odd])), [latched, odd]);
        let words = "- history: keep_last\n  depth: 3\n  reliability: reliable\n  durability: transient_local\n  \
                     deadline:\n    sec: 9223372036\n    nsec: 854775807\n  liveliness: automatic\n";
        assert_eq!(read(words), [latched]);
        assert_eq!(read("[{history: 0, depth: 0, reliability: 0, durability: 5}]"), [Qos::default()]);
        for nothing in ["", "[]", "- a: [", "text", "7: {depth: 1}"] {
            assert_eq!(read(nothing), [], "{nothing}");
        }
    }

    #[test]
    fn every_subscription_that_matched_a_publisher_matches_the_player() {
        let latched = Qos { depth: 2, durability: Durability::TransientLocal, ..Qos::default() };
        let strict =
            Qos { deadline: SECOND, reliability: Reliability::BestEffort, history: History::KeepAll, ..latched };
        let offered = offer("/a", "b/msg/C", &[strict, latched]);
        assert!([strict, latched].iter().all(|asked| shoal_rmw::qos_compatible(&offered, asked).is_ok()));
        assert_eq!((offered.history, offered.depth), (History::KeepLast, 65_535));
        assert_eq!(offer("/a", "b/msg/C", &[latched, latched]).depth, 4);
        assert_eq!(offer("/a", "b/msg/C", &[]), Qos::default());
        assert_eq!(
            offer("/tf_static", TRANSFORMS, &[]),
            offer("/tf_static", TRANSFORMS, &[Qos { depth: 1, ..latched }])
        );
    }
}
