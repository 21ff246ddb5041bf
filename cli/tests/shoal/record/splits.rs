//! A bag of several files.

use super::bag::{messages, numbers};
use super::robot::{files, latched, publish, Number, Robot};
use shoal_rmw::Qos;

#[test]
fn each_file_begins_with_the_latched_messages_and_has_the_next_of_all_others() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(2)), robot.publisher("/scan", Qos::default()));
    publish(&map, 0..3);
    let mut recording = robot.record(&["-a", "--max-size", "1M", "--flush-interval", "0.01"]);
    (0..2).for_each(|_| drop(recording.hear("records /")));
    for part in 0..4 {
        for number in part * 10..part * 10 + 10 {
            scan.publish(&Number(number, 120_000)).expect("publishing works");
        }
        recording.hear("writes to");
    }
    recording.stop();
    let files = files(&robot.bag());
    assert_eq!(files.len(), 5, "{files:?}");
    let scans: Vec<_> = files.iter().flat_map(|file| numbers(file, "/scan")).collect();
    assert_eq!(scans, (0..40).collect::<Vec<_>>());
    for file in &files {
        assert_eq!(numbers(file, "/map"), [1, 2], "{file:?}");
        assert_eq!(messages(file)[0].topic, "/map");
    }
    // Somebody has copied only some of the files.
    std::fs::remove_file(&files[0]).expect("it is there");
    let run = |arguments: &[&str]| {
        let out = robot.shoal(arguments).output().expect("shoal starts");
        (out.status.code(), String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned())
    };
    let (status, said) = run(&["validate", "bag"]);
    assert!(status == Some(1) && said.contains("bag/bag_0.mcap: missing"), "{said}");
    let (status, said) = run(&["play", "bag", "--rate", "1000"]);
    let left = 2 + files[1..].iter().map(|file| numbers(file, "/scan").len()).sum::<usize>();
    assert!(status == Some(1) && said.contains("cannot open bag/bag_0.mcap"), "{said}");
    assert!(said.contains(&format!("played {left} messages")), "the latched messages come once, not {left}: {said}");
    assert_eq!(run(&["repair", "bag"]).0, Some(0));
    assert_eq!(run(&["validate", "--strict", "bag"]).0, Some(0), "the description lists what is there");
}
