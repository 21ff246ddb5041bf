//! A black box with `--black-box-memory`.

use super::black_box::{entries, kill, numbers_in, saved};
use super::robot::{Commanded, Robot, publish};
use nix::sys::signal::Signal;
use shoal_rmw::Qos;
use shoal_test_support::{Right, TempDir, may, through, until};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

/// A folder in a tmpfs.
struct Memory(TempDir);

impl Memory {
    fn new() -> Memory {
        Memory(TempDir::in_tmpfs())
    }

    fn record(&self, robot: &Robot, arguments: &[&str]) -> Commanded {
        let folder = self.0.path().to_str().expect("a plain name");
        robot.record_on_command(&[&["--black-box", "1000", "--black-box-memory", folder], arguments].concat())
    }

    /// The saved bags.
    fn waiting(&self) -> Vec<PathBuf> {
        let is_saved = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('0'));
        entries(self.0.path()).into_iter().filter(is_saved).collect()
    }
}

fn saved_numbers(robot: &Robot) -> Vec<(String, Vec<u64>)> {
    saved(robot).into_iter().map(|(reason, bag)| (reason, numbers_in(&bag, "/t"))).collect()
}

fn bag(reason: &str, numbers: std::ops::Range<u64>) -> (String, Vec<u64>) {
    (reason.to_owned(), numbers.collect())
}

#[test]
fn only_incidents_reach_the_disk_and_a_kill_loses_nothing() {
    let (robot, memory) = (Robot::new(), Memory::new());
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = memory.record(&robot, &[]);
    publish(&publisher, 0..3);
    recorder.flush();
    assert_eq!(entries(&robot.bag()), [robot.bag().join(".lock")]);
    kill(recorder);

    let mut recorder = memory.record(&robot, &[]);
    publish(&publisher, 3..5);
    recorder.ask("snapshot");
    until("two bags on the disk", || saved(&robot).len() == 2);
    publish(&publisher, 5..6);
    recorder.finish();
    assert_eq!(saved_numbers(&robot), [bag("crash", 0..3), bag("trigger", 3..5), bag("stop", 3..6)]);
    assert_eq!(entries(memory.0.path()), [memory.0.path().join(".lock")]);
    for (_, bag) in saved(&robot) {
        robot.says(&["validate", bag.to_str().expect("a plain name")]);
    }
}

#[test]
fn a_loop_of_restarts_writes_its_first_bag_and_keeps_the_last_one_in_memory() {
    let (robot, memory) = (Robot::new(), Memory::new());
    let publisher = robot.publisher("/t", Qos::default());
    let recorder = memory.record(&robot, &[]);
    publish(&publisher, 0..1);
    recorder.0.signal(Signal::SIGURG as i32);
    until("the first bag on the disk", || saved(&robot).len() == 1 && memory.waiting().is_empty());
    for number in 1..3 {
        let before = memory.waiting();
        publish(&publisher, number..number + 1);
        recorder.0.signal(Signal::SIGURG as i32);
        until("one other bag in memory", || matches!(&memory.waiting()[..], [bag] if !before.contains(bag)));
    }
    assert_eq!(saved_numbers(&robot), [bag("node_died", 0..1)]);
    kill(recorder);
    memory.record(&robot, &[]).finish();
    let expected = [bag("node_died", 0..1), bag("node_died_again", 0..3), bag("crash", 0..3), bag("stop", 0..0)];
    assert_eq!(saved_numbers(&robot), expected);
}

#[test]
fn bags_wait_in_memory_while_the_disk_fails_but_not_too_many() {
    let (robot, memory) = (Robot::new(), Memory::new());
    let publisher = robot.publisher("/t", Qos::default());
    // No folder can be made under this name.
    let obstacle = robot.bag().join(".copying");
    std::fs::create_dir(robot.bag()).and_then(|()| std::fs::write(&obstacle, "")).expect("a file");
    let mut recorder = memory.record(&robot, &[]);
    for number in 0..3 {
        publish(&publisher, number..number + 1);
        recorder.ask("snapshot");
    }
    publish(&publisher, 3..4);
    recorder.0.tell("snapshot");
    let answer = recorder.0.line().expect("an answer");
    assert!(answer.contains("was not saved") && answer.contains("3 bags still wait"), "{answer}");
    recorder.flush();
    kill(recorder);

    kill(memory.record(&robot, &[]));
    let waiting: Vec<_> = memory.waiting().iter().map(|bag| numbers_in(bag, "/t").len()).collect();
    assert_eq!(waiting, [1, 2, 3, 4], "the requested bags and the crash");
    std::fs::remove_dir_all(memory.0.path().join("current")).expect("it is there");
    std::fs::remove_file(obstacle).expect("it is there");
    memory.record(&robot, &[]).finish();
    let expected = [("trigger", 1), ("trigger", 2), ("trigger", 3), ("crash", 4), ("stop", 0)];
    assert_eq!(saved_numbers(&robot), expected.map(|(reason, count)| bag(reason, 0..count)));
}

#[test]
fn the_bag_of_a_killed_recorder_without_memory_is_saved_too() {
    let (robot, memory) = (Robot::new(), Memory::new());
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    publish(&publisher, 0..1);
    recorder.flush();
    kill(recorder);
    memory.record(&robot, &[]).finish();
    assert_eq!(saved_numbers(&robot), [bag("crash", 0..1), bag("stop", 0..0)]);
}

#[test]
fn a_wrong_folder_is_refused_with_the_reason() {
    let (robot, memory) = (Robot::new(), Memory::new());
    let folder = memory.0.path().to_str().expect("a plain name");
    let mut recorder = memory.record(&robot, &[]);
    for (output, wanted, reason) in [
        ("other", "/proc", "it is not in memory"),
        ("other", folder, "another recorder writes the black box"),
        (&format!("{folder}/same"), &format!("{folder}/same/"), "it is also the folder of the saved bags"),
    ] {
        let arguments = ["record", "--black-box", "1", "--min-free", "1M", "-o", output, "--black-box-memory", wanted];
        let (status, said) = robot.run(&arguments);
        assert!(status == Some(2) && said.contains(reason), "{said}");
    }
    recorder.finish();
}

/// The permission bits and the group of each file of a bag.
fn rights_in(bag: &Path) -> Vec<(u32, u32)> {
    let found = entries(bag).into_iter().flat_map(|file| file.metadata());
    let mut rights: Vec<_> = found.map(|file| (file.mode() & 0o777, file.gid())).collect();
    rights.dedup();
    rights
}

#[test]
fn files_in_memory_are_as_private_as_the_domain_and_those_on_the_disk_follow_the_umask() {
    let own = nix::unistd::getegid().as_raw();
    let other = if may(Right::OtherUsers) { 4242 } else { own };
    for (group, expected) in [(None, (0o600, own)), (Some(other), (0o660, other))] {
        let (robot, memory) = (Robot::new(), Memory::new());
        let mut shoal = robot.shoal(&["record", "--black-box=1000", "-o", "bag", "--commands", "--black-box-memory"]);
        shoal.arg(memory.0.path()).envs(group.map(|group| ("SHOAL_GROUP", group.to_string())));
        let mut shoal = through(&["sh", "-c", "umask 022 && exec \"$0\" \"$@\""], &shoal);
        shoal.current_dir(&robot.folder);
        let mut recorder = Commanded::start(shoal);
        assert_eq!(rights_in(&memory.0.path().join("current")), [expected]);
        recorder.finish();
        assert_eq!(rights_in(&saved(&robot)[0].1), [(0o644, own)]);
    }
}

#[test]
fn what_another_user_has_made_in_memory_is_refused() {
    if !may(Right::OtherUsers) {
        return;
    }
    for name in ["", "current", "0001_2026-01-01_00-00-00_trigger"] {
        let (robot, memory) = (Robot::new(), Memory::new());
        let foreign = memory.0.path().join(name);
        std::fs::create_dir_all(&foreign).and_then(|()| chown(&foreign, Some(4242), None)).expect("a folder");
        let folder = memory.0.path().to_str().expect("a plain name");
        let (status, said) = robot.run(&["record", "--black-box=1", "--commands", "--black-box-memory", folder]);
        assert!(status == Some(2) && said.contains("belongs to another user"), "{name}: {said}");
    }
}
