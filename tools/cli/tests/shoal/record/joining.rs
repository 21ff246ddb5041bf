//! Which messages a recording has.

use super::bag::{messages, numbers};
use super::robot::{Number, Robot, files, latched, publish};
use shoal_rmw::{Durability, Qos, Reliability};
use shoal_test_support::{sized, until};
use std::time::Duration;

/// The recorder joins while all of them publish, so its bound lies anywhere.
#[test]
fn history_comes_once_and_everything_after_it_follows() {
    for _ in 0..5 {
        let robot = Robot::new();
        let publishers = [
            robot.publisher("/deep", latched(50)),
            robot.publisher("/last", latched(1)),
            robot.publisher("/live", Qos::default()),
        ];
        let mut next = 0;
        let mut go_on = |count| {
            for _ in 0..count {
                for publisher in &publishers {
                    publish(publisher, next..next + 20);
                }
                next += 20;
                // Load, not order: a robot publishes at some rate.
                std::thread::sleep(Duration::from_millis(1));
            }
            next
        };
        go_on(10);
        let mut recording = robot.record(&["-a", "--flush-interval", "0.05"]);
        std::thread::scope(|scope| {
            let joined = scope.spawn(|| {
                for _ in 0..3 {
                    recording.hear("records /");
                }
            });
            while !joined.is_finished() {
                go_on(1);
            }
        });
        let end = go_on(10);
        recording.stop();
        let file = &files(&robot.bag())[0];
        for (topic, history) in [("/deep", 50), ("/last", 1), ("/live", 0)] {
            let got = numbers(file, topic);
            assert_eq!(got, (got[0]..end).collect::<Vec<_>>(), "{topic}: each number once, in order, up to the last");
            assert!(got.len() >= history + 200, "{topic}: {} messages", got.len());
        }
        let times: Vec<_> = messages(file).iter().map(|message| message.received).collect();
        assert!(times.is_sorted(), "the file has its messages in the order of their times");
    }
}

#[test]
fn publishers_of_every_profile_are_recorded_and_so_are_those_that_come_later() {
    let robot = Robot::new();
    let best_effort = Qos { reliability: Reliability::BestEffort, ..Qos::default() };
    let (keeps, forgets) = (robot.publisher("/mixed", latched(3)), robot.publisher("/mixed", best_effort));
    publish(&keeps, 0..5);
    publish(&forgets, 100..105);
    let mut recording = robot.record(&["/mixed", "/late"]);
    recording.hear("records /mixed");
    publish(&forgets, 105..107);
    let another = robot.publisher("/mixed", Qos { durability: Durability::TransientLocal, ..best_effort });
    publish(&another, 200..203);
    let late = robot.publisher("/late", latched(10));
    publish(&late, 300..305);
    recording.hear("records /late");
    publish(&late, 305..307);
    recording.stop();
    let file = &files(&robot.bag())[0];
    let mut mixed = numbers(file, "/mixed");
    mixed.sort_unstable();
    assert_eq!(mixed, [2, 3, 4, 105, 106, 200, 201, 202]);
    assert_eq!(numbers(file, "/late"), (300..307).collect::<Vec<_>>());
}

#[test]
fn long_messages_are_whole() {
    let count = sized(4, 20);
    let robot = Robot::new();
    let camera = robot.publisher("/camera", Qos::default());
    for compression in ["none", "lz4", "zstd"] {
        let mut recording = robot.record(&["/camera", "--compression", compression]);
        recording.hear("records /camera");
        for number in 0..count {
            camera.publish(&Number(number, 3 << 20)).expect("publishing works");
        }
        recording.stop();
        assert_eq!(numbers(&files(&robot.bag())[0], "/camera"), (0..count).collect::<Vec<_>>(), "{compression}");
        std::fs::remove_dir_all(robot.bag()).expect("it is there");
    }
}

/// The recorder is stopped, so its buffer of 1 MB runs over.
#[test]
fn what_was_lost_is_counted_by_topic_and_noted_in_the_bag() {
    let robot = Robot::new();
    let (fast, slow) = (robot.publisher("/fast", Qos::default()), robot.publisher("/slow", Qos::default()));
    let mut recording = robot.record(&["-a", "--buffer", "1M"]);
    for _ in 0..2 {
        recording.hear("records /");
    }
    let big = |number| {
        fast.publish(&Number(number, 60_000)).expect("publishing works");
    };
    big(0);
    publish(&slow, 0..1);
    // The first message tells the recorder how long they are. It is in the file after a second.
    let file = &files(&robot.bag())[0];
    until("a flush", || std::fs::metadata(file).expect("the file").len() >= 60_000);
    recording.signal(nix::sys::signal::Signal::SIGSTOP);
    for number in 1..100 {
        big(number);
    }
    publish(&slow, 1..3);
    recording.signal(nix::sys::signal::Signal::SIGCONT);
    recording.stop_with_losses();
    let got = numbers(file, "/fast");
    let lost = 100 - got.len();
    assert!((1..100).contains(&lost) && got.is_sorted() && got.ends_with(&[98, 99]), "{got:?}");
    assert_eq!(numbers(file, "/slow"), [0, 1, 2]);
    let said = recording.said().join("\n");
    assert!(said.contains(&format!("/fast lost {lost} messages")) && !said.contains("/slow lost"), "{said}");
    let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
    assert!(description.contains(&format!("\"dropped /fast\": \"{lost}\"")), "{description}");
}
