//! Names of types and their hashes, and the keys under which messages travel.

use shoal_bridge_core::names::to_dds;
use shoal_rmw::TypeHash;

/// What ROS 2 Humble writes, which has no type hashes.
const NO_HASH: &str = "TypeHashNotSupported";

/// A type hash as it is written in keys.
pub fn hash_text(hash: &TypeHash) -> String {
    match hash.version {
        0 => NO_HASH.to_owned(),
        _ => hash.to_string(),
    }
}

/// The inverse of [`hash_text`]. Invalid text gives version 0, which means that there is no hash.
pub fn parse_hash(text: &str) -> TypeHash {
    TypeHash::parse(text).unwrap_or_default()
}

/// The key of a topic or service. `name` begins with a slash.
pub fn data_key(domain: usize, name: &str, type_name: &str, hash: &TypeHash) -> String {
    format!("{domain}/{}/{}/{}", name.trim_matches('/'), to_dds(type_name), hash_text(hash))
}

/// Returns the name in a key that begins with a [`data_key`], and whether it names a service. `None`: the key has
/// another form, or a wildcard in that part.
pub fn parse_data_key(key: &str) -> Option<(String, bool)> {
    // In `0/a/b/pkg::msg::dds_::Type_/HASH/@adv/pub/**`, `before` is `0/a/b/pkg::msg`, `name` is `a/b`, `type_name` is
    // `Type_`, and `rest` is `Type_/HASH`.
    let (before, after) = key.split_once("::dds_::")?;
    let ((_, name), type_name) = (before.rsplit_once('/')?.0.split_once('/')?, after.split('/').next()?);
    // The events of a service and the feedback of an action are topics, although their types are not in `msg`.
    let is_topic =
        before.ends_with("::msg") || type_name.ends_with("_Event_") || type_name.ends_with("_FeedbackMessage_");
    let rest = after.split_once("/@").map_or(after, |(own, _)| own);
    (!before.contains('*') && !rest.contains('*') && !rest.contains("::")).then(|| (format!("/{name}"), !is_topic))
}

/// The second key of a topic. ROS 2 Lyrical sends volatile messages with a `uint8[]` there.
pub fn buffer_key(data_key: &str) -> String {
    format!("{data_key}/_buf_cpu")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGITS: &str = "df668c740482bbd48fb39d76a70dfd4bd59db1288021743503259e948f6b1a18";

    #[test]
    fn a_topic_has_the_key_of_rmw_zenoh() {
        let hash = parse_hash(&format!("RIHS01_{DIGITS}"));
        assert_eq!((hash.version, hash.value[0], hash.value[31]), (1, 0xdf, 0x18));
        let key = data_key(0, "/robot1/chatter", "std_msgs/msg/String", &hash);
        assert_eq!(key, format!("0/robot1/chatter/std_msgs::msg::dds_::String_/RIHS01_{DIGITS}"));
    }

    #[test]
    fn the_name_is_read_from_a_key_without_wildcards() {
        assert_eq!(parse_data_key("0/a/b/p::msg::dds_::T_/H/@adv/pub/**"), Some(("/a/b".into(), false)));
        assert_eq!(parse_data_key("0/a/p::srv::dds_::T_/H"), Some(("/a".into(), true)));
        for key in
            ["**", "0/**/p::msg::dds_::T_/H", "0/a/p::msg::dds_::T_/**", "0/a/p::msg::dds_::T_/b/p::msg::dds_::U_/H"]
        {
            assert_eq!(parse_data_key(key), None, "{key}");
        }
    }

    #[test]
    fn humble_has_no_hashes() {
        assert_eq!(hash_text(&TypeHash::NONE), "TypeHashNotSupported");
        for text in ["TypeHashNotSupported", "RIHS01_", "RIHS01_zz", "", &format!("RIHSxx_{DIGITS}")] {
            assert_eq!(parse_hash(text), TypeHash::NONE, "{text}");
        }
    }
}
