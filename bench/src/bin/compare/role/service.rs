//! Service round trips.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{Client, Message, Profile, Service};
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;

use super::common::{service_type, until};
use crate::control::{Control, send_json};
use crate::job::Job;

const LOSS_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How many calls to make before the measurement.
const WARM_UP: usize = 200;

/// Answers requests.
pub fn server(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("server")?;
    let services = [Service::new(&session, "/call", service_type()?, Profile::last(10))?];
    let (mut request, response) = Message::of_service(service_type()?)?;
    control.ready()?;
    while !control.is_stopped() {
        if session.wait(&[], &services, &[], Some(POLL_INTERVAL))?.any {
            services[0].serve(&mut request, &response)?;
        }
    }
    send_json(&json!("stopped"))
}

/// Measures calls.
pub fn caller(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("caller")?;
    let clients = [Client::new(&session, "/call", service_type()?, Profile::last(10))?];
    let (request, mut response) = Message::of_service(service_type()?)?;
    until("the service is there", || Ok(clients[0].is_served()?))?;
    control.ready()?;
    let mut trip = || -> Result<bool> {
        clients[0].send(&request)?;
        Ok(session.wait(&[], &[], &clients, Some(LOSS_TIMEOUT))?.any && clients[0].take(&mut response)?)
    };
    for _ in 0..WARM_UP {
        trip()?;
    }
    let (mut times, mut lost, cpu_before) = (Times::default(), 0, cpu());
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
    summary["cpu per trip"] = json!((cpu() - cpu_before) as f64 / 1000.0 / trips);
    summary["lost"] = json!(lost);
    send_json(&summary)?;
    control.wait_for_stop();
    Ok(())
}
