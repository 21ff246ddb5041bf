//! The options of `ros2 bag`, and what the recorder must and must not do to the nodes beside it.

use super::bag::{messages, numbers};
use super::robot::{Commanded, Number, Robot, clock, files, latched, number, publish};
use super::written::{self, Mode, five};
use nix::sys::signal::Signal;
use shoal_rmw::tools::Start;
use shoal_rmw::{Durability, EventKind, Kind, Publisher, Qos, Status, Subscription, SubscriptionOptions, graph};
use shoal_test_support::{Process, through, until};
use std::process::Stdio;

const SECOND: u64 = 1_000_000_000;

/// The recorder is stopped, so it subscribes only after all messages were sent.
#[test]
fn a_topic_that_appears_is_recorded_from_its_first_message() {
    let robot = Robot::new();
    let old = robot.publisher("/old", Qos::default());
    publish(&old, 0..3);
    let mut recorder = robot.record_on_command(&["-a"]);
    recorder.0.signal(Signal::SIGSTOP as i32);
    let new = [("/live", Qos::default()), ("/map", latched(1))].map(|(topic, qos)| robot.publisher(topic, qos));
    for publisher in new.iter().chain([&old]) {
        publish(publisher, 3..100);
    }
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish();
    for topic in ["/old", "/live", "/map"] {
        assert_eq!(numbers(&files(&robot.bag())[0], topic), (3..100).collect::<Vec<_>>(), "{topic}");
    }
}

#[test]
fn a_recorder_of_named_topics_has_only_their_publishers_keep_first_messages() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["named"]);
    recorder.0.signal(Signal::SIGSTOP as i32);
    let publishers = ["/named", "/other"].map(|topic| robot.publisher(topic, Qos::default()));
    for publisher in &publishers {
        publish(publisher, 0..100);
    }
    let (qos, options) = (Qos { depth: 100, ..Qos::default() }, SubscriptionOptions::default());
    let late = Subscription::starting(&robot.node, "/other", number(), qos, options, Start::Oldest).expect("it joins");
    let kept = std::iter::from_fn(|| late.take_serialized(&mut Vec::new()).expect("taking works")).count();
    assert!(kept <= Qos::default().depth as usize, "{kept} messages");
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/named"), (0..100).collect::<Vec<_>>());
}

#[test]
fn first_messages_that_a_publisher_could_not_keep_are_counted_as_lost() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["-a"]);
    recorder.0.signal(Signal::SIGSTOP as i32);
    let publisher = robot.publisher("/t", Qos::default());
    publish(&publisher, 0..5000);
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish_with_losses();
    let lost = 5000 - numbers(&files(&robot.bag())[0], "/t").len();
    let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
    assert!(description.contains(&format!("\"dropped /t\": \"{lost}\"")), "{lost}: {description}");
}

#[test]
fn the_first_burst_of_a_known_publisher_is_limited_only_by_the_buffer() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    recorder.flush();
    recorder.0.signal(Signal::SIGSTOP as i32);
    publish(&publisher, 0..5000);
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/t").len(), 5000);
}

#[test]
fn the_recorder_is_compatible_with_every_publisher_and_shows_only_its_subscriptions() {
    let robot = Robot::new();
    let publishers = [Qos::default(), latched(1)].map(|qos| robot.publisher("/t", qos));
    publish(&publishers[1], 0..1);
    let mut recorder = robot.record_on_command(&["-a"]);
    let entries = graph::entries(robot.node.context()).expect("the graph");
    let subscriptions = entries.iter().filter(|entry| entry.kind == Kind::Subscription);
    let found: Vec<_> = subscriptions.map(|entry| (&*entry.name, entry.qos.durability)).collect();
    assert_eq!(found, [("/t", Durability::Volatile)]);
    let status = publishers[0].event(EventKind::IncompatibleQos).take();
    assert!(matches!(status, Ok(Status::IncompatibleQos(_, None))), "{status:?}");
    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), [0], "it gets what is latched all the same");
}

#[test]
fn in_simulated_time_a_message_has_the_time_that_the_clock_had_when_it_was_sent() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
    let mut recorder = robot.record_on_command(&["--topics", "map", "scan", "--use-sim-time"]);
    for publisher in [&map, &scan] {
        publish(publisher, 0..1);
    }
    // The recorder takes all of these in one round.
    recorder.0.signal(Signal::SIGSTOP as i32);
    for second in 100..103 {
        for publisher in [&time, &scan] {
            publish(publisher, second..second + 1);
        }
    }
    recorder.0.signal(Signal::SIGCONT as i32);
    recorder.finish();
    let mut found: Vec<_> =
        messages(&files(&robot.bag())[0]).iter().map(|one| (one.number, one.received / SECOND)).collect();
    found.sort_unstable();
    assert_eq!(found, [(0, 100), (100, 100), (101, 101), (102, 102)], "only the latched message is from before");
}

#[test]
fn only_the_newest_files_are_kept_and_the_description_counts_these() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
    publish(&map, 7..8);
    let mut recorder = robot.record_on_command(&["-a", "--max-bag-files", "2", "--custom-data", "car=a=1"]);
    for number in 0..4 {
        recorder.ask("split");
        publish(&scan, number..number + 1);
        recorder.flush();
    }
    recorder.finish();
    let left = written::everything_in(&robot.bag());
    assert!(left.keys().eq(&["bag_3.mcap", "bag_4.mcap", "metadata.yaml"].map(|name| robot.bag().join(name))));
    let description = String::from_utf8_lossy(&left[&robot.bag().join("metadata.yaml")]).into_owned();
    assert!(
        description.contains("\"car\": \"a=1\"") && description.matches("message_count: 2").count() == 4,
        "{description}"
    );
    let arguments = ["bag", "--rate", "1000"];
    assert_eq!((robot.played("/scan", &arguments), robot.played("/map", &arguments)), (vec![2, 3], vec![7]));
}

/// FAT has such a limit, too: 4 GiB.
#[test]
fn the_recorder_splits_before_a_file_is_as_large_as_it_may_be() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let shoal = robot.shoal(&["record", "/t", "-o", "bag", "--commands"]);
    let mut recorder = Commanded::start(through(&["prlimit", "--fsize=4000000"], &shoal));
    for number in 0..100 {
        assert!(publisher.publish(&Number(number, 100_000)).is_ok());
    }
    recorder.finish();
    let found: Vec<_> = files(&robot.bag()).iter().flat_map(|file| numbers(file, "/t")).collect();
    assert_eq!(found, (0..100).collect::<Vec<_>>());
}

#[test]
fn a_snapshot_is_split_before_a_file_is_as_large_as_it_may_be() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let map = robot.publisher("/map", latched(1));
    publish(&map, 7..8);
    let shoal = robot.shoal(&["record", "/t", "/map", "-o", "bag", "--commands", "--snapshot", "1000"]);
    let mut recorder = Commanded::start(through(&["prlimit", "--fsize=4000000"], &shoal));
    for number in 0..100 {
        assert!(publisher.publish(&Number(number, 100_000)).is_ok());
    }
    recorder.ask("snapshot");
    recorder.finish();
    let mut found = Vec::new();
    for file in files(&robot.bag()) {
        assert_eq!(numbers(&file, "/map"), [7]);
        found.extend(numbers(&file, "/t"));
    }
    assert_eq!(found, (0..100).collect::<Vec<_>>());
    assert_eq!(robot.played("/map", &["bag", "--rate", "1000"]), [7]);
}

#[test]
fn the_limit_on_files_removes_no_part_of_the_newest_snapshot() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let shoal = robot.shoal(&["record", "/t", "-o", "bag", "--commands", "--snapshot=1000", "--max-bag-files=1"]);
    let mut recorder = Commanded::start(through(&["prlimit", "--fsize=4000000"], &shoal));
    for number in 0..100 {
        assert!(publisher.publish(&Number(number, 100_000)).is_ok());
    }
    recorder.ask("snapshot");
    let first = files(&robot.bag());
    let found: Vec<_> = first.iter().flat_map(|file| numbers(file, "/t")).collect();
    assert_eq!(found, (0..100).collect::<Vec<_>>());
    recorder.ask("snapshot");
    recorder.finish();
    assert!(!first.iter().any(|file| file.exists()), "the second snapshot replaces the first");
}

#[test]
fn options_of_ros2_bag_choose_what_is_recorded() {
    const TOPICS: [&str; 5] = ["/a", "/b", "/_hidden", "/add/_service_event", "/fib/_action/status"];
    let robot = Robot::new();
    let publishers = TOPICS.map(|topic| robot.publisher(topic, latched(1)));
    for (number, publisher) in (0..).zip(&publishers) {
        publish(publisher, number..number + 1);
    }
    let _reader = robot.listener("/b", Qos::default());
    std::fs::write(robot.folder.join("qos.yaml"), "a: {durability: volatile}").expect("a file");
    for (line, expected) in [
        ("-a -s mcap -b 0 --max-bag-duration 0", &[0, 1, 3][..]),
        ("--all-topics --include-hidden-topics --exclude-topics b", &[0, 2, 4]),
        (
            "--topics a --regex b --exclude-regex b --services add --compression-mode file --compression-format zstd",
            &[0, 3],
        ),
        ("--actions fib --topic-types test/Number --no-discovery", &[0, 1, 4]),
        ("-a --ignore-leaf-topics", &[1]),
        ("--all-topics --qos-profile-overrides-path qos.yaml", &[1]),
    ] {
        let said = robot
            .says(&[&["record", "-q", "-o", "bag", "--commands"][..], &line.split(' ').collect::<Vec<_>>()].concat());
        let mut found: Vec<_> = messages(&files(&robot.bag())[0]).iter().map(|message| message.number).collect();
        found.sort_unstable();
        assert_eq!(found, expected, "{line}");
        assert!(said.lines().all(|line| line.contains("test/msg/Number is not installed")), "{line}: {said}");
        std::fs::remove_dir_all(robot.bag()).expect("it is there");
    }
}

#[test]
fn what_has_no_effect_is_reported_also_in_a_quiet_run() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    std::fs::write(robot.folder.join("qos.yaml"), "/typo: {depth: 1}").expect("a file");
    let common = format!("-q -d {} --qos-profile-overrides-path qos.yaml --exclude-topics /b -x nothing", robot.domain);
    let domain = format!("-d is --domain here, so this runs in domain {}", robot.domain);
    for (line, own) in [
        (
            "play x.mcap -m /c:=/d --disable-loan-message",
            ["remapping /c has no", "--disable-loan-message has no", "--delay"],
        ),
        ("record -a --commands -p 10", ["nothing was recorded in", "--polling-interval has no", "--max-bag-duration"]),
    ] {
        let said = robot.says(&line.split(' ').chain(common.split(' ')).collect::<Vec<_>>());
        for text in
            own.into_iter().chain([&*domain, "override of /typo has no", "excluding /b has no", "'nothing' has no"])
        {
            assert!(said.contains(text), "'{text}' is not in {said}");
        }
    }
}

#[test]
fn a_playback_without_a_message_is_no_success() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &[("/a", 1, 0), ("/b", 9 * SECOND, 1)]);
    let (status, said) = robot.run(&["play", "x.mcap", "--topics", "b", "--playback-duration", "1"]);
    assert!(status == Some(1) && said.contains("no message was played"), "{said}");
}

#[test]
fn the_clock_can_follow_the_messages_of_some_topics() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &[("/a", 1, 0), ("/b", 2, 0), ("/a", 3, 0)]);
    for (option, expected) in [(&["--clock-topics", "a"][..], &[1, 3][..]), (&["--clock-topics-all"], &[1, 2, 3])] {
        let clock = robot.clock();
        robot.says(&[&["play", "x.mcap", "--playback-duration", "-1"], option].concat());
        assert_eq!(clock.hear_all().0.iter().map(|time| time >> 32).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn the_recorder_of_a_program_keeps_neither_its_blocked_signals_nor_its_descriptors() {
    let robot = Robot::new();
    let shoal = robot.shoal(&["record", "--frames=2", "-a", "--commands"]);
    let parent = ["sh", "-c", "exec env --block-signal=TERM \"$0\" \"$@\" 9>device"];
    let answers = robot.folder.join("answers");
    let output = std::fs::File::create(&answers).expect("a file");
    let mut recorder = Process::start(through(&parent, &shoal).stdin(Stdio::piped()).stdout(output));
    recorder.tell("join");
    until("the answer", || std::fs::read(&answers).is_ok_and(|frames| frames.ends_with(b"ready")));
    let open = std::fs::read_dir(format!("/proc/{}/fd", recorder.id())).expect("it runs").flatten();
    assert!(!open.filter_map(|entry| entry.path().read_link().ok()).any(|file| file.ends_with("device")));
    recorder.signal(Signal::SIGTERM as i32);
    assert!(recorder.wait().success());
}

#[test]
fn a_file_without_overrides_is_reported_and_the_bag_is_played() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    for text in ["# none today", "{}", "/a: {}"] {
        std::fs::write(robot.folder.join("qos.yaml"), text).expect("a file");
        let said = robot.says(&["play", "x.mcap", "--qos-profile-overrides-path", "qos.yaml"]);
        assert!(said.contains("qos.yaml has no effect") && said.contains("played 5"), "{text}: {said}");
    }
}

#[test]
fn a_duration_of_zero_does_not_play_the_whole_bag() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let (status, said) = robot.run(&["play", "x.mcap", "--playback-duration", "0"]);
    assert!(status == Some(2) && said.contains("0 s is not between"), "{said}");
}

#[test]
fn bounds_of_files_are_reported_in_snapshot_mode() {
    let said = Robot::new().says(&["record", "-a", "--commands", "--snapshot-mode", "--max-bag-duration", "5"]);
    assert!(said.contains("a snapshot is not split by these limits"), "{said}");
}
