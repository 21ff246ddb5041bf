//! Bags whose types differ from the installed ones.

use super::robot::{Commanded, Robot, files, latched, number, publish};
use shoal_message::idl::parse_definition;
use shoal_message::{Container, Element, Field, KeyFields, Scalar, TypeModel};
use shoal_rmw::{Publisher, Qos, Subscription, SubscriptionOptions, TypeHash, TypeInfo};
use std::process::Command;
use std::sync::Arc;

const TYPE: &str = "test/msg/Number";
const INSTALLED: &str = "long x; long y;";
const SWAPPED: &str = "long y; long x;";

fn idl(fields: &str) -> String {
    format!("module test {{ module msg {{ struct Number {{ {fields} }}; }}; }};")
}

fn model(fields: &str) -> TypeModel {
    parse_definition(TYPE, &idl(fields)).expect("a type")
}

/// `shoal` in a shell that has the type with the fields [`INSTALLED`].
fn sourced(robot: &Robot, arguments: &[&str]) -> Command {
    let folder = robot.folder.join("prefix/share/test/msg");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("Number.idl"), idl(INSTALLED)).expect("a file");
    let mut command = robot.shoal(arguments);
    command.env("AMENT_PREFIX_PATH", robot.folder.join("prefix"));
    command
}

fn printed(mut command: Command) -> String {
    let output = command.output().expect("shoal starts");
    String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8")
}

/// Writes one message with the numbers 1 and 2. The bag has the definition of `defined`, and the hash of `hashed`.
fn write(robot: &Robot, name: &str, defined: Option<&str>, hashed: Option<&str>) {
    let file = std::fs::File::create(robot.folder.join(name)).expect("a file");
    let mut writer = mcap::Writer::new(file).expect("a writer");
    let schema = writer.add_schema(TYPE, "ros2idl", defined.map(idl).unwrap_or_default().as_bytes()).expect("a type");
    let hash = hashed.map(|fields| ("topic_type_hash".to_owned(), model(fields).hash().to_string()));
    let channel_id = writer.add_channel(schema, "/t", "cdr", &hash.into_iter().collect()).expect("a channel");
    let header = mcap::records::MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
    writer.write_to_known_channel(&header, &[0, 1, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0]).expect("a message");
    writer.finish().expect("an end");
}

#[test]
fn the_player_notices_a_changed_idl_definition_without_a_hash() {
    let robot = Robot::new();
    for (fields, has_changed) in [(INSTALLED, false), ("long x; float y;", true)] {
        write(&robot, "a.mcap", Some(fields), None);
        let said = printed(sourced(&robot, &["play", "a.mcap"]));
        assert_eq!([said.contains("has changed"), said.contains("float32")], [has_changed; 2], "{said}");
    }
}

/// Plays `a.mcap`. Returns whether a subscription with this type hash gets the message, and what the player prints.
fn reaches(robot: &Robot, hash: TypeHash, player: Command) -> (bool, String) {
    let ty = TypeInfo { hash, ..number() };
    let subscription = Subscription::new(&robot.node, "/t", ty, Qos::default(), SubscriptionOptions::default());
    let subscription = subscription.expect("a subscription");
    let said = printed(player);
    (subscription.take_serialized(&mut Vec::new()).expect("it can be taken").is_some(), said)
}

#[test]
fn a_version_is_played_as_the_installed_type_only_if_each_field_keeps_its_meaning() {
    for (fields, is_defined, arrives, warning) in [
        ("long X; long Y;", true, true, None),
        ("long x; long y; long z;", true, true, Some("played as the installed type")),
        (SWAPPED, true, false, Some("do not get it")),
        ("unsigned long x; long y;", true, false, Some("`x` is uint32 for the bag and int32")),
        ("long x; long z;", true, false, Some("only the bag has the field `int32 z`")),
        ("long a; long b;", false, false, Some("do not get it")),
        ("long x; float y;", true, false, Some("do not get it")),
        ("long x;", true, false, Some("do not get it")),
        ("long x;", false, false, Some("only the installed type has the field `int32 y`")),
    ] {
        let robot = Robot::new();
        write(&robot, "a.mcap", is_defined.then_some(fields), Some(fields));
        let (has_arrived, said) = reaches(&robot, model(INSTALLED).hash(), sourced(&robot, &["play", "a.mcap"]));
        assert_eq!(has_arrived, arrives, "{fields}: {said}");
        assert!(warning.map_or(!said.contains("has changed"), |text| said.contains(text)), "{fields}: {said}");
        assert_eq!(said.contains("/robot has got nothing of /t"), !arrives, "{fields}: {said}");
        assert_eq!(said.contains("not all messages have arrived"), !arrives, "{fields}: {said}");
    }
}

#[test]
fn a_running_node_with_the_recorded_version_gets_that_version() {
    let robot = Robot::new();
    write(&robot, "a.mcap", Some(SWAPPED), Some(SWAPPED));
    assert!(reaches(&robot, model(SWAPPED).hash(), sourced(&robot, &["play", "a.mcap"])).0);
}

#[test]
fn a_char_has_the_hash_of_ros_although_rosbags_has_hashed_it_otherwise() {
    let robot = Robot::new();
    let field = |scalar| vec![Field::new("data", Element::Scalar(scalar), Container::Single)];
    let [of_rosbags, of_ros] = [Scalar::Char, Scalar::Uint8].map(|scalar| TypeModel::new(TYPE, field(scalar), []));
    let mut writer = mcap::Writer::new(std::fs::File::create(robot.folder.join("a.mcap")).expect("a file"));
    let writer = writer.as_mut().expect("a writer");
    let schema = writer.add_schema(TYPE, "ros2msg", b"char data\n").expect("a type");
    let metadata = [("topic_type_hash".to_owned(), of_rosbags.hash().to_string())].into();
    let channel_id = writer.add_channel(schema, "/t", "cdr", &metadata).expect("a channel");
    let header = mcap::records::MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
    writer.write_to_known_channel(&header, &[0, 1, 0, 0, 65]).expect("a message");
    writer.finish().expect("an end");
    assert!(reaches(&robot, of_ros.hash(), robot.shoal(&["play", "a.mcap"])).0);
    let said = robot.says(&["tail", "a.mcap", "--decode"]);
    assert!(said.contains("data: 65") && !said.contains("may be wrong"), "{said}");
}

#[test]
fn a_stored_definition_that_is_not_the_publishers_is_replaced_or_reported() {
    let robot = Robot::new();
    write(&robot, "a.mcap", Some(SWAPPED), Some(INSTALLED));
    let tail = ["tail", "a.mcap", "--decode"];
    let said = printed(sourced(&robot, &tail));
    assert!(said.contains("x: 1") && !said.contains("warning"), "{said}");
    assert!(robot.says(&tail).contains("/t: the fields may be wrong"));
}

#[test]
fn a_version_that_an_overlay_hides_is_found_by_its_hash() {
    let robot = Robot::new();
    let folder = robot.folder.join("overlay/share/test/msg");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("Number.idl"), idl(SWAPPED)).expect("a file");
    let prefixes = std::env::join_paths(["overlay", "prefix"].map(|name| robot.folder.join(name))).expect("paths");
    for (fields, expected) in [(INSTALLED, "x: 1"), (SWAPPED, "x: 2")] {
        write(&robot, "a.mcap", None, Some(fields));
        let mut tail = sourced(&robot, &["tail", "a.mcap", "--decode"]);
        tail.env("AMENT_PREFIX_PATH", &prefixes);
        let said = printed(tail);
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn equal_bytes_of_two_versions_of_a_type_are_a_difference() {
    let robot = Robot::new();
    write(&robot, "a.mcap", Some(INSTALLED), Some(INSTALLED));
    write(&robot, "b.mcap", None, Some(SWAPPED));
    let (status, said) = robot.run(&["diff", "a.mcap", "b.mcap"]);
    assert!(status == Some(1) && said.contains("(type hash)"), "{said}");
}

#[test]
fn a_bag_has_the_keys_of_the_publisher_even_if_the_installed_type_has_none() {
    let robot = Robot::new();
    let keys = KeyFields::of(model("@key long x; long y;")).expect("a key");
    robot.node.context().describe_keys(&keys).expect("a note");
    let ty = TypeInfo { hash: keys.model().hash(), ..number() };
    let publisher = Publisher::new(&robot.node, "/t", ty, latched(1)).expect("a publisher");
    publisher.keep_by_key(Arc::new(keys)).expect("nothing was sent");
    publish(&publisher, 0..3);
    Commanded::start(sourced(&robot, &["record", "/t", "-o", "bag", "--commands"])).finish();
    let bytes = std::fs::read(&files(&robot.bag())[0]).expect("the file is there");
    assert!(String::from_utf8_lossy(&bytes).contains("@key int32 x;"));
}

#[test]
fn the_user_can_have_any_version_played_as_the_installed_type() {
    let robot = Robot::new();
    write(&robot, "a.mcap", Some(SWAPPED), Some(SWAPPED));
    assert!(reaches(&robot, model(INSTALLED).hash(), sourced(&robot, &["play", "a.mcap", "--installed-types"])).0);
}

#[test]
fn the_player_fails_if_a_message_without_a_version_does_not_fit_the_installed_type() {
    let robot = Robot::new();
    write(&robot, "a.mcap", None, None);
    let mut player = sourced(&robot, &["play", "a.mcap"]);
    assert_eq!(player.output().expect("shoal starts").status.code(), Some(0));
    std::fs::write(robot.folder.join("prefix/share/test/msg/Number.idl"), idl("long x; double y;")).expect("a file");
    assert_eq!(player.output().expect("shoal starts").status.code(), Some(1));
}
