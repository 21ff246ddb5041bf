//! Helpers for several roles.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use shoal_bench::rmw_api::{Message, ServiceType};
use shoal_bench_harness::clock::cpu;

use crate::job::Job;

/// How long to wait until endpoints match.
const MATCH_TIMEOUT: Duration = Duration::from_secs(30);

/// A message of the job's type and size.
pub fn bytes(job: &Job) -> Result<Message> {
    let (mut message, size) = (Message::new(job.payload.load()?)?, job.size);
    message.set_bytes(size);
    if message.bytes().len() == size { Ok(message) } else { bail!("there is no memory for a message of {size} bytes") }
}

/// The type of the measured service.
pub fn service_type() -> Result<ServiceType> {
    Ok(ServiceType::load("std_srvs", "SetBool")?)
}

/// Repeats a check until it succeeds.
pub fn until(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = Instant::now();
    while !condition()? {
        if start.elapsed() > MATCH_TIMEOUT {
            bail!("{what}: not after {} s", MATCH_TIMEOUT.as_secs());
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

/// The CPU time of a subscriber from its first message to the first time-out after its last message. This excludes the
/// mapping of new memory, and the time that the subscriber then waits for the signal to stop.
#[derive(Default)]
pub struct SubscriberCpu {
    messages: u64,
    start: u64,
    end: Option<u64>,
}

impl SubscriberCpu {
    /// Records that the subscriber has handled a message.
    pub fn on_message(&mut self) {
        if self.messages == 0 {
            self.start = cpu();
        }
        self.messages += 1;
        self.end = None;
    }

    /// Records that a wait has timed out.
    pub fn on_timeout(&mut self) {
        self.end.get_or_insert_with(cpu);
    }

    /// The CPU time per message after the first, in µs.
    pub fn per_message(&self) -> f64 {
        (self.end.unwrap_or_else(cpu) - self.start) as f64 / 1000.0 / (self.messages.max(2) - 1) as f64
    }
}
