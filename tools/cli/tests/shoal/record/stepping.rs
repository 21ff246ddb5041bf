//! The clock, the end and the services of `shoal play --lock-step`, and what `why`, `top` and `doctor` know of a run.

use super::robot::{Robot, clock, latched, number, publish};
use super::services::call;
use super::short_memory::{node, spin};
use super::written::{self, Mode, Sent, five};
use nix::sys::signal::Signal;
use serde_json::Value;
use shoal_rmw::tools::StepState;
use shoal_rmw::{Node, Publisher, Qos, Subscription, TypeInfo, Waitable, wait};
use shoal_test_support::until;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

const MILLISECOND: u64 = 1_000_000;

fn robot_with(messages: &[Sent]) -> Robot {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, messages);
    robot
}

/// Plays with these options. Returns the times of `/clock` in ms, and what the player has printed.
fn ticks(robot: &Robot, options: &str) -> (Vec<u64>, String) {
    let clock = robot.clock();
    let said = robot.says(&["play", "x.mcap"].into_iter().chain(options.split(' ')).collect::<Vec<_>>());
    let milliseconds = |tick: u64| (tick & 0xffff_ffff) * 1000 + (tick >> 32) / MILLISECOND;
    (std::iter::from_fn(|| clock.take()).map(milliseconds).collect(), said)
}

fn json(robot: &Robot, arguments: &[&str]) -> Value {
    let out = robot.shoal(arguments).arg("--json").output().expect("shoal starts");
    serde_json::from_slice(&out.stdout).expect("JSON")
}

/// Ends the threads of a test's nodes, also after a failed assertion.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn the_clock_covers_the_time_that_is_played_and_reaches_each_message() {
    let sent = [("/b", 1000), ("/a", 1130), ("/b", 1420)].map(|(topic, time)| (topic, time * MILLISECOND, 0));
    let robot = robot_with(&sent);
    let whole = [1000, 1100, 1130, 1200, 1300, 1400, 1420];
    assert_eq!(ticks(&robot, "--lock-step --clock 10").0, whole);
    assert_eq!(ticks(&robot, "--lock-step --clock 10 --topics /a").0, whole);
    assert_eq!(ticks(&robot, "--lock-step --clock 10 --playback-duration 9").0, whole);
    assert_eq!(ticks(&robot, "--lock-step --clock 10 --playback-duration 0.25").0, [1000, 1100, 1130, 1200, 1250]);
    assert_eq!(ticks(&robot, "--lock-step --clock 5 --start-offset 0.05").0, [1050, 1130, 1250, 1420]);
    assert!(ticks(&robot, "--clock 10 --playback-duration 0.25").0.contains(&1250), "in an ordinary playback");
}

#[test]
fn a_gap_of_years_is_skipped_in_lock_step_and_reported_in_any_playback() {
    let later = 1_700_000_000_000;
    let robot = robot_with(&[("/map", 0, 0), ("/a", later * MILLISECOND, 1), ("/a", (later + 100) * MILLISECOND, 2)]);
    let (times, said) = ticks(&robot, "--lock-step --clock 10");
    assert_eq!(times, [0, later, later + 100]);
    assert!(said.contains("a gap of 19676 days, and /clock jumps over it"), "{said}");
    robot.start(&["play", "x.mcap"]).hear("--start-offset 1700000000 skips the gap");
}

/// Records a run in which each of these publishers has latched its numbers beforehand. Returns the recorded numbers.
fn recorded_histories(histories: [Range<u64>; 3], recorder_is_first: bool) -> Vec<u64> {
    let robot = robot_with(&five("/a"));
    let record = || robot.record_on_command(&["--lock-step", "/static"]);
    let recorder = recorder_is_first.then(record);
    let _publishers = histories.map(|numbers| {
        let publisher = robot.publisher("/static", latched(2));
        publish(&publisher, numbers);
        publisher
    });
    let mut recorder = recorder.unwrap_or_else(record);
    robot.says(&["play", "x.mcap", "--lock-step", "--clock", "--wait-for", "shoal_record"]);
    assert!(recorder.0.wait().success());
    Robot::new().played("/static", &[robot.bag().to_str().expect("UTF-8")])
}

#[test]
fn latched_messages_from_before_a_run_are_recorded_in_one_order_whichever_publisher_was_first() {
    let expected = [1, 2, 10, 255, 256];
    assert_eq!(recorded_histories([1..3, 10..11, 254..257], false), expected);
    assert_eq!(recorded_histories([254..257, 10..11, 1..3], false), expected);
    assert_eq!(recorded_histories([10..11, 254..257, 1..3], true), expected);
}

#[test]
fn play_next_returns_when_the_nodes_have_handled_the_message() {
    let robot = robot_with(&five("/a"));
    let (controller, is_over, answers) = (node(&robot, "controller"), AtomicBool::new(false), AtomicU64::new(0));
    let answer = || {
        std::thread::sleep(Duration::from_millis(50));
        answers.fetch_add(1, Ordering::Relaxed);
    };
    std::thread::scope(|scope| {
        let _ending = Ending(&is_over);
        scope.spawn(|| spin(&controller, "/a", &is_over, answer));
        let mut player = robot.start(&["play", "x.mcap", "--lock-step", "--clock", "-p", "--wait-for", "controller"]);
        assert_eq!(call(&robot, "/rosbag2_player/burst", "Burst", &2u64.to_le_bytes()), 2u64.to_le_bytes());
        for expected in 3..=5 {
            assert_eq!(call(&robot, "/rosbag2_player/play_next", "PlayNext", &[0]), [1]);
            assert_eq!(answers.load(Ordering::Relaxed), expected);
        }
        assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    });
}

#[test]
fn a_node_may_shut_down_after_the_last_message_but_not_before() {
    for (count, status, text) in [(5, 0, "/checker has shut down after the last"), (4, 1, "/checker has ended during")]
    {
        let robot = robot_with(&[five("/a"), vec![("/unplayed", 100 * MILLISECOND, 0)]].concat());
        let (checker, is_over, taken) = (node(&robot, "checker"), AtomicBool::new(false), AtomicU64::new(0));
        let check = || is_over.store(taken.fetch_add(1, Ordering::Relaxed) + 1 == count, Ordering::Relaxed);
        let (found, said) = std::thread::scope(|scope| {
            let _ending = Ending(&is_over);
            scope.spawn(|| {
                spin(&checker, "/a", &is_over, check);
                checker.context().shutdown().expect("a shutdown");
            });
            robot.run(&["play", "x.mcap", "--topics", "/a", "--lock-step", "--clock", "--wait-for", "checker"])
        });
        assert!(found == Some(status) && said.contains(text) && !said.contains("not all of"), "{found:?}: {said}");
    }
}

#[test]
fn a_node_that_has_never_slept_counts_as_spinning() {
    let robot = robot_with(&five("/a"));
    let busy = node(&robot, "busy");
    let input = Subscription::new(&busy, "/go", number(), Qos::default(), Default::default()).expect("a subscription");
    publish(&robot.publisher("/go", Qos::default()), 0..1);
    wait(busy.context(), &[Waitable::Subscription(&input)], &mut [false], None).expect("it can wait");
    let (status, said) = robot.run(&["play", "x.mcap", "--lock-step", "--wait-for", "busy", "--step-timeout", "0.3"]);
    assert!(status == Some(1) && said.contains("/busy has not finished a step"), "{said}");
}

#[test]
fn why_top_and_doctor_name_what_holds_up_a_run() {
    let robot = robot_with(&five("/a"));
    let (debugged, listener) = (node(&robot, "debugged"), node(&robot, "listener"));
    let (is_over, has_stopped) = (AtomicBool::new(false), AtomicBool::new(false));
    let chatter = robot.publisher("/chatter", Qos::default());
    let breakpoint = || {
        has_stopped.store(true, Ordering::Relaxed);
        until("the test is over", || is_over.load(Ordering::Relaxed));
    };
    let answer = |topic, cause: &str| {
        let mut said = Value::Null;
        until(cause, || {
            said = json(&robot, &["why", topic]);
            said["findings"][0]["cause"] == cause
        });
        said["answer"].as_str().expect("a text").to_owned()
    };
    std::thread::scope(|scope| {
        let _ending = Ending(&is_over);
        scope.spawn(|| spin(&debugged, "/a", &is_over, breakpoint));
        scope.spawn(|| spin(&listener, "/chatter", &is_over, || ()));
        let options = ["--lock-step", "-p", "--step-timeout", "0", "--wait-for", "debugged", "listener"];
        let mut player = robot.start(&[&["play", "x.mcap"][..], &options].concat());
        player.hear("in lock-step with");
        assert_eq!(answer("/a", "player"), "the player /shoal_play is paused");
        assert_eq!(listener.context().step_state(), StepState::Free);
        player.signal(Signal::SIGUSR2);
        until("the callback", || has_stopped.load(Ordering::Relaxed));
        publish(&chatter, 0..1);
        let said = answer("/chatter", "lock-step");
        assert!(said.ends_with("in the lock-step run of /shoal_play, in which /debugged has the turn"), "{said}");
        let run = "/shoal_play plays in lock-step with /debugged and /listener; /debugged has the turn";
        assert_eq!(json(&robot, &["top", "--once", "-i", "0.1"])["replay"][0]["what"], run);
        assert!(json(&robot, &["doctor"]).to_string().contains(run));
    });
}

fn subscribe(node: &Arc<Node>, topic: &str, ty: TypeInfo) -> Arc<Subscription> {
    Subscription::new(node, topic, ty, Qos::default(), Default::default()).expect("a subscription")
}

#[test]
fn a_node_that_waits_for_a_clock_that_nobody_publishes_is_named() {
    let robot = Robot::new();
    let controller = node(&robot, "controller");
    let _clock = subscribe(&controller, "/clock", clock());
    let _output = Publisher::new(&controller, "/command", number(), Qos::default()).expect("a publisher");
    let _listener = robot.listener("/command", Qos::default());
    let expected = "/controller waits for /clock, which no node publishes, so its time stands still";
    for name in ["/command", "/controller"] {
        assert_eq!(json(&robot, &["why", name])["answer"], expected);
    }
    assert_eq!(json(&robot, &["top", "--once", "-i", "0.1"])["troubles"][0], expected);
}

#[test]
fn a_stopped_clock_is_named_once_beside_a_quiet_publisher() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let driver = node(&robot, "driver");
    let output = Publisher::new(&driver, "/level", number(), Qos::default()).expect("a publisher");
    let input = subscribe(&robot.node, "/level", number());
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _ending = Ending(&is_over);
        scope.spawn(|| {
            for tick in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                publish(&time, 5..6);
                if tick < 100 {
                    publish(&output, tick..tick + 1);
                    input.take_serialized(&mut Vec::new()).expect("it can take");
                }
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        let mut said = Value::Null;
        until("the publisher is quiet", || {
            said = json(&robot, &["why", "/level"]);
            said["findings"][0]["cause"] == "quiet"
        });
        assert!(said["answer"].to_string().contains("/driver has published nothing on /level for"), "{said}");
        for findings in [&said["findings"], &json(&robot, &["doctor"])] {
            assert_eq!(findings.to_string().matches("stands still").count(), 1, "{findings}");
        }
    });
}

#[test]
fn stamps_are_compared_with_the_clock_of_their_readers() {
    let robot = Robot::new();
    let stamped = || TypeInfo { name: "geometry_msgs/msg/PointStamped".into(), ..number() };
    let reader = node(&robot, "reader");
    let _log = Publisher::new(&reader, "/rosout", number(), Qos::default()).expect("a publisher");
    let points = subscribe(&reader, "/point", stamped());
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let sensor = Publisher::new(&robot.node, "/point", stamped(), Qos::default()).expect("a publisher");
    // A number is read as a time in seconds.
    let (now, stamp, is_over) = (1_500_000_000, AtomicU64::new(1_499_999_998), AtomicBool::new(false));
    let top = || json(&robot, &["top", "--once", "-i", "0.2"]);
    let stamp_findings = || {
        let findings = top()["findings"].as_array().cloned().expect("findings");
        findings
            .iter()
            .filter(|found| found["cause"] == "stamp")
            .map(|found| found["what"].to_string())
            .collect::<String>()
    };
    let send = || {
        let stamp = stamp.load(Ordering::Relaxed);
        publish(&time, now..now + 1);
        publish(&sensor, stamp..stamp + 1);
    };
    send();
    std::thread::scope(|scope| {
        let _ending = Ending(&is_over);
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                send();
                points.take_serialized(&mut Vec::new()).expect("it can take");
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        // Only a publisher that has just sent gets a finding.
        until("the other clock is found", || {
            stamp_findings().contains("is simulated time, but /reader uses wall time")
        });
        let _clock = subscribe(&reader, "/clock", clock());
        assert_eq!(stamp_findings(), "");
        let seen = top();
        let topic = seen["topics"].as_array().and_then(|all| all.iter().find(|topic| topic["name"] == "/point"));
        assert_eq!(topic.expect("the topic")["senders"][0]["stamp_age_ns"], 2_000_000_000);
        assert_eq!((&seen["sim_time_ns"], &seen["real_time_factor"]), (&(now * 1_000_000_000).into(), &0.0.into()));
        stamp.store(928, Ordering::Relaxed);
        until("the wrong stamp is found", || stamp_findings().contains("days behind the clock"));
    });
}
