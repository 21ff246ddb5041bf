//! The control services of rosbag2.

use super::bag::numbers;
use super::robot::{Robot, files, publish};
use super::written::{self, Mode};
use shoal_message::CdrCursor;
use shoal_message::msg::parse_definition;
use shoal_rmw::{Client, Kind, Qos, Subscription, SubscriptionOptions, TypeInfo, graph};
use shoal_test_fixtures::Bytes;
use shoal_test_support::until;

const HOUR: u64 = 3_600_000_000_000;

/// Calls a service, which has to have this type of `rosbag2_interfaces`. Returns the body of the response.
pub fn call(robot: &Robot, name: &str, short_type: &str, request: &[u8]) -> Vec<u8> {
    let servers = || graph::endpoints(robot.node.context(), Kind::Service, name).expect("the graph");
    until(name, || !servers().is_empty());
    let (type_name, hash) = (format!("rosbag2_interfaces/srv/{short_type}"), servers()[0].type_hash);
    let ty = TypeInfo { name: type_name, hash, fixed_size: None, loanable_size: None };
    let (client, mut response) = (Client::new(&robot.node, name, ty, Qos::default()).expect("a client"), Vec::new());
    client.send(&Bytes(request.to_vec())).expect("it is sent");
    until("the response", || client.take_serialized(&mut response).expect("it can be taken").is_some());
    response.split_off(4)
}

#[test]
fn the_player_steps_seeks_and_stops_as_its_services_ask() {
    let robot = Robot::new();
    let sent: Vec<_> = (1..=9).map(|hour| (if hour == 2 { "/map" } else { "/a" }, hour * HOUR, hour)).collect();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &sent);
    let [scans, maps] = ["/a", "/map"].map(|topic| robot.listener(topic, Qos::default()));
    let heard = || [&scans, &maps].map(|listener| std::iter::from_fn(|| listener.take()).collect::<Vec<_>>());
    let mut player = robot.start(&["play", "x.mcap", "--start-paused"]);
    let ask = |name: &str, ty: &str, request: &[u8]| call(&robot, &format!("/rosbag2_player/{name}"), ty, request);
    let seek = |hour: u64| ask("seek", "Seek", &(hour * 3600).to_le_bytes());
    assert_eq!((ask("is_paused", "IsPaused", &[0]), ask("play_next", "PlayNext", &[0])), (vec![1], vec![1]));
    assert_eq!(heard(), [vec![1], vec![]]);
    assert_eq!((seek(6), seek(10)), (vec![1], vec![0]), "the bag ends after 9 hours");
    assert_eq!(ask("burst", "Burst", &3u64.to_le_bytes()), 3u64.to_le_bytes());
    assert_eq!(heard(), [vec![6, 7], vec![2]], "what was latched before comes first");
    assert_eq!(
        ["2", "-1"].map(|rate| ask("set_rate", "SetRate", &rate.parse::<f64>().expect("a rate").to_le_bytes())),
        [[1], [0]]
    );
    assert_eq!(ask("get_rate", "GetRate", &[0]), 2f64.to_le_bytes());
    for seconds in [0, -5_i32] {
        assert_eq!(ask("seek", "Seek", &[seconds.to_le_bytes(), [0; 4]].concat()), [1]);
        assert_eq!(ask("play_next", "PlayNext", &[0]), [1]);
        assert_eq!(heard(), [vec![1], vec![]], "a time before the bag rewinds");
    }
    assert_eq!(seek(1), [1]);
    ask("resume", "Resume", &[0]);
    assert_eq!((scans.hear_up_to(1), ask("play_next", "PlayNext", &[0])), (vec![1], vec![0]), "it is not paused");
    ask("pause", "Pause", &[0]);
    assert_eq!(ask("is_paused", "IsPaused", &[0]), [1]);
    ask("stop", "Stop", &[0]);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
}

#[test]
fn the_player_reports_damage_that_it_first_reads_after_a_seek_in_a_later_round() {
    let robot = Robot::new();
    let early = written::file(&robot.folder.join("x/x_0.mcap"), Mode::Plain, &[("/a", HOUR, 1)]);
    written::file(&robot.folder.join("x/x_1.mcap"), Mode::Plain, &[("/a", 2 * HOUR, 2)]);
    let mut bytes = std::fs::read(&early).expect("the file");
    let chunk = mcap::Summary::read(&bytes).expect("a whole summary").expect("a summary").chunk_indexes.remove(0);
    bytes[(chunk.chunk_start_offset + chunk.chunk_length - chunk.compressed_size / 2) as usize] ^= 1;
    std::fs::write(&early, bytes).expect("the file is changed");
    let scans = robot.listener("/a", Qos::default());
    let mut player = robot.start(&["play", "x", "--start-paused", "--start-offset=1800", "--loop"]);
    let ask = |name: &str, ty: &str, request: &[u8]| call(&robot, &format!("/rosbag2_player/{name}"), ty, request);
    ask("burst", "Burst", &2u64.to_le_bytes());
    assert_eq!([scans.take(), scans.take()], [Some(2), Some(2)], "the second round has begun");
    assert_eq!((ask("seek", "Seek", &3600u64.to_le_bytes()), ask("play_next", "PlayNext", &[0])), (vec![1], vec![1]));
    ask("stop", "Stop", &[0]);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    assert_eq!(player.said().join("\n").matches("is damaged").count(), 1, "{:#?}", player.said());
}

#[test]
fn the_recorder_pauses_splits_and_stops_as_its_services_ask() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--start-paused"]);
    let ask = |name: &str, ty: &str| call(&robot, &format!("/rosbag2_recorder/{name}"), ty, &[0]);
    assert_eq!((ask("is_paused", "IsPaused"), ask("snapshot", "Snapshot")), (vec![1], vec![0]));
    let steps = [
        ("resume", "Resume"),
        ("pause", "Pause"),
        ("toggle_paused", "TogglePaused"),
        ("split_bagfile", "SplitBagfile"),
    ];
    for (number, (name, ty)) in (0..).zip(steps) {
        ask(name, ty);
        publish(&publisher, number..number + 1);
    }
    ask("stop", "Stop");
    assert_eq!(recording.wait(), Some(0), "{:#?}", recording.said());
    assert_eq!(files(&robot.bag()).iter().map(|file| numbers(file, "/t")).collect::<Vec<_>>(), [vec![0, 2], vec![3]]);
}

#[test]
fn the_snapshot_service_fails_if_the_black_box_cannot_be_saved() {
    let robot = Robot::new();
    let _publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--black-box", "10", "--node-name", "black_box"]);
    recording.hear("records /t");
    let obstacle = robot.bag().join(".saving");
    std::fs::write(&obstacle, "no folder").expect("a file");
    assert_eq!(call(&robot, "/black_box/snapshot", "Snapshot", &[0]), [0]);
    std::fs::remove_file(obstacle).expect("the file");
    assert_eq!(call(&robot, "/black_box/snapshot", "Snapshot", &[0]), [1]);
    recording.stop_with_losses();
}

#[test]
fn a_recorder_with_a_name_of_its_own_writes_a_snapshot_when_it_is_called() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--snapshot-mode", "--node-name", "black_box"]);
    recording.hear("records /t");
    publish(&publisher, 0..3);
    assert_eq!(call(&robot, "/black_box/snapshot", "Snapshot", &[0]), [1]);
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), [0, 1, 2]);
    recording.stop();
}

#[test]
fn an_uploader_gets_a_split_event_for_each_file_once_that_is_closed() {
    let robot = Robot::new();
    let name = "rosbag2_interfaces/msg/WriteSplitEvent";
    let model = parse_definition(name, "string closed_file\nstring opened_file\nstring node_name").expect("a type");
    let ty = TypeInfo { name: name.into(), hash: model.hash(), fixed_size: None, loanable_size: None };
    let events =
        Subscription::new(&robot.node, "/events/write_split", ty, Qos::default(), SubscriptionOptions::default());
    let events = events.expect("a subscription");
    let next_event = || {
        let mut message = Vec::new();
        until("an event", || events.take_serialized(&mut message).expect("it can be taken").is_some());
        let mut cursor = CdrCursor::of_message(&message).expect("CDR");
        [(); 3].map(|()| String::from_utf8_lossy(cursor.string().expect("a string")).into_owned())
    };
    let bag = robot.folder.canonicalize().expect("it is there").join("bag");
    let file = |number: u32| bag.join(format!("bag_{number}.mcap")).display().to_string();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record(&["-a"]);
    recorder.hear("records /t");
    publish(&publisher, 0..2);
    call(&robot, "/rosbag2_recorder/split_bagfile", "SplitBagfile", &[0]);
    assert_eq!(next_event(), [file(0), file(1), "/shoal_record".into()]);
    robot.says(&["validate", &file(0)]);
    recorder.stop();
    assert_eq!(next_event(), [file(1), String::new(), "/shoal_record".into()]);
    assert!(!robot.says(&["info", "bag"]).contains("write_split"), "the recorder has recorded its own events");
}
