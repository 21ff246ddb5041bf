//! A process that waits while nothing happens.

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{Profile, Publisher, Subscription};

use crate::control::{say, Control};
use crate::job::Job;

/// How many subscriptions and how many publishers the process has.
const TOPICS: usize = 6;

/// Waits without a timeout until a guard condition is triggered.
pub fn idler(job: &Job, control: &Control) -> Result<()> {
    let mut session = job.session("idler")?;
    let guard = session.guard()?;
    let (mut publishers, mut subscriptions) = (Vec::new(), Vec::new());
    let (ty, profile) = (job.payload.load()?, Profile::last(10));
    for i in 0..TOPICS {
        publishers.push(Publisher::new(&session, &format!("/out{i}"), ty, profile)?);
        subscriptions.push(Subscription::new(&session, &format!("/in{i}"), ty, profile)?);
    }
    control.on_stop(move || guard.trigger());
    control.ready()?;
    session.wait(&subscriptions.iter().collect::<Vec<_>>(), &[], &[], None)?;
    say(&json!("woken"))
}
