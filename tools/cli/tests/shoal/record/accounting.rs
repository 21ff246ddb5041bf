//! Each message is in the bag, or is counted where the user looks.

use super::bag::{messages, numbers};
use super::robot::{Commanded, Number, Robot, clock, files, latched, number, publish};
use super::written::{self, Mode, five};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use shoal_registry::Observer;
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::{Durability, Kind, Node, Publisher, Qos, Reliability, graph};
use shoal_test_support::until;
use std::time::{Duration, Instant};

/// Runs `work` while the recorder is stopped.
fn while_stopped(recorder: &mut Commanded, work: impl FnOnce()) {
    recorder.0.signal(Signal::SIGSTOP as i32);
    work();
    recorder.0.signal(Signal::SIGCONT as i32);
}

fn json_of(text: &str) -> Value {
    serde_json::from_str(text).expect("a line of JSON")
}

/// The reliability and durability of each subscription of a topic.
fn requests(robot: &Robot, topic: &str) -> Vec<(Reliability, Durability)> {
    let subscriptions = graph::endpoints(robot.node.context(), Kind::Subscription, topic).expect("the graph");
    let mut found: Vec<_> = subscriptions.iter().map(|it| (it.qos.reliability, it.qos.durability)).collect();
    found.sort();
    found
}

#[test]
fn the_recorder_requests_what_each_publisher_behind_a_bridge_offers_and_writes_each_message_once() {
    let robot = Robot::new();
    let remote = robot.remote_node();
    let map = Publisher::new(&remote, "/t", number(), latched(1)).expect("a publisher");
    publish(&map, 0..1);
    let mut recorder = robot.record_on_command(&["/t"]);
    let strongest = (Reliability::Reliable, Durability::TransientLocal);
    assert_eq!(requests(&robot, "/t"), [strongest]);
    let reliable = Publisher::new(&remote, "/t", number(), Qos::default()).expect("a publisher");
    let local = robot.publisher("/t", Qos { reliability: Reliability::BestEffort, ..Qos::default() });
    publish(&reliable, 1..50);
    publish(&local, 50..100);
    recorder.ask("join");
    let volatile = [Reliability::BestEffort, Reliability::Reliable].map(|it| (it, Durability::Volatile));
    assert_eq!(requests(&robot, "/t"), [volatile[0], volatile[1], strongest]);
    for (publisher, number) in [&map, &reliable, &local].into_iter().zip(100..) {
        publish(publisher, number..number + 1);
    }
    recorder.finish();
    let mut found = numbers(&files(&robot.bag())[0], "/t");
    found.sort_unstable();
    assert_eq!(found, (0..103).collect::<Vec<_>>());
}

#[test]
fn overrides_limit_what_the_recorder_requests_of_a_bridge() {
    let robot = Robot::new();
    let remote = robot.remote_node();
    let _map = Publisher::new(&remote, "/t", number(), latched(1)).expect("a publisher");
    let text = "/t: {reliability: best_effort, durability: volatile}";
    std::fs::write(robot.folder.join("qos.yaml"), text).expect("a file");
    let mut recorder = robot.record_on_command(&["/t", "--qos-profile-overrides-path", "qos.yaml"]);
    assert_eq!(requests(&robot, "/t"), [(Reliability::BestEffort, Durability::Volatile)]);
    recorder.finish();
}

#[test]
fn publishers_that_end_before_the_recorder_finds_them_are_recorded_and_then_leave() {
    for choice in ["--all", "--regex=^/", "--topics=/event"] {
        let robot = Robot::new();
        let mut recorder = robot.record_on_command(&[choice]);
        while_stopped(&mut recorder, || {
            for number in 0..100 {
                publish(&robot.publisher("/event", latched(1)), number..number + 1);
            }
        });
        recorder.ask("split");
        let DomainLocation { root, access } = DomainLocation::from_environment().expect("a place");
        let observer = Observer::open(&root, access, &robot.domain.to_string()).expect("the domain");
        let usage = || observer.usage().slots;
        until("the ended publishers leave", || graph::entries(robot.node.context()).is_ok() && usage() < 20);
        recorder.finish();
        let files = files(&robot.bag());
        assert_eq!(numbers(&files[0], "/event"), (0..100).collect::<Vec<_>>(), "{choice}");
        assert_eq!(numbers(&files[1], "/event"), (84..100).collect::<Vec<_>>(), "{choice}: the newest stay latched");
    }
}

#[test]
fn a_publisher_that_has_ended_before_the_recording_is_not_recorded() {
    let robot = Robot::new();
    let _slow = robot.listener("/t", Qos::default());
    publish(&robot.publisher("/t", Qos::default()), 0..1);
    let mut recorder = robot.record_on_command(&["-a"]);
    publish(&robot.publisher("/t", Qos::default()), 1..2);
    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), [1]);
}

#[test]
fn losses_are_in_the_answers_the_summary_and_the_bag() {
    let robot = Robot::new();
    let camera = robot.publisher("/camera", Qos::default());
    let send = |number| assert!(camera.publish(&Number(number, 60_000)).is_ok());
    let mut recorder = robot.record_on_command(&["-a", "--buffer", "1M", "--json"]);
    send(0);
    recorder.ask("join");
    while_stopped(&mut recorder, || {
        for number in 1..100 {
            send(number);
        }
    });
    recorder.0.tell("join");
    let answer = json_of(&recorder.0.line().expect("an answer"));
    let while_running = json_of(robot.says(&["info", "--json", "bag"]).lines().next().expect("a line"));
    recorder.0.close_input();
    let summary = json_of(&recorder.0.line().expect("a summary"));
    recorder.finish_with_losses();
    let lost = 100 - numbers(&files(&robot.bag())[0], "/camera").len();
    for found in [answer, while_running, summary] {
        assert_eq!(found["dropped"], json!({"/camera": lost}), "{found}");
    }
    let said = robot.says(&["info", "bag"]);
    assert!(said.contains(&format!("{lost} messages while recording")) && said.contains("LOST"), "{said}");
}

#[test]
fn one_large_message_does_not_shorten_the_queue_of_later_small_ones() {
    let robot = Robot::new();
    let markers = robot.publisher("/markers", Qos::default());
    let mut recorder = robot.record_on_command(&["-a"]);
    markers.publish(&Number(0, 3_000_000)).expect("publishing works");
    recorder.ask("join");
    while_stopped(&mut recorder, || publish(&markers, 1..500));
    recorder.finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/markers"), (0..500).collect::<Vec<_>>());
}

#[test]
fn the_buffer_holds_from_the_first_message() {
    let robot = Robot::new();
    let camera = robot.publisher("/camera", Qos::default());
    let send = |number| assert!(camera.publish(&Number(number, 60_000)).is_ok());
    let mut recorder = robot.record_on_command(&["-a", "--buffer", "1M"]);
    send(0);
    recorder.ask("join");
    while_stopped(&mut recorder, || (1..100).for_each(send));
    recorder.finish_with_losses();
    assert_eq!(numbers(&files(&robot.bag())[0], "/camera"), [0].into_iter().chain(84..100).collect::<Vec<_>>());
}

#[test]
fn messages_that_expire_before_the_recorder_takes_them_count_as_lost() {
    let robot = Robot::new();
    let lifespan = Duration::from_millis(1);
    let qos = Qos { lifespan: lifespan.as_nanos() as i64, ..Qos::default() };
    let publisher = robot.publisher("/t", qos);
    let mut recorder = robot.record_on_command(&["-a"]);
    while_stopped(&mut recorder, || {
        publish(&publisher, 0..5);
        publish(&robot.publisher("/new", qos), 0..3);
        let sent = Instant::now();
        until("the end of the lifespan", || sent.elapsed() > lifespan);
    });
    recorder.finish_with_losses();
    assert_eq!(json_of(&robot.says(&["info", "--json", "bag"]))["dropped"], json!({"/t": 5, "/new": 3}));
    assert!(robot.says(&["info", "bag"]).lines().any(|line| line.starts_with("/t") && line.ends_with('5')));
}

#[test]
fn a_definition_of_another_version_of_the_type_is_left_out_with_a_warning() {
    let robot = Robot::new();
    let folder = robot.folder.join("share/test/msg");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("Number.msg"), "uint64 other_name\n").expect("a file");
    let publisher = robot.publisher("/t", latched(1));
    publish(&publisher, 0..1);
    let mut command = robot.shoal(&["record", "/t", "-o", "bag", "--commands", "--quiet"]);
    let said = command.env("AMENT_PREFIX_PATH", &*robot.folder).output().expect("shoal starts").stderr;
    let said = String::from_utf8_lossy(&said);
    assert!(said.contains("/t is recorded without a definition"), "{said}");
    let file = &files(&robot.bag())[0];
    assert_eq!(numbers(file, "/t"), [0]);
    assert!(!String::from_utf8_lossy(&std::fs::read(file).expect("the file")).contains("other_name"));
}

#[test]
fn a_snapshot_begins_with_the_latched_values_of_its_start_also_after_a_reset() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let mode = robot.publisher("/mode", latched(1));
    let scan = robot.publisher("/scan", Qos::default());
    publish(&mode, 1..2);
    let mut recorder = robot.record_on_command(&["/mode", "/scan", "--snapshot", "2", "--use-sim-time"]);
    let mut run = |seconds: std::ops::Range<u64>, change_at: u64| {
        for second in seconds {
            publish(&time, second..second + 1);
            publish(&scan, second..second + 1);
            if second == change_at {
                publish(&mode, second..second + 1);
            }
            recorder.flush();
        }
        recorder.ask("snapshot");
    };
    run(100..110, 108);
    run(0..10, 3);
    recorder.finish();
    let found = |file| (numbers(file, "/mode"), numbers(file, "/scan"));
    let files = files(&robot.bag());
    assert_eq!(
        files.iter().map(|file| found(file.as_path())).collect::<Vec<_>>(),
        [(vec![1, 108], vec![107, 108, 109]), (vec![3], vec![7, 8, 9])]
    );
    assert_eq!(robot.played("/mode", &["bag", "--rate", "1000"]), [1, 108, 3]);
}

#[test]
fn the_player_sets_its_clock_back_for_each_episode() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--use-sim-time"]);
    let seconds = [5, 6, 7, 5, 6];
    for (number, second) in (0..).zip(seconds) {
        publish(&time, second..second + 1);
        publish(&scan, number..number + 1);
    }
    recorder.finish();
    let ticks = robot.clock();
    assert_eq!(robot.played("/scan", &["bag", "--lock-step", "--clock", "1"]), [0, 1, 2, 3, 4]);
    assert_eq!(std::iter::from_fn(|| ticks.take()).collect::<Vec<_>>(), seconds);
    for (option, note) in [("--start-offset", "in every episode"), ("--playback-duration", "leaves out the episodes")] {
        let said = robot.says(&["play", "bag", "--rate", "1000", option, "1"]);
        assert!(said.contains(note), "{option}: {said}");
    }
    assert!(!robot.says(&["play", "bag", "--rate", "1000"]).contains("episode"));
    // As after a repair, or a reindex.
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("the description");
    let ticks = robot.clock();
    assert_eq!(robot.played("/scan", &["bag", "--lock-step", "--clock", "1"]), [0, 1, 2, 3, 4]);
    assert_eq!(std::iter::from_fn(|| ticks.take()).collect::<Vec<_>>(), seconds);
}

#[test]
fn the_player_finds_the_episodes_of_a_bag_that_does_not_list_them() {
    const SECOND: u64 = 1_000_000_000;
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["a.mcap", "b.mcap", "c.mcap"], Mode::Plain);
    let at = |topic, second: u64| (topic, second * SECOND, second);
    written::file(&files[0], Mode::Plain, &[at("/map", 5), at("/a", 7)]);
    written::file(&files[1], Mode::Plain, &[at("/map", 5), at("/a", 8)]);
    written::file(&files[2], Mode::Plain, &[at("/a", 2), at("/a", 4)]);
    let ticks = robot.clock();
    let said = robot.says(&["play", "bag", "--lock-step", "--clock", "1"]);
    assert_eq!(said.matches("the log times go back by").count(), 1, "a repeated latched message is no episode: {said}");
    assert_eq!(std::iter::from_fn(|| ticks.take()).collect::<Vec<_>>(), [5, 6, 7, 8, 2, 3, 4]);
}

#[test]
fn diff_keeps_the_order_of_episodes() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut simulated = robot.record_on_command(&["/scan", "--use-sim-time"]);
    let mut real = Commanded::start(robot.shoal(&["record", "/scan", "-o", "real", "--commands"]));
    for (number, second) in (0..).zip([5, 6, 7, 4, 5]) {
        publish(&time, second..second + 1);
        publish(&scan, number..number + 1);
    }
    simulated.finish();
    real.finish();
    let said = robot.says(&["diff", "bag", "real"]);
    assert!(said.contains("equal: 5 messages"), "{said}");
}

#[test]
fn repair_keeps_the_order_of_episodes() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut simulated = robot.record_on_command(&["/scan", "--use-sim-time"]);
    let mut real = Commanded::start(robot.shoal(&["record", "/scan", "-o", "real", "--commands"]));
    for (number, second) in (0..).zip([50, 51, 52, 4, 5]) {
        publish(&time, second..second + 1);
        publish(&scan, number..number + 1);
    }
    simulated.finish();
    real.finish();
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
    assert!(robot.says(&["repair", "bag"]).contains("metadata.yaml was written"));
    let said = robot.says(&["diff", "bag", "real"]);
    assert!(said.contains("equal: 5 messages"), "{said}");
}

#[test]
fn a_latched_message_of_a_pause_is_played_although_the_file_was_split_meanwhile() {
    let robot = Robot::new();
    let mode = robot.publisher("/mode", latched(1));
    publish(&mode, 0..1);
    let mut recorder = robot.record_on_command(&["-a"]);
    recorder.ask("pause");
    publish(&mode, 1..2);
    recorder.ask("split");
    recorder.ask("resume");
    recorder.finish();
    assert_eq!(robot.played("/mode", &["bag", "--rate", "1000"]), [0, 1]);
}

#[test]
fn two_clocks_that_disagree_do_not_begin_a_file_with_every_tick() {
    let robot = Robot::new();
    let clocks = [(); 2].map(|()| Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher"));
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--use-sim-time"]);
    for second in 0..50 {
        publish(&clocks[0], 1000 + second..1001 + second);
        publish(&clocks[1], second..second + 1);
        publish(&scan, second..second + 1);
    }
    recorder.finish();
    let files = files(&robot.bag());
    let found: Vec<_> = files.iter().flat_map(|file| messages(file)).map(|message| message.number).collect();
    assert_eq!(found, (0..50).collect::<Vec<_>>());
    assert!(files.len() < 25, "{} files", files.len());
}

#[test]
fn options_that_another_option_makes_pointless_are_reported() {
    let robot = Robot::new();
    let _publisher = robot.publisher("/t", Qos::default());
    std::fs::write(robot.folder.join("qos.yaml"), "/t: {durability: volatile, depth: 10}").expect("a file");
    for (line, expected) in [
        ("--snapshot 1 --max-size 1G", "--max-bag-size or --max-bag-duration has no effect"),
        ("--lock-step --buffer 1G", "--buffer has no effect"),
        ("--max-bag-files 2", "--max-bag-files has no effect"),
        ("--include-hidden-topics", "--include-hidden-topics has no effect"),
        ("--custom-data a=1 a=2", "--custom-data a=1 has no effect"),
        ("--qos-profile-overrides-path qos.yaml", "override of /t has no effect in part"),
    ] {
        let words: Vec<_> = "record /t -q -o bag --commands".split(' ').chain(line.split(' ')).collect();
        let said = robot.says(&words);
        assert!(said.contains(expected), "{line}: {said}");
        std::fs::remove_dir_all(robot.bag()).expect("it is there");
    }
}

#[test]
fn diff_and_info_report_what_the_recorder_could_not_count() {
    let robot = Robot::new();
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--custom-data", "incomplete=a", "not recorded /scan=b"]);
    publish(&scan, 0..1);
    recorder.finish();
    let said = robot.says(&["diff", "bag", "bag"]);
    assert!(said.contains("bag is incomplete: a") && said.contains("could not read /scan: b"), "{said}");
    assert!(robot.says(&["info", "bag"]).contains("bag is incomplete: a"));
}

#[test]
fn diff_does_not_call_empty_results_equal_without_a_word() {
    let robot = Robot::new();
    let [log, _pose] = ["/rosout", "/pose"].map(|topic| robot.publisher(topic, Qos::default()));
    let mut recorder = robot.record_on_command(&["-a"]);
    publish(&log, 0..1);
    recorder.finish();
    let said = robot.says(&["diff", "bag", "bag"]);
    assert!(said.starts_with("equal: 1 message on 1 topic; neither bag has a message of /pose\n"), "{said}");
    assert!(said.contains("only /rosout had messages, so no result of a node was compared"), "{said}");
}

#[test]
fn the_player_reports_the_losses_of_selected_topics_that_have_no_message() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--custom-data", "dropped /a=3", "not recorded /b=no room"]);
    publish(&publisher, 0..1);
    recorder.finish();
    drop(publisher);
    let dropped = "the bag lacks messages of /a: the recorder has lost 3\n";
    let failed = "the bag lacks messages of /b: no room\n";
    assert_eq!(robot.says(&["play", "bag", "-q"]), [dropped, failed].concat());
    assert_eq!(robot.says(&["play", "bag", "-q", "-e", "t|b"]), failed);
    assert_eq!(robot.says(&["play", "bag", "-q", "--topics", "/t"]), "");
}

#[test]
fn why_does_not_call_a_player_crashed_whose_messages_are_unread() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/left_unread"));
    let _listener = robot.listener("/left_unread", Qos::default());
    robot.says(&["play", "x.mcap"]);
    let (_, said) = robot.run(&["why", "--json", "/left_unread"]);
    assert!(said.contains("/left_unread any more") && !said.contains("without a shutdown"), "{said}");
}

#[test]
fn why_names_an_ended_publisher_although_a_node_of_its_name_runs_in_another_domain() {
    let (robot, other) = (Robot::new(), Robot::new());
    let _namesake = Node::new(other.node.context(), "driver", "/").expect("a node");
    let _listener = robot.listener("/namesakes", Qos::default());
    let driver = Node::new(robot.node.context(), "driver", "/").expect("a node");
    let publisher = Publisher::new(&driver, "/namesakes", number(), Qos::default()).expect("a publisher");
    drop((publisher, driver));
    let (_, said) = robot.run(&["why", "/namesakes"]);
    assert!(said.contains("no node publishes /namesakes any more: /driver ended"), "{said}");
}
