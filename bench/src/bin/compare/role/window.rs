//! The highest rate without a loss: the sender stays a few batches ahead of the receiver, which confirms each batch.
//! Without that bound, a sender would only fill the queue in front of a slow link.

use anyhow::Result;
use serde_json::json;
use shoal_bench_harness::clock::{nanos, now};

use super::common::{bytes, until};
use super::echo::{Pair, answer_until_stopped};
use crate::control::{Control, send_json};
use crate::job::Job;

/// How many unconfirmed batches may be in flight.
const AHEAD: usize = 4;

/// The size of a confirmation in bytes.
const CONFIRMATION: usize = 8;

/// Sends batches of `job.count` messages for some time. Fails unless all of them are confirmed.
pub fn sender(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("sender")?;
    let pair = Pair::new(job, &session, job.payload.load()?, ["/there", "/back"])?;
    let (message, mut confirmation) = (bytes(job)?, bytes(&Job { size: CONFIRMATION, ..job.clone() })?);
    let send = || (0..job.count).try_for_each(|_| pair.out.publish(&message));
    let mut confirm =
        || until("a batch is confirmed", || Ok(pair.wait_for_answer()? && pair.back.take(&mut confirmation)?));
    control.ready()?;
    // The first batch may still wait for discovery.
    send()?;
    confirm()?;
    let (start, mut batches) = (now(), AHEAD);
    for _ in 0..AHEAD {
        send()?;
    }
    while now() - start < nanos(job.seconds) {
        confirm()?;
        send()?;
        batches += 1;
    }
    for _ in 0..AHEAD {
        confirm()?;
    }
    send_json(&json!({ "rate": (batches * job.count) as f64 * 1e9 / (now() - start) as f64 }))?;
    control.wait_for_stop();
    Ok(())
}

/// Confirms each batch.
pub fn receiver(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("receiver")?;
    let pair = Pair::new(job, &session, job.payload.load()?, ["/back", "/there"])?;
    let (mut message, confirmation, mut received) =
        (bytes(job)?, bytes(&Job { size: CONFIRMATION, ..job.clone() })?, 0);
    let take = || {
        let came = pair.back.take(&mut message)? || (pair.wait_for_message()? && pair.back.take(&mut message)?);
        received += usize::from(came);
        if received == job.count {
            received = 0;
            pair.out.publish(&confirmation)?;
        }
        Ok(came)
    };
    answer_until_stopped(take, control)
}
