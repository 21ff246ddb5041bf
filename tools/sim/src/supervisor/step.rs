//! The result of serving a call.

use crate::linux::listener::Answer;
use nix::errno::Errno;

pub enum Step {
    /// The thread gets this answer, and goes on.
    Go(Answer),
    /// The scheduler has taken the thread. It gets this answer in its turn, unless a futex wakes it.
    Hold(Answer),
    /// The thread needs no answer any more, or its call is served again later.
    Leave,
}

/// An error is the answer to the call.
pub type Served = Result<Step, Errno>;

pub fn value(value: i64) -> Served {
    Ok(Step::Go(Answer::Value(value)))
}

pub const PROCEED: Served = Ok(Step::Go(Answer::Proceed));
