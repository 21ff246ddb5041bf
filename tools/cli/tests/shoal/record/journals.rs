//! Journals whose publishers are gone.

use super::bag::numbers;
use super::late_joiners::late_joiner;
use super::robot::{Commanded, Robot, files, latched, publish};
use shoal_rmw::{JournalOptions, Publisher};
use std::process::Command;
use std::sync::Arc;

fn journaled(robot: &Robot) -> Arc<Publisher> {
    let publisher = robot.publisher("/log", latched(1));
    let options = JournalOptions { folder: robot.folder.join("journals"), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("a journal");
    publisher
}

/// Leaves a journal of `/log` with the numbers from 0 to 5, in two files.
fn leave_journal(robot: &Robot) {
    for numbers in [0..3, 3..6] {
        publish(&journaled(robot), numbers);
    }
}

fn with_config(robot: &Robot, arguments: &[&str]) -> Command {
    let text = format!("[topics.log]\njournal = \"{}\"\n", robot.folder.join("journals").display());
    std::fs::write(robot.folder.join("shoal.toml"), text).expect("a file");
    let mut command = robot.shoal(arguments);
    command.env("SHOAL_CONFIG", robot.folder.join("shoal.toml"));
    command
}

#[test]
fn a_journal_is_read_as_a_bag_but_is_not_played_into_itself() {
    let robot = Robot::new();
    leave_journal(&robot);
    assert_eq!(robot.played("/log", &["journals", "--rate", "1000"]), [0, 1, 2, 3, 4, 5]);
    assert_eq!(robot.says(&["tail", "journals"]).lines().count(), 6);
    assert!(robot.says(&["info", "--json", "journals"]).contains(r#""messages":6"#));
    assert_eq!(robot.says(&["validate", "journals"]).matches("3 messages, closed").count(), 2);
    let refused = with_config(&robot, &["play", "journals"]).output().expect("shoal starts");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && said.contains("/log to their own journal"), "{said}");
}

#[test]
fn the_recorder_reads_a_journal_without_a_publisher() {
    let robot = Robot::new();
    leave_journal(&robot);
    Commanded::start(with_config(&robot, &["record", "-a", "-o", "bag", "--commands"])).finish();
    assert_eq!(numbers(&files(&robot.bag())[0], "/log"), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn the_recorder_reports_a_journal_that_is_longer_than_its_queue() {
    let robot = Robot::new();
    publish(&journaled(&robot), 0..66_000);
    let mut recording = Robot::watch(with_config(&robot, &["record", "-a", "-o", "bag"]));
    recording.hear("records /log");
    recording.stop();
    assert!(recording.said().join("\n").contains("/log may lack older messages"), "{:?}", recording.said());
}

#[test]
fn a_late_joiner_of_a_recorded_journal_gets_more_than_the_depth() {
    let robot = Robot::new();
    let publisher = journaled(&robot);
    publish(&publisher, 0..3);
    robot.record_on_command(&["/log"]).finish();
    assert_eq!(late_joiner(&robot.bag(), "/log", 2, &[]), [0, 1, 2]);
}

#[test]
fn the_recorder_reports_that_snapshots_do_not_repeat_a_journal() {
    let robot = Robot::new();
    leave_journal(&robot);
    let mut recording = Robot::watch(with_config(&robot, &["record", "-a", "-o", "bag", "--snapshot", "1"]));
    recording.hear("records /log");
    recording.signal(nix::sys::signal::Signal::SIGTERM);
    recording.hear("the journal of /log is not repeated");
}

/// What `shoal echo /log` prints on its standard output and its standard error, in a shell that has the type.
fn echo(robot: &Robot, mut shoal: Command, options: &[&str]) -> [String; 2] {
    let folder = robot.folder.join("prefix/share/test/msg");
    std::fs::create_dir_all(&folder).expect("a folder");
    let idl = "module test { module msg { struct Number { uint64 n; }; }; };";
    std::fs::write(folder.join("Number.idl"), idl).expect("a file");
    shoal.env("AMENT_PREFIX_PATH", robot.folder.join("prefix"));
    shoal.args(["echo", "/log", "--json", "--field", "n", "--timeout", "1"]).args(options);
    let output = shoal.output().expect("shoal starts");
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("UTF-8"))
}

#[test]
fn echo_prints_a_whole_journal_without_a_publisher() {
    let robot = Robot::new();
    leave_journal(&robot);
    publish(&journaled(&robot), 6..300);
    let [printed, said] = echo(&robot, with_config(&robot, &[]), &[]);
    assert!(printed.lines().eq((0..300).map(|number| number.to_string())), "{printed}{said}");
    assert!(!said.contains("older messages"), "{said}");
    let [printed, said] = echo(&robot, with_config(&robot, &[]), &["--no-latched"]);
    assert!(printed.is_empty() && said.contains("waiting for a publisher"), "{printed}{said}");
}

#[test]
fn echo_reports_a_journal_that_is_longer_than_its_queue() {
    let robot = Robot::new();
    let publisher = journaled(&robot);
    publish(&publisher, 0..66_000);
    let [printed, said] = echo(&robot, robot.shoal(&[]), &["--once"]);
    assert!(printed == "65899\n" && said.contains("older messages than the newest 101"), "{printed}{said}");
    drop(publisher);
    let [printed, said] = echo(&robot, with_config(&robot, &[]), &["--once"]);
    assert!(printed == "464\n" && said.contains("older messages than the newest 65536"), "{printed}{said}");
}

#[test]
fn echo_waits_for_a_publisher_if_it_cannot_decode_a_journal() {
    let robot = Robot::new();
    leave_journal(&robot);
    let mut echo = Robot::watch(with_config(&robot, &["echo", "/log"]));
    echo.hear("a journal is left out");
    echo.hear("waiting for a publisher");
    echo.stop();
}

#[test]
fn clean_leaves_the_journals_in_a_folder_that_it_takes_for_a_domain() {
    let robot = Robot::new();
    leave_journal(&robot);
    robot.says(&["clean", "--all", "--dir", "journals"]);
    assert_eq!(robot.says(&["validate", "journals"]).matches("3 messages, closed").count(), 2);
}
