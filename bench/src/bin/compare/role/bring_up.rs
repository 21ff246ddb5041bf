//! What a node costs without any message: one of many processes that start at the same time, and an idle process.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{Message, Profile, Publisher, Rmw, Service, Subscription};
use shoal_bench_harness::clock::{cpu, nanos, now};

use super::baseline::words;
use super::common::service_type;
use crate::control::{Control, send_json};
use crate::job::Job;

/// How many publishers and how many subscriptions each process has.
const TOPICS: usize = 8;
const SERVICES: usize = 4;

/// How often to check whether all processes are there.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Creates a node with publishers for the next process, subscriptions to the previous one, and services. Then reports
/// whether all nodes are in the graph, and each endpoint has its match.
pub fn member(job: &Job, control: &Control) -> Result<()> {
    let end = end(job);
    let session = job.session(&format!("member{}", job.index))?;
    let before = (job.index + job.peers - 1) % job.peers;
    let (mut publishers, mut subscriptions, mut services) = (Vec::new(), Vec::new(), Vec::new());
    let (topic_type, service_type, profile) = (job.payload.load()?, service_type()?, Profile::last(10));
    for i in 0..TOPICS {
        publishers.push(Publisher::new(&session, &format!("/m{}/t{i}", job.index), topic_type, profile)?);
        subscriptions.push(Subscription::new(&session, &format!("/m{before}/t{i}"), topic_type, profile)?);
    }
    for i in 0..SERVICES {
        services.push(Service::new(&session, &format!("/m{}/s{i}", job.index), service_type, profile)?);
    }
    wait_for_all(end, control, || {
        Ok(session.node_names()?.len() == job.peers && all_match(&publishers, &subscriptions)?)
    })
}

/// The baseline: loads the same libraries but uses no middleware. The processes only share a counter.
pub fn baseline_member(job: &Job, control: &Control) -> Result<()> {
    let end = end(job);
    Rmw::load(&job.rmw)?;
    Message::new(job.payload.load()?)?;
    Message::of_service(service_type()?)?;
    let [there, _] = words(job)?;
    there.fetch_add(1, Ordering::Relaxed);
    wait_for_all(end, control, || Ok(there.load(Ordering::Relaxed) as usize == job.peers))
}

/// The time at which to give up, on the clock of [`now`].
fn end(job: &Job) -> u64 {
    now() + nanos(job.seconds)
}

fn wait_for_all(end: u64, control: &Control, mut all_are_there: impl FnMut() -> Result<bool>) -> Result<()> {
    let mut complete = false;
    while !complete && now() < end {
        complete = all_are_there()?;
        if !complete {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    send_json(&json!({ "complete": complete, "cpu": cpu() as f64 / 1e9 }))?;
    control.wait_for_stop();
    Ok(())
}

fn all_match(publishers: &[Publisher<'_>], subscriptions: &[Subscription<'_>]) -> Result<bool> {
    for publisher in publishers {
        if publisher.matched()? == 0 {
            return Ok(false);
        }
    }
    for subscription in subscriptions {
        if subscription.matched()? == 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// How many subscriptions and how many publishers the idle process has.
const IDLE_TOPICS: usize = 6;

/// Waits without a timeout until a guard condition is triggered.
pub fn idler(job: &Job, control: &Control) -> Result<()> {
    let mut session = job.session("idler")?;
    let guard = session.guard()?;
    let (mut publishers, mut subscriptions) = (Vec::new(), Vec::new());
    let (ty, profile) = (job.payload.load()?, Profile::last(10));
    for i in 0..IDLE_TOPICS {
        publishers.push(Publisher::new(&session, &format!("/out{i}"), ty, profile)?);
        subscriptions.push(Subscription::new(&session, &format!("/in{i}"), ty, profile)?);
    }
    control.on_stop(move || guard.trigger());
    control.ready()?;
    session.wait(&subscriptions.iter().collect::<Vec<_>>(), &[], &[], None)?;
    send_json(&json!("woken"))
}
