//! A bridge that crashes or hangs is replaced, and one that cannot listen yet keeps trying.

use crate::common::*;
use crate::pair::{Computer, pair, until_taken};
use crate::program::{Process, program};
use crate::running::{endpoint, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use shoal_test_support::{TempDir, through};

fn worker(computer: &Computer) -> Pid {
    Pid::from_raw(computer.status().worker_pid.cast_signed())
}

#[test]
fn a_worker_that_crashes_or_hangs_is_replaced_and_the_log_says_why() {
    let pair = pair(&[], &[]);
    let (publisher, subscription) = pair.topic("/t", latched(1));
    let started = pair.robot.status().pid;
    for (byte, signal, reason) in [(1, Signal::SIGKILL, "signal: 9"), (2, Signal::SIGSTOP, "no progress")] {
        let failed = worker(&pair.robot);
        kill(failed, signal).expect("the worker runs");
        pair.robot.bridge.as_ref().expect("it runs").until_said(reason);
        send(&publisher, [byte]);
        assert_eq!(until_taken(&subscription, 1), [[byte]]);
        until("the status of the next worker", || (worker(&pair.robot) != failed).then_some(()));
    }
    assert_eq!(pair.robot.status().pid, started);
}

#[test]
fn a_quiet_bridge_reports_a_lost_link_and_what_its_predecessor_may_have_lost() {
    let pair = pair(&["--quiet"], &["--quiet"]);
    let (publisher, subscription) = pair.topic("/t", latched(1));
    // When the second message arrives, the bridge has recorded the first one.
    for byte in [1, 2] {
        send(&publisher, [byte]);
        assert_eq!(until_taken(&subscription, 1), [[byte]]);
    }
    kill(worker(&pair.laptop), Signal::SIGKILL).expect("the worker runs");
    pair.robot.bridge.as_ref().expect("it runs").until_said("lost the connection");
    pair.laptop.bridge.as_ref().expect("it runs").until_said("that another one has received");
}

#[test]
fn a_new_worker_has_the_settings_that_came_through_a_pipe() {
    let folder = TempDir::on_disk();
    let pipe = folder.join("bridge.toml");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
    let robot = Computer::new("robot", ["--config", pipe.to_str().expect("text")], &[]);
    std::fs::write(&pipe, format!("listen = [{:?}]", endpoint())).expect("the bridge reads it");
    let (failed, listen) = (worker(&robot), robot.status().listen);
    kill(failed, Signal::SIGKILL).expect("the worker runs");
    until("the status of the next worker", || (worker(&robot) != failed).then_some(()));
    assert_eq!((listen.len(), robot.status().listen), (1, listen));
}

#[test]
fn no_worker_outlives_its_bridge_also_if_it_hangs() {
    for ends_well in [true, false] {
        let mut robot = Computer::new("robot", ["--listen", &endpoint()], &[]);
        let worker = worker(&robot);
        kill(worker, Signal::SIGSTOP).expect("the worker runs");
        if let Some(bridge) = robot.bridge.take() {
            if ends_well {
                bridge.stop();
            } else {
                drop(bridge);
            }
        }
        let stat = || std::fs::read_to_string(format!("/proc/{worker}/stat"));
        until("the end of the worker", || stat().map_or(true, |stat| stat.contains(") Z ")).then_some(()));
    }
}

#[test]
fn a_bridge_logs_why_it_ends_and_survives_a_hang_up_under_nohup() {
    for (wrapper, reason) in [("env", "ends on SIGHUP"), ("nohup", "ends on SIGTERM")] {
        let bridge = Process::of(&mut through(&[wrapper], &program(domain(), &["--listen", &endpoint()])));
        bridge.until_said("listens");
        bridge.signal(libc::SIGHUP);
        if wrapper == "nohup" {
            // Signals are handled in the order of their numbers.
            bridge.signal(libc::SIGTERM);
        }
        assert_eq!((bridge.until_said(reason), bridge.until_said("the bridge ends")), (1, 1));
    }
}

#[test]
fn a_missing_address_and_an_empty_file_are_warnings() {
    let folder = TempDir::on_disk();
    let file = folder.join("bridge.toml");
    std::fs::write(&file, "# nothing yet\n").expect("a file");
    // No computer has this address, which is for documentation. Listening sends nothing.
    let robot = Computer::new("robot", ["--listen", "192.0.2.1:7447"], &["--config", file.to_str().expect("text")]);
    let bridge = robot.bridge.as_ref().expect("it runs");
    assert_eq!((bridge.until_said("does not have that address"), bridge.until_said("sets nothing")), (1, 1));
    assert_eq!(robot.status().listen, ["tcp/192.0.2.1:7447"]);
}
