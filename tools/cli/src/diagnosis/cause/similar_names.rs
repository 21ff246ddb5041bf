//! Finds names that a user may have mixed up: `/Scan` and `/scan`, `/scan` and `/robot/scan`, `/chater` and `/chatter`.

use std::collections::BTreeSet;

/// How two names resemble each other. The strongest sign of a mistake comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Similarity {
    /// Only upper and lower case differ.
    Case,
    /// One name is the other name inside a namespace.
    Namespace,
    /// A few letters differ.
    Letters,
}

/// How `a` and `b` resemble each other. `None` if they do not, or are the same.
pub fn similarity(a: &str, b: &str) -> Option<Similarity> {
    let (lower_a, lower_b) = (a.to_lowercase(), b.to_lowercase());
    if a == b {
        None
    } else if lower_a == lower_b {
        Some(Similarity::Case)
    } else if lower_a.ends_with(&lower_b) || lower_b.ends_with(&lower_a) {
        // Names begin with a slash, so `ends_with` compares whole parts of the names.
        Some(Similarity::Namespace)
    } else {
        are_misspelt(&lower_a, &lower_b).then_some(Similarity::Letters)
    }
}

/// The name among `names` that resembles `name` most.
pub fn closest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<(&'a str, Similarity)> {
    names
        .filter_map(|other| Some((other, similarity(name, other)?)))
        .min_by_key(|(other, similarity)| (*similarity, *other))
}

/// Whether one or two letters differ. Names with different digits, such as `/camera1` and `/camera2`, are not typos.
fn are_misspelt(a: &str, b: &str) -> bool {
    let digits = |text: &str| text.chars().filter(char::is_ascii_digit).collect::<String>();
    let longest = a.chars().count().max(b.chars().count());
    let allowed = if longest > 8 { 2 } else { 1 };
    longest > 3 && digits(a) == digits(b) && strsim::osa_distance(a, b) <= allowed
}

/// Whether two names differ only by the choice of short words, as `/ping` and `/pong`, or `/wheel_fl` and `/wheel_rr`
/// do. Such names differ on purpose.
pub fn are_siblings(a: &str, b: &str) -> bool {
    let letters = |word: &str| word.to_lowercase().chars().collect::<BTreeSet<_>>();
    let is_other_word = |a: &str, b: &str| a.len() == b.len() && a.len() <= 4 && letters(a) != letters(b);
    let mut words = a.split(['/', '_']).zip(b.split(['/', '_']));
    a.len() == b.len()
        && a.replace('/', "_") != b.replace('/', "_")
        && words.all(|(a, b)| a == b || is_other_word(a, b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mixed_up_names_are_alike_and_others_are_not() {
        for (a, b, how) in [
            ("/scan", "/Scan", Some(Similarity::Case)),
            ("/scan", "/robot/scan", Some(Similarity::Namespace)),
            ("/robot/Scan", "/scan", Some(Similarity::Namespace)),
            ("/chater", "/chatter", Some(Similarity::Letters)),
            ("/cmd_vel", "/cmd_vle", Some(Similarity::Letters)),
            ("/scan", "/scan", None),
            ("/scan", "/laserscan", None),
            ("/scan", "/map", None),
            ("/camera1", "/camera2", None),
            ("/tf", "/tx", None),
        ] {
            assert_eq!(similarity(a, b), how, "{a} {b}");
        }
    }

    #[test]
    fn the_most_telling_likeness_counts() {
        let names = ["/scans", "/robot/scan", "/SCAN"];
        assert_eq!(closest("/scan", names.into_iter()), Some(("/SCAN", Similarity::Case)));
        assert_eq!(closest("/map", names.into_iter()), None);
    }
}
