//! `shoal play` beside subscriptions of this process.

use super::robot::{Number, Recording, Robot, clock, files, latched, publish};
use nix::sys::signal::Signal;
use shoal_client::Deaths;
use shoal_rmw::{Durability, History, Outcome, Publisher, Qos, Reliability};
use shoal_test_support::is_long_run;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Instant;

const ALL: Qos = Qos {
    history: History::KeepAll,
    depth: 1,
    reliability: Reliability::Reliable,
    is_lenient: false,
    durability: Durability::Volatile,
    liveliness: shoal_rmw::Liveliness::Automatic,
    deadline: Qos::INFINITE,
    lifespan: Qos::INFINITE,
    lease: Qos::INFINITE,
};

/// Records 500 numbers of three topics, and returns the folder of the bag.
fn recorded(robot: &Robot) -> PathBuf {
    let best_effort = Qos { reliability: Reliability::BestEffort, ..Qos::default() };
    let publishers = [("/map", latched(3)), ("/scan", Qos::default()), ("/camera/image", best_effort)];
    let publishers = publishers.map(|(topic, qos)| robot.publisher(topic, qos));
    let mut recording = robot.record(&["-a", "--compression", "zstd"]);
    for _ in 0..3 {
        recording.hear("records /");
    }
    for number in 0..500 {
        for publisher in &publishers {
            publish(publisher, number..number + 1);
        }
    }
    recording.stop();
    robot.bag()
}

fn play(robot: &Robot, bag: &Path, arguments: &[&str]) -> Recording {
    robot.start(&[&["play", bag.to_str().expect("UTF-8")], arguments].concat())
}

/// Writes numbers of one topic, at these times in nanoseconds.
pub fn write(file: &Path, topic: &str, qos: &str, numbers: &[(u64, u64)]) {
    let mut writer = mcap::Writer::new(std::fs::File::create(file).expect("a file")).expect("a writer");
    let schema = writer.add_schema("test/msg/Number", "ros2msg", b"uint64 n\n").expect("a type");
    let hash = super::robot::number().hash.to_string();
    let metadata = [("offered_qos_profiles", qos), ("topic_type_hash", &hash)];
    let metadata: BTreeMap<_, _> = metadata.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let channel_id = writer.add_channel(schema, topic, "cdr", &metadata).expect("a channel");
    for (time, number) in numbers {
        let header = mcap::records::MessageHeader { channel_id, sequence: 0, log_time: *time, publish_time: *time };
        let data = [&[0, 1, 0, 0][..], &number.to_le_bytes()].concat();
        writer.write_to_known_channel(&header, &data).expect("a message");
    }
    writer.finish().expect("an end");
}

#[test]
fn what_was_recorded_is_played_in_its_order_and_readers_learn_the_end() {
    let (recorded_robot, robot) = (Robot::new(), Robot::new());
    let bag = recorded(&recorded_robot);
    let wants = |reliability, durability| Qos { reliability, durability, ..ALL };
    let listeners = [
        robot.listener("/map", wants(Reliability::Reliable, Durability::TransientLocal)),
        robot.listener("/scan", wants(Reliability::Reliable, Durability::Volatile)),
        robot.listener("/camera/image", wants(Reliability::BestEffort, Durability::Volatile)),
    ];
    let mut player = play(&robot, &bag, &[]);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    assert!(player.said().last().is_some_and(|line| line == "played 1500 messages"), "{:#?}", player.said());
    for listener in listeners {
        assert_eq!(listener.hear_all(), ((0..500).collect(), Outcome::EndOfStream), "{}", listener.topic);
    }
}

/// Each file begins with the latched messages.
#[test]
fn a_bag_of_several_files_is_played_as_one() {
    let (recorded, robot) = (Robot::new(), Robot::new());
    let (map, scan) = (recorded.publisher("/map", latched(2)), recorded.publisher("/scan", Qos::default()));
    publish(&map, 0..3);
    let mut recording = recorded.record(&["-a", "--max-size", "1M", "--flush-interval", "0.01"]);
    for _ in 0..2 {
        recording.hear("records /");
    }
    for part in 0..3 {
        for number in part * 10..part * 10 + 10 {
            drop(scan.publish(&Number(number, 120_000)));
        }
        recording.hear("writes to");
    }
    recording.stop();
    let [maps, scans] = ["/map", "/scan"].map(|topic| robot.listener(topic, ALL));
    let mut player = play(&robot, &recorded.bag(), &["--rate", "10"]);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    assert_eq!(maps.hear_all(), (vec![1, 2], Outcome::EndOfStream));
    assert_eq!(scans.hear_all(), ((0..30).collect(), Outcome::EndOfStream));
}

/// The slow one takes nothing before the player has gone.
#[test]
fn a_slow_subscription_holds_up_neither_the_player_nor_the_others() {
    let robot = Robot::new();
    let file = robot.folder.join("many.mcap");
    write(&file, "/t", "- {history: 2, reliability: 1}", &(0..5000).map(|n| (n, n)).collect::<Vec<_>>());
    let (slow, fast) = (robot.listener("/t", ALL), robot.listener("/t", ALL));
    let mut player = play(&robot, &file, &["--wait-for-all-acked", "1"]);
    let heard = fast.hear_all();
    assert_eq!(heard, ((0..5000).collect(), Outcome::EndOfStream));
    assert_eq!(player.wait(), Some(1), "{:#?}", player.said());
    let said = player.said().join("\n");
    assert!(said.contains("did not take everything in time"), "{said}");
    assert_eq!(slow.hear_all(), heard);
}

#[test]
fn a_late_joiner_gets_what_is_latched_also_from_before_the_start() {
    const HOUR: u64 = 3_600_000_000_000;
    let robot = Robot::new();
    let file = robot.folder.join("map.mcap");
    write(
        &file,
        "/map",
        "- {depth: 2, durability: transient_local}",
        &[(1, 1), (2, 2), (3, 3), (HOUR, 4), (3 * HOUR, 5)],
    );
    for (offset, expected) in [("0", [2, 3]), ("3601", [3, 4])] {
        let early = robot.listener("/map", Qos { durability: Durability::TransientLocal, ..ALL });
        let mut player = play(&robot, &file, &["--start-offset", offset]);
        player.hear("plays /map");
        early.hear_up_to(expected[1]);
        let late = robot.listener("/map", Qos { durability: Durability::TransientLocal, ..ALL });
        assert_eq!(late.hear_up_to(expected[1]), expected, "offset {offset}");
        // Two hours are left, so this is no whole stream.
        player.signal(Signal::SIGINT);
        assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
        assert_eq!(late.hear_all(), (vec![], Outcome::Broken));
    }
}

#[test]
fn a_stopped_player_is_no_death_but_a_killed_one_is() {
    for (signal, is_death) in [(Signal::SIGINT, false), (Signal::SIGKILL, true)] {
        let robot = Robot::new();
        let file = robot.folder.join("long.mcap");
        write(&file, "/t", "", &[(1, 1), (3_600_000_000_000, 2)]);
        let listener = robot.listener("/t", ALL);
        let mut deaths = Deaths::default();
        deaths.check_graph(robot.node.context()).expect("the first count");
        let mut player = play(&robot, &file, &[]);
        listener.hear_up_to(1);
        player.signal(signal);
        player.wait();
        assert_eq!(listener.hear_all(), (vec![], Outcome::Broken));
        deaths.check_graph(robot.node.context()).expect("the count");
        assert_eq!(deaths.since().is_some(), is_death, "{signal}");
    }
}

#[test]
fn what_a_killed_recorder_left_is_played_without_a_clean_end() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--flush-interval", "0.01"]);
    recording.hear("records /t");
    publish(&publisher, 0..10);
    let file = files(&robot.bag()).remove(0);
    let mut follower = shoal_bags::McapFollower::open(&file).expect("it opens");
    while follower.messages() < 10 {
        drop(follower.next(None).expect("it is flushed"));
    }
    recording.signal(Signal::SIGKILL);
    assert_eq!(recording.wait(), None);
    drop(publisher);
    let robot = Robot::new();
    let listener = robot.listener("/t", ALL);
    let mut player = play(&robot, &file, &["--quiet"]);
    assert_eq!(player.wait(), Some(1));
    let said = player.said().join("\n");
    assert!(said.contains("was not closed") && said.contains("not all of the bag was played"), "{said}");
    assert_eq!(listener.hear_all(), ((0..10).collect(), Outcome::Broken));
}

#[test]
fn a_bag_is_repeated_and_pauses_as_it_is_told() {
    let robot = Robot::new();
    let file = robot.folder.join("short.mcap");
    write(&file, "/a", "", &[(5, 0), (6, 1)]);
    let listener = robot.listener("/b", ALL);
    let mut player = play(&robot, &file, &["--loop", "--start-paused", "--remap", "/a:=/b"]);
    player.hear("plays /b");
    assert_eq!(listener.take(), None);
    player.signal(Signal::SIGUSR2);
    player.hear("resumed");
    for _ in 0..3 {
        player.hear("restarted from the beginning");
    }
    player.signal(Signal::SIGUSR2);
    player.hear("paused");
    player.signal(Signal::SIGTERM);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    let (numbers, _) = listener.hear_all();
    assert!(numbers.len() >= 6 && numbers.iter().zip([0, 1].iter().cycle()).all(|(a, b)| a == b), "{numbers:?}");
}

/// The clock begins at the start of the bag, whatever the wall clock says.
#[test]
fn the_clock_tells_the_time_of_the_bag() {
    const SECOND: u64 = 1_000_000_000;
    let robot = Robot::new();
    let file = robot.folder.join("old.mcap");
    write(&file, "/t", "", &[(77 * SECOND, 0), (80 * SECOND, 1)]);
    let clock = robot.clock();
    let mut player = play(&robot, &file, &["--clock", "200", "--rate", "10", "--start-paused"]);
    assert_eq!(clock.hear_up_to(77), [77]);
    let resumed = Instant::now();
    player.signal(Signal::SIGUSR2);
    assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    let (times, outcome) = clock.hear_all();
    // Seconds, and above them nanoseconds.
    let times: Vec<_> = times.iter().map(|time| (time & 0xffff_ffff, time >> 32)).collect();
    assert!(times.is_sorted(), "{times:?}");
    // The clock runs on while the player is late with the last message.
    let latest = if is_long_run() { 80 } else { 77 + (10 * resumed.elapsed()).as_secs() };
    assert!(times.last().is_some_and(|(second, _)| (77..=latest).contains(second)), "{times:?}");
    assert_eq!(outcome, Outcome::EndOfStream);
}

/// A node would not get it, but the user has to know why.
#[test]
fn a_topic_that_nodes_cannot_read_or_that_cannot_be_offered_is_named_and_the_others_are_played() {
    let robot = Robot::new();
    let file = robot.folder.join("odd.mcap");
    let mut writer = mcap::Writer::new(std::fs::File::create(&file).expect("a file")).expect("a writer");
    let schema = writer.add_schema("gone/msg/Type", "", b"").expect("a type");
    let long = format!("/{}", "x".repeat(300));
    for (topic, encoding) in [("/a", "cdr"), (&long, "cdr"), ("/b", "json")] {
        let channel_id = writer.add_channel(schema, topic, encoding, &BTreeMap::new()).expect("a channel");
        let header = mcap::records::MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0]).expect("a message");
    }
    writer.finish().expect("an end");
    let mut player = play(&robot, &file, &[]);
    assert_eq!(player.wait(), Some(1), "{:#?}", player.said());
    let said = player.said().join("\n");
    for text in [
        "/a: the bag does not say which version of gone/msg/Type",
        "x is not played: the name",
        "1 message of /xxx",
        "/b cannot be played: its messages are 'json'",
        "played 1 message",
    ] {
        assert!(said.contains(text), "'{text}' is not in {said}");
    }
}

#[test]
fn a_start_offset_keeps_the_latched_message_of_each_publisher() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let mut recorder = robot.record_on_command(&["-a", "--use-sim-time"]);
    publish(&time, 100..101);
    let mut publishers = Vec::new();
    for number in 0..3 {
        let publisher = robot.publisher("/markers", latched(1));
        publish(&publisher, number..number + 1);
        publishers.push(publisher);
        recorder.flush();
    }
    publish(&time, 110..112);
    recorder.finish();
    assert_eq!(robot.played("/markers", &["bag", "--start-offset", "5", "--rate", "1000"]), [0, 1, 2]);
}

#[test]
fn a_start_offset_leaves_out_latched_messages_that_had_expired() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let publisher = robot.publisher("/goal", Qos { lifespan: 100_000_000_000, ..latched(10) });
    let mut recorder = robot.record_on_command(&["-a", "--use-sim-time"]);
    for second in [100, 200, 300] {
        publish(&time, second..second + 1);
        publish(&publisher, second..second + 1);
        recorder.flush();
    }
    recorder.finish();
    assert_eq!(robot.played("/goal", &["bag", "--start-offset", "150", "--rate", "1000"]), [200, 300]);
}

#[test]
fn the_player_reports_the_losses_of_the_recorder_and_a_clock_that_cannot_follow() {
    let robot = Robot::new();
    write(&robot.folder.join("a.mcap"), "/t", "", &[(1 << 62, 0)]);
    let metadata = "rosbag2_bagfile_information:\n  relative_file_paths: [a.mcap]\n  custom_data:\n    dropped /t: 3\n";
    std::fs::write(robot.folder.join("metadata.yaml"), metadata).expect("a file");
    let said = robot.says(&["play", ".", "--quiet", "--clock"]);
    assert!(said.contains("of /t: the recorder has lost 3") && said.contains("2038"), "{said}");
}

#[test]
fn the_player_offers_the_qos_of_later_publishers_and_of_all_bags() {
    let robot = Robot::new();
    let tool = robot.publisher("/map", Qos { reliability: Reliability::BestEffort, ..Qos::default() });
    let mut recorder = robot.record_on_command(&["/map"]);
    publish(&tool, 0..1);
    recorder.finish();
    std::fs::rename(robot.bag(), robot.folder.join("earlier")).expect("the bag is there");
    let mut recorder = robot.record_on_command(&["/map"]);
    let server = robot.publisher("/map", latched(1));
    publish(&server, 1..2);
    recorder.finish();
    assert_eq!(robot.played("/map", &["bag"]), [1]);
    assert_eq!(robot.played("/map", &["bag/bag_0.mcap"]), [1]);
    assert_eq!(robot.played("/map", &["earlier", "bag", "--rate", "1000"]), [0, 1]);
}

#[test]
fn long_messages_arrive_whole() {
    let robot = Robot::new();
    let camera = robot.publisher("/camera", Qos::default());
    let mut recording = robot.record(&["/camera", "--compression", "lz4"]);
    recording.hear("records /camera");
    for number in 0..10 {
        camera.publish(&Number(number, 3 << 20)).expect("publishing works");
    }
    recording.stop();
    drop(camera);
    let listener = robot.listener("/camera", ALL);
    assert_eq!(play(&robot, &robot.bag(), &["-q"]).wait(), Some(0));
    assert_eq!(listener.hear_all(), ((0..10).collect(), Outcome::EndOfStream));
}

#[test]
fn the_player_warns_before_it_publishes_beside_a_running_node() {
    let robot = Robot::new();
    let sent = [("/cmd_vel", 1, 0), ("/rosout", 1, 0), ("/scan", 1, 0), ("/old", 1, 0)];
    super::written::file(&robot.folder.join("x.mcap"), super::written::Mode::Plain, &sent);
    let _publishers = ["/cmd_vel", "/rosout", "/new", "/clock"].map(|topic| robot.publisher(topic, Qos::default()));
    let listener = robot.listener("/cmd_vel", Qos::default());
    let mut player = robot.start(&["play", "x.mcap", "--start-paused", "--quiet", "--clock", "--remap=/old:=/new"]);
    for topic in ["/clock", "/cmd_vel", "/new"] {
        assert!(player.hear("is also published by").starts_with(&format!("{topic} is also published by /robot")));
    }
    assert_eq!(listener.take(), None);
}
