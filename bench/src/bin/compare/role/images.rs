//! Cameras and their subscribers, as users write them. The roles for rclpy replace this process with a Python process.
//! The others use the RMW as unmodified rclcpp nodes do.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::json;
use shoal_bench::rmw_api::{Message, MessageType, Publisher, Subscription};
use shoal_bench_harness::clock::now;
use shoal_bench_harness::histogram::Times;
use shoal_bench_harness::usage::process_faults;

use super::common::{SubscriberCpu, bytes, until};
use super::stream::IDLE_TIMEOUT;
use crate::control::{Control, send_json};
use crate::job::Job;

/// The Python script that implements all of these nodes.
const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/rclpy/image_node.py");

/// Publishes images.
pub fn camera(job: &Job, _: &Control) -> Result<()> {
    become_node("camera", job)
}

/// Receives images.
pub fn detector(job: &Job, _: &Control) -> Result<()> {
    become_node("detector", job)
}

/// Copies images, and publishes empty messages.
pub fn bare_camera(job: &Job, _: &Control) -> Result<()> {
    become_node("bare_camera", job)
}

/// Receives messages as bytes.
pub fn bare_detector(job: &Job, _: &Control) -> Result<()> {
    become_node("bare_detector", job)
}

/// Replaces this process with the Python node. No command of the driver is lost, because the driver sends none before
/// the node reports that it is ready.
fn become_node(role: &str, job: &Job) -> Result<()> {
    let text = serde_json::to_string(job)?;
    let mut command = Command::new(&job.python);
    // The preloaded RMW takes precedence over the one that the prefix would choose.
    command.arg(NODE).arg(role).arg(text).env("LD_PRELOAD", &job.rmw).env_remove("RMW_IMPLEMENTATION");
    Err(command.exec()).context(format!("start {}", job.python.display()))
}

/// How many images a camera sends before it measures.
const WARM_UP: u64 = 30;

/// Publishes `count` images at a fixed rate after a warm-up, and measures each call.
pub fn steady_camera(job: &Job, control: &Control) -> Result<()> {
    let session = job.session("camera")?;
    let publisher = Publisher::new(&session, "/stream", job.payload.load()?, job.profile())?;
    until("the sinks match", || Ok(publisher.matched()? == job.peers))?;
    let (image, mut calls, mut faulted) = (bytes(job)?, Times::default(), 0);
    control.ready()?;
    let (start, sent) = (now(), WARM_UP + job.count as u64);
    for number in 0..sent {
        let due = start + (number as f64 / job.rate * 1e9) as u64;
        std::thread::sleep(Duration::from_nanos(due.saturating_sub(now())));
        let (faults_before, before) = (process_faults(), now());
        publisher.publish(&image)?;
        if number >= WARM_UP {
            calls.add(now() - before);
            faulted += process_faults() - faults_before;
        }
    }
    let calls = calls.summary();
    send_json(&json!({ "sent": sent, "publish p50": calls["p50"], "publish p99": calls["p99"],
        "faults per message": faulted as f64 / job.count as f64 }))?;
    control.wait_for_stop();
    Ok(())
}

/// Takes each image into a new C++ message and destroys it, as the executors of rclcpp do.
pub fn cpp_subscriber(job: &Job, control: &Control) -> Result<()> {
    let (session, ty) = (job.session("subscriber")?, MessageType::load_cpp("sensor_msgs", "Image")?);
    let subscription = Subscription::new(&session, "/stream", ty, job.profile())?;
    control.ready()?;
    until("the sources match", || Ok(subscription.matched()? == job.peers))?;
    send_json(&json!("matched"))?;
    let (mut cpu_time, mut received) = (SubscriberCpu::default(), 0u64);
    loop {
        if !session.wait(&[&subscription], &[], &[], Some(IDLE_TIMEOUT))?.any {
            cpu_time.on_timeout();
            if control.is_stopped() {
                return send_json(&json!({ "received": received, "cpu per message": cpu_time.per_message() }));
            }
        } else if subscription.take(&mut Message::new(ty)?)? {
            cpu_time.on_message();
            received += 1;
        }
    }
}
