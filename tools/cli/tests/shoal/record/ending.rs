//! How a recording ends.

use super::bag::numbers;
use super::robot::{Commanded, Robot, files, publish};
use nix::sys::signal::Signal;
use shoal_rmw::Qos;
use shoal_test_support::{Process, Right, domain_root, may, privileged, through, until};
use std::process::Stdio;

#[test]
fn each_signal_that_ends_programs_closes_the_bag_with_everything_that_was_sent() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let robot = Robot::new();
        let publisher = robot.publisher("/t", Qos::default());
        // Nothing is flushed before the end.
        let mut recording = robot.record(&["/t", "--flush-interval", "3600"]);
        recording.hear("records /t");
        publish(&publisher, 0..500);
        recording.signal(signal);
        assert_eq!(recording.wait(), Some(0), "{signal}: {:#?}", recording.said());
        assert_eq!(numbers(&files(&robot.bag())[0], "/t"), (0..500).collect::<Vec<_>>(), "{signal}");
        assert!(recording.said().last().is_some_and(|line| line.contains("500 messages in 1 file")));
    }
}

#[test]
fn under_nohup_each_long_running_command_still_ignores_a_hang_up() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t"]);
    recording.hear("records /t");
    publish(&publisher, 0..1);
    recording.signal(Signal::SIGTERM);
    assert_eq!(recording.wait(), Some(0));
    std::fs::write(robot.bag().with_file_name("robot.toml"), "nodes = ['/a']").expect("a file");
    for line in ["record -o other /t", "play bag --start-paused", "echo /t", "doctor --expect robot.toml --watch"] {
        let command = robot.shoal(&Vec::from_iter(line.split(' ')));
        let process = Process::start(through(&["nohup"], &command).stdin(Stdio::null()));
        let has = |mask: &str, signal: Signal| {
            let status = std::fs::read_to_string(format!("/proc/{}/status", process.id())).expect("it runs");
            let bits = status.lines().find_map(|line| line.strip_prefix(mask)).expect(mask);
            u64::from_str_radix(bits.trim(), 16).expect("a mask") & 1 << (signal as u64 - 1) != 0
        };
        until("its signal handlers", || has("SigCgt:", Signal::SIGTERM));
        assert!(has("SigIgn:", Signal::SIGHUP), "{line}");
    }
}

#[test]
fn a_disk_without_enough_space_ends_the_recording_with_a_whole_bag_and_a_clear_word() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--min-free", "1000T", "--flush-interval", "0.2"]);
    publish(&publisher, 0..1);
    assert_eq!(recording.wait(), Some(1));
    let last = recording.said().pop().expect("it says why");
    assert!(last.contains("left; make room, or lower --min-free"), "{last}");
    numbers(&files(&robot.bag())[0], "/t");
}

#[test]
fn a_recording_whose_open_file_was_removed_fails() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t"]);
    recording.hear("records /t");
    std::fs::remove_file(&files(&robot.bag())[0]).expect("the open file");
    publish(&publisher, 0..3);
    recording.signal(Signal::SIGTERM);
    recording.hear("was removed while it was written");
    assert_eq!(recording.wait(), Some(2));
}

#[test]
fn a_recorder_whose_domain_was_renamed_warns_goes_on_and_marks_its_bag() {
    if !shoal_test_support::has_ample_shared_memory() {
        return println!("skipped: /dev/shm has less than 1 GiB");
    }
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = Commanded::start({
        let mut shoal = robot.shoal(&["record", "/t", "-o", "bag", "--commands"]);
        shoal.stderr(Stdio::piped());
        shoal
    });
    publish(&publisher, 0..1);
    recorder.flush();
    let user = format!("shoal-{}", nix::unistd::geteuid());
    let domain = domain_root().join(user).join(robot.domain.to_string());
    std::fs::rename(&domain, domain_root().join(format!("old-{}", robot.domain))).expect("the domain");
    publish(&publisher, 1..2);
    recorder.0.close_input();
    assert_eq!(recorder.0.wait().code(), Some(2));
    let errors = recorder.0.errors();
    assert!(errors.contains("was renamed, or hidden by a mount"), "{errors}");
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), [0, 1]);
    let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("a description");
    assert!(description.contains("incomplete"), "{description}");
}

/// `docker stop` does the same. The kernel gives the first process of a namespace only the signals that it catches.
#[test]
fn sigterm_closes_the_bag_of_a_recorder_that_has_pid_1() {
    privileged(|| {
        const ALONE: [&str; 4] = ["unshare", "--pid", "--mount-proc", "--kill-child"];
        if !may(Right::PidNamespaces) {
            return;
        }
        let robot = Robot::new();
        let publisher = robot.publisher("/t", Qos::default());
        let shoal = robot.shoal(&["record", "/t", "-o", "bag", "--flush-interval", "3600"]);
        let mut recording = Robot::watch(through(&ALONE, &shoal));
        recording.hear("records /t");
        publish(&publisher, 0..500);
        recording.signal_child(Signal::SIGTERM);
        recording.hear("closed");
        assert_eq!(recording.wait(), Some(0), "{:#?}", recording.said());
        assert_eq!(numbers(&files(&robot.bag())[0], "/t"), (0..500).collect::<Vec<_>>());
    });
}
