//! What can be said wrong on the command line.

use super::robot::Robot;

#[test]
fn a_wrong_command_line_gets_a_message_that_says_what_to_type() {
    let robot = Robot::new();
    std::fs::create_dir_all(robot.folder.join("full")).expect("a folder");
    std::fs::write(robot.folder.join("full/text"), "this is no capture").expect("a file");
    std::fs::write(robot.folder.join("full/old"), "#ROSBAG V2.0\n").expect("a file");
    std::fs::write(robot.folder.join("full/packed"), [0x1f, 0x8b, 8, 0]).expect("a file");
    let packed = zstd::encode_all(&b"\x89MCAP0\r\n"[..], 0).expect("it is compressed");
    std::fs::write(robot.folder.join("full/zstd"), packed).expect("a file");
    for (arguments, says) in [
        (&["record"][..], "shoal record -a"),
        (&["record", "/a b"], "an argument of its own: /a b"),
        (&["record", "/camera/*"], "-e '/camera/*'"),
        (&["record", "-e", "(x"], "'(x' is not a valid regular expression"),
        (&["record", "-a", "-o", "full"], "name another folder with -o"),
        (&["record", "-a", "-o", "/proc/bag"], "cannot create /proc/bag"),
        (&["record", "-a", "--max-size", "much"], "such as 500M or 2G"),
        (&["record", "-a", "--max-duration", "1m"], "such as 0.5 or 300"),
        (&["record", "-a", "--compression", "gzip"], "[possible values: none, lz4, zstd]"),
        (&["record", "-a", "--snapshot-size", "1G"], "--snapshot <SECONDS>"),
        (&["record", "-a", "--domain", "0.off-12"], "ROS_AUTOMATIC_DISCOVERY_RANGE"),
        (&["record", "-a", "-x", "(x"], "'(x' is not a valid regular expression"),
        (&["record", "-a", "--flush-interval", "0"], "between 0.001 and"),
        (&["record", "-a", "--snapshot", "long"], "such as 0.5 or 300"),
        (&["record", "-a", "--min-free", "1X"], "such as 500M or 2G"),
        (&["record", "-a", "--buffer", ""], "such as 500M or 2G"),
        (&["record", "-a", "--frames=1"], "install both from one package"),
        (&["record", "-a", "--frames=3"], "install both from one package"),
        (&["play", "full", "--start-offset", "late"], "such as 0.5 or 300"),
        (&["play"], "<BAG>"),
        (&["play", "gone"], "cannot open gone"),
        (&["play", "full"], "name the folder that `shoal record` made"),
        (&["play", "full/text"], "full/text is not an MCAP file"),
        (&["play", "full", "--remap", "/a"], "write OLD:=NEW"),
        (&["play", "full", "--topics", "/a*"], "-e '/a*'"),
        (&["play", "full", "--rate", "fast"], "such as 0.5 or 2"),
        (&["play", "full", "--qos-profile-overrides-path", "full"], "name the folder"),
        (&["play", "--clock", "full"], "name the bag before --clock"),
        (&["play", "full", "-d", "0.5"], "for a delay, as in `ros2 bag`, write --delay"),
        (&["play", "full", "--publish-service-requests"], "--publish-service-requests is not supported: recorded"),
        (&["play", "full", "--message-order", "sent"], "--message-order sent is not supported"),
        (&["record", "-a", "-s", "sqlite3"], "SQLite bags are only read"),
        (&["record", "-a", "--storage-config-file", "x"], "use --compression"),
        (&["record", "-a", "--custom-data", "x"], "write KEY=VALUE"),
        (&["record", "-a", "--node-name", "a/b"], "'a/b' is not a node name"),
        (&["record", "-a", "--snapshot-mode", "--max-cache-size", "0"], "a snapshot needs a bound"),
        (&["record", "-a", "--qos-profile-overrides-path", "full/text"], "it names no topic"),
        (&["info", "full"], "full is not a bag"),
        (&["tail"], "<FILE>"),
        (&["tail", "full", "--timeout", "soon"], "such as 0.5 or 300"),
        (&["tail", "full", "--data"], "--json"),
        (&["tail", "gone.mcap"], "cannot open gone.mcap"),
        (&["tail", "full"], "full is not a bag"),
        (&["tail", "full/text"], "full/text is not an MCAP file"),
        (&["tail", "full/old"], "rosbags-convert --src OLD.bag"),
        (&["validate", "gone.mcap"], "cannot open gone.mcap"),
        (&["validate", "full"], "full is not a bag: it has no .mcap file"),
        (&["validate", "full/text"], "full/text is not an MCAP file"),
        (&["validate", "full/old"], "rosbags-convert --src OLD.bag"),
        (&["repair", "full"], "full is not a bag"),
        (&["repair", "full/text"], "full/text is not an MCAP file"),
        (&["repair", "full/packed"], "full/packed is compressed, and has lost its end"),
        (&["repair", "full/zstd"], "full/zstd is compressed with zstd; decompress it first"),
    ] {
        let out = robot.shoal(arguments).output().expect("shoal starts");
        let said = String::from_utf8_lossy(&out.stderr);
        assert_eq!(out.status.code(), Some(2), "{arguments:?}: {said}");
        assert!(said.contains(says), "{arguments:?} should say '{says}': {said}");
    }
}

#[test]
fn a_wrong_length_in_a_file_costs_no_memory() {
    let robot = Robot::new();
    // The name of this topic would have 4 GB.
    let channel = [&[4, 60, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0xf0, 0xff, 0xff, 0xff][..], &[b'a'; 52]].concat();
    let header = [1, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let bytes = [&b"\x89MCAP0\r\n"[..], &header, &channel].concat();
    std::fs::write(robot.folder.join("wrong.mcap"), bytes).expect("a file");
    let mut limited = std::process::Command::new("sh");
    limited.args(["-c", "ulimit -v 3000000; exec \"$0\" play wrong.mcap", env!("CARGO_BIN_EXE_shoal")]);
    let out = limited.current_dir(&robot.folder).output().expect("a shell starts");
    let said = String::from_utf8_lossy(&out.stderr);
    assert!(
        out.status.code() == Some(2) && said.contains("nothing of wrong.mcap can be played"),
        "{}: {said}",
        out.status
    );
}
