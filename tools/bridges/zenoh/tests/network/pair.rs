//! Two computers that both run rmw_shoal: two domains, the program `shoal-bridge` in each, and a cable.

use crate::cable::Cable;
use crate::common::{context, domain, node, publisher, subscription, take_all};
use crate::program::Process;
use crate::running::{endpoint, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use shoal_bridge::{Status, Traffic, status};
use shoal_rmw::{Node, Outcome, Publisher, Qos, Subscription};
use std::sync::Arc;

pub struct Computer {
    pub domain: usize,
    pub node: Arc<Node>,
    pub bridge: Option<Process>,
    arguments: Vec<String>,
}

impl Computer {
    pub fn new(name: &str, link: [&str; 2], more: &[&str]) -> Computer {
        let (domain, arguments) = (domain(), [&["--name", name], &link, more].concat());
        let arguments = arguments.into_iter().map(str::to_owned).collect();
        let mut computer = Computer { domain, node: node(&context(domain), name), bridge: None, arguments };
        computer.start_bridge();
        computer
    }

    pub fn start_bridge(&mut self) {
        self.bridge = Some(Process::start(self.domain, &self.arguments));
    }

    /// Kills the bridge, and starts it in a new domain.
    pub fn reboot(&mut self) {
        self.bridge = None;
        self.domain = domain();
        self.node = node(&context(self.domain), "rebooted");
        self.start_bridge();
    }

    /// Calls `change` while the bridge is stopped, so that it sees all of the change at once.
    pub fn while_stopped(&self, change: impl FnOnce()) {
        let worker = Pid::from_raw(self.status().worker_pid.cast_signed());
        kill(worker, Signal::SIGSTOP).expect("the worker runs");
        let stat = || std::fs::read_to_string(format!("/proc/{worker}/stat")).expect("the worker runs");
        until("its stop", || stat().contains(") T ").then_some(()));
        change();
        kill(worker, Signal::SIGCONT).expect("the worker runs");
    }

    pub fn status(&self) -> Status {
        until("a status", || status(self.node.context()).expect("the graph").pop())
    }

    /// Waits until the status counts so many messages of a topic as crossed or dropped.
    pub fn until_counted(&self, topic: &str, count: u64) -> Traffic {
        until("the messages in the status", || {
            let traffic = self.status().topics.into_iter().find(|known| known.name == topic)?.traffic;
            (traffic.messages + traffic.dropped >= count).then_some(traffic)
        })
    }
}

pub struct Pair {
    pub robot: Computer,
    pub laptop: Computer,
    pub cable: Cable,
}

/// With more arguments for the bridge of each.
pub fn pair(of_robot: &[&str], of_laptop: &[&str]) -> Pair {
    let endpoint = endpoint();
    let (robot, cable) = (Computer::new("robot", ["--listen", &endpoint], of_robot), Cable::to(&endpoint));
    Pair { robot, laptop: Computer::new("laptop", ["--connect", &cable.endpoint], of_laptop), cable }
}

impl Pair {
    /// A publisher on the robot that sees a subscription on the laptop, which watches its stream.
    pub fn topic(&self, name: &str, qos: Qos) -> (Arc<Publisher>, Arc<Subscription>) {
        let ends = (publisher(&self.robot.node, name, qos), subscription(&self.laptop.node, name, qos));
        ends.1.streams().watch();
        until_matched(&ends.0, 1);
        ends
    }
}

pub fn until_matched(publisher: &Publisher, count: usize) {
    until("the subscriptions", || (publisher.matched_subscriptions().expect("the graph") == count).then_some(()));
}

/// Takes until there are so many messages.
pub fn until_taken(subscription: &Subscription, count: usize) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    until("the messages", || {
        all.extend(take_all(subscription));
        (all.len() >= count).then_some(())
    });
    all
}

/// What happens next to the stream of a publisher, and behind which of the messages here.
pub fn until_event(subscription: &Subscription) -> (Outcome, u64) {
    let next = || subscription.streams().take_event().expect("the context lives");
    let event = until("an event of the stream", || next().filter(|event| event.publisher.is_some()));
    (event.outcome, event.last_sequence)
}
