//! The folder of a black box. `tests/ros/cases/black_box.py` kills black boxes at random moments.

use super::bag::numbers;
use super::robot::{latched, publish, Commanded, Number, Robot};
use nix::sys::signal::Signal;
use shoal_rmw::Qos;
use std::path::{Path, PathBuf};

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = std::fs::read_dir(folder).expect("a folder").flatten().map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// The saved bags, each with the end of its name.
fn saved(robot: &Robot) -> Vec<(String, PathBuf)> {
    let reason = |path: &Path| Some(path.file_name()?.to_str()?.splitn(4, '_').nth(3)?.to_owned());
    entries(&robot.bag()).into_iter().filter_map(|path| Some((reason(&path)?, path))).collect()
}

/// The numbers of a topic in all files of a bag.
fn numbers_in(bag: &Path, topic: &str) -> Vec<u64> {
    let files = entries(bag).into_iter().filter(|path| path.extension().is_some_and(|end| end == "mcap"));
    let mut found: Vec<_> = files.flat_map(|file| numbers(&file, topic)).collect();
    found.sort_unstable();
    found.dedup();
    found
}

fn kill(mut recorder: Commanded) {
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
        recorder.ask("flush 60");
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
        robot.says(&["validate", "--strict", bag]);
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
        recorder.ask("flush 60");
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
fn a_second_recorder_leaves_a_running_black_box_alone() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["--black-box", "10"]);
    let (status, said) = robot.run(&["record", "--black-box", "10", "-o", "bag"]);
    assert!(status == Some(2) && said.contains("another recorder writes the black box"), "{said}");
    assert_eq!(saved(&robot), []);
    recorder.finish();
}
