//! The measured loops of the headline rows. The program in bench/iceoryx2 compiles this file too, so every contender
//! runs the same code around its own calls.
//!
//! A process reports that it is ready, waits for a line, runs its loop, prints a [`Report`], and ends with its input.
//! No wait has a time-out: the driver kills a process that does not report.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use shoal_bench_harness::clock::{SECOND, cpu, now, sleep_until};
use shoal_bench_harness::percentile::percentile;

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The depth of each subscriber's queue.
pub const DEPTH: usize = 10;

/// The stamp of a message that is not measured.
pub const WARM_UP: u64 = 1;

/// The stamp of the last message.
pub const END: u64 = 2;

/// The warm-up lasts for a fifth of the measurement, but at least until each buffer of a queue has been used, and
/// Zenoh has created its pool.
pub const MIN_WARM_UP: u64 = 3 * DEPTH as u64;

const MAX_ROUND_TRIPS: usize = 2_000_000;

/// The messages of a row.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Traffic {
    /// In bytes. The first eight are the stamp.
    pub size: usize,
    /// Whether only the stamp is written and read, in the middleware's memory. Otherwise the whole message is copied.
    pub loaned: bool,
    /// One-way messages per second; `None` for round trips without pauses, in which both sides poll.
    pub rate: Option<u64>,
    /// Of each topic.
    pub subscribers: usize,
    /// A row with more than one runs the loops of tail.rs.
    pub topics: usize,
}

/// The task of one process.
#[derive(Serialize, Deserialize)]
pub struct Task {
    pub traffic: Traffic,
    pub seconds: f64,
    /// The number of this subscriber; `None` for the process that sends first.
    pub subscriber: Option<usize>,
    /// The number of the first topic of this process.
    pub first_topic: usize,
    /// A folder in shared memory.
    pub folder: PathBuf,
}

/// What one process has measured, in ns.
#[derive(Default, Serialize, Deserialize)]
pub struct Report {
    /// The CPU time of all threads, from the last message of the warm-up to the very last message.
    pub cpu: u64,
    /// How many messages were sent in that time.
    pub sent: u64,
    /// When each measured message was sent, and when it arrived.
    pub arrivals: Vec<(u64, u64)>,
    /// The median and the 99th percentile of the round trips.
    pub round_trip: Option<(u64, u64)>,
}

pub trait Sender {
    fn is_matched(&self) -> Result<bool>;
    /// Publishes a message that begins with the stamp.
    fn send(&mut self, stamp: u64) -> Result<()>;
}

pub trait Receiver {
    fn is_matched(&self) -> Result<bool>;
    /// Waits for a message, takes it, and returns its stamp.
    fn receive(&mut self) -> Result<u64>;
}

/// Creates the endpoints of a contender.
pub trait Transport {
    fn sender(&self, topic: &str) -> Result<impl Sender>;
    fn receiver(&self, topic: &str) -> Result<impl Receiver>;
}

/// Does the task.
pub fn run(task: &Task, transport: &impl Transport) -> Result<()> {
    let Some(rate) = task.traffic.rate else { return round_trips(task, transport) };
    let count = (task.seconds * rate as f64).ceil() as u64;
    if task.subscriber.is_some() {
        let mut receiver = transport.receiver("there")?;
        begin(|| receiver.is_matched())?;
        finish(&subscribe(&mut receiver, count)?)
    } else {
        let mut sender = transport.sender("there")?;
        begin(|| sender.is_matched())?;
        finish(&publish(&mut sender, count, SECOND / rate)?)
    }
}

fn round_trips(task: &Task, transport: &impl Transport) -> Result<()> {
    let (outgoing, incoming) = if task.subscriber.is_some() { ("back", "there") } else { ("there", "back") };
    let mut sender = transport.sender(outgoing)?;
    let mut receiver = transport.receiver(incoming)?;
    begin(|| Ok(sender.is_matched()? && receiver.is_matched()?))?;
    if task.subscriber.is_some() {
        while receiver.receive()? != END {
            sender.send(WARM_UP)?;
        }
        return finish(&Report::default());
    }
    ping(&mut sender, &mut receiver, task.seconds / 5.0)?;
    let mut times = ping(&mut sender, &mut receiver, task.seconds)?;
    sender.send(END)?;
    times.sort_unstable();
    finish(&Report { round_trip: percentiles(&times), ..Report::default() })
}

fn ping(sender: &mut impl Sender, receiver: &mut impl Receiver, seconds: f64) -> Result<Vec<u64>> {
    let mut times = Vec::with_capacity(MAX_ROUND_TRIPS);
    let mut sent = now();
    let end = sent + (seconds * SECOND as f64) as u64;
    while sent < end && times.len() < MAX_ROUND_TRIPS {
        sender.send(sent)?;
        std::hint::black_box(receiver.receive()?);
        let arrived = now();
        times.push(arrived - sent);
        sent = arrived;
    }
    Ok(times)
}

fn publish(sender: &mut impl Sender, count: u64, period: u64) -> Result<Report> {
    // A late message shifts all later ones. Catching up would send a burst, which finds warm caches.
    let mut sent = now();
    let mut pause = || {
        sleep_until(sent + period);
        let woken = now();
        sent = if woken - sent < period * 3 / 2 { sent + period } else { woken };
        woken
    };
    for _ in 0..MIN_WARM_UP.max(count / 5) {
        pause();
        sender.send(WARM_UP)?;
    }
    let start = cpu();
    for _ in 0..count {
        sender.send(pause())?;
    }
    pause();
    sender.send(END)?;
    Ok(Report { cpu: cpu() - start, sent: count + 1, ..Report::default() })
}

pub fn subscribe(receiver: &mut impl Receiver, count: u64) -> Result<Report> {
    // Write to the memory now, so that the loop has no page faults.
    let mut arrivals = vec![(END, END); count as usize];
    arrivals.clear();
    let mut start = cpu();
    loop {
        match receiver.receive()? {
            WARM_UP => start = cpu(),
            END => return Ok(Report { cpu: cpu() - start, arrivals, ..Report::default() }),
            sent => arrivals.push((sent, now())),
        }
    }
}

/// Reports that the process is ready, and waits until it has to begin.
pub fn begin(is_matched: impl Fn() -> Result<bool>) -> Result<()> {
    while !is_matched()? {
        std::thread::sleep(Duration::from_millis(2));
    }
    println!("\"ready\"");
    std::io::stdin().read_line(&mut String::new())?;
    Ok(())
}

/// Prints the report, and waits until the process has to end.
pub fn finish(report: &Report) -> Result<()> {
    println!("{}", serde_json::to_string(report)?);
    std::io::stdin().read_line(&mut String::new())?;
    Ok(())
}

/// The median and the 99th percentile.
pub fn percentiles(sorted: &[u64]) -> Option<(u64, u64)> {
    Some((percentile(sorted, 500)?, percentile(sorted, 990)?))
}

#[inline]
pub fn write_stamp(message: &mut [u8], stamp: u64) {
    message[..8].copy_from_slice(&stamp.to_ne_bytes());
}

#[inline]
pub fn read_stamp(message: &[u8]) -> Result<u64> {
    // Keep the compiler from leaving out the copy of the other bytes.
    let stamp = std::hint::black_box(message).first_chunk().ok_or("a message is too short")?;
    Ok(u64::from_ne_bytes(*stamp))
}
