//! Late joining: one process keeps samples, and another one joins and reads them all.

use std::time::Duration;

use anyhow::{Result, bail};
use shoal_bench::rmw_api::{Profile, Publisher, Subscription};
use shoal_bench_harness::clock::now;
use shoal_bench_harness::histogram::Times;

use super::common::{bytes, until};
use crate::control::{Control, send_json};
use crate::job::Job;

/// How often the late joiner joins.
const JOINS: usize = 10;

const LOSS_TIMEOUT: Duration = Duration::from_secs(10);

/// Publishes the samples and keeps them.
pub fn keeper(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("keeper")?;
    let publisher = Publisher::new(&session, "/history", job.payload.load()?, Profile::latched(job.count))?;
    let message = bytes(job)?;
    for _ in 0..job.count {
        publisher.publish(&message)?;
    }
    control.ready()?;
    control.wait_for_stop();
    Ok(())
}

/// Joins and takes every sample, several times. Measures the time from before the subscription is created to the last
/// sample.
pub fn joiner(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("joiner")?;
    let mut message = bytes(job)?;
    control.ready()?;
    until("the keeper is in the graph", || Ok(session.node_names()?.len() == 2))?;
    let mut times = Times::default();
    for _ in 0..JOINS {
        let start = now();
        let subscription = Subscription::new(&session, "/history", job.payload.load()?, Profile::latched(job.count))?;
        let mut left = job.count;
        while left > 0 {
            if !session.wait(&[&subscription], &[], &[], Some(LOSS_TIMEOUT))?.any {
                bail!("{left} of {} retained samples did not arrive", job.count);
            }
            while left > 0 && subscription.take(&mut message)? {
                left -= 1;
            }
        }
        times.add(now() - start);
    }
    send_json(&times.summary())?;
    control.wait_for_stop();
    Ok(())
}
