//! An option or a QoS override of a command that reads bags either takes effect or is reported.

use super::robot::{Robot, latched, publish};
use super::written::{self, Mode, five};
use shoal_rmw::Qos;
use shoal_test_support::{Process, until};
use std::process::Stdio;

const PLAY: [&str; 5] = ["play", "x.mcap", "-q", "--qos-profile-overrides-path", "qos.yaml"];

fn robot_with_a_bag() -> Robot {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &[five("/a"), five("/map")].concat());
    robot
}

#[test]
fn an_override_takes_effect_however_an_editor_has_saved_it() {
    let text = "# Höhe\r\n/a:\r\n  durability: transient_local\r\n  depth: 5\r\n  deadline:\r\n  lifespan: {}\r\n";
    let utf16 = |unit: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(unit).collect();
    let latin1 = text.chars().map(|c| c as u8).collect();
    let files: [Vec<u8>; 6] = [
        text.into(),
        format!("\u{feff}{}", &text[text.find('/').expect("a topic")..]).into(),
        text.replace(' ', "\u{a0}").into(),
        latin1,
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    for bytes in files {
        let robot = robot_with_a_bag();
        std::fs::write(robot.folder.join("qos.yaml"), bytes).expect("a file");
        let listener = robot.listener("/a", latched(10));
        assert_eq!(robot.says(&[&PLAY[..], &["--topics", "/a"]].concat()), "");
        assert_eq!(listener.hear_all().0, [0, 1, 2, 3, 4]);
    }
}

#[test]
fn each_part_of_an_override_that_does_not_take_effect_is_reported() {
    let robot = robot_with_a_bag();
    for (text, status, report) in [
        ("/a: {depth: 100000}", 0, "depth 100000 is played as depth 65535"),
        ("/a: {history: keep_last, depth: 0}", 0, "depth 0 of /a has no effect"),
        ("/a: {avoid_ros_namespace_conventions: true}", 0, "conventions of /a has no effect"),
        ("/a: {lifespan: 5}", 0, "the lifespan of /a is 5 nanoseconds"),
        ("/a: {depth: 1}\n/a: {depth: 2}", 0, "/a is set twice"),
        ("/a: {depth: 1, depth: 2}", 0, "depth is set twice"),
        ("/a: {depth: 1}\na: {depth: 2}", 0, "/a has two entries"),
        ("/a: {depth: 1}\n/map: {}", 0, "the entry of /map has no effect"),
        ("/map: {reliability: reliable}", 0, "no longer latched"),
        ("/m*: {depth: 1}", 0, "override of /m* has no effect"),
        ("/a: {reliability: BestEffort}", 2, "write reliable or best_effort"),
        ("/a: {deadline: 0.5}", 2, "{sec: 1, nsec: 500000000}"),
        ("/a: {Depth: 1}", 2, "the policies are history, depth"),
    ] {
        std::fs::write(robot.folder.join("qos.yaml"), text).expect("a file");
        let (found, said) = robot.run(&PLAY);
        assert!(found == Some(status) && said.contains(report), "{text}: {found:?}, {said}");
    }
}

#[test]
fn each_option_that_does_not_take_effect_is_reported() {
    let robot = robot_with_a_bag();
    written::file(&robot.folder.join("x.db3"), Mode::Plain, &five("/a"));
    for (line, report) in [
        ("play x.mcap -m /a:=/b /a:=/c", "remapping /a to /c has no effect"),
        ("play x.mcap --topics /a /map --exclude-topics /a", "/a was named, but another option"),
        ("play x.mcap --topics /a /map -x map", "'map' has no effect on /map"),
        ("play x.mcap -r 9 --wait-for nobody", "--wait-for has no effect: it needs --lock-step"),
        ("play x.mcap --log-level debug", "--log-level debug has no effect"),
        ("play x.mcap --playback-duration 1 --playback-until-sec 2", "the later end counts"),
        ("play x.mcap -s sqlite3", "x.mcap has the format mcap"),
        ("play -i x.db3 mcap", "x.db3 has the format sqlite3"),
        ("info x.db3 -s mcap", "x.db3 has the format sqlite3"),
        ("info x.db3 -d 5", "--domain has no effect"),
        ("--dir here validate x.db3", "--dir has no effect"),
        ("repair x.mcap --domain 5", "--domain has no effect"),
        ("tail x.db3 --timeout 1", "--timeout has no effect"),
        ("diff x.mcap x.mcap --exclude-topics /b", "excluding /b has no effect"),
        ("diff x.mcap x.mcap --tolerance 2", "--tolerance has no effect"),
    ] {
        let said = robot.says(&line.split(' ').collect::<Vec<_>>());
        assert!(said.contains(report), "{line}: {said}");
    }
    assert!(!robot.says(&["info", "x.db3", "-s", "sqlite3"]).contains("no effect"));
}

#[test]
fn the_recorder_reports_each_option_that_does_not_take_effect_once() {
    let robot = Robot::new();
    let _publishers = ["/a", "/b"].map(|topic| robot.publisher(topic, Qos::default()));
    let line = "record /a /b -x a --exclude-topics /b --log-level debug --commands";
    let said = robot.says(&line.split(' ').collect::<Vec<_>>());
    for report in ["'a' has no effect on /a", "/b was named, but another", "--log-level debug has no effect"] {
        assert_eq!(said.matches(report).count(), 1, "{report}: {said}");
    }
}

#[test]
fn a_second_name_after_an_exclusion_is_refused_unless_naming_it_has_an_effect() {
    let robot = Robot::new();
    let _publisher = robot.publisher("/other", Qos::default());
    for (line, status, report) in [
        ("--all --exclude /hi /other", 2, "write --exclude-topics /other"),
        ("--all-topics --exclude-regex /hi /other", 2, "write --exclude-topics /other"),
        ("--all --exclude-topics /hi --exclude=/hi /other", 2, "write --exclude-topics /other"),
        ("--all --exclude /x --exclude-regex /hi /other", 2, "write --exclude-topics /other"),
        ("--all --exclude /oth /other", 0, "records /other"),
        ("--all --exclude /hi --topics /other", 0, "records /other"),
        ("/other --all --exclude /hi", 0, "records /other"),
        ("--all --regex oth", 0, "'oth' has no effect: other options select all that it matches"),
    ] {
        let (found, said) =
            robot.run(&"record -o bag --commands".split(' ').chain(line.split(' ')).collect::<Vec<_>>());
        assert!(found == Some(status) && said.contains(report), "{line}: {said}");
        let _ = std::fs::remove_dir_all(robot.bag());
    }
}

#[test]
fn the_warnings_in_json_include_those_of_the_command_line() {
    let robot = robot_with_a_bag();
    for (line, expected) in [
        ("play x.mcap -r 9 --wait-for a --disable-loan-message -x z", "--wait-for --disable-loan-message 'z'"),
        ("diff x.mcap x.mcap --domain 5", "--domain"),
    ] {
        let output = robot.shoal(&[]).args(line.split(' ')).arg("--json").output().expect("shoal starts");
        let summary: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let warnings = summary["warnings"].as_array().expect("a list").iter();
        let options: Vec<_> =
            warnings.filter_map(|text| Some(text.as_str()?.split_once(" has no effect")?.0)).collect();
        assert_eq!(options.join(" "), expected, "{summary}");
    }
}

#[test]
fn the_timeout_of_tail_counts_only_the_chosen_topics() {
    let robot = Robot::new();
    let busy = robot.publisher("/busy", Qos::default());
    let mut recorder = robot.record_on_command(&["-a"]);
    let mut tail = robot.shoal(&["tail", "bag", "-t", "/quiet", "--timeout", "1"]);
    let mut tail = Process::start(tail.stderr(Stdio::null()));
    until("tail has timed out", || {
        publish(&busy, 0..1);
        recorder.flush();
        tail.try_wait().is_some()
    });
    assert_eq!(tail.wait().code(), Some(1));
    recorder.finish();
}
