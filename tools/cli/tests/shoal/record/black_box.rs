//! The folder of a black box. `tests/ros/cases/black_box.py` kills black boxes at random moments.

use super::bag::numbers;
use super::robot::{Commanded, Number, Robot, clock, latched, publish};
use nix::sys::signal::Signal;
use shoal_rmw::{Publisher, Qos};
use shoal_test_support::{mount, privileged, until};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = std::fs::read_dir(folder).expect("a folder").flatten().map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// The saved bags, each with the end of its name.
pub fn saved(robot: &Robot) -> Vec<(String, PathBuf)> {
    let reason = |path: &Path| Some(path.file_name()?.to_str()?.splitn(4, '_').nth(3)?.to_owned());
    entries(&robot.bag()).into_iter().filter_map(|path| Some((reason(&path)?, path))).collect()
}

/// The numbers of a topic in all files of a bag.
pub fn numbers_in(bag: &Path, topic: &str) -> Vec<u64> {
    let files = entries(bag).into_iter().filter(|path| path.extension().is_some_and(|end| end == "mcap"));
    let mut found: Vec<_> = files.flat_map(|file| numbers(&file, topic)).collect();
    found.sort_unstable();
    found.dedup();
    found
}

pub fn kill(mut recorder: Commanded) {
    recorder.0.signal(Signal::SIGKILL as i32);
    recorder.0.wait();
}

#[test]
fn a_loop_of_restarts_keeps_the_first_crash_and_the_last_ones() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    for number in 0..6 {
        let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
        publish(&publisher, number..number + 1);
        recorder.flush();
        kill(recorder);
        assert_eq!(numbers_in(&robot.bag().join("current"), "/t"), [number]);
    }
    robot.record_on_command(&["--black-box", "1000"]).finish();
    let found: Vec<_> = saved(&robot).into_iter().map(|(reason, bag)| (reason, numbers_in(&bag, "/t"))).collect();
    let expected = [("crash", vec![0]), ("crash_again", vec![4]), ("crash_again", vec![5]), ("stop", vec![])];
    assert_eq!(found, expected.map(|(reason, numbers)| (reason.to_owned(), numbers)));
}

#[test]
fn a_trigger_saves_a_bag_that_later_messages_do_not_change() {
    let robot = Robot::new();
    let map = robot.publisher("/map", latched(1));
    let scan = robot.publisher("/scan", Qos::default());
    publish(&map, 7..8);
    let mut recorder = robot.record_on_command(&["--black-box", "1000", "--black-box-keep", "2"]);
    for number in 0..3 {
        publish(&scan, number..number + 1);
        recorder.ask("snapshot");
    }
    publish(&scan, 3..4);
    recorder.finish();
    let saved = saved(&robot);
    assert_eq!(saved.iter().map(|(reason, _)| reason).collect::<Vec<_>>(), ["trigger", "trigger", "stop"]);
    for ((_, bag), count) in saved.iter().zip(2..) {
        let bag = bag.to_str().expect("a plain name");
        robot.says(&["validate", bag]);
        assert_eq!(robot.played("/scan", &[bag, "--rate", "1000"]), (0..count).collect::<Vec<_>>());
        assert_eq!(robot.played("/map", &[bag, "--rate", "1000"]), [7]);
    }
}

#[test]
fn a_black_box_stays_within_its_size_and_keeps_the_latched_and_the_newest_messages() {
    const LIMIT: u64 = 4 << 20;
    let robot = Robot::new();
    let map = robot.publisher("/map", latched(1));
    let camera = robot.publisher("/camera", Qos::default());
    publish(&map, 7..8);
    let mut recorder = robot.record_on_command(&["--black-box", "1000", "--black-box-size", &LIMIT.to_string()]);
    for number in 0..100 {
        camera.publish(&Number(number, 200_000)).expect("publishing works");
        recorder.flush();
    }
    kill(recorder);
    let current = robot.bag().join("current");
    let size: u64 = entries(&current).iter().map(|file| file.metadata().expect("a file").len()).sum();
    assert!((LIMIT / 2..=LIMIT).contains(&size), "{size} bytes");
    let found = numbers_in(&current, "/camera");
    assert_eq!(found, (found[0]..100).collect::<Vec<_>>());
    assert_eq!(numbers_in(&current, "/map"), [7]);
}

#[test]
fn the_traffic_after_a_failure_does_not_push_out_what_led_to_it() {
    let robot = Robot::new();
    let (command, camera) = (robot.publisher("/cmd", Qos::default()), robot.publisher("/camera", Qos::default()));
    let mut recorder = robot.record_on_command(&["--black-box", "1000", "--black-box-size", "2M"]);
    publish(&command, 0..1);
    recorder.0.signal(Signal::SIGURG as i32);
    for number in 0..40 {
        camera.publish(&Number(number, 100_000)).expect("publishing works");
        recorder.flush();
    }
    recorder.finish();
    let (reason, bag) = &saved(&robot)[0];
    assert_eq!((reason.as_str(), numbers_in(bag, "/cmd")), ("node_died", vec![0]));
}

#[test]
fn silence_expires_nothing_and_adds_no_files() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["--black-box", "1"]);
    publish(&publisher, 0..1);
    recorder.ask("snapshot");
    let saved_at = Instant::now();
    until("the end of the span", || saved_at.elapsed() > Duration::from_millis(1100));
    recorder.ask("snapshot");
    recorder.ask("snapshot");
    let (_, bag) = saved(&robot).pop().expect("a bag");
    assert_eq!(numbers_in(&bag, "/t"), [0]);
    assert_eq!(entries(&bag), [bag.join("current_0.mcap"), bag.join("metadata.yaml")]);
    recorder.finish();
}

#[test]
fn files_expire_by_simulated_time_also_across_a_reset() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--black-box", "250", "--use-sim-time"]);
    for (number, second) in (0..).zip([1000, 1100, 1200, 1300, 100, 200]) {
        publish(&time, second..second + 1);
        publish(&scan, number..number + 1);
        recorder.ask("snapshot");
    }
    let (_, bag) = saved(&robot).pop().expect("a bag");
    assert_eq!(numbers_in(&bag, "/scan"), [2, 3, 4, 5]);
    recorder.finish();
}

#[test]
fn a_reported_failure_saves_what_led_to_it_and_repeats_like_a_death() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    publish(&publisher, 0..1);
    for count in 1..=2 {
        recorder.0.signal(Signal::SIGURG as i32);
        until("a saved bag", || saved(&robot).len() == count);
    }
    recorder.finish();
    let found: Vec<_> = saved(&robot).into_iter().map(|(reason, bag)| (reason, numbers_in(&bag, "/t"))).collect();
    assert_eq!(found, ["node_died", "node_died_again", "stop"].map(|reason| (reason.to_owned(), vec![0])));
}

#[test]
fn restarts_on_a_full_disk_leave_the_recordings_alone() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    publish(&publisher, 0..1);
    recorder.finish();
    let before = entries(&robot.bag());
    for _ in 0..3 {
        let (status, said) = robot.run(&["record", "--black-box", "1000", "-o", "bag", "--min-free", "1000T"]);
        assert!(status == Some(1) && said.contains("make room, or lower --min-free"), "{said}");
    }
    assert_eq!(entries(&robot.bag()), before);
    assert_eq!(numbers_in(&saved(&robot)[0].1, "/t"), [0]);
}

#[test]
fn a_missing_file_is_reported_and_the_rest_is_saved() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record(&["/t", "--black-box", "1000"]);
    recorder.hear("records /t");
    for number in 0..3 {
        publish(&publisher, number..number + 1);
        if number == 2 {
            std::fs::remove_file(robot.bag().join("current/current_1.mcap")).expect("it is there");
        }
        recorder.signal(Signal::SIGUSR1);
        until("a saved bag", || saved(&robot).len() as u64 == number + 1);
    }
    std::fs::remove_file(robot.bag().join("current/current_0.mcap")).expect("it is there");
    recorder.stop();
    assert_eq!(recorder.said().iter().filter(|line| line.contains(".mcap is gone")).count(), 2);
    for ((_, bag), (expected, status)) in saved(&robot)[2..].iter().zip([(vec![0, 2], 1), (vec![2], 0)]) {
        let path = bag.to_str().expect("a plain name");
        assert_eq!(robot.run(&["validate", path]).0, Some(status), "only a gap fails");
        assert_eq!(numbers_in(bag, "/t"), expected);
    }
}

#[test]
fn a_failed_black_box_gives_no_advice_for_an_empty_recording() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record(&["/t", "--black-box", "1000"]);
    recorder.hear("records /t");
    std::fs::rename(robot.bag().join("current"), robot.folder.join("moved")).expect("it is there");
    publish(&publisher, 0..1);
    assert_eq!(recorder.wait(), Some(2));
    let said = recorder.said();
    assert!(!said.iter().any(|line| line.contains("nothing was")), "{said:?}");
}

#[test]
fn a_quiet_recorder_warns_of_a_type_without_a_definition() {
    for options in [&["--black-box", "10", "--quiet"][..], &["/t", "--quiet"]] {
        let robot = Robot::new();
        let _publisher = robot.publisher("/t", Qos::default());
        let mut recorder = robot.record(options);
        recorder.hear("/t is recorded without a definition");
        recorder.stop();
    }
}

#[test]
fn a_second_recorder_leaves_a_running_black_box_alone() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["--black-box", "10"]);
    let (status, said) = robot.run(&["record", "--black-box", "10", "-o", "bag"]);
    assert!(status == Some(2) && said.contains("another recorder writes the black box"), "{said}");
    assert_eq!(saved(&robot), []);
    recorder.finish();
}

#[test]
fn requested_bags_stay_unless_their_number_is_limited() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    for _ in 0..5 {
        recorder.ask("snapshot");
    }
    recorder.finish();
    assert_eq!(saved(&robot).iter().filter(|(reason, _)| reason == "trigger").count(), 5);
}

#[test]
fn requests_leave_room_on_the_disk_for_the_recording_and_for_failures() {
    privileged(|| {
        let robot = Robot::new();
        std::fs::create_dir(robot.bag()).expect("a folder");
        mount("tmpfs", &robot.bag(), 0, "size=16m").expect("a disk");
        let publisher = robot.publisher("/t", Qos::default());
        let recorder = robot.record_on_command(&["--black-box", "1000", "--black-box-size=2M", "--min-free=1M"]);
        let answers: Vec<_> = (0..12)
            .map(|number| {
                publisher.publish(&Number(number, 1 << 20)).expect("publishing works");
                recorder.answer_to("snapshot")
            })
            .collect();
        let granted = answers.iter().take_while(|answer| answer.contains("ready")).count();
        assert!(granted > 3 && answers[11].contains("was not saved: the disk"), "{answers:?}");
        for failures in 1..=3 {
            publisher.publish(&Number(100, 1 << 20)).expect("publishing works");
            recorder.0.signal(Signal::SIGURG as i32);
            until("a bag for the failure", || saved(&robot).len() == granted + failures);
        }
        kill(recorder);
    });
}

#[test]
fn files_expire_although_each_one_ends_with_a_failure() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--black-box", "150", "--use-sim-time"]);
    for number in 0..4 {
        publish(&time, 100 * number + 100..100 * number + 101);
        publish(&scan, number..number + 1);
        recorder.ask("join");
        let before = saved(&robot).pop();
        recorder.0.signal(Signal::SIGURG as i32);
        until("a saved bag", || saved(&robot).pop() != before);
    }
    assert_eq!(numbers_in(&saved(&robot).pop().expect("a bag").1, "/scan"), [2, 3]);
    recorder.finish();
}

#[test]
fn info_shows_why_a_bag_was_saved() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    recorder.ask("snapshot");
    kill(recorder);
    robot.record_on_command(&["--black-box", "1000"]).finish();
    let reasons = ["it was requested", "the previous recorder did not end regularly", "the recorder was stopped"];
    assert_eq!(saved(&robot).len(), reasons.len());
    for ((_, bag), reason) in saved(&robot).iter().zip(reasons) {
        let bag = bag.to_str().expect("a plain name");
        assert!(robot.says(&["info", bag]).contains(&format!("because {reason}")), "{bag}");
        assert!(robot.says(&["info", "--json", bag]).contains(&format!(r#""saved_because":"{reason}""#)), "{bag}");
    }
}
