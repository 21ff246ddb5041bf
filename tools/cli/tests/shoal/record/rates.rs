//! The rates that `shoal info` shows.

use super::robot::Robot;
use super::written::{self, Mode, Sent};

const SECOND: u64 = 1_000_000_000;

/// The rate of each topic, in the order of their names.
fn rates(robot: &Robot, path: &str) -> Vec<Option<f64>> {
    let out = robot.shoal(&["info", "--json", path]).output().expect("shoal starts");
    let info: serde_json::Value = serde_json::from_slice(&out.stdout).expect("JSON");
    info["topics"].as_array().expect("topics").iter().map(|topic| topic["per_second"].as_f64()).collect()
}

#[test]
fn a_topic_that_is_published_for_a_part_of_the_time_has_its_own_rate() {
    let at_once = (0..3).map(|number| ("/at_once", SECOND + number, 0));
    let late = (0..20).map(|number| ("/late", 9 * SECOND + number * SECOND / 20, 0));
    let steady = (0..100).map(|number| ("/steady", SECOND + number * SECOND / 10, 0));
    let mut sent: Vec<Sent> = at_once.chain(late).chain(steady).collect();
    sent.sort_by_key(|(_, time, _)| *time);
    let robot = Robot::new();
    for (name, mode) in [("a.mcap", Mode::Plain), ("b.mcap", Mode::File), ("c.db3", Mode::Plain)] {
        let file = written::file(&robot.folder.join(name), mode, &sent);
        assert_eq!(rates(&robot, file.to_str().expect("a plain name")), [None, Some(20.0), Some(10.0)], "{name}");
    }
    // The three files have the same times, as the episodes of a simulation do.
    assert_eq!(rates(&robot, "."), [None, Some(20.0), Some(10.0)]);

    let unclosed = std::fs::read(robot.folder.join("a.mcap")).expect("the file");
    std::fs::write(robot.folder.join("a.mcap"), &unclosed[..unclosed.len() - 20]).expect("a file");
    assert_eq!(rates(&robot, "a.mcap"), [None, Some(20.0), Some(10.0)]);
}
