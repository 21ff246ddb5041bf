//! One-way messages: sources publish, sinks take.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{Message, Publisher, Subscription};
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;
use shoal_bench_harness::usage::process_faults;

use super::common::{SubscriberCpu, bytes, until};
use crate::control::{Control, send_json};
use crate::job::Job;

/// After the signal to stop, a sink ends when no message has arrived for this long.
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(200);

/// Publishes for some time, at a fixed rate or as fast as possible. Each message begins with its send time.
pub fn source(job: &Job, control: &Control) -> Result<()> {
    let session = job.session(&format!("source{}", job.index))?;
    let publisher = Publisher::new(&session, "/stream", job.payload.load()?, job.profile())?;
    until("the sinks match", || Ok(publisher.matched()? == job.peers))?;
    let mut message = bytes(job)?;
    control.ready()?;
    let (start, cpu_before, faults_before) = (now(), cpu(), process_faults());
    let end = start + nanos(job.seconds);
    let (mut sent, mut refused) = (0u64, 0u64);
    loop {
        let time = now();
        if time >= end {
            break;
        }
        message.bytes()[..8].copy_from_slice(&time.to_le_bytes());
        match publisher.publish(&message) {
            Ok(()) => sent += 1,
            Err(_) => refused += 1,
        }
        if job.rate > 0.0 {
            let due = start + (sent as f64 / job.rate * 1e9) as u64;
            std::thread::sleep(Duration::from_nanos(due.saturating_sub(now())));
        }
    }
    let per_message = |total: u64| total as f64 / sent.max(1) as f64;
    send_json(&json!({
        "sent": sent,
        "refused": refused,
        "rate": sent as f64 * 1e9 / (now() - start) as f64,
        "cpu per message": per_message(cpu() - cpu_before) / 1000.0,
        "faults per message": per_message(process_faults() - faults_before),
    }))?;
    control.wait_for_stop();
    Ok(())
}

/// Takes messages until it has to stop and no more arrive.
pub fn sink(job: &Job, control: &Control) -> Result<()> {
    let session = job.session(&format!("sink{}", job.index))?;
    let subscription = Subscription::new(&session, "/stream", job.payload.load()?, job.profile())?;
    let mut message = bytes(job)?;
    control.ready()?;
    until("the sources match", || Ok(subscription.matched()? == job.peers))?;
    send_json(&json!("matched"))?;
    let (mut times, mut received, mut first, mut last) = (Times::default(), 0u64, 0, 0);
    let mut cpu_time = SubscriberCpu::default();
    let take = |message: &mut Message| {
        if job.in_place { subscription.take_in_place(message) } else { subscription.take(message) }
    };
    loop {
        let ready = session.wait(&[&subscription], &[], &[], Some(IDLE_TIMEOUT))?;
        if !ready.any {
            cpu_time.on_timeout();
            if control.is_stopped() {
                break;
            }
        }
        while take(&mut message)? {
            last = now();
            let sent = message.read_bytes().first_chunk::<8>().copied().map_or(last, u64::from_le_bytes);
            times.add(last.saturating_sub(sent));
            message.release();
            cpu_time.on_message();
            received += 1;
            if first == 0 {
                first = last;
            }
        }
    }
    let mut summary = times.summary();
    summary["received"] = json!(received);
    summary["rate"] = json!(received as f64 * 1e9 / (last - first).max(1) as f64);
    summary["cpu per message"] = json!(cpu_time.per_message());
    send_json(&summary)
}
