//! Controls a recorder: from any thread, or through rosbag2's services.
//!
//! Callers set flags in [`Requests`], which the recorder's loop takes at the start of each iteration (*round*). A
//! *snapshot* writes out the recent messages that the recorder has buffered, or saves its black box.

use super::losses::Losses;
use crate::error::{Error, Result};
use crate::services::interfaces::{Fields, Value};
use crate::services::server::Call;
use parking_lot::{Condvar, Mutex};
use shoal_rmw::{GuardCondition, Outcome, is_interrupted};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

/// How often a waiting flush checks whether the process was interrupted.
const POLL_PERIOD: Duration = Duration::from_millis(10);

/// Sends requests to a recorder. The recorder handles them in its next round, a few milliseconds later.
#[derive(Clone)]
pub struct Control(Arc<Shared>);

/// The channel on which the recorder answers a waiting thread.
pub(super) type Answer = Sender<Result<()>>;

#[derive(Default)]
pub(super) struct Waiters {
    pub(super) flushes: Vec<Answer>,
    pub(super) confirmations: Vec<Answer>,
}

struct Shared {
    requests: Mutex<Requests>,
    waiters: Mutex<Waiters>,
    losses: Mutex<Losses>,
    /// Why the black box was not saved at the last request.
    save_failure: Mutex<Option<String>>,
    changed: Condvar,
    /// Wakes the recorder when it waits for messages.
    guard: Arc<GuardCondition>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Requests {
    pub(super) stop: bool,
    pub(super) paused: bool,
    pub(super) snapshot: bool,
    pub(super) split: bool,
    pub(super) node_failed: bool,
    /// A request has arrived since the recorder last took the requests.
    pub(super) is_new: bool,
    is_over: bool,
}

impl Control {
    pub(super) fn new(guard: Arc<GuardCondition>, paused: bool) -> Control {
        let requests = Mutex::new(Requests { paused, ..Requests::default() });
        Control(Arc::new(Shared {
            requests,
            waiters: Mutex::default(),
            losses: Mutex::default(),
            save_failure: Mutex::default(),
            changed: Condvar::new(),
            guard,
        }))
    }

    /// Ends the recording. Messages that were sent before this call are still written, and the file is closed.
    pub fn stop(&self) {
        self.request(|requests| requests.stop = true);
    }

    /// Writes nothing until [`resume`](Self::resume).
    pub fn pause(&self) {
        self.request(|requests| requests.paused = true);
    }

    /// Resumes after a pause. Latched messages that arrived during the pause are written now.
    pub fn resume(&self) {
        self.request(|requests| requests.paused = false);
    }

    /// Pauses or resumes.
    pub fn toggle_pause(&self) {
        self.request(|requests| requests.paused = !requests.paused);
    }

    fn is_paused(&self) -> bool {
        self.0.requests.lock().paused
    }

    /// Writes a snapshot, or saves the black box. A recorder with neither a snapshot buffer nor a black box only warns.
    pub fn snapshot(&self) {
        self.request(|requests| requests.snapshot = true);
    }

    /// Works like [`snapshot`](Self::snapshot), and waits for the result.
    ///
    /// # Errors
    /// The recording has ended, or the snapshot could not be written.
    pub fn confirmed_snapshot(&self) -> Result<()> {
        self.snapshot();
        self.confirm()?;
        let failure = self.0.save_failure.lock().clone();
        failure.map_or(Ok(()), |reason| Err(Error::NotSaved(reason)))
    }

    pub(super) fn set_save_failure(&self, failure: Option<Error>) {
        *self.0.save_failure.lock() = failure.map(|error| error.to_string());
    }

    /// Saves the black box as after the death of a node. Other recorders ignore this.
    pub fn report_failed_node(&self) {
        self.request(|requests| requests.node_failed = true);
    }

    /// Begins another file.
    pub fn split(&self) {
        self.request(|requests| requests.split = true);
    }

    /// Waits at most `budget` until all messages sent before this call are on disk. Returns [`Outcome::Ready`] if they
    /// are, and otherwise [`Outcome::TimedOut`] or [`Outcome::Interrupted`].
    ///
    /// A flush does not cover messages that the recorder does not write: those skipped during a pause, buffered for a
    /// snapshot, [dropped](Self::losses), or on a topic that [cannot be recorded](crate::Event::TopicFailed).
    ///
    /// # Errors
    /// Writing failed, for example because the disk is full, or the recording has ended.
    pub fn flush(&self, budget: Duration) -> Result<Outcome> {
        let answers = self.add_waiter(|waiters| &mut waiters.flushes);
        let start = Instant::now();
        while !is_interrupted() {
            let left = budget.saturating_sub(start.elapsed());
            match answers.recv_timeout(left.min(POLL_PERIOD)) {
                Ok(answer) => return answer.map(|()| Outcome::Ready),
                Err(RecvTimeoutError::Timeout) if left.is_zero() => return Ok(Outcome::TimedOut),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Err(Error::Ended),
            }
        }
        Ok(Outcome::Interrupted)
    }

    /// Waits until the recorder has handled all earlier requests, and has subscribed to the existing publishers. After
    /// that, a pause, for example, applies to exactly the messages that are sent later.
    ///
    /// # Errors
    /// The recording has ended.
    pub fn confirm(&self) -> Result<()> {
        self.add_waiter(|waiters| &mut waiters.confirmations).recv().unwrap_or(Err(Error::Ended))
    }

    /// What the bag lacks, at least up to the last flush or confirmation.
    pub fn losses(&self) -> Losses {
        self.0.losses.lock().clone()
    }

    pub(super) fn set_losses(&self, losses: Losses) {
        *self.0.losses.lock() = losses;
    }

    fn add_waiter(&self, kind: fn(&mut Waiters) -> &mut Vec<Answer>) -> Receiver<Result<()>> {
        let (answer, answers) = channel();
        self.request(|requests| {
            // If the recording has ended, `answer` is dropped, and the waiting thread sees a disconnected channel.
            if !requests.is_over {
                kind(&mut self.0.waiters.lock()).push(answer);
            }
        });
        answers
    }

    /// Marks the recorder as ended. From now on, `flush` and `confirm` fail at once.
    pub(super) fn close(&self) {
        self.request(|requests| requests.is_over = true);
        drop(self.take());
    }

    fn request(&self, change: impl FnOnce(&mut Requests)) {
        let mut requests = self.0.requests.lock();
        change(&mut requests);
        requests.is_new = true;
        drop(requests);
        self.0.changed.notify_all();
        self.0.guard.trigger();
    }

    /// Takes the pending requests and the waiting threads, and clears the one-time requests. One lock covers both, so a
    /// `confirm` is never answered before an earlier request is handled.
    pub(super) fn take(&self) -> (Requests, Waiters) {
        let mut requests = self.0.requests.lock();
        let taken = *requests;
        *requests = Requests { snapshot: false, split: false, node_failed: false, is_new: false, ..taken };
        (taken, std::mem::take(&mut *self.0.waiters.lock()))
    }

    /// Sleeps until a request arrives, at most for `time`.
    pub(super) fn pause_for(&self, time: Duration) {
        // The caller checks the requests in any case, so the reason for waking does not matter.
        self.0.changed.wait_while_for(&mut self.0.requests.lock(), |requests| !requests.is_new, time);
    }

    pub(super) fn guard(&self) -> &GuardCondition {
        &self.0.guard
    }
}

pub(super) struct RecorderHandle {
    pub(super) control: Control,
    pub(super) has_snapshots: bool,
}

/// The services of rosbag2's recorder. Each service responds after the recorder has handled the request.
pub(super) static CALLS: [Call<RecorderHandle>; 7] = [
    Call { name: "pause", fields: &[], answer: |handle, _| handle.request(Control::pause) },
    Call { name: "resume", fields: &[], answer: |handle, _| handle.request(Control::resume) },
    Call { name: "toggle_paused", fields: &[], answer: |handle, _| handle.request(Control::toggle_pause) },
    Call { name: "stop", fields: &[], answer: RecorderHandle::stop },
    Call {
        name: "is_paused",
        fields: &[],
        answer: |handle, _| Fields::of("paused", Value::Bits(handle.control.is_paused().into())),
    },
    Call { name: "snapshot", fields: &[], answer: RecorderHandle::snapshot },
    Call { name: "split_bagfile", fields: &[], answer: RecorderHandle::split },
];

impl RecorderHandle {
    fn request(&self, request: fn(&Control)) -> Fields {
        request(&self.control);
        Fields::outcome(self.control.confirm().map_err(|error| error.to_string()))
    }

    fn stop(&self, _: &Fields) -> Fields {
        self.control.stop();
        match self.control.confirm() {
            Ok(()) | Err(Error::Ended) => Fields::outcome(Ok(())),
            Err(error) => Fields::outcome(Err(error.to_string())),
        }
    }

    fn snapshot(&self, _: &Fields) -> Fields {
        if self.has_snapshots {
            Fields::outcome(self.control.confirmed_snapshot().map_err(|error| error.to_string()))
        } else {
            Fields::outcome(Err("this recorder keeps no snapshot; start it with --snapshot-mode".into()))
        }
    }

    fn split(&self, _: &Fields) -> Fields {
        if self.has_snapshots {
            Fields::outcome(Err("in snapshot mode there is no file to split; ask for a snapshot".into()))
        } else {
            self.request(Control::split)
        }
    }
}
