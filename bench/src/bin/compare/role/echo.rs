//! Round trips: publish, wait, take, publish back, wait, take.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{MessageType, Publisher, Session, Subscription};
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;
use shoal_bench_harness::usage::process_faults;

use super::common::{bytes, until};
use crate::control::{Control, send_json};
use crate::job::Job;

/// A message is lost if it does not return within this time.
const LOSS_TIMEOUT: Duration = Duration::from_secs(2);

/// How often the waiting pong process checks whether it has to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How many round trips to make before the measurement.
const WARM_UP: usize = 200;

pub(super) struct Pair<'s> {
    session: &'s Session,
    pub(super) out: Publisher<'s>,
    pub(super) back: Subscription<'s>,
}

impl<'s> Pair<'s> {
    pub(super) fn new(job: &Job, session: &'s Session, ty: MessageType, [out, back]: [&str; 2]) -> Result<Pair<'s>> {
        let back = Subscription::new(session, back, ty, job.profile())?;
        let out = Publisher::new(session, out, ty, job.profile())?;
        until("the other side matches", || Ok(out.matched()? == 1 && back.matched()? == 1))?;
        Ok(Pair { session, out, back })
    }

    fn wait(&self, timeout: Duration) -> Result<bool> {
        Ok(self.session.wait(&[&self.back], &[], &[], Some(timeout))?.any)
    }

    /// Waits for an answer.
    pub(super) fn wait_for_answer(&self) -> Result<bool> {
        self.wait(LOSS_TIMEOUT)
    }

    /// Waits briefly for a message, and returns whether one has arrived.
    pub(super) fn wait_for_message(&self) -> Result<bool> {
        self.wait(POLL_INTERVAL)
    }

    /// Measures `trip`, which returns whether the message came back, and reports the result.
    pub(super) fn measure(&self, job: &Job, control: &Control, mut trip: impl FnMut() -> Result<bool>) -> Result<()> {
        control.ready()?;
        let warm = now();
        for _ in 0..WARM_UP {
            trip()?;
            if now() - warm > nanos(job.seconds) {
                break;
            }
        }
        let (mut times, mut lost, faults_before, cpu_before) = (Times::default(), 0, process_faults(), cpu());
        let end = now() + nanos(job.seconds);
        let mut last = now();
        while last < end {
            if trip()? {
                times.add(now() - last);
            } else {
                lost += 1;
            }
            last = now();
        }
        let mut summary = times.summary();
        let trips = summary["samples"].as_f64().unwrap_or(1.0).max(1.0);
        summary["lost"] = json!(lost);
        summary["cpu per trip"] = json!((cpu() - cpu_before) as f64 / 1000.0 / trips);
        summary["faults per trip"] = json!((process_faults() - faults_before) as f64 / trips);
        send_json(&summary)?;
        control.wait_for_stop();
        Ok(())
    }
}

/// Measures round trips of ordinary messages, which are copied.
pub fn ping(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("ping")?;
    let pair = Pair::new(job, &session, job.payload.load()?, ["/there", "/back"])?;
    let (message, mut answer) = (bytes(job)?, bytes(job)?);
    pair.measure(job, control, || {
        let _ = pair.out.publish(&message);
        Ok(pair.wait_for_answer()? && pair.back.take(&mut answer)?)
    })
}

/// Sends each message back.
pub fn pong(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("pong")?;
    let pair = Pair::new(job, &session, job.payload.load()?, ["/back", "/there"])?;
    let mut message = bytes(job)?;
    answer_until_stopped(
        || Ok(pair.wait_for_message()? && pair.back.take(&mut message)? && pair.out.publish(&message).is_ok()),
        control,
    )
}

/// Like [`ping`], but with loaned messages of a fixed size. It writes and reads one byte, and copies nothing.
pub fn loan_ping(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("ping")?;
    let pair = Pair::new(job, &session, MessageType::fixed(job.size), ["/there", "/back"])?;
    let mut number = 0u8;
    pair.measure(job, control, || {
        number = number.wrapping_add(1);
        // SAFETY: the loaned message has at least one byte, and this process may write it.
        pair.out.publish_loan(|at| unsafe { at.write(number) })?;
        // SAFETY: the loaned message has at least one byte.
        let came = pair.wait_for_answer()?.then(|| pair.back.take_loan(|at| unsafe { at.read() }));
        Ok(came.transpose()?.flatten() == Some(number))
    })
}

/// Like [`pong`], but with loaned messages.
pub fn loan_pong(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("pong")?;
    let pair = Pair::new(job, &session, MessageType::fixed(job.size), ["/back", "/there"])?;
    let trip = || {
        if !pair.wait_for_message()? {
            return Ok(false);
        }
        // SAFETY: the loaned message has at least one byte.
        let Some(number) = pair.back.take_loan(|at| unsafe { at.read() })? else { return Ok(false) };
        // SAFETY: the loaned message has at least one byte, and this process may write it.
        pair.out.publish_loan(|at| unsafe { at.write(number) })?;
        Ok(true)
    };
    answer_until_stopped(trip, control)
}

/// Answers messages until it has to stop, and reports what that cost.
pub(super) fn answer_until_stopped(mut trip: impl FnMut() -> Result<bool>, control: &Control) -> Result<()> {
    control.ready()?;
    let (start, mut trips) = (cpu(), 0u64);
    while !control.is_stopped() {
        trips += u64::from(trip()?);
    }
    send_json(&json!({ "cpu per trip": (cpu() - start) as f64 / 1000.0 / trips.max(1) as f64 }))
}
