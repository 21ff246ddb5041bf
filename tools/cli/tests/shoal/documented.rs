//! What scripts may use of `shoal`: the documented options, and keys in JSON. Add an entry for each new one.

use crate::peer::{Peer, Root};
use serde_json::Value;

/// Command lines without JSON.
const OPTIONS: [&[&str]; 10] = [
    &["ls", "--domain", "0"],
    &["-d", "0", "ls"],
    &["top", "--once", "--interval", "0.01"],
    &["top", "--interval", "0.01", "--prometheus"],
    &["graph", "--dot", "--all"],
    &["graph", "--svg"],
    &["graph", "--dot"],
    &["clean", "-n"],
    &["clean", "--dry-run", "--all"],
    &["clean"],
];

const FLOW: [&str; 7] = ["name", "outlets", "inlets", "per_second", "bytes", "readers_behind", "lag"];

/// A place in the JSON of a command, and the keys there.
const KEYS: [(&[&str], &str, &[&str]); 11] = [
    (LS, "", &["domain", "path", "layout", "generation", "bytes", "left_by_the_dead"]),
    (LS, "/slots", &["used", "reserved"]),
    (
        LS,
        "/contexts/0",
        &["id", "pid", "uid", "state", "enclave", "nodes", "endpoints", "closed", "bytes", "rings", "parked"],
    ),
    (LS, "/nodes/0", &["name", "context"]),
    (LS, "/endpoints/0", &["kind", "name", "type", "hash", "node", "context", "gid"]),
    (LS, "/endpoints/0/qos", &["reliability", "durability", "history", "depth", "liveliness"]),
    (LS, "/endpoints/0/qos", &["deadline_ns", "lifespan_ns", "lease_ns"]),
    (TOP, "", &["domain", "seconds", "bytes", "nodes", "services", "time_ns"]),
    (TOP, "/topics/0", &FLOW),
    (TOP, "/contexts/0", &["context", "pid", "bytes", "doorbells_per_second", "asleep", "endpoints"]),
    (DOCTOR, "/0", &["level", "what", "advice"]),
];
const LS: &[&str] = &["ls", "--json"];
const TOP: &[&str] = &["top", "--once", "--json", "--interval", "0.01"];
const DOCTOR: &[&str] = &["doctor", "--json"];

#[test]
fn scripts_find_the_documented_options_and_keys() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    let dir = root.path().to_str().expect("UTF-8");
    for options in OPTIONS {
        let out = root.shoal(&[options, &["--dir", dir]].concat());
        assert!(out.status.success(), "{options:?}: {out:?}");
    }
    for (command, place, keys) in KEYS {
        // `doctor` also answers where something is wrong with this machine, and then ends with 1.
        let out = root.shoal(command).stdout;
        let json: Value = serde_json::from_slice(&out).unwrap_or_else(|e| panic!("{command:?}: {e}"));
        let object = json.pointer(place).and_then(Value::as_object);
        let object = object.unwrap_or_else(|| panic!("{command:?} has nothing at {place}: {json}"));
        let missing: Vec<_> = keys.iter().filter(|key| !object.contains_key(**key)).collect();
        assert!(missing.is_empty(), "{command:?} has no {missing:?} at {place}: {json}");
    }
}
