//! A reader that cannot keep up is named, in every form of output.

use crate::peer::{Peer, Root};

/// Runs `shoal` while a talker sends five messages for each that the detector takes. The talker's KEEP_ALL topic has no
/// reader.
fn beside_a_slow_detector(arguments: &[&str]) -> String {
    beside(["talker", "detector"], arguments)
}

/// The same with other plans for the two peers.
pub fn beside(plans: [&str; 2], arguments: &[&str]) -> String {
    let root = Root::new();
    let (mut talker, mut detector) = (Peer::start(&root, plans[0]), Peer::start(&root, plans[1]));
    let mut exchange = |rounds| {
        for _ in 0..rounds {
            for _ in 0..5 {
                talker.publish();
            }
            detector.take();
        }
    };
    // The reader has a backlog at both measurements.
    exchange(1);
    root.measure(arguments, || exchange(20))
}

#[test]
fn top_names_a_slow_reader_and_says_what_it_takes() {
    let printed = beside_a_slow_detector(&["top", "--once", "--interval", "0.5"]);
    let said = printed.lines().find(|line| line.contains("/detector takes ")).unwrap_or_else(|| panic!("{printed}"));
    let words: Vec<&str> = said.split_whitespace().collect();
    assert_eq!((words[3], &words[5..7]), ("of", &["messages/s", "from"][..]), "{said}");
    // The age of the messages follows if the machine is so busy that they are old.
    assert_eq!(words[7].trim_end_matches(','), "/chatter", "{said}");
    let (taken, sent): (f64, f64) = (words[2].parse().expect("a rate"), words[4].parse().expect("a rate"));
    assert!((0.15..0.25).contains(&(taken / sent)), "{said}");
    let row = printed.lines().find(|line| line.starts_with("/chatter")).unwrap_or_else(|| panic!("{printed}"));
    assert!(row.contains("/talker") && row.contains("/detector, slow"), "{printed}");
}

#[test]
fn json_has_the_same_facts() {
    let printed = beside_a_slow_detector(&["top", "--once", "--json", "--interval", "0.5"]);
    let top: serde_json::Value = serde_json::from_str(&printed).expect("JSON");
    let topics = top["topics"].as_array().expect("topics");
    let topic = topics.iter().find(|topic| topic["name"] == "/chatter").expect("the topic");
    let reader = &topic["readers"][0];
    let rate = |name: &str| reader[name].as_f64().expect("a rate");
    let (taken, missed) = (rate("taken_per_second"), rate("missed_per_second"));
    assert!(reader["node"] == "/detector" && taken > 0.0 && (missed / taken - 4.0).abs() < 0.01, "{reader}");
    assert_eq!(top["troubles"].as_array().map(Vec::len), Some(1));
    assert_eq!(top["troubles"][0], reader["trouble"]);
}

#[test]
fn the_graph_marks_a_slow_reader_and_shows_rates_and_sizes() {
    let svg = beside_a_slow_detector(&["graph", "--svg", "--interval", "0.5"]);
    assert!(svg.contains("/detector takes ") && svg.contains("url(#slow)"), "{svg}");
    assert!(svg.contains("/s · 100B</text>"), "{svg}");
}
