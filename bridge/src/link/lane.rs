//! Threads that send. Zenoh makes a sender wait while the link is busy, and the loop of the bridge must not wait.
//!
//! Each site has a lane for each priority. So a slow link holds up no other one, and short messages pass long ones.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::qos::Priority;

/// Zenoh sends a lower priority only while no higher one waits. So a lane that has filled the link for this long
/// pauses for those below it, for at most [`PAUSE`].
const TURN: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_secs(1);

type Job = Box<dyn FnOnce() + Send>;

/// How many jobs of each priority are not done, in all lanes together.
#[derive(Default)]
pub(crate) struct Jobs([AtomicUsize; Priority::Background as usize + 1]);

impl Jobs {
    pub(crate) fn of(&self, priority: Priority) -> usize {
        self.0[priority as usize].load(Ordering::Relaxed)
    }

    /// Waits until those below a priority are done, for at most `longest`.
    pub(crate) fn wait_for_those_below(&self, priority: Priority, longest: Duration) {
        let begun = Instant::now();
        let below = &self.0[priority as usize + 1..];
        while below.iter().any(|jobs| jobs.load(Ordering::Relaxed) > 0) && begun.elapsed() < longest {
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

/// Does one job after the other.
#[derive(Clone)]
pub(crate) struct Lane {
    waiting: Sender<Job>,
    priority: Priority,
    jobs: Arc<Jobs>,
}

impl Lane {
    /// Starts the thread. It ends when the last copy of the lane is gone.
    pub(crate) fn start(priority: Priority, jobs: &Arc<Jobs>) -> std::io::Result<Self> {
        let ((waiting, next), counted) = (channel(), jobs.clone());
        std::thread::Builder::new().name("shoal-bridge-tx".into()).spawn(move || work(&next, priority, &counted))?;
        Ok(Self { waiting, priority, jobs: jobs.clone() })
    }

    pub(crate) fn add(&self, job: impl FnOnce() + Send + 'static) {
        self.jobs.0[self.priority as usize].fetch_add(1, Ordering::Relaxed);
        // The thread ends after the last copy of the lane. So it is gone only if a job panicked, which said so.
        let _ = self.waiting.send(Box::new(job));
    }
}

fn work(next: &Receiver<Job>, priority: Priority, jobs: &Jobs) {
    let (mut busy, mut done) = (Duration::ZERO, Instant::now());
    for job in next {
        let begun = Instant::now();
        job();
        jobs.0[priority as usize].fetch_sub(1, Ordering::Relaxed);
        busy = busy.saturating_sub(begun - done) + begun.elapsed();
        if busy > TURN {
            jobs.wait_for_those_below(priority, PAUSE);
            busy = Duration::ZERO;
        }
        done = Instant::now();
    }
}
