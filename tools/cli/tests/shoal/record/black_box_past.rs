//! What a black box holds follows the traffic in its span, and not the robot's past.

use super::black_box::{entries, numbers_in, saved};
use super::robot::{Commanded, Number, Robot, clock, latched, number, publish};
use nix::sys::signal::Signal;
use shoal_registry::Observer;
use shoal_rmw::{Kind, Publisher, Qos, TypeHash, TypeInfo};
use shoal_shm::segment::Access;
use shoal_test_support::{domain_root, sized, until};
use std::path::PathBuf;
use std::sync::Arc;

/// A black box of two simulated seconds, beside a topic that lets its time pass.
struct Scene {
    recorder: Commanded,
    steady: Arc<Publisher>,
    time: Arc<Publisher>,
    robot: Robot,
}

impl Scene {
    fn new() -> Scene {
        let robot = Robot::new();
        let steady = robot.publisher("/steady", Qos::default());
        let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
        let mut recorder =
            robot.record_on_command(&["--black-box", "2", "--passive", "--use-sim-time", "--exclude-topics", "/clock"]);
        publish(&time, 1..2);
        recorder.flush();
        Scene { recorder, steady, time, robot }
    }

    /// Publishes until the description of the black box lacks `text`, and returns the description.
    fn run_until_without(&mut self, text: &str) -> String {
        let path = self.robot.bag().join("current/metadata.yaml");
        let (mut description, mut second) = (String::new(), 1);
        until(&format!("a black box without {text}"), || {
            second += 1;
            publish(&self.time, second..second + 1);
            publish(&self.steady, 0..1);
            self.recorder.0.tell("join");
            self.recorder.0.line().expect("an answer");
            description = std::fs::read_to_string(&path).expect("the file is there");
            !description.contains(text)
        });
        description
    }

    fn save(&mut self) -> PathBuf {
        self.recorder.ask("snapshot");
        saved(&self.robot).pop().expect("a bag").1
    }

    fn subscriptions(&self) -> usize {
        let observer = Observer::open(domain_root(), Access::Owner, &self.robot.domain.to_string());
        observer.expect("the domain is there").slots().iter().filter(|it| it.kind == Kind::Subscription).count()
    }
}

#[test]
fn restarting_nodes_leave_nothing_once_the_span_has_passed() {
    let mut scene = Scene::new();
    let slots = scene.subscriptions();
    for run in 0..30 {
        // Two latched publishers of one topic cause an entry in `custom_data`.
        let names = ["/past/map".to_owned(), format!("/past/run_{run}"), format!("/past/run_{run}")];
        let publishers = names.map(|name| scene.robot.publisher(&name, latched(1)));
        let _silent = scene.robot.publisher(&format!("/past/silent_{run}"), Qos::default());
        let _hidden = scene.robot.publisher(&format!("/past/_hidden_{run}"), Qos::default());
        for publisher in &publishers {
            publisher.publish(&Number(run, 100_000)).expect("publishing works");
        }
        scene.recorder.flush();
    }
    // With a new message, saving begins a file that repeats none of the large messages, and so ends soon.
    publish(&scene.steady, 0..1);
    assert_eq!(numbers_in(&scene.save(), "/past/run_29"), [29]);

    let description = scene.run_until_without("/past");
    assert_eq!(description.matches("topic_metadata").count(), 1, "{description}");
    assert_eq!(scene.subscriptions(), slots, "the recorder has kept subscriptions");
    let size = |file: &PathBuf| file.metadata().expect("a file").len();
    assert!(entries(&scene.save()).iter().all(|file| size(file) < 100_000), "a file repeats a latched message");

    // A topic that comes again is recorded from its first message, under the ID of an earlier one.
    publish(&scene.robot.publisher("/past/run_3", Qos::default()), 40..50);
    let bag = scene.save();
    assert_eq!(numbers_in(&bag, "/past/run_3"), (40..50).collect::<Vec<_>>());
    scene.robot.says(&["validate", bag.to_str().expect("a plain name")]);
    scene.recorder.finish();
}

#[test]
fn a_large_map_does_not_keep_the_messages_of_ended_topics() {
    let mut scene = Scene::new();
    let map = scene.robot.publisher("/map", latched(1));
    map.publish(&Number(0, 4_000_000)).expect("publishing works");
    // Saving begins a file with the map, which the other messages never outweigh.
    scene.save();
    // A publisher that ends before the recorder has read it keeps its slot in the registry.
    scene.recorder.0.signal(Signal::SIGSTOP as i32);
    publish(&scene.robot.publisher("/past", latched(1)), 0..1);
    scene.recorder.0.signal(Signal::SIGCONT as i32);
    let current = scene.robot.bag().join("current");
    let mut second = 1;
    let mut advance = |scene: &mut Scene| {
        second += 10;
        publish(&scene.time, second..second + 1);
        publish(&scene.steady, 0..1);
        scene.recorder.ask("join");
    };
    until("the end of the file", || {
        // The messages of all these rounds together are far smaller than the map.
        advance(&mut scene);
        current.join("current_2.mcap").exists()
    });
    advance(&mut scene);
    let bag = scene.save();
    assert_eq!([numbers_in(&bag, "/past"), numbers_in(&bag, "/map")], [vec![], vec![0]]);
    scene.recorder.finish();
}

#[test]
fn static_transforms_and_the_latched_messages_of_running_nodes_stay() {
    let mut scene = Scene::new();
    let transforms = TypeInfo { name: "tf2_msgs/msg/TFMessage".into(), hash: TypeHash::NONE, ..number() };
    publish(&Publisher::new(&scene.robot.node, "/tf_static", transforms, latched(1)).expect("a publisher"), 1..2);
    let running = scene.robot.publisher("/map", latched(1));
    publish(&running, 2..3);
    let ending = ["/map", "/past"].map(|topic| scene.robot.publisher(topic, latched(1)));
    for publisher in &ending {
        publish(publisher, 3..4);
    }
    scene.recorder.flush();
    drop(ending);
    scene.run_until_without("/past");
    let bag = scene.save();
    assert_eq!([numbers_in(&bag, "/tf_static"), numbers_in(&bag, "/map")], [[1], [2]]);
    scene.recorder.finish();
}

#[test]
fn a_loss_is_listed_only_while_the_bag_has_its_file() {
    let mut scene = Scene::new();
    let publisher = scene.robot.publisher("/t", Qos { lifespan: 1, ..Qos::default() });
    scene.recorder.ask("join");
    publish(&publisher, 0..5);
    scene.recorder.0.tell("snapshot");
    assert_eq!(scene.recorder.0.line().as_deref(), Some(r#"{"dropped":{"/t":5},"outcome":"ready"}"#));
    scene.run_until_without("dropped /t");
    scene.recorder.finish_with_losses();
}

#[test]
fn a_forgotten_topic_is_not_reported_as_one_without_a_publisher() {
    let robot = Robot::new();
    let steady = robot.publisher("/steady", Qos::default());
    let mut recorder = robot.record(&["--black-box", "0.1", "/steady", "/past", "/never"]);
    let mut past = Some(robot.publisher("/past", Qos::default()));
    recorder.hear("records /past");
    let description = || std::fs::read_to_string(robot.bag().join("current/metadata.yaml")).expect("a file");
    for is_listed in [true, false] {
        until("a change of the topics", || {
            publish(&steady, 0..1);
            description().contains("/past") == is_listed
        });
        drop(past.take());
    }
    recorder.stop();
    let said = recorder.said().join("\n");
    assert!(said.contains("/never had no publisher") && !said.contains("/past had"), "{said}");
}

/// The bytes that a black box of 4 seconds writes per message of a trickle, which goes round the `busy` topics. The
/// seconds are simulated. Beside those topics there are `silent` ones, and a latched map of `map_bytes`.
fn bytes_per_message(busy: usize, silent: usize, map_bytes: usize) -> u64 {
    let messages = sized(60, 300);
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let topic = |number| robot.publisher(&format!("/sensor_{number}"), Qos::default());
    let publishers: Vec<_> = (0..busy + silent).map(topic).collect();
    let map = robot.publisher("/map", latched(1));
    map.publish(&Number(0, map_bytes)).expect("publishing works");
    let mut recorder = robot.record_on_command(&["--black-box", "4", "--use-sim-time", "--flush-interval", "0.001"]);
    let io = format!("/proc/{}/io", recorder.0.id());
    let written = || {
        let text = std::fs::read_to_string(&io).expect("the recorder runs");
        text.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse::<u64>().ok()).expect("a count")
    };
    let mut send = |seconds: std::ops::Range<u64>| {
        for second in seconds {
            publish(&time, second..second + 1);
            publishers[second as usize % busy].publish(&Number(second, 1000)).expect("publishing works");
            recorder.ask("join");
        }
    };
    // Each topic is described once for its first message.
    let first = 2 + busy as u64;
    send(1..first);
    let before = written();
    send(first..first + messages);
    (written() - before) / messages
}

#[test]
fn what_a_black_box_writes_follows_the_new_messages_whatever_the_topics_are() {
    let costs = [(1, 0, 2_000_000), (1, 300, 0), (50, 250, 0)]
        .map(|(busy, silent, map_bytes)| bytes_per_message(busy, silent, map_bytes));
    assert!(costs.iter().all(|bytes| *bytes < 10_000), "bytes for each message of 1,000 bytes: {costs:?}");
}
