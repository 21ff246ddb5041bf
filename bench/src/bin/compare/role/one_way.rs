//! The baseline for one-way messages, which no RMW can beat: copy the payload into shared memory and out again, with a
//! futex for each sink. The processes do nothing else.

use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;

use super::baseline::{copied_bytes, map, receive, send};
use super::common::SubscriberCpu;
use crate::control::{Control, send_json};
use crate::job::Job;

/// The distance in bytes between the futex words of two sinks.
pub const CACHE_LINE: usize = 64;

/// The size in bytes of the area with all futex words. The payload follows that area.
pub const WORDS_SIZE: usize = 4096;

struct Shared {
    at: NonNull<u8>,
}

impl Shared {
    fn new(job: &Job) -> Result<Shared> {
        Ok(Shared { at: map(job, WORDS_SIZE + job.size)? })
    }

    /// The futex word that a sink sleeps on.
    fn word(&self, sink: usize) -> &AtomicU32 {
        // SAFETY: the word is inside the mapping and aligned. The mapping is never removed, and all accesses are
        // atomic.
        unsafe { self.at.add(sink % (WORDS_SIZE / CACHE_LINE) * CACHE_LINE).cast().as_ref() }
    }

    fn payload(&self) -> *mut u8 {
        // SAFETY: the offset `WORDS` is inside the mapping.
        unsafe { self.at.add(WORDS_SIZE) }.as_ptr()
    }
}

/// Writes the payload at a fixed rate and wakes every sink. Each message begins with its send time.
pub fn source(job: &Job, control: &Control) -> Result<()> {
    let (shared, mut message) = (Shared::new(job)?, vec![1u8; job.size]);
    control.ready()?;
    let (start, cpu_before, mut sent) = (now(), cpu(), 0u64);
    let end = start + nanos(job.seconds);
    while now() < end {
        message[..8].copy_from_slice(&now().to_le_bytes());
        // SAFETY: the mapping has room for the payload after the words. It does not matter what a sink reads meanwhile.
        unsafe { std::ptr::copy_nonoverlapping(message.as_ptr(), shared.payload(), message.len()) };
        for sink in 0..job.peers {
            let word = shared.word(sink);
            send(word, word.load(Ordering::Relaxed).wrapping_add(1));
        }
        sent += 1;
        let due = start + (sent as f64 / job.rate * 1e9) as u64;
        std::thread::sleep(Duration::from_nanos(due.saturating_sub(now())));
    }
    send_json(&json!({ "cpu per message": (cpu() - cpu_before) as f64 / 1000.0 / sent.max(1) as f64, "sent": sent }))?;
    control.wait_for_stop();
    Ok(())
}

/// In a loop: sleeps until the source wakes it, then copies the payload.
pub fn sink(job: &Job, control: &Control) -> Result<()> {
    let (shared, mut message) = (Shared::new(job)?, vec![1u8; copied_bytes(job)]);
    let word = shared.word(job.index);
    control.ready()?;
    send_json(&json!("matched"))?;
    let (mut times, mut seen, mut received, mut cpu_time) =
        (Times::default(), word.load(Ordering::Acquire), 0, SubscriberCpu::default());
    while !control.is_stopped() {
        if receive(word, seen) {
            seen = word.load(Ordering::Acquire);
            // SAFETY: the mapping has room for the payload after the words. The copied bytes may be torn, which does
            // not matter here.
            unsafe { std::ptr::copy_nonoverlapping(shared.payload(), message.as_mut_ptr(), message.len()) };
            let sent = std::hint::black_box(&message).first_chunk::<8>().copied().map_or(0, u64::from_le_bytes);
            times.add(now().saturating_sub(sent));
            received += 1;
            cpu_time.on_message();
        } else {
            cpu_time.on_timeout();
        }
    }
    let mut summary = times.summary();
    summary["received"] = json!(received);
    summary["cpu per message"] = json!(cpu_time.per_message());
    send_json(&summary)
}
