//! The definitions that a bag stores decode its messages on any computer, also after a cut.

use super::robot::Robot;
use mcap::records::MessageHeader;

/// Writes `x.mcap` with one message, whose body has these bytes.
fn write(robot: &Robot, (name, encoding, definition): (&str, &str, &str), body: &[u8]) {
    let file = std::fs::File::create(robot.folder.join("x.mcap")).expect("a file");
    let mut writer = mcap::Writer::new(file).expect("a writer");
    let schema = writer.add_schema(name, encoding, definition.as_bytes()).expect("a type");
    let channel_id = writer.add_channel(schema, "/t", "cdr", &Default::default()).expect("a channel");
    let header = MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
    writer.write_to_known_channel(&header, &[&[0, 1, 0, 0], body].concat()).expect("a message");
    writer.finish().expect("an end");
}

#[test]
fn a_cut_bag_has_the_definition_of_the_original_whatever_is_installed() {
    let idl = |fields| format!("module test {{ module msg {{ struct Servo {{ {fields} }}; }}; }};");
    let definitions = [("ros2msg", "int32 x\nint32 y\n".to_owned()), ("ros2idl", idl("long x; long y;"))];
    for ((encoding, definition), installed) in definitions.iter().cycle().zip([None, None, Some("long x;")]) {
        let robot = Robot::new();
        write(&robot, ("test/msg/Servo", encoding, definition), &[1, 0, 0, 0, 2, 0, 0, 0]);
        let folder = robot.folder.join("share/test/msg");
        std::fs::create_dir_all(&folder).expect("a folder");
        if let Some(fields) = installed {
            std::fs::write(folder.join("Servo.idl"), idl(fields)).expect("a file");
        }
        let start = |arguments| {
            let mut shoal = robot.shoal(arguments);
            shoal.env("AMENT_PREFIX_PATH", robot.folder.path());
            Robot::watch(shoal)
        };
        let mut recorder = start(&["record", "--lock-step", "/t", "-o", "bag"]);
        let mut player = start(&["play", "x.mcap", "--lock-step", "--clock", "--wait-for", "shoal_record"]);
        assert_eq!((player.wait(), recorder.wait()), (Some(0), Some(0)));
        let said = robot.says(&["tail", "bag", "--decode"]);
        assert!(said.contains("x: 1\ny: 2"), "{encoding}, {installed:?}: {said}");
        robot.says(&["diff", "x.mcap", "bag"]);
    }
}

#[test]
fn the_events_of_a_service_are_decoded_with_the_definition_that_rosbag2_stores() {
    let line = "=".repeat(80);
    let service = format!("{line}\nSRV: test/srv/Add\nTerm a\n---\nint32 sum\n{line}\nMSG: test/Term\nint32 value\n");
    // The event's type, time, client and number; then one request and one response.
    let body = [&[0; 40][..], &[1, 0, 0, 0, 5, 0, 0, 0], &[1, 0, 0, 0, 7, 0, 0, 0]].concat();
    let robot = Robot::new();
    write(&robot, ("test/srv/Add_Event", "ros2msg", &service), &body);
    let said = robot.says(&["tail", "x.mcap", "--decode", "--json"]);
    assert!(said.contains(r#""request":[{"a":{"value":5}}],"response":[{"sum":7}]"#), "{said}");
}
