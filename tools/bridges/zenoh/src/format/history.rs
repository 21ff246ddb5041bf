//! How latched messages are asked for: the protocol of `AdvancedPublisher` and `AdvancedSubscriber` in `zenoh-ext`.
//!
//! A latched publisher has a source: a session and a number. It answers queries under
//! `<key>/@adv/pub/<session>/<number>/_`, declares a liveliness token there, and publishes the number of its last message
//! there from time to time. Each of its messages carries the source and its number, from 0.

use std::ops::RangeInclusive;

/// Under which keys latched publishers of a topic answer.
pub fn all(data_key: &str) -> String {
    format!("{data_key}/@adv/pub/**")
}

/// The key under which one latched publisher answers.
pub fn of_source(data_key: &str, session: &str, number: u32) -> String {
    format!("{data_key}/@adv/pub/{session}/{number}/_")
}

/// Which messages a query asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The range of sequence numbers.
    pub numbers: RangeInclusive<u32>,
    /// At most this many messages, the newest ones.
    pub most: usize,
}

impl Wanted {
    /// Parses the query parameters `_sn`, which is `first..last` with either end optional, and `_max`. An invalid value
    /// asks for everything.
    pub fn parse(numbers: Option<&str>, most: Option<&str>) -> Self {
        let text = numbers.unwrap_or("..");
        let (first, last) = text.split_once("..").unwrap_or((text, text));
        let first = first.parse().unwrap_or(0);
        let last = last.parse().unwrap_or(u32::MAX);
        Self { numbers: first..=last, most: most.and_then(|most| most.parse().ok()).unwrap_or(usize::MAX) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_ask_for_numbers_and_for_the_newest() {
        let wanted = |numbers, most| {
            let Wanted { numbers, most } = Wanted::parse(numbers, most);
            (*numbers.start(), *numbers.end(), most)
        };
        assert_eq!(wanted(None, None), (0, u32::MAX, usize::MAX));
        assert_eq!(wanted(Some("3..7"), Some("2")), (3, 7, 2));
        assert_eq!(wanted(Some("3.."), None), (3, u32::MAX, usize::MAX));
        assert_eq!(wanted(Some("..7"), None), (0, 7, usize::MAX));
        assert_eq!(wanted(Some("5"), None), (5, 5, usize::MAX));
    }

    #[test]
    fn a_source_answers_under_its_own_key() {
        assert_eq!(of_source("0/map/T/H", "1f", 7), "0/map/T/H/@adv/pub/1f/7/_");
    }
}
