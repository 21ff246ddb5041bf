//! Pauses and snapshots.

use super::bag::{messages, numbers};
use super::robot::{Robot, files, latched, publish};
use nix::sys::signal::Signal;
use shoal_bags::{Event, RecordOptions, Recorder, Selection};
use shoal_rmw::Qos;
use shoal_test_fixtures::periods::{with_growing_period, within};
use shoal_test_support::until;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

#[test]
fn a_pause_leaves_out_all_but_latched_messages() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
    publish(&map, 0..2);
    let mut recording = robot.record(&["-a", "--start-paused"]);
    for _ in 0..2 {
        recording.hear("records /");
    }
    publish(&scan, 0..10);
    recording.signal(Signal::SIGUSR2);
    recording.hear("resumed");
    publish(&scan, 10..20);
    recording.signal(Signal::SIGUSR2);
    recording.hear("paused");
    publish(&scan, 20..30);
    publish(&map, 2..5);
    recording.signal(Signal::SIGUSR2);
    recording.hear("resumed");
    publish(&scan, 30..40);
    recording.stop();
    let file = &files(&robot.bag())[0];
    assert_eq!(numbers(file, "/map"), [1, 4]);
    assert_eq!(numbers(file, "/scan"), (10..20).chain(30..40).collect::<Vec<_>>());
}

#[test]
fn a_pause_keeps_the_earlier_messages_of_a_publisher_that_was_not_found_yet() {
    let robot = Robot::new();
    // A large graph makes the recorder put off its next scan.
    let _others: Vec<_> = (0..500).map(|number| robot.publisher(&format!("/other{number}"), Qos::default())).collect();
    let _early = robot.publisher("/early", Qos::default());
    let topics = Selection::new(&["/early".into(), "/late".into()], false, None, None).expect("topics");
    let recorder = Recorder::new(RecordOptions::new(robot.domain, robot.bag(), topics)).expect("a recorder");
    let control = recorder.control();
    recorder.run(&mut |event| match event {
        Event::Joined { topic, .. } if topic == "/early" => {
            publish(&robot.publisher("/late", Qos::default()), 0..5);
            control.pause();
        }
        Event::Paused => control.stop(),
        _ => {}
    });
    assert_eq!(numbers(&files(&robot.bag())[0], "/late"), [0, 1, 2, 3, 4]);
}

#[test]
fn a_snapshot_has_the_newest_messages_and_the_latched_ones_before_them() {
    with_growing_period(Duration::from_millis(200), |span| {
        let robot = Robot::new();
        let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
        publish(&map, 7..8);
        let mut recording =
            robot.record(&["-a", "--snapshot", &span.as_secs_f64().to_string(), "--flush-interval", "0.05"]);
        for _ in 0..2 {
            recording.hear("records /");
        }
        let mut snapshot = |number: usize| {
            recording.signal(Signal::SIGUSR1);
            recording.hear(&format!("bag_{number}.mcap"));
            files(&robot.bag()).remove(number)
        };
        for (round, number) in [0, 1000].into_iter().enumerate() {
            // This snapshot shows when the recorder received the messages that the next one has to leave out.
            let file = within(span, || {
                publish(&scan, number..number + 10);
                snapshot(2 * round)
            })?;
            let newest = messages(&file).pop().expect("a message");
            assert_eq!(newest.number, number + 9);
            let too_old = UNIX_EPOCH + Duration::from_nanos(newest.received) + span;
            until("the end of the snapshot's span", || SystemTime::now() > too_old);
            within(span, || {
                publish(&scan, number + 10..number + 20);
                snapshot(2 * round + 1)
            })?;
        }
        recording.stop();
        let files = files(&robot.bag());
        assert_eq!(files.len(), 4, "{files:?}");
        for (file, first) in [(&files[1], 10), (&files[3], 1010)] {
            assert_eq!(numbers(file, "/scan"), (first..first + 10).collect::<Vec<_>>());
            assert_eq!(numbers(file, "/map"), [7]);
        }
        Some(())
    });
}
