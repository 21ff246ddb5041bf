//! What `shoal` shows of nodes that run on an older release.

use crate::peer::{Peer, Root};
use shoal_test_fixtures::erase_capabilities;
use std::os::unix::fs::FileExt;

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

#[test]
fn doctor_shows_the_version_of_each_node() {
    let root = Root::new();
    let _peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    let versions = || -> Vec<serde_json::Value> {
        let report = root.shoal(&["doctor", "--json"]).stdout;
        let findings: Vec<serde_json::Value> = serde_json::from_slice(&report).expect("JSON");
        findings.iter().filter(|found| found["cause"] == "release").map(|found| found["what"].clone()).collect()
    };
    let own = env!("CARGO_PKG_VERSION");
    assert_eq!(root.lines(&["--version"]), [format!("shoal {own}")]);
    assert_eq!(versions(), [format!("domain 0, rmw_shoal {own}: all local nodes")]);

    let registry = std::fs::OpenOptions::new().write(true).open(root.domain().join("registry")).expect("the registry");
    let version_of_first_context = 49_152 + 912;
    registry.write_all_at(&[3, 0, 20, 0, 100, 0], version_of_first_context).expect("the registry is writable");
    let later = "domain 0, rmw_shoal 100.20.3: /talker".to_owned();
    assert_eq!(versions(), [format!("domain 0, rmw_shoal {own}: /listener"), later]);

    // An older context leaves the version of its entry's previous owner in place.
    erase_capabilities(&root.domain());
    assert_eq!(versions(), ["domain 0, rmw_shoal 0.1.0: all local nodes"]);
}
