//! Names of nodes, topics and users in sentences, and their order.

use shoal_rmw::tools::neighbours::NodeOwner;
use std::cmp::Ordering;

const MAX_LISTED: usize = 3;

/// `/a`, `/a and /b`, or `/a, /b, /c and 4 more`.
pub fn list(names: &[String]) -> String {
    let more = match names.len().saturating_sub(MAX_LISTED) {
        0 => None,
        more => Some(format!("{more} more")),
    };
    whole_list(names.iter().take(MAX_LISTED).cloned().chain(more).collect())
}

/// Like [`list`], but with all parts.
pub fn whole_list(mut parts: Vec<String>) -> String {
    match parts.pop() {
        Some(last) if parts.is_empty() => last,
        Some(last) => format!("{} and {last}", parts.join(", ")),
        None => "nobody".to_owned(),
    }
}

/// The names, sorted and without duplicates.
pub fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let names: std::collections::BTreeSet<String> = names.collect();
    names.into_iter().collect()
}

/// The user or group that runs the nodes of a domain, by name if the system knows the name.
pub fn owner_name(owner: NodeOwner) -> String {
    match owner {
        NodeOwner::User(uid) => match nix::unistd::User::from_uid(uid.into()) {
            Ok(Some(user)) => format!("user {}", user.name),
            _ => format!("user {uid}"),
        },
        NodeOwner::Group(gid) => match nix::unistd::Group::from_gid(gid.into()) {
            Ok(Some(group)) => format!("group {}", group.name),
            _ => format!("group {gid}"),
        },
        NodeOwner::Outside => owner.to_string(),
    }
}

/// The plural noun for messages of this type, such as `images`.
pub fn plural_noun(type_name: &str) -> &'static str {
    match type_name.rsplit('/').next().unwrap_or_default() {
        "Image" | "CompressedImage" => "images",
        "LaserScan" => "scans",
        "PointCloud" | "PointCloud2" => "point clouds",
        _ => "messages",
    }
}

/// Compares two names. Digits count as numbers, so `/robot2` comes before `/robot10`.
pub fn natural_order(a: &str, b: &str) -> Ordering {
    let (mut a_rest, mut b_rest) = (a, b);
    while !a_rest.is_empty() && !b_rest.is_empty() {
        let ((a_part, a_next), (b_part, b_next)) = (split(a_rest), split(b_rest));
        let order = match (number(a_part), number(b_part)) {
            (Some(a), Some(b)) => (a.len(), a).cmp(&(b.len(), b)),
            _ => a_part.cmp(b_part),
        };
        if order.is_ne() {
            return order;
        }
        a_rest = a_next;
        b_rest = b_next;
    }
    // Names that differ only in leading zeros must not compare as equal.
    a_rest.len().cmp(&b_rest.len()).then_with(|| a.cmp(b))
}

/// The digits of a number without leading zeros.
fn number(part: &str) -> Option<&str> {
    part.starts_with(|c: char| c.is_ascii_digit()).then(|| part.trim_start_matches('0'))
}

/// Splits a text after its first run of digits, or after its first run of other characters.
fn split(text: &str) -> (&str, &str) {
    let is_number = text.starts_with(|c: char| c.is_ascii_digit());
    text.split_at(text.find(|c: char| c.is_ascii_digit() != is_number).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_cut() {
        let names: Vec<String> = ["/a", "/b", "/c", "/d", "/e"].map(String::from).into();
        let lists: Vec<String> = (0..=5).map(|n| list(&names[..n])).collect();
        assert_eq!(lists[..4], ["nobody", "/a", "/a and /b", "/a, /b and /c"]);
        assert_eq!(lists[4..], ["/a, /b, /c and 1 more", "/a, /b, /c and 2 more"]);
    }

    #[test]
    fn numbers_in_names_are_numbers() {
        let mut names = ["/r10/a", "/r2/b", "/r2/a10", "/r2/a9", "/q", "/r", "/r2"];
        names.sort_by(|a, b| natural_order(a, b));
        assert_eq!(names, ["/q", "/r", "/r2", "/r2/a9", "/r2/a10", "/r2/b", "/r10/a"]);
    }
}
