//! Each tool tells the user if a bag lacks messages, has them twice, or is read in the wrong order.

use super::robot::{Commanded, Number, Robot, clock, files, latched, number, publish};
use super::work::{corrupt, write_chunks};
use super::written::{self, Mode, five};
use nix::sys::signal::Signal;
use shoal_rmw::{Publisher, Qos, TypeInfo};

/// Records three files, each with one message of `/t`.
fn three_files(options: &[&str]) -> Robot {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&[&["/t"], options].concat());
    for number in 0..3 {
        if number > 0 {
            recorder.ask("split");
        }
        publisher.publish(&Number(number, 100_000)).expect("publishing works");
    }
    recorder.finish();
    robot
}

/// What `play`, `tail`, `info` and `diff` print for a bag or a file.
fn outputs(robot: &Robot, input: &str) -> [String; 4] {
    [&["play", "--rate=1000", input][..], &["tail", input], &["info", input], &["diff", input, input]]
        .map(|line| robot.says(line))
}

fn validation_status(robot: &Robot) -> i32 {
    robot.run(&["validate", "bag"]).0.expect("a status")
}

#[track_caller]
fn all_say(robot: &Robot, input: &str, text: &str) {
    for said in outputs(robot, input) {
        assert!(said.contains(text), "{said}");
    }
}

#[test]
fn the_losses_of_the_recorder_are_reported_for_a_bag_and_for_one_of_its_files() {
    let robot = three_files(&["--custom-data", "not recorded /t=no memory", "incomplete=cut off"]);
    for input in ["bag", "bag/bag_1.mcap"] {
        all_say(&robot, input, "no memory");
        all_say(&robot, input, "is incomplete: cut off");
    }
    assert!(!robot.says(&["tail", "bag", "--topic=/other"]).contains("no memory"));
}

#[test]
fn a_file_that_the_metadata_does_not_list_is_reported() {
    let robot = three_files(&[]);
    std::fs::copy(&files(&robot.bag())[0], robot.bag().join("other.mcap")).expect("a copy");
    all_say(&robot, "bag", "metadata.yaml does not list it");
}

#[test]
fn a_missing_file_is_reported_without_metadata_and_after_a_repair() {
    for has_metadata in [true, false] {
        let robot = three_files(&[]);
        std::fs::remove_file(&files(&robot.bag())[1]).expect("it is there");
        if !has_metadata {
            std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
            all_say(&robot, "bag", "bag_1.mcap");
        }
        assert_eq!(validation_status(&robot), 1, "with metadata: {has_metadata}");
        robot.says(&["repair", "bag"]);
        all_say(&robot, "bag", "bag_1.mcap");
        assert_eq!(validation_status(&robot), 1, "with metadata: {has_metadata}");
    }
}

#[test]
fn files_that_were_compressed_keep_their_numbers() {
    let robot = three_files(&[]);
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
    for file in files(&robot.bag()) {
        let packed = zstd::encode_all(&std::fs::read(&file).expect("the file")[..], 0).expect("it is compressed");
        std::fs::write(file.with_extension("mcap.zstd"), packed).expect("a file");
        std::fs::remove_file(file).expect("it is there");
        let said = robot.says(&["validate", "bag"]);
        assert!(!said.contains("incomplete"), "{said}");
    }
    std::fs::remove_file(robot.bag().join("bag_1.mcap.zstd")).expect("it is there");
    assert_eq!(validation_status(&robot), 1);
}

#[test]
fn corrupted_bytes_are_still_reported_after_a_repair() {
    let robot = three_files(&[]);
    let file = &files(&robot.bag())[1];
    let mut bytes = std::fs::read(file).expect("it is there");
    bytes[50_000] ^= 1;
    std::fs::write(file, bytes).expect("it can be written");
    robot.says(&["repair", "bag"]);
    all_say(&robot, "bag", "bag_1.mcap had corrupted bytes");
}

#[test]
fn a_repair_leaves_out_the_altered_messages_of_another_recorder_or_marks_its_file() {
    for (has_chunk_checksums, kept) in [(true, vec![0, 2]), (false, vec![0, 1, 2])] {
        let robot = Robot::new();
        let file = robot.folder.join("x.mcap");
        let options = mcap::WriteOptions::new().compression(None).calculate_chunk_crcs(has_chunk_checksums);
        write_chunks(&file, options, "", 3);
        corrupt(&file, 1);
        robot.says(&["repair", "x.mcap"]);
        assert_eq!(robot.played("/t", &["x.mcap", "--rate=1000"]), kept);
        all_say(&robot, "x.mcap", "is incomplete: x.mcap had corrupted bytes");
    }
}

#[test]
fn a_short_copy_is_called_that() {
    let robot = three_files(&[]);
    let file = std::fs::File::options().write(true).open(&files(&robot.bag())[2]);
    file.and_then(|file| file.set_len(50_000)).expect("it can be cut");
    for (command, expected) in [("info", 1), ("validate", 1), ("play", 1), ("repair", 0)] {
        let (status, said) = robot.run(&[command, "bag"]);
        let report = "bag_2.mcap has lost its end, as in a short copy: only 0 of the 1 messages";
        assert!(status == Some(expected) && said.contains(report) && !said.contains("`shoal repair`"), "{said}");
    }
}

#[test]
fn a_file_without_its_end_is_a_short_copy_only_if_its_recording_goes_on() {
    for (number, is_followed_by_other_recording, expected) in [(1, false, 1), (2, false, 0), (2, true, 0)] {
        let robot = three_files(&[]);
        let file = std::fs::File::options().write(true).open(&files(&robot.bag())[number]);
        file.and_then(|file| file.set_len(50_000)).expect("it can be cut");
        std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
        if is_followed_by_other_recording {
            std::fs::copy(&files(&three_files(&[]).bag())[0], robot.bag().join("bag_3.mcap")).expect("a copy");
        }
        for (command, code) in [("info", expected), ("validate", 1)] {
            let (status, said) = robot.run(&[command, "bag"]);
            assert!(status == Some(code) && said.contains("short copy") == (expected == 1), "{said}");
        }
    }
}

#[test]
fn a_short_copy_of_a_compressed_file_does_not_pass_as_checked() {
    for name in ["x.mcap", "x.db3"] {
        let robot = Robot::new();
        let file = &written::bag(&robot.bag(), &[name], Mode::File)[0];
        let bytes = std::fs::read(file).expect("it is there");
        std::fs::write(file, &bytes[..bytes.len() / 2]).expect("it can be cut");
        assert!(robot.says(&["info", "bag"]).contains("are not checked"));
        for command in ["validate", "play", "tail", "repair"] {
            let (status, said) = robot.run(&[command, "bag"]);
            assert!(status == Some(2) && said.contains("short copy"), "{command} of {name}: {said}");
        }
    }
}

#[test]
fn a_short_copy_of_an_sqlite_file_is_called_that() {
    let robot = Robot::new();
    let file = written::file(&robot.folder.join("x.db3"), Mode::Plain, &five("/a"));
    let bytes = std::fs::read(&file).expect("it is there");
    std::fs::write(file, &bytes[..bytes.len() - 100]).expect("it can be cut");
    for command in ["info", "validate"] {
        let (status, said) = robot.run(&[command, "x.db3"]);
        assert!(status == Some(1) && said.contains("short copy") && !said.contains("`shoal repair`"), "{said}");
    }
}

#[test]
fn the_row_within_which_an_sqlite_file_ends_is_not_played() {
    const PAGE: usize = 4096;
    let robot = Robot::new();
    // The second page of rows is the last page of the file, and begins to fill from its end.
    let sent: Vec<_> = (0..200).map(|time| ("/a", time, u64::MAX)).collect();
    let file = written::file(&robot.folder.join("x.db3"), Mode::Plain, &sent);
    let bytes = std::fs::read(&file).expect("it is there");
    assert!(bytes[bytes.len() - PAGE] == 0x0d && bytes.ends_with(&[0xff; 8]), "the file does not end with a message");
    std::fs::write(file, &bytes[..bytes.len() - 1]).expect("it can be cut");
    let listener = robot.listener("/a", Qos { depth: 1000, ..Qos::default() });
    assert_eq!(robot.run(&["play", "x.db3"]).0, Some(1));
    assert_eq!(std::iter::from_fn(|| listener.take()).collect::<Vec<_>>(), [u64::MAX; 199]);
}

#[test]
fn snapshots_that_overlap_are_reported() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--snapshot=1000"]);
    publish(&publisher, 0..3);
    recorder.ask("snapshot");
    recorder.ask("snapshot");
    recorder.finish();
    all_say(&robot, "bag", "snapshots overlap");
    assert!(!outputs(&robot, "bag/bag_1.mcap").concat().contains("overlap"));
    for command in ["play", "tail"] {
        let said = robot.says(&[command, "bag/bag_0.mcap", "bag/bag_1.mcap"]);
        assert_eq!(said.matches("have the same messages of /t").count(), 1, "{said}");
    }
}

#[test]
fn a_merge_that_mixes_episodes_is_reported() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--use-sim-time"]);
    for (number, second) in (0..).zip([5, 6, 5]) {
        publish(&time, second..second + 1);
        publish(&publisher, number..number + 1);
    }
    recorder.finish();
    for command in ["play", "tail"] {
        let said = robot.says(&[command, "bag/bag_0.mcap", "bag/bag_1.mcap"]);
        assert!(said.contains("may mix the episodes"), "{said}");
        assert!(!robot.says(&[command, "bag"]).contains("episodes"));
    }
}

#[test]
fn a_recorder_that_takes_no_messages_says_so_when_it_saves() {
    for (mode, option, reason) in [
        ("--black-box=30", "--use-sim-time", "has no time from /clock"),
        ("--snapshot=30", "--use-sim-time", "has no time from /clock"),
        ("--black-box=30", "--start-paused", "is paused"),
    ] {
        let robot = Robot::new();
        let _publisher = robot.publisher("/t", Qos::default());
        let mut recording = robot.record(&["/t", mode, option]);
        recording.hear("records /t");
        recording.signal(Signal::SIGUSR1);
        recording.hear(reason);
    }
}

#[test]
fn the_recorder_warns_when_it_gives_up_the_static_transforms_of_a_publisher_that_has_left() {
    for (publishers, warnings) in [(17, 0), (20, 1)] {
        let robot = Robot::new();
        let mut command = robot.shoal(&["record", "-o", "bag", "--commands", "/tf_static"]);
        let log = robot.folder.join("log");
        command.stderr(std::fs::File::create(&log).expect("a file"));
        let mut recorder = Commanded::start(command);
        for _ in 0..publishers {
            let transforms = TypeInfo { name: "tf2_msgs/msg/TFMessage".into(), ..number() };
            let publisher = Publisher::new(&robot.node, "/tf_static", transforms, latched(1)).expect("a publisher");
            publish(&publisher, 0..1);
            recorder.ask("join");
        }
        recorder.finish();
        let said = std::fs::read_to_string(log).expect("the log");
        assert_eq!(said.matches("publishers of /tf_static have left").count(), warnings, "{said}");
    }
}

#[test]
fn a_file_that_has_lost_its_end_is_still_reported_after_a_repair() {
    for (number, length) in [(1, 0), (1, 50_000), (2, 0), (2, 50_000)] {
        let robot = three_files(&[]);
        let file = std::fs::File::options().write(true).open(&files(&robot.bag())[number]);
        file.and_then(|file| file.set_len(length)).expect("it can be cut");
        robot.says(&["repair", "bag"]);
        all_say(&robot, "bag", &format!("bag_{number}.mcap had lost its end"));
    }
}

#[test]
fn a_file_gets_no_warning_of_another_bag_in_its_folder() {
    let robot = three_files(&["--custom-data", "incomplete=cut off"]);
    std::fs::copy(&files(&three_files(&[]).bag())[0], robot.bag().join("other_0.mcap")).expect("a copy");
    assert!(!outputs(&robot, "bag/other_0.mcap").concat().contains("cut off"));
    assert!(robot.says(&["tail", "bag/other_0.mcap", "bag/bag_1.mcap"]).contains("cut off"));
}

#[test]
fn an_overlap_of_snapshots_is_forgotten_with_their_files() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--snapshot=5", "--use-sim-time", "--max-bag-files=2"]);
    for (second, is_reported) in [(1, false), (2, true), (20, false)] {
        publish(&time, second..second + 1);
        publish(&publisher, second..second + 1);
        recorder.ask("snapshot");
        assert_eq!(robot.says(&["info", "bag"]).contains("snapshots overlap"), is_reported, "at {second} s");
    }
}
