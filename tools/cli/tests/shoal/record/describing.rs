//! What a repair does to `metadata.yaml`.

use super::robot::Robot;
use super::written::{self, Mode, five};
use std::os::unix::fs::symlink;
use std::path::Path;

fn description(robot: &Robot) -> String {
    std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there")
}

fn cut(file: &Path) {
    let bytes = std::fs::read(file).expect("the file");
    std::fs::write(file, &bytes[..bytes.len() - 40]).expect("a file");
}

#[test]
fn a_repair_keeps_the_original_and_every_key_and_adds_no_stray_file() {
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["a.mcap", "b.mcap", "c.mcap"], Mode::Plain);
    let before = description(&robot);
    std::fs::copy(&files[0], robot.bag().join("backup.mcap")).expect("a copy");
    assert!(robot.says(&["repair", "bag"]).contains("nothing to repair") && description(&robot) == before);
    cut(&files[1]);
    std::fs::remove_file(&files[2]).expect("it is there");
    let said = robot.says(&["repair", "bag"]);
    assert!(said.contains("c.mcap is missing") && said.contains("The original is bag/metadata.yaml.orig"), "{said}");
    assert_eq!(std::fs::read_to_string(robot.bag().join("metadata.yaml.orig")).expect("it is kept"), before);
    let after = description(&robot);
    for (text, times) in [("version: 9", 1), ("driver: \"no: 7\"", 1), ("message_count: 10", 2), ("backup", 0)] {
        assert_eq!(after.matches(text).count(), times, "{text} in {after}");
    }
    assert_eq!(robot.played("/a", &["bag"]), (0..10).collect::<Vec<_>>());
}

#[test]
fn a_description_that_is_missing_empty_or_unreadable_is_written_with_the_mode_of_the_files() {
    for (name, mode, text) in [
        ("x.mcap", Mode::Message, None),
        ("x.db3", Mode::File, Some("")),
        ("x.mcap", Mode::Plain, Some("rosbag2_bagfile_information: [")),
    ] {
        let robot = Robot::new();
        written::file(&robot.bag().join(name), mode, &five("/a"));
        if let Some(text) = text {
            std::fs::write(robot.bag().join("metadata.yaml"), text).expect("a file");
        }
        assert!(robot.says(&["repair", "bag"]).contains("metadata.yaml was written"));
        let mode = if mode == Mode::Plain { String::new() } else { format!("{mode:?}").to_uppercase() };
        let after = description(&robot);
        assert!(after.contains(&format!("compression_mode: \"{mode}\"")) && after.contains("name: \"/a\""), "{after}");
        assert_eq!(robot.played("/a", &["bag"]), [0, 1, 2, 3, 4]);
    }
}

/// A released version of `shoal repair` wrote such descriptions.
#[test]
fn a_description_with_repeated_keys_plays_each_message_once_and_is_repaired() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
    let spoiled = description(&robot) + "  relative_file_paths: [x.mcap]\n";
    std::fs::write(robot.bag().join("metadata.yaml"), spoiled).expect("a file");
    assert_eq!(robot.played("/a", &["bag"]), [0, 1, 2, 3, 4]);
    robot.says(&["repair", "bag"]);
    assert_eq!(description(&robot).matches("relative_file_paths").count(), 1);
}

#[test]
fn recordings_that_overlap_get_no_description_which_would_play_one_after_the_other() {
    let robot = Robot::new();
    for name in ["left.mcap", "right.mcap"] {
        written::file(&robot.bag().join(name), Mode::Plain, &[("/a", 1, 0), ("/a", 5_000_000_000, 1)]);
    }
    assert!(robot.says(&["repair", "bag"]).contains("overlap in time"));
    assert_eq!(written::everything_in(&robot.bag()).len(), 2);
}

/// A power cut may leave the newest file without bytes.
#[test]
fn an_empty_file_keeps_nobody_from_the_others() {
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::Plain);
    std::fs::write(&files[1], "").expect("a file");
    let answers = [("play", 1, "played 5 messages"), ("validate", 2, "5 messages, closed"), ("info", 1, "/a")];
    for (command, code, says) in answers {
        let (status, said) = robot.run(&[command, "bag"]);
        assert!(status == Some(code) && said.contains(says) && said.contains("x_1.mcap is empty"), "{command}: {said}");
    }
    let (status, said) = robot.run(&["tail", "bag"]);
    assert!(status == Some(2) && said.matches("/a").count() == 5 && said.contains("x_1.mcap is empty"), "{said}");
    for (command, expected) in [("repair", 0), ("validate", 1), ("repair", 0)] {
        let (status, said) = robot.run(&[command, "bag"]);
        assert_eq!(status, Some(expected), "{command}: {said}");
    }
    assert_eq!(robot.played("/a", &["bag"]), [0, 1, 2, 3, 4]);
}

#[test]
fn a_second_repair_keeps_what_the_user_has_written_since_the_first() {
    let robot = Robot::new();
    written::file(&robot.bag().join("x.mcap"), Mode::Plain, &five("/a"));
    for (text, kept) in [("first: [", "metadata.yaml.orig"), ("second: [", "metadata.yaml.orig.2")] {
        std::fs::write(robot.bag().join("metadata.yaml"), text).expect("a file");
        assert!(robot.says(&["repair", "bag"]).contains(&format!("The original is bag/{kept}.")));
        assert_eq!(std::fs::read_to_string(robot.bag().join(kept)).expect("it is kept"), text);
    }
}

#[test]
fn a_file_that_is_not_listed_is_repaired_too_and_stays_out_of_the_bag() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
    let before = description(&robot);
    cut(&written::file(&robot.bag().join("camera.mcap"), Mode::Plain, &five("/b")));
    robot.says(&["repair", "bag"]);
    robot.says(&["validate", "bag"]);
    assert_eq!(description(&robot), before);
}

#[test]
fn a_metadata_file_of_another_kind_is_no_description() {
    let robot = Robot::new();
    written::file(&robot.bag().join("x.mcap"), Mode::Plain, &five("/a"));
    std::fs::write(robot.bag().join("metadata.yaml"), "weather: rain\n").expect("a file");
    assert_eq!(robot.played("/a", &["bag"]), [0, 1, 2, 3, 4]);
    robot.says(&["validate", "bag"]);
}

/// Writes a bag `other` with one truncated file, and a bag `bag` whose `metadata.yaml` lists the file as `name`.
fn two_bags(robot: &Robot, name: &str) {
    let other = robot.folder.join("other");
    cut(&written::bag(&other, &["x.mcap"], Mode::Plain)[0]);
    let text = std::fs::read_to_string(other.join("metadata.yaml")).expect("it is there");
    std::fs::create_dir(robot.bag()).expect("a folder");
    let name = name.replace("OTHER", other.to_str().expect("UTF-8"));
    std::fs::write(robot.bag().join("metadata.yaml"), text.replace("x.mcap", &format!("'{name}'"))).expect("a file");
}

#[test]
fn a_repair_changes_no_file_outside_the_bag() {
    for name in ["OTHER/x.mcap", "../other/x.mcap", "link.mcap", "linked/x.mcap"] {
        let robot = Robot::new();
        two_bags(&robot, name);
        match name {
            "link.mcap" => symlink("../other/x.mcap", robot.bag().join(name)).expect("a link"),
            "linked/x.mcap" => symlink("../other", robot.bag().join("linked")).expect("a link"),
            _ => {}
        }
        let other = robot.folder.join("other");
        let before = written::everything_in(&other);
        let (status, said) = robot.run(&["repair", "bag"]);
        assert!(written::everything_in(&other) == before, "{name}: the other bag has changed: {said}");
        assert!(status == Some(2) && said.contains("other/x.mcap needs a repair, but is outside"), "{name}: {said}");
        robot.says(&["repair", "other/x.mcap"]);
        assert!(robot.says(&["repair", "bag"]).contains("nothing to repair"), "{name}");
    }
}

#[test]
fn the_copy_of_a_bag_with_absolute_paths_uses_its_own_files() {
    let robot = Robot::new();
    two_bags(&robot, "OTHER/x.mcap");
    let other = robot.folder.join("other");
    std::fs::copy(other.join("x.mcap"), robot.bag().join("x.mcap")).expect("a copy");
    let before = written::everything_in(&other);
    robot.says(&["repair", "bag"]);
    assert!(written::everything_in(&other) == before, "the original has changed");
    robot.says(&["validate", "bag"]);
}

#[test]
fn a_repair_does_not_write_through_a_link_with_the_name_of_its_temporary_file() {
    let robot = Robot::new();
    cut(&written::bag(&robot.bag(), &["x.mcap"], Mode::Plain)[0]);
    let notes = robot.folder.join("notes.txt");
    std::fs::write(&notes, "notes").expect("a file");
    for name in ["x.mcap.shoal.new", "metadata.yaml.shoal.new", "metadata.yaml.orig.shoal.new"] {
        symlink(&notes, robot.bag().join(name)).expect("a link");
    }
    robot.says(&["repair", "bag"]);
    assert_eq!(std::fs::read(&notes).expect("it is there"), b"notes");
    robot.says(&["validate", "bag"]);
}

#[test]
fn a_new_description_has_the_custom_data_that_the_files_have() {
    let robot = Robot::new();
    robot.says(&["record", "-a", "-o", "bag", "--commands", "--custom-data", "driver=no: 7"]);
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
    robot.says(&["repair", "bag"]);
    assert!(description(&robot).contains("driver: \"no: 7\""), "{}", description(&robot));

    let robot = Robot::new();
    let file = written::file(&robot.bag().join("x.db3"), Mode::Plain, &five("/a"));
    let table = "CREATE TABLE metadata(id INTEGER PRIMARY KEY, metadata TEXT); \
                 INSERT INTO metadata VALUES (1, '{custom_data: {driver: bob}, ros_distro: iron}')";
    rusqlite::Connection::open(file).and_then(|database| database.execute_batch(table)).expect("a table");
    robot.says(&["repair", "bag"]);
    let text = description(&robot);
    assert!(text.contains("driver: bob") && text.contains("ros_distro: iron"), "{text}");
}

#[test]
fn a_repair_corrects_what_rosbag2_refuses() {
    for (old, new, corrected) in [
        ("  files: []\n", "", "- path: x.mcap"),
        ("type_description_hash: '', ", "", "type_description_hash: \"RIHS01_"),
        ("offered_qos_profiles: []", "offered_qos_profiles: ''", "offered_qos_profiles: []"),
        ("version: 9", "version: 3", "- \"bag/x.mcap\""),
        ("[x.mcap]", "[x.mcap.zstd]", "- \"x.mcap\""),
        ("compression_mode: ''", "compression_mode: FILE", "compression_mode: \"\""),
    ] {
        let robot = Robot::new();
        written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
        std::fs::write(robot.bag().join("metadata.yaml"), description(&robot).replace(old, new)).expect("a file");
        assert!(robot.says(&["validate", "bag"]).contains("`shoal repair` corrects"), "{new}");
        robot.says(&["repair", "bag"]);
        assert!(description(&robot).contains(corrected), "{new}: {}", description(&robot));
        assert!(!robot.says(&["repair", "bag"]).contains("was written"), "{new}");
    }
}

#[test]
fn a_repair_says_why_other_programs_still_refuse_the_bag() {
    for (name, mode) in [("y.db3", Mode::Plain), ("y.mcap", Mode::File)] {
        let robot = Robot::new();
        written::file(&robot.bag().join("x.mcap"), Mode::Plain, &five("/a"));
        written::file(&robot.bag().join(name), mode, &five("/a"));
        assert!(robot.says(&["repair", "bag"]).contains("Other programs cannot read bag as one bag"), "{name}");
    }
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::Plain);
    std::fs::write(&files[1], "stale bytes of another file").expect("a file");
    let (status, said) = robot.run(&["repair", "bag"]);
    assert!(status == Some(2) && said.contains("move bag/x_1.mcap to another folder"), "{said}");
}

#[test]
fn validation_fails_a_bag_that_only_its_description_marks_as_incomplete() {
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::Plain);
    std::fs::remove_file(&files[1]).expect("it is there");
    robot.says(&["repair", "bag"]);
    robot.says(&["validate", "bag/x_0.mcap"]);
    let (status, said) = robot.run(&["validate", "bag"]);
    assert!(status == Some(1) && said.contains("x_1.mcap was missing at a repair"), "{said}");
}

/// Existing bags have these texts, so add rows but change none.
#[test]
fn validation_fails_for_each_stored_reason() {
    for reason in [
        // Since 0.3.0.
        "y.mcap was missing at a repair",
        "y.mcap had lost its end",
        "y.mcap had corrupted bytes, so messages may be missing or altered",
        "the files had fewer messages than metadata.yaml listed; advice in any words",
        "the recorder has missed messages",
    ] {
        let robot = Robot::new();
        written::bag(&robot.bag(), &["x.mcap"], Mode::Plain);
        let marked = description(&robot).replace("driver: 'no: 7'", &format!("incomplete: '{reason}'"));
        std::fs::write(robot.bag().join("metadata.yaml"), marked).expect("a file");
        let (status, said) = robot.run(&["validate", "bag"]);
        assert!(status == Some(1) && said.contains(&format!("the bag is incomplete: {reason}")), "{said}");
    }
}

/// `ros2 bag play` leaves a decompressed copy of each file that it has reached.
#[test]
fn a_decompressed_copy_does_not_make_a_bag_one_of_mixed_files() {
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::File);
    let copy = zstd::decode_all(&std::fs::read(&files[0]).expect("the file")[..]).expect("it is intact");
    std::fs::write(robot.bag().join("x_0.mcap"), copy).expect("a file");
    let said = robot.says(&["repair", "bag"]);
    assert!(!said.contains("Other programs cannot read") && !said.contains("was written"), "{said}");
}

/// A killed `ros2 bag play` leaves a truncated copy.
#[test]
fn a_truncated_decompressed_copy_gives_way_to_the_intact_compressed_file() {
    for (name, other) in [("x_0.mcap", "x_1.mcap"), ("x_0.db3", "x_1.db3")] {
        for (percent, has_metadata) in [(10, true), (10, false), (0, true), (0, false), (99, true)] {
            let robot = Robot::new();
            let files = written::bag(&robot.bag(), &[name, other], Mode::File);
            let whole = zstd::decode_all(&std::fs::read(&files[0]).expect("the file")[..]).expect("it is intact");
            std::fs::write(robot.bag().join(name), &whole[..whole.len() * percent / 100]).expect("a file");
            if !has_metadata {
                std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("it is there");
            }
            let case = format!("{percent} % of {name}, with metadata: {has_metadata}");
            for path in ["bag", &format!("bag/{name}")] {
                let said = robot.says(&["repair", path]);
                assert_eq!(robot.played("/a", &["bag"]), (0..10).collect::<Vec<_>>(), "{case}: {said}");
                robot.says(&["validate", "bag"]);
            }
        }
    }
}

/// The repair refuses a damaged compressed file, and asks the user to decompress it.
#[test]
fn a_decompressed_copy_is_repaired_if_the_compressed_file_is_not_whole_either() {
    for was_cut_before_compression in [true, false] {
        let robot = Robot::new();
        let packed = &written::bag(&robot.bag(), &["x.mcap"], Mode::File)[0];
        let whole = zstd::decode_all(&std::fs::read(packed).expect("the file")[..]).expect("it is intact");
        let truncated = &whole[..whole.len() - 40];
        std::fs::write(robot.bag().join("x.mcap"), truncated).expect("a file");
        if was_cut_before_compression {
            std::fs::write(packed, zstd::encode_all(truncated, 0).expect("it is compressed")).expect("a file");
        } else {
            cut(packed);
        }
        assert!(robot.says(&["repair", "bag"]).contains("x.mcap is repaired"));
        assert_eq!(robot.played("/a", &["bag"]), [0, 1, 2, 3, 4]);
    }
}

#[test]
fn an_unclosed_file_is_repaired_if_the_compressed_file_has_another_recording() {
    let robot = Robot::new();
    let packed = &written::bag(&robot.bag(), &["x.mcap"], Mode::File)[0];
    let mut other = zstd::decode_all(&std::fs::read(packed).expect("the file")[..]).expect("it is intact");
    std::fs::write(robot.bag().join("x.mcap"), &other[..other.len() - 40]).expect("a file");
    let middle = other.len() / 2;
    other[middle] ^= 1;
    std::fs::write(packed, zstd::encode_all(&other[..], 0).expect("it is compressed")).expect("a file");
    assert!(robot.says(&["repair", "bag/x.mcap"]).contains("x.mcap is repaired"));
}
