//! Nodes that wait as rclcpp's default executor does: for all their entities at once, until the next timer is due.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use anyhow::{Result, anyhow};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shoal_bench::node::StandardEntities;
use shoal_bench::rmw_api::{ByteArray, Publisher, Subscription, WaitSet};
use shoal_bench_harness::clock::{cpu, nanos, now};
use shoal_bench_harness::histogram::Times;

use super::common::until;
use super::stream::IDLE_TIMEOUT;
use crate::control::{Control, send_json};
use crate::headline::harness::{read_stamp, write_stamp};
use crate::job::Job;
use crate::topology::{self, Node, Output};

/// A timer with a shorter period, in ns, does not sleep. Its messages would otherwise come in bursts.
const SHORTEST_SLEEP: u64 = 150_000;

/// What a node has measured.
#[derive(Default, Serialize, Deserialize)]
pub struct Report {
    /// How many messages the subscriptions of all nodes should have got from this node.
    pub due: u64,
    pub received: u64,
    /// How many messages the node has received between the warm-up and the end.
    pub measured: u64,
    /// The CPU time of the process between the warm-up and the end, in ns.
    pub cpu: u64,
    /// The median age of the messages of the first input, in ns.
    pub age: f64,
}

/// A node of [`topology::robot`].
pub fn robot_node(job: &Job, control: &Control) -> Result<()> {
    run(&topology::robot(), job, control)
}

/// A node of [`topology::chain`].
pub fn chain_node(job: &Job, control: &Control) -> Result<()> {
    run(&topology::chain(job.rate), job, control)
}

fn run(nodes: &[Node], job: &Job, control: &Control) -> Result<()> {
    let node = &nodes[job.index];
    let mut session = job.session(node.name)?;
    session.guard()?;
    let standard = StandardEntities::new(&session, job.index)?;
    let ty = ByteArray::unbounded(8)?.message_type();
    let subscribe = |topic: &str| Subscription::new(&session, topic, ty, job.profile());
    let advertise = |topic: &str| Publisher::new(&session, topic, ty, job.profile());
    let (mut subscriptions, mut publishers) = (Vec::new(), Vec::new());
    for input in &node.inputs {
        subscriptions.push(subscribe(input.topic)?);
    }
    for output in node.outputs() {
        publishers.push(advertise(output.topic)?);
    }
    for number in 0..node.idle_topics {
        subscriptions.push(subscribe(&format!("/{}/in_{number}", node.name))?);
        publishers.push(advertise(&format!("/{}/out_{number}", node.name))?);
    }
    let mut wait_set = WaitSet::new(&session);
    for subscription in subscriptions.iter().chain([&standard.events_in]) {
        wait_set.add_subscription(subscription)?;
    }
    for publisher in publishers.iter().chain([&standard.events_out]) {
        wait_set.add_publisher(publisher)?;
    }
    for service in &standard.services {
        wait_set.add_service(service);
    }
    let mut executor = Executor::new(nodes, node, &subscriptions, &publishers, wait_set)?;
    control.ready()?;
    send_json(&json!(executor.spin(job.seconds)?))?;
    control.wait_for_stop();
    Ok(())
}

struct Sender<'a> {
    publisher: &'a Publisher<'a>,
    message: ByteArray,
    subscriptions: u64,
}

impl<'a> Sender<'a> {
    fn matched(nodes: &[Node], output: Output, publisher: &'a Publisher<'a>) -> Result<Self> {
        let subscriptions = topology::subscriptions(nodes, output.topic);
        until("the subscriptions match", || Ok(publisher.matched()? == subscriptions))?;
        Ok(Sender { publisher, message: ByteArray::unbounded(output.size)?, subscriptions: subscriptions as u64 })
    }

    fn send(&mut self, stamp: u64, report: &mut Report) -> Result<()> {
        write_stamp(self.message.bytes(), stamp);
        report.due += self.subscriptions;
        Ok(self.publisher.publish(self.message.message())?)
    }
}

struct Timer<'a> {
    /// In ns.
    period: u64,
    next: u64,
    sender: Sender<'a>,
}

struct Receiver<'a> {
    subscription: &'a Subscription<'a>,
    message: ByteArray,
    sender: Option<Sender<'a>>,
}

struct Executor<'a> {
    wait_set: WaitSet<'a>,
    timers: Vec<Timer<'a>>,
    receivers: Vec<Receiver<'a>>,
    report: Report,
    ages: Times,
}

impl<'a> Executor<'a> {
    /// Waits until all peers match. The endpoints are in the order of the node's inputs and outputs.
    fn new(
        nodes: &[Node],
        node: &Node,
        subscriptions: &'a [Subscription<'a>],
        publishers: &'a [Publisher<'a>],
        wait_set: WaitSet<'a>,
    ) -> Result<Self> {
        let senders =
            node.outputs().zip(publishers).map(|(output, publisher)| Sender::matched(nodes, output, publisher));
        let mut senders = senders.collect::<Result<Vec<_>>>()?.into_iter();
        let timer = |((rate, _), sender): (&(f64, Output), _)| Timer { period: (1e9 / rate) as u64, next: 0, sender };
        let timers = node.timers.iter().zip(senders.by_ref()).map(timer).collect();
        let mut receivers = Vec::new();
        for (input, subscription) in node.inputs.iter().zip(subscriptions) {
            until("the publishers match", || Ok(subscription.matched()? == topology::publishers(nodes, input.topic)))?;
            let sender = input.output.and_then(|_| senders.next());
            receivers.push(Receiver { subscription, message: ByteArray::unbounded(8)?, sender });
        }
        Ok(Executor { wait_set, timers, receivers, report: Report::default(), ages: Times::default() })
    }

    /// Warms up, measures for the given time, and then takes the messages that are still on their way.
    fn spin(&mut self, duration: f64) -> Result<&Report> {
        let (start, duration) = (now(), nanos(duration));
        for timer in &mut self.timers {
            // The timers of a robot are not in step.
            timer.next = start + RandomState::new().hash_one(start) % timer.period;
        }
        let warm = start + duration / 2;
        self.spin_until(warm)?;
        self.ages = Times::default();
        let (cpu_before, received_before) = (cpu(), self.report.received);
        self.spin_until(warm + duration)?;
        self.report.cpu = cpu() - cpu_before;
        self.report.measured = self.report.received - received_before;
        self.report.age = self.ages.median();
        self.timers.clear();
        self.spin_until(now() + IDLE_TIMEOUT.as_nanos() as u64)?;
        Ok(&self.report)
    }

    fn spin_until(&mut self, end: u64) -> Result<()> {
        let sleeps = self.timers.iter().all(|timer| timer.period >= SHORTEST_SLEEP);
        loop {
            let time = now();
            if time >= end {
                return Ok(());
            }
            for timer in self.timers.iter_mut().filter(|timer| timer.next <= time) {
                // As in rcl, a late timer skips the periods that it has missed.
                timer.next += ((time - timer.next) / timer.period + 1) * timer.period;
                timer.sender.send(time, &mut self.report)?;
            }
            if sleeps {
                let next = self.timers.iter().map(|timer| timer.next).fold(end, u64::min);
                self.wait_set.wait(Some(Duration::from_nanos(next.saturating_sub(now()))))?;
                self.take_ready()?;
            }
        }
    }

    /// Takes one message of each ready subscription.
    fn take_ready(&mut self) -> Result<()> {
        for (index, receiver) in self.receivers.iter_mut().enumerate() {
            if !self.wait_set.is_ready(index) || !receiver.subscription.take(receiver.message.message())? {
                continue;
            }
            let stamp = read_stamp(receiver.message.bytes()).map_err(|error| anyhow!("{error}"))?;
            self.report.received += 1;
            if index == 0 {
                self.ages.add(now().saturating_sub(stamp));
            }
            if let Some(sender) = &mut receiver.sender {
                sender.send(stamp, &mut self.report)?;
            }
        }
        Ok(())
    }
}

/// Times waits on `job.count` idle subscriptions with their events. A guard condition ends each wait at once.
pub fn idle_waits(job: &Job, control: &Control) -> Result<()> {
    let mut session = job.session("waiter")?;
    let (guard, ty) = (session.guard()?, job.payload.load()?);
    let subscribe = |number| Subscription::new(&session, &format!("/idle_{number}"), ty, job.profile());
    let subscriptions = (0..job.count).map(subscribe).collect::<shoal_bench::rmw_api::Result<Vec<_>>>()?;
    let mut wait_set = WaitSet::new(&session);
    for subscription in &subscriptions {
        wait_set.add_subscription(subscription)?;
    }
    control.ready()?;
    let (mut times, end) = (Times::default(), now() + nanos(job.seconds / 5.0));
    while now() < end {
        guard.trigger();
        let start = now();
        wait_set.wait(None)?;
        times.add(now() - start);
    }
    send_json(&times.summary())
}
