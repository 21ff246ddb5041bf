//! Bags whose `metadata.yaml` a user has edited.

use super::robot::{Robot, files, latched, number, publish};
use super::written::{self, Mode, five};
use shoal_message::msg::parse_definition;
use shoal_rmw::{Qos, Reliability, Subscription, SubscriptionOptions, TypeInfo};

const FILES: [(&str, Mode); 4] =
    [("x.mcap", Mode::Plain), ("x.db3", Mode::Plain), ("x.mcap", Mode::File), ("x.mcap", Mode::Message)];

fn description(robot: &Robot) -> String {
    std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there")
}

#[track_caller]
fn edit(robot: &Robot, old: &str, new: &str) {
    let text = description(robot);
    assert!(text.contains(old), "no {old} in {text}");
    std::fs::write(robot.bag().join("metadata.yaml"), text.replace(old, new)).expect("a file");
}

/// Records the numbers 0 to 2 of `/t`.
fn record(qos: Qos) -> Robot {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", qos);
    let mut recorder = robot.record_on_command(&["/t"]);
    publish(&publisher, 0..3);
    recorder.finish();
    drop(publisher);
    robot
}

/// How many messages of `/a` a subscription of this type gets, and what the player prints.
fn play_to(robot: &Robot, type_name: &str, inputs: &[&str], is_installed: bool) -> (usize, String) {
    let hash = parse_definition(type_name, "uint64 n").expect("a type").hash();
    let ty = TypeInfo { name: type_name.into(), hash, ..number() };
    let subscription = Subscription::new(&robot.node, "/a", ty, Qos::default(), SubscriptionOptions::default());
    let subscription = subscription.expect("a subscription");
    let mut command = robot.shoal(&[&["play"], inputs].concat());
    if is_installed {
        let folder = robot.folder.join("prefix/share/new/msg");
        std::fs::create_dir_all(&folder).expect("a folder");
        let idl = "module new { module msg { struct Count { uint64 n; }; }; };";
        std::fs::write(folder.join("Count.idl"), idl).expect("a file");
        command.env("AMENT_PREFIX_PATH", robot.folder.join("prefix"));
    }
    let output = command.output().expect("shoal starts");
    let taken = std::iter::from_fn(|| subscription.take_serialized(&mut Vec::new()).expect("it can be taken"));
    let count = taken.count();
    assert_eq!(output.status.code(), Some(i32::from(count == 0)), "{output:?}");
    (count, String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn every_reader_uses_a_corrected_type() {
    for (name, mode) in FILES {
        let robot = Robot::new();
        written::bag(&robot.bag(), &[name], mode);
        let (count, said) = play_to(&robot, "new/msg/Count", &["bag"], true);
        assert!(count == 0 && said.contains("/robot has got nothing of /a: it takes new/msg/Count"), "{said}");
        edit(&robot, "test/Number", "new/msg/Count");
        let (count, said) = play_to(&robot, "new/msg/Count", &["bag"], true);
        assert!(count == 5 && !said.contains("nothing"), "{name}, {mode:?}: {said}");
        for command in ["info", "tail"] {
            let said = robot.says(&[command, "bag"]);
            assert!(said.contains("new/msg/Count") && !said.contains("Number"), "{name}, {mode:?}: {said}");
        }
        assert!(robot.says(&["validate", "bag"]).contains("/a has the type new/msg/Count in metadata.yaml"));
    }
}

#[test]
fn a_corrected_type_that_is_not_installed_has_the_fields_of_the_file() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
    edit(&robot, "test/Number", "new/msg/Count");
    for inputs in [&["bag"][..], &["bag/x.mcap", "bag/metadata.yaml"]] {
        assert_eq!(play_to(&robot, "new/msg/Count", inputs, false).0, 5, "{inputs:?}");
    }
    assert!(robot.says(&["tail", "bag", "--decode"]).contains("n: 4"));
    assert_eq!(robot.played("/a", &["bag/x.mcap"]), [0, 1, 2, 3, 4], "a file alone describes itself");
}

#[test]
fn a_description_that_is_no_text_is_named() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
    std::fs::write(robot.bag().join("metadata.yaml"), [0xff; 300]).expect("a file");
    let (_, said) = robot.run(&["info", "bag"]);
    assert!(said.contains("metadata.yaml cannot be read: it is not UTF-8"), "{said}");
}

#[test]
fn an_edit_counts_in_the_encodings_of_editors_and_for_a_renamed_file() {
    let robot = Robot::new();
    let file = &written::bag(&robot.bag(), &["x.mcap"], Mode::Plain)[0];
    edit(&robot, "test/Number", "new/msg/Count");
    std::fs::rename(file, robot.bag().join("drive.mcap")).expect("it is there");
    let text = description(&robot).replace('\n', "\r\n");
    let utf16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [utf16, [b"# ge\xe4ndert\r\n", text.as_bytes()].concat()] {
        std::fs::write(robot.bag().join("metadata.yaml"), bytes).expect("a file");
        let (count, said) = play_to(&robot, "new/msg/Count", &["bag"], false);
        assert!(count == 5 && said.contains("drive.mcap is read in place of bag/x.mcap"), "{said}");
    }
    robot.says(&["repair", "bag"]);
    assert!(description(&robot).contains("drive.mcap") && description(&robot).contains("new/msg/Count"));
    assert!(!robot.says(&["info", "bag"]).contains("in place of"));
}

#[test]
fn the_player_offers_an_edited_qos() {
    let best_effort = Qos { reliability: Reliability::BestEffort, ..Qos::default() };
    for (recorded, old, new, wanted) in [
        (best_effort, "reliability: 2", "reliability: 1", Qos::default()),
        (best_effort, "offered_qos_profiles:", "offered_qos_profiles: ''\n        before:", Qos::default()),
        (Qos { durability: latched(1).durability, ..best_effort }, "reliability: 2", "reliability: 1", latched(10)),
        (Qos::default(), "durability: 2", "durability: transient_local", latched(10)),
    ] {
        let recording = record(recorded);
        let bag = recording.bag();
        let play = ["play", bag.to_str().expect("UTF-8"), "--rate=1000"];
        let robot = Robot::new();
        let listener = robot.listener("/t", wanted);
        robot.says(&play);
        assert_eq!(listener.take(), None, "{new}");
        edit(&recording, old, new);
        robot.says(&play);
        assert_eq!(std::iter::from_fn(|| listener.take()).collect::<Vec<_>>(), [0, 1, 2], "{new}");
    }
}

#[test]
fn a_topic_is_no_longer_latched_after_such_an_edit() {
    let recording = record(latched(5));
    edit(&recording, "durability: 1", "durability: 2");
    let robot = Robot::new();
    let listener = robot.listener("/t", latched(5));
    assert_eq!(robot.played("/t", &[recording.bag().to_str().expect("UTF-8"), "--rate=1000"]), [0, 1, 2]);
    assert_eq!(listener.take(), None);
}

#[test]
fn an_edit_that_is_not_obeyed_is_reported() {
    for (old, new, warning) in [
        ("profiles: []", "profiles: [{reliability: best-effort}]", "unknown setting 'reliability: best-effort'"),
        ("profiles: []", "profiles: {durability: transient_local}", "the QoS of /a in metadata.yaml is not a list"),
        ("{name: /a,", "{name: /a, type: new/msg/Count,", "has the key type twice"),
        ("since_epoch: 10", "since_epoch: 12", "give --start-offset 0.000000002"),
    ] {
        let robot = Robot::new();
        written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
        assert!(!robot.says(&["play", "bag"]).contains("metadata.yaml"));
        edit(&robot, old, new);
        let said = robot.says(&["play", "bag"]);
        assert_eq!(said.matches(warning).count(), 1, "{said}");
    }
}

#[test]
fn every_reader_leaves_out_a_topic_that_is_not_listed_and_reports_it() {
    for (name, mode) in FILES.into_iter().filter(|(_, mode)| *mode != Mode::File) {
        let robot = Robot::new();
        let file = &written::bag(&robot.bag(), &[name], mode)[0];
        std::fs::remove_file(file).expect("it is there");
        written::file(file, mode, &[five("/a"), five("/b")].concat());
        assert_eq!(robot.played("/b", &["bag"]), [0; 0]);
        for (line, count) in [
            (&["play", "bag"][..], "played 5 messages"),
            (&["info", "bag"], "messages     5"),
            (&["diff", "bag", "bag/metadata.yaml"], "equal: 5 messages"),
            (&["tail", "bag"], "/a"),
            (&["validate", "bag"], "10 messages"),
        ] {
            let said = robot.says(line);
            assert!(said.contains(count) && said.contains("/b is left out: metadata.yaml does not list it"), "{said}");
        }
        assert_eq!(robot.says(&["tail", "bag"]).matches("/b").count(), 1);
        assert!(!robot.says(&["play", "bag", "--topics", "/a"]).contains("/b"));
        let (status, said) = robot.run(&["play", "bag", "--topics", "/b"]);
        assert!(status == Some(2) && said.contains("does not list it"), "{said}");
    }
}

#[test]
fn a_repair_keeps_the_edits() {
    let robot = Robot::new();
    let file = &written::bag(&robot.bag(), &["x.mcap"], Mode::Plain)[0];
    written::file(file, Mode::Plain, &[five("/a"), five("/b")].concat());
    edit(&robot, "test/Number", "new/msg/Count");
    edit(&robot, "profiles: []", "profiles: [{durability: transient_local}]");
    let bytes = std::fs::read(file).expect("the file");
    std::fs::write(file, &bytes[..bytes.len() - 40]).expect("a file");
    assert!(robot.says(&["repair", "bag"]).contains("metadata.yaml was written"));
    let text = description(&robot);
    assert_eq!(text.matches("topic_metadata").count(), 1, "{text}");
    assert!(["new/msg/Count", "transient_local", "- message_count: 5"].iter().all(|it| text.contains(it)), "{text}");
}

/// After a power cut, `metadata.yaml` may be older than the files.
#[test]
fn a_recording_that_was_not_closed_keeps_the_topics_that_its_metadata_lacks() {
    let robot = Robot::new();
    let early = robot.publisher("/early", Qos::default());
    let mut recorder = robot.record_on_command(&["-a"]);
    publish(&early, 0..1);
    recorder.flush();
    let old = description(&robot);
    let late = robot.publisher("/late", Qos::default());
    publish(&late, 0..3);
    recorder.ask("join");
    recorder.flush();
    recorder.0.signal(nix::sys::signal::Signal::SIGKILL as i32);
    recorder.0.wait();
    std::fs::write(robot.bag().join("metadata.yaml"), old).expect("a file");
    assert!(robot.says(&["info", "bag"]).contains("/late is read although metadata.yaml does not list it"));
    robot.says(&["repair", "bag"]);
    assert_eq!(robot.played("/late", &["bag", "--rate=1000"]), [0, 1, 2]);
}

#[test]
fn a_file_that_is_taken_out_of_the_list_makes_no_short_copy() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x.mcap", "y.mcap"], Mode::Plain);
    edit(&robot, ", y.mcap", "");
    for command in ["info", "validate", "play", "tail"] {
        assert!(!robot.says(&[command, "bag"]).contains("short copy"), "{command}");
    }
}

#[test]
fn the_last_file_of_a_recording_can_be_taken_out_of_the_list() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    publish(&publisher, 0..3);
    recorder.flush();
    let before_split = description(&robot);
    recorder.ask("split");
    publish(&publisher, 3..6);
    recorder.finish();
    assert_eq!(files(&robot.bag()).len(), 2);
    edit(&robot, "    - \"bag_1.mcap\"\n", "");
    assert_eq!(robot.played("/t", &["bag", "--rate=1000"]), [0, 1, 2]);
    let said = robot.says(&["tail", "bag"]);
    assert!(said.matches("test/msg/Number").count() == 3 && said.contains("bag_1.mcap is not read"), "{said}");

    std::fs::write(robot.bag().join("metadata.yaml"), before_split).expect("a file");
    assert_eq!(robot.played("/t", &["bag", "--rate=1000"]), [0, 1, 2, 3, 4, 5]);
    assert!(robot.says(&["info", "bag"]).contains("bag_1.mcap is read although metadata.yaml does not list it"));
}
