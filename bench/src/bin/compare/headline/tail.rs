//! The processes of the rows with many topics. Each endpoint has a thread of its own, so every contender waits as it
//! does for a single topic. The program in bench/iceoryx2 compiles this file too.

use std::sync::{Barrier, Mutex, PoisonError};
use std::time::Duration;

use shoal_bench_harness::clock::{SECOND, now, sleep_until};

use super::harness::{
    self, END, MIN_WARM_UP, Receiver, Report, Result, Sender, Task, Transport, WARM_UP, begin, finish, subscribe,
};

/// How many publishers or subscribers a process has.
pub const TOPICS_PER_PROCESS: usize = 20;

/// What the threads of a process share.
struct Threads<'t> {
    task: &'t Task,
    /// All threads meet when they have matched, to begin, when they are done, and to destroy their endpoints.
    barrier: Barrier,
    report: Mutex<Report>,
}

/// Does the task of any headline row. Each thread calls `connect` with the number of its topic.
pub fn run<T: Transport>(task: &Task, connect: impl Fn(usize) -> Result<T> + Sync) -> Result<()> {
    if task.traffic.topics == 1 {
        return harness::run(task, &connect(0)?);
    }
    let threads = &Threads { task, barrier: Barrier::new(TOPICS_PER_PROCESS + 1), report: Mutex::default() };
    let connect = &connect;
    std::thread::scope(|scope| {
        for topic in task.first_topic..task.first_topic + TOPICS_PER_PROCESS {
            scope.spawn(move || exit_on_error(connect(topic).and_then(|transport| threads.serve(topic, &transport))));
        }
        exit_on_error(threads.lead());
    });
    Ok(())
}

/// The other threads would wait forever for a thread that has failed.
fn exit_on_error(outcome: Result<()>) {
    if let Err(error) = outcome {
        eprintln!("bench: {error}");
        std::process::exit(1);
    }
}

impl Threads<'_> {
    fn lead(&self) -> Result<()> {
        self.barrier.wait();
        begin(|| Ok(true))?;
        self.barrier.wait();
        self.barrier.wait();
        finish(&self.report.lock().unwrap_or_else(PoisonError::into_inner))?;
        self.barrier.wait();
        Ok(())
    }

    fn serve(&self, topic: usize, transport: &impl Transport) -> Result<()> {
        let rate = self.task.traffic.rate.ok_or("a row with many topics needs a rate")?;
        let (name, count) = (format!("topic_{topic}"), (self.task.seconds * rate as f64).ceil() as u64);
        if self.task.subscriber.is_some() {
            let mut receiver = transport.receiver(&name)?;
            self.wait_to_begin(|| receiver.is_matched())?;
            self.submit(subscribe(&mut receiver, count)?);
        } else {
            let mut sender = transport.sender(&name)?;
            self.wait_to_begin(|| sender.is_matched())?;
            let period = SECOND / rate;
            publish(&mut sender, count, period, period * topic as u64 / self.task.traffic.topics as u64)?;
            self.submit(Report { sent: count, ..Report::default() });
        }
        Ok(())
    }

    fn wait_to_begin(&self, is_matched: impl Fn() -> Result<bool>) -> Result<()> {
        while !is_matched()? {
            // Hundreds of threads that poll faster would leave no CPU time for discovery.
            std::thread::sleep(Duration::from_millis(100));
        }
        self.barrier.wait();
        self.barrier.wait();
        Ok(())
    }

    fn submit(&self, own: Report) {
        let mut report = self.report.lock().unwrap_or_else(PoisonError::into_inner);
        report.sent += own.sent;
        report.arrivals.extend(own.arrivals);
        drop(report);
        self.barrier.wait();
        self.barrier.wait();
    }
}

/// Publishes `phase` ns after each multiple of the period, on the clock that all processes share. As in rcl, a late
/// publisher skips the periods that it has missed. Their messages count as lost.
fn publish(sender: &mut impl Sender, count: u64, period: u64, phase: u64) -> Result<()> {
    let current = || (now() - phase) / period;
    let first = current() + MIN_WARM_UP.max(count / 5);
    let measured = first..first + count;
    // The load goes on after the measurement, so that no process writes its report while another one measures.
    while current() < measured.end + MIN_WARM_UP {
        let next = current() + 1;
        sleep_until(next * period + phase);
        sender.send(if measured.contains(&next) { now() } else { WARM_UP })?;
    }
    sender.send(END)
}
