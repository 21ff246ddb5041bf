//! The load: what ordinary threads do while the control loop runs.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use shoal_bench::rmw_api::{Client, Context, Message, MessageType, Publisher, ServiceType, Session, Subscription};
use shoal_bench_harness::clock::{now, sleep_until};

use crate::link::{ANSWER_TIMEOUT, COMMAND, STATE, default_qos, small};
use crate::plan::{MS, Plan};
use crate::threads;

/// The size of a 1080p image in bytes.
const IMAGE: usize = 1920 * 1080 * 3;

/// The size in bytes of the single message of each short-lived publisher.
const MAP: usize = 8 << 20;

/// The size in bytes of a message from a peer process.
const SCAN: usize = 100 << 10;

/// The topics of the camera in the controller's process, and of the one in another process.
pub const CAMERAS: [&str; 2] = ["/front/image", "/rear/image"];

fn large() -> Result<MessageType> {
    Ok(MessageType::load("sensor_msgs", "Image")?)
}

fn message(bytes: usize) -> Result<Message> {
    let mut message = Message::new(large()?)?;
    message.set_bytes(bytes);
    Ok(message)
}

/// Repeats a step with a period in ns, until the run ends.
fn every(plan: &Plan, period: u64, mut step: impl FnMut() -> Result<()>) -> Result<()> {
    while plan.is_running() {
        let next = now() + period;
        step()?;
        sleep_until(next);
    }
    Ok(())
}

/// Runs a camera, a viewer of the other camera, and endpoint churn: each in a thread of its own, all in one context.
pub fn run(plan: &Plan, context: &Arc<Context>, [own, other]: [&str; 2]) -> Result<()> {
    std::thread::scope(|scope| {
        let threads = [
            threads::spawn(scope, || camera(plan, &Session::in_context(context, "camera")?, own)),
            threads::spawn(scope, || viewer(plan, &Session::in_context(context, "viewer")?, other)),
            threads::spawn(scope, || churn(plan, &Session::in_context(context, "churn")?)),
        ];
        threads.into_iter().try_for_each(|thread| thread.join().map_err(|_| anyhow!("a thread has panicked"))?)
    })
}

fn camera(plan: &Plan, session: &Session, topic: &str) -> Result<()> {
    let (publisher, image) = (Publisher::new(session, topic, large()?, default_qos())?, message(IMAGE)?);
    every(plan, 33 * MS, || Ok(publisher.publish(&image)?))
}

/// Takes images, maps and scans.
fn viewer(plan: &Plan, session: &Session, camera: &str) -> Result<()> {
    let subscribe = |topic| -> Result<_> { Ok(Subscription::new(session, topic, large()?, default_qos())?) };
    let (subscriptions, mut message) = ([&subscribe(camera)?, &subscribe("/map")?, &subscribe("/scan")?], message(0)?);
    while plan.is_running() {
        session.wait(&subscriptions, &[], &[], Some(ANSWER_TIMEOUT))?;
        for subscription in subscriptions {
            subscription.take(&mut message)?;
        }
    }
    Ok(())
}

/// Ten times per second: creates endpoints, publishes a map, reads the graph, and destroys the endpoints.
fn churn(plan: &Plan, session: &Session) -> Result<()> {
    if plan.steady_load {
        return Ok(());
    }
    let (map, service) = (message(MAP)?, ServiceType::load("std_srvs", "SetBool")?);
    every(plan, 100 * MS, || {
        let publisher = Publisher::new(session, "/map", large()?, default_qos())?;
        let _echo = Subscription::new(session, COMMAND, small()?, default_qos())?;
        let _client = Client::new(session, "/other", service, default_qos())?;
        publisher.publish(&map)?;
        session.node_names()?;
        Ok(())
    })
}

/// Subscribes to the topics of the loop and to a camera, and publishes scans. It takes nothing, and is killed.
pub fn peer(plan: &Plan) -> Result<()> {
    let session = Session::in_context(&plan.context()?, "peer")?;
    let _subscriptions = [
        Subscription::new(&session, COMMAND, small()?, default_qos())?,
        Subscription::new(&session, STATE, small()?, default_qos())?,
        Subscription::new(&session, CAMERAS[0], large()?, default_qos())?,
    ];
    let (publisher, scan) = (Publisher::new(&session, "/scan", large()?, default_qos())?, message(SCAN)?);
    every(plan, 25 * MS, || Ok(publisher.publish(&scan)?))
}
