//! Why a lock-step run fails.

use std::time::Duration;

/// Why a lock-step run cannot begin or go on.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// Another process is the player.
    #[error("another player runs in lock-step in this domain; wait for it, or use another ROS_DOMAIN_ID")]
    OtherPlayer,
    /// The system has refused the player's lock.
    #[error("cannot lock the domain for a lock-step run: {0}")]
    Lock(#[from] std::io::Error),
    /// These nodes were not spinning after this time.
    #[error("{0} did not start to spin within {1:?}; check the names with `shoal ls`, or give a longer --step-timeout")]
    Missing(String, Duration),
    /// This node was not spinning after this time, and has waited for these topics or services instead.
    #[error(
        "{0} waits for {1} before it spins, and has not got further within {2:?}. Before the first step the player \
         sends only the /clock of --clock; provide the rest in another way, or run the node under `shoal sim`"
    )]
    WaitsFor(String, String, Duration),
    /// This node still had the turn when this timeout expired.
    #[error(
        "{0} has not finished a step within {1:?}; give a longer --step-timeout, or name it with --leave-out. Simulated \
         time stands still during a step, so a callback must not poll the clock, as a tf2 lookup with a timeout does; \
         run such a node under `shoal sim`"
    )]
    Hung(String, Duration),
    /// This node had not taken the messages of this topic or service after this time.
    #[error(
        "{0} has not taken its messages of {1} within {2:?}; a callback is blocked, or the node has stopped spinning"
    )]
    Unread(String, String, Duration),
    /// This node has lost this many messages of this topic or service, for this reason.
    #[error("{0} has lost {1} messages of {2}: {3}; allow more shared memory (`shoal doctor -v` shows its limit)")]
    Lost(String, u64, String, &'static str),
    /// This node has died or left. The run can go on without it.
    #[error("{0} has ended during the run; if that is expected, name it with --leave-out")]
    Gone(String),
    /// The caller has asked to stop.
    #[error("the run was stopped")]
    Stopped,
}

pub(super) type Result<T> = std::result::Result<T, StepError>;
