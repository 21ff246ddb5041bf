//! What `shoal` shows of nodes that run on an older release.

use crate::peer::{Peer, Root};
use shoal_test_fixtures::erase_capabilities;

#[test]
fn older_nodes_are_named_and_their_ages_are_unknown() {
    let root = Root::new();
    let (mut talker, mut listener) = (Peer::start(&root, "talker"), Peer::start(&root, "listener"));
    talker.publish();
    listener.take();
    let has_age = || {
        let answer = root.shoal(&["why", "/chatter", "--json"]);
        let answer: serde_json::Value = serde_json::from_slice(&answer.stdout).expect("JSON");
        answer["endpoints"].as_array().expect("endpoints").iter().any(|endpoint| endpoint["age_ns"].is_u64())
    };
    let doctor = || String::from_utf8(root.shoal(&["doctor", "--json"]).stdout).expect("UTF-8");
    assert!(has_age() && !doctor().contains("older-release"));
    erase_capabilities(&root.domain());
    assert!(!has_age());
    let report = doctor();
    assert!(
        report.contains("/listener and /talker: an older rmw_shoal, which does not take part in lock-step"),
        "{report}"
    );
}
