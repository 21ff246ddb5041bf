//! Whether a test has the rights that it needs. The script `tests/support/rights` decides, also for the rclpy cases.

use std::process::Command;

use crate::folder::own_mounts;
use crate::process::through;
use crate::role::isolated_with;

/// The command line of the script. It is built in, because an emulated machine has only the test programs.
const SCRIPT: [&str; 4] = ["sh", "-c", include_str!("../rights"), "rights"];

/// Something that a system may refuse to a test.
#[derive(Clone, Copy, Debug)]
pub enum Right {
    /// Mounting file systems in a new mount namespace.
    Mounts,
    /// Making a PID namespace with its own `/proc`.
    PidNamespaces,
    /// Starting processes of other users, and giving files to them.
    OtherUsers,
    /// Running threads with `SCHED_FIFO`.
    RealTime,
}

/// Whether the calling thread has the right. If not, the test is reported as skipped, and has to return.
#[must_use]
pub fn may(right: Right) -> bool {
    let name = match right {
        Right::Mounts => "mounts",
        Right::PidNamespaces => "pid-namespaces",
        Right::OtherUsers => "other-users",
        Right::RealTime => "real-time",
    };
    let answer = Command::new(SCRIPT[0]).args(&SCRIPT[1..]).arg(name).output().expect("sh starts");
    match answer.status.code() {
        Some(0) => true,
        Some(77) => {
            print!("skipped: {}", String::from_utf8_lossy(&answer.stdout));
            false
        }
        _ => panic!("the trial of {right:?} has failed: {answer:?}"),
    }
}

/// Like [`isolated`](crate::isolated). The body has [its own mounts](own_mounts). An ordinary user gets the right to
/// that in a user namespace. If the system refuses, the test is skipped.
#[track_caller]
pub fn privileged(body: impl FnOnce()) {
    let gain = |command| through(&[&SCRIPT[..], &["--gain"]].concat(), &command);
    isolated_with(gain, || {
        if may(Right::Mounts) {
            own_mounts().expect("the same has just worked");
            body();
        }
    });
}
