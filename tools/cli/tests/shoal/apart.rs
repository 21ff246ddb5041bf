//! Nodes that run, and that new nodes do not see: those of another user, and those whose files were removed.

use crate::peer::{Peer, Root};
use serde_json::Value;
use shoal_test_support::{Right, may, mount, privileged};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;

const SERVICE_USER: u32 = 65031;
const ENGINEER: u32 = 65032;

/// The level and the text of each finding on removed files, which `doctor` and `why` have to agree on.
fn removals(root: &Root) -> Vec<(String, String)> {
    let of = |arguments: &[&str], key: Option<&str>| {
        let all: Value = serde_json::from_slice(&root.shoal(arguments).stdout).expect("JSON");
        let findings = key.map_or(&all, |key| &all[key]).as_array().expect("findings").iter();
        let text = |value: &Value| value.as_str().expect("a text").to_owned();
        findings.filter(|it| it["cause"] == "removed").map(|it| (text(&it["level"]), text(&it["what"]))).collect()
    };
    let found: Vec<_> = of(&["doctor", "--json"], None);
    assert_eq!(of(&["why", "/chatter", "--json"], Some("findings")), found);
    found
}

#[test]
fn unreachable_nodes_whose_directory_was_removed_are_reported_with_and_without_a_second_domain() {
    privileged(directory_is_removed);
}

/// As in another PID namespace.
fn hide_open_files(peer: &Peer) {
    mount("tmpfs", Path::new(&format!("/proc/{}/fd", peer.pid())), 0, "").expect("an empty folder");
}

fn directory_is_removed() {
    let root = Root::new();
    let talker = Peer::start(&root, "talker");
    assert_eq!(removals(&root), []);
    hide_open_files(&talker);
    std::fs::remove_dir_all(root.domain().parent().expect("the user's directory")).expect("ours");
    let is_reported = || match &removals(&root)[..] {
        [(level, what)] => level == "wrong" && what.contains(&format!("process {} (", talker.pid())),
        _ => false,
    };
    assert!(is_reported());
    assert!(String::from_utf8_lossy(&root.shoal(&["ls"]).stderr).contains("removed"));
    let _listener = Peer::start(&root, "listener");
    assert!(is_reported());
    talker.finish();
    assert_eq!(removals(&root), []);
}

#[test]
fn nodes_whose_directory_was_removed_are_still_shown_and_joined() {
    let root = Root::new();
    let mut talker = Peer::start(&root, "talker");
    talker.publish();
    std::fs::remove_dir_all(root.domain().parent().expect("the user's directory")).expect("ours");
    assert_eq!(root.nodes(), ["/talker"]);
    assert_eq!(root.lines(&["clean"]), ["nothing to remove"]);
    let _listener = Peer::start(&root, "listener");
    assert_eq!(root.nodes(), ["/listener", "/talker"]);
    assert!(matches!(&removals(&root)[..], [(level, _)] if level == "note"));
}

#[test]
fn a_domain_without_the_names_of_its_files_is_still_shown_and_not_cleaned() {
    let root = Root::new();
    let _talker = Peer::start(&root, "talker");
    for name in ["lock", "registry"] {
        std::fs::remove_file(root.domain().join(name)).expect("ours");
    }
    assert_eq!(root.lines(&["clean"]), ["nothing to remove"]);
    let _listener = Peer::start(&root, "listener");
    assert_eq!(root.nodes(), ["/listener", "/talker"]);
    assert!(matches!(&removals(&root)[..], [(level, _)] if level == "note"));
}

#[test]
fn a_node_whose_messages_were_removed_is_named_if_readers_cannot_reach_them() {
    privileged(messages_are_removed);
}

fn messages_are_removed() {
    let root = Root::new();
    let mut talker = Peer::start(&root, "talker");
    talker.publish();
    for file in std::fs::read_dir(root.domain()).expect("ours").flatten().map(|entry| entry.path()) {
        if file.extension().is_some() {
            std::fs::remove_file(file).expect("ours");
        }
    }
    assert_eq!(removals(&root), []);
    hide_open_files(&talker);
    assert!(matches!(&removals(&root)[..], [(level, what)] if level == "wrong" && what.contains("of /talker")));
}

#[test]
fn every_command_names_the_user_whose_nodes_run_and_root_sees_them() {
    if !may(Right::OtherUsers) {
        return;
    }
    let root = Root::new();
    std::fs::set_permissions(root.path(), std::fs::Permissions::from_mode(0o1777)).expect("ours");
    let mut talker = Peer::start_as(SERVICE_USER, &root, "talker");
    talker.publish();
    // The engineer may not be able to reach the folder of the build.
    let program = std::fs::File::open(env!("CARGO_BIN_EXE_shoal")).expect("it was built");
    let commands: [&[&str]; 6] =
        [&["why", "/chatter"], &["ls"], &["ls", "--json"], &["top", "--once"], &["graph", "--dot"], &["doctor"]];
    for arguments in commands {
        let mut command = std::process::Command::new("/proc/self/fd/0");
        command.args(arguments).env_clear().env("SHOAL_DIR", root.path()).uid(ENGINEER).gid(ENGINEER);
        let out = command.stdin(program.try_clone().expect("a descriptor")).output().expect("shoal starts");
        let text = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
        assert!(text.contains(&SERVICE_USER.to_string()), "{arguments:?}: {text}");
    }
    assert_eq!(root.nodes(), ["/talker"]);
    assert!(root.text(&["top", "--once"]).contains("/chatter"));
    assert!(root.text(&["graph", "--dot"]).contains("/chatter"));
}
