//! Names of topics, as ROS reads them.

/// The full name of a topic. A relative name belongs to the root namespace.
pub fn full_topic(name: &str) -> String {
    format!("/{}", name.strip_prefix('/').unwrap_or(name))
}

/// Whether this is one part of a name: letters, digits and `_`.
pub(crate) fn is_word(part: &str) -> bool {
    !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Whether each part of a full topic name consists only of letters, digits and `_`.
pub(crate) fn is_valid(topic: &str) -> bool {
    topic.split('/').skip(1).all(is_word)
}
