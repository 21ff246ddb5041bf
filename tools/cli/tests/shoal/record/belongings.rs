//! No tool removes or replaces what it has not written, or what another program is writing.

use super::black_box::{entries, kill, numbers_in, saved};
use super::robot::{Robot, files, publish};
use super::written::{self, Mode, everything_in, five};
use shoal_rmw::Qos;
use shoal_test_support::{Right, may, through};
use std::fs::{File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const COMMENT: &str = "# wet road, second run\n";

fn append(path: &Path, bytes: &[u8]) {
    File::options().append(true).open(path).and_then(|mut file| file.write_all(bytes)).expect("it can be written");
}

fn text_of(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Leaves the bag of a killed recorder.
fn record_and_kill(robot: &Robot) {
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    for number in 0..2 {
        publish(&publisher, number..number + 1);
        recorder.flush();
    }
    kill(recorder);
}

/// Writes the first half of `x.mcap`. Returns the open file and the second half.
fn begin_to_write(robot: &Robot) -> (File, Vec<u8>) {
    let path = written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let mut bytes = std::fs::read(&path).expect("the file");
    let rest = bytes.split_off(bytes.len() / 2);
    let mut writer = File::create(&path).expect("a file");
    writer.write_all(&bytes).expect("there is room");
    (writer, rest)
}

#[test]
fn a_repair_leaves_a_file_alone_that_a_program_without_a_lock_writes() {
    let robot = Robot::new();
    let (mut writer, rest) = begin_to_write(&robot);
    let (status, said) = robot.run(&["repair", "x.mcap"]);
    assert!(status == Some(2) && said.contains("still being written"), "{said}");
    writer.write_all(&rest).expect("there is room");
    assert_eq!(robot.played("/a", &["x.mcap"]), [0, 1, 2, 3, 4]);
}

#[test]
fn a_repair_keeps_the_original_if_it_cannot_ask_for_a_writer() {
    if !may(Right::OtherUsers) {
        return;
    }
    let robot = Robot::new();
    let (mut writer, rest) = begin_to_write(&robot);
    // The kernel answers only the owner of the file, or a process with this capability.
    std::os::unix::fs::fchown(&writer, Some(4242), None).expect("root may do that");
    let mut repair = through(&["setpriv", "--bounding-set=-lease"], &robot.shoal(&["repair", "x.mcap"]));
    let said = shoal_test_support::run(repair.current_dir(&robot.folder));
    assert!(said.contains("x.mcap.orig"), "{said}");
    writer.write_all(&rest).expect("there is room");
    assert_eq!(robot.played("/a", &["x.mcap.orig"]), [0, 1, 2, 3, 4]);
}

#[test]
fn a_repair_keeps_edited_metadata_and_the_files_of_the_user() {
    let robot = Robot::new();
    record_and_kill(&robot);
    let own = ["metadata.yaml.new", "metadata.yaml.orig", "bag_0.mcap.new"].map(|name| robot.bag().join(name));
    for path in &own {
        std::fs::write(path, "mine").expect("a file");
    }
    append(&robot.bag().join("metadata.yaml"), COMMENT.as_bytes());
    let said = robot.says(&["repair", "bag"]);
    assert!(text_of(&robot.bag().join("metadata.yaml.orig.2")).ends_with(COMMENT), "{said}");
    assert_eq!(own.map(|path| text_of(&path)), ["mine"; 3]);
}

#[test]
fn a_repaired_file_keeps_its_mode() {
    let robot = Robot::new();
    record_and_kill(&robot);
    let file = &files(&robot.bag())[0];
    std::fs::set_permissions(file, Permissions::from_mode(0o640)).expect("it is ours");
    robot.says(&["repair", "bag"]);
    assert_eq!(file.metadata().expect("the file").permissions().mode() & 0o777, 0o640);
}

#[test]
fn a_repair_leaves_the_metadata_of_a_running_black_box_alone() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["--black-box", "1000"]);
    for number in 0..2 {
        publish(&publisher, number..number + 1);
        recorder.flush();
    }
    recorder.0.signal(nix::libc::SIGSTOP);
    let before = everything_in(&robot.bag().join("current"));
    robot.says(&["repair", "bag/current"]);
    assert!(everything_in(&robot.bag().join("current")) == before);
}

#[test]
fn a_recorder_keeps_a_comment_and_a_file_that_are_added_while_it_runs() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["/t"]);
    append(&robot.bag().join("metadata.yaml"), COMMENT.as_bytes());
    std::fs::write(robot.bag().join("bag_1.mcap"), "mine").expect("a file");
    let answer = recorder.answer_to("split");
    assert!(answer.contains("bag_1.mcap exists already"), "{answer}");
    assert_eq!(recorder.0.wait().code(), Some(2));
    assert_eq!(text_of(&robot.bag().join("bag_1.mcap")), "mine");
    assert!(text_of(&robot.bag().join("metadata.yaml.orig")).ends_with(COMMENT));
}

#[test]
fn a_second_recorder_refuses_the_empty_folder_of_one_that_waits_for_a_snapshot() {
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["/t", "--snapshot=10"]);
    let (status, said) = robot.run(&["record", "/t", "-o", "bag", "--commands"]);
    assert!(status == Some(2) && said.contains("name another folder"), "{said}");
    recorder.finish();
}

#[test]
fn a_black_box_keeps_a_saved_bag_that_the_user_has_changed() {
    let robot = Robot::new();
    let changes: [fn(&Path); 4] = [
        |bag| std::fs::write(bag.join("notes.txt"), "mine").expect("a file"),
        |bag| append(&bag.join("metadata.yaml"), COMMENT.as_bytes()),
        |_| (),
        |_| (),
    ];
    for change in changes {
        robot.record_on_command(&["--black-box", "10"]).finish();
        change(&saved(&robot).pop().expect("a bag").1);
    }
    let numbers: Vec<_> = saved(&robot).iter().map(|(_, bag)| bag.file_name().expect("a name").to_owned()).collect();
    assert_eq!(
        numbers.iter().map(|name| &name.as_encoded_bytes()[..4]).collect::<Vec<_>>(),
        [b"0001", b"0002", b"0004"]
    );
}

#[test]
fn a_black_box_does_not_take_over_a_folder_current_that_is_not_its_own() {
    let robot = Robot::new();
    let current = robot.bag().join("current");
    let is_refused = || robot.run(&["record", "--black-box", "10", "-o", "bag", "--commands"]).0 == Some(2);
    std::fs::create_dir_all(&current).and_then(|()| std::fs::write(current.join("map.new"), "mine")).expect("a file");
    assert!(is_refused());
    assert_eq!(entries(&current), [current.join("map.new")]);

    std::fs::remove_dir_all(&current).expect("it is there");
    let publisher = robot.publisher("/t", Qos::default());
    let mut other = super::robot::Commanded::start(robot.shoal(&["record", "/t", "-o", "bag/current", "--commands"]));
    assert!(is_refused());
    publish(&publisher, 0..1);
    other.finish();
    assert_eq!(numbers_in(&current, "/t"), [0]);
}

#[test]
fn a_black_box_does_not_take_over_an_ordinary_bag_that_is_called_current() {
    let robot = Robot::new();
    record_and_kill(&robot);
    let current = robot.folder.join("current");
    std::fs::rename(robot.bag(), &current).expect("the bag");
    std::fs::rename(current.join("bag_0.mcap"), current.join("current_0.mcap")).expect("its file");
    let before = everything_in(&current);
    for _ in 0..2 {
        let (status, said) = robot.run(&["record", "--black-box", "5", "-o", "."]);
        assert!(status == Some(2) && said.contains("current exists already"), "{said}");
    }
    assert!(everything_in(&current) == before);
}
