//! The nodes of the tests, and a player for them.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use shoal_client::{LockStep, StepError, StepOptions};
use shoal_rmw::{
    Context, EventKind, GuardCondition, Node, Outcome, Publisher, Qos, Reliability, Subscription, Waitable, wait,
};
use shoal_test_support::{Process, parameter, say, slowed};

use crate::common::services::{echo, response};
use crate::common::{
    Bytes, child_process, client, context, depth, node, parent_domain, publisher, send, service, subscription, take,
    take_all, watchdog,
};

const NAME: &str = "SHOAL_TEST_NODE";
const KIND: &str = "SHOAL_TEST_KIND";

/// Longer than the player needs to give a turn to the next node, if it wrongly takes this node for done.
const WORK: Duration = Duration::from_millis(3);

/// The period of a slow loop. It is longer than the player needs to begin a run.
const PERIOD: Duration = Duration::from_millis(200);

/// Starts a node. Its name is one letter, which it appends to each message that it passes on.
pub fn start(domain: usize, name: &str, kind: &str) -> Process {
    let process = Process::start(child_process("nodes::run_node", domain).env(NAME, name).env(KIND, kind));
    process.hears("ready");
    process
}

#[test]
#[ignore = "role"]
fn run_node() {
    watchdog();
    let kind: String = parameter(KIND);
    let (input, output) = if kind == "join" { ("/middle", "/out") } else { ("/in", "/middle") };
    let relay = Relay::new(parent_domain(), &parameter::<String>(NAME), input, output);
    if kind.starts_with("slow") {
        // The loop has had a round without a message, so the player knows that it spins.
        relay.wait_for(Waitable::Subscription(&relay.input), Some(Duration::ZERO));
    }
    say("ready");
    match kind.as_str() {
        "relay" | "join" => relay.spin(None, |message| relay.pass_on(message)),
        "burst" => relay.spin(None, |message| {
            for _ in 0..3 {
                relay.pass_on(message);
            }
        }),
        "poll" => relay.spin(Some(Duration::ZERO), |message| relay.pass_on(message)),
        "hang" => relay.spin(None, |_| std::thread::sleep(Duration::MAX)),
        "long callback" => relay.spin(None, |_| std::thread::sleep(Duration::from_millis(1200))),
        "exit" => relay.spin(None, |_| std::process::exit(1)),
        "deadlock" => relay.deadlock(),
        "events" => relay.run_events_executor(),
        "cut name" => {
            std::fs::write("/proc/thread-self/comm", "контроллер").expect("the kernel keeps seven and a half letters");
            relay.run_events_executor();
        }
        "guard" => relay.pass_on_in_another_thread(),
        "caller" => relay.call_and_block(),
        "server" => relay.serve(),
        "wall timer" => relay.publish_by_the_wall_clock(),
        "helper" => relay.spin_a_helper_once(),
        "slow loop" => relay.beside_a_clock_thread(|| relay.poll_slowly(|| ())),
        "slow caller" => relay.beside_a_clock_thread(|| {
            let client = client(&relay.node, "/echo");
            relay.poll_slowly(|| _ = client.send(&Bytes(Vec::new())).expect("sending works"));
        }),
        "lazy" => relay.beside_a_clock_thread(|| relay.subscribe_when_matched()),
        other => panic!("no node of the kind {other}"),
    }
}

/// A node with a best-effort subscription of depth 1, and a publisher.
pub struct Relay {
    name: Vec<u8>,
    context: Arc<Context>,
    node: Arc<Node>,
    input: Arc<Subscription>,
    output: Arc<Publisher>,
}

impl Relay {
    pub fn new(domain: usize, name: &str, input: &str, output: &str) -> Relay {
        let context = context(domain);
        let node = node(&context, name);
        let input = subscription(&node, input, Qos { reliability: Reliability::BestEffort, ..depth(1) });
        Relay { name: name.into(), output: publisher(&node, output, depth(1)), input, node, context }
    }

    pub fn pass_on(&self, message: &[u8]) {
        send(&self.output, [message, &self.name].concat());
    }

    fn wait_for(&self, item: Waitable<'_>, timeout: Option<Duration>) -> bool {
        wait(&self.context, &[item], &mut [false], timeout).expect("waiting works") == Outcome::Ready
    }

    /// A single-threaded executor. With a timeout it sleeps between its waits, as a loop around `spin_some` does.
    pub fn spin(&self, timeout: Option<Duration>, callback: impl Fn(&[u8])) {
        loop {
            if self.wait_for(Waitable::Subscription(&self.input), timeout)
                && let Some((message, _)) = take(&self.input)
            {
                callback(&message);
            }
            if timeout.is_some() {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }

    /// With `use_sim_time`, rclcpp waits for `/clock` in a thread of its own.
    fn beside_a_clock_thread(&self, main: impl FnOnce()) {
        let clock = subscription(&self.node, "/clock", depth(1));
        std::thread::scope(|scope| {
            scope.spawn(|| self.wait_for(Waitable::Subscription(&clock), None));
            main();
        });
    }

    /// A loop around `spin_some` with an `rclcpp::Rate`, which sleeps on a condition variable.
    fn poll_slowly(&self, callback: impl Fn()) {
        loop {
            if self.wait_for(Waitable::Subscription(&self.input), Some(Duration::ZERO)) {
                if let Some((message, _)) = take(&self.input) {
                    self.pass_on(&message);
                }
                callback();
            }
            std::thread::park_timeout(PERIOD);
        }
    }

    /// Passes `/in` on to `/lazy`, but subscribes only when `/lazy` has a subscriber.
    fn subscribe_when_matched(&self) {
        let output = publisher(&self.node, "/lazy", depth(1));
        self.wait_for(Waitable::Event(output.event(EventKind::Matched)), None);
        std::thread::sleep(PERIOD);
        let input = subscription(&self.node, "/in", depth(1));
        while self.wait_for(Waitable::Subscription(&input), None) {
            if let Some((message, _)) = take(&input) {
                send(&output, message);
            }
        }
    }

    /// Blocks for ever in the first callback, while another thread waits.
    fn deadlock(&self) {
        let guard = GuardCondition::new(&self.context);
        std::thread::scope(|scope| {
            scope.spawn(|| self.wait_for(Waitable::Guard(&guard), None));
            self.spin(None, |_| {
                loop {
                    std::thread::park();
                }
            });
        });
    }

    /// Its thread never waits in the middleware.
    fn run_events_executor(&self) {
        let (events, queue) = channel();
        let push = move |count| {
            for _ in 0..count {
                events.send(()).expect("the executor runs");
            }
        };
        self.input.on_new_message(Some(Arc::new(push))).expect("a callback can be set");
        for (message, _) in queue.iter().filter_map(|()| take(&self.input)) {
            std::thread::sleep(WORK);
            self.pass_on(&message);
        }
    }

    /// As rclcpp runs a timer: the thread that takes `/clock` triggers a guard condition of the executor's thread.
    fn pass_on_in_another_thread(&self) {
        let (guard, (messages, queue)) = (&GuardCondition::new(&self.context), channel::<Vec<u8>>());
        std::thread::scope(|scope| {
            scope.spawn(move || {
                while self.wait_for(Waitable::Guard(guard), None) {
                    std::thread::sleep(WORK);
                    for message in queue.try_iter() {
                        self.pass_on(&message);
                    }
                }
            });
            self.spin(None, |message| {
                messages.send(message.to_vec()).expect("the other thread runs");
                guard.trigger();
            });
        });
    }

    /// Calls a service in its callback, and sleeps with a timeout until another thread has taken the response.
    fn call_and_block(&self) {
        let (client, (responses, queue)) = (&client(&self.node, "/echo"), channel());
        std::thread::scope(|scope| {
            scope.spawn(move || {
                while self.wait_for(Waitable::Client(client), None) {
                    if let Some((body, _)) = response(client) {
                        responses.send(body).expect("the caller runs");
                    }
                }
            });
            self.spin(None, |message| {
                client.send(&Bytes(message.to_vec())).expect("sending works");
                let answer = queue.recv_timeout(slowed(Duration::from_secs(100))).expect("the server answers");
                std::thread::sleep(WORK);
                self.pass_on(&answer);
            });
        });
    }

    fn serve(&self) {
        let service = service(&self.node, "/echo");
        while self.wait_for(Waitable::Service(&service), None) {
            echo(&service);
        }
    }

    fn publish_by_the_wall_clock(&self) {
        std::thread::scope(|scope| {
            scope.spawn(|| self.spin(None, |_| ()));
            loop {
                self.pass_on(b"tick");
                std::thread::sleep(Duration::from_millis(5));
            }
        })
    }

    fn spin_a_helper_once(&self) {
        let forgotten = subscription(&self.node, "/in", depth(1));
        self.wait_for(Waitable::Subscription(&forgotten), Some(Duration::ZERO));
        self.spin(None, |message| self.pass_on(message));
    }
}

/// Publishes on `/in`, and reads what the nodes publish without taking part in the steps.
pub struct Player {
    pub context: Arc<Context>,
    pub input: Arc<Publisher>,
    pub middle: Arc<Subscription>,
    pub out: Arc<Subscription>,
}

impl Player {
    pub fn new(domain: usize) -> Player {
        let context = context(domain);
        // Hidden, so that the runs of other players leave it out.
        let node = node(&context, "_player");
        let [middle, out] = ["/middle", "/out"].map(|topic| subscription(&node, topic, depth(1000)));
        Player { input: publisher(&node, "/in", depth(1)), middle, out, context }
    }

    /// Begins a run with these nodes.
    pub fn begin(&self, nodes: &[&str], options: StepOptions) -> Result<LockStep, StepError> {
        let wait_for = nodes.iter().map(ToString::to_string).collect();
        let mut run = LockStep::new(&self.context, StepOptions { wait_for, ..options })?;
        run.wait_for_nodes(&|| false)?;
        run.settle(&|| false)?;
        Ok(run)
    }

    pub fn step(&self, run: &mut LockStep, message: &str) -> Result<(), StepError> {
        send(&self.input, message);
        run.settle(&|| false)
    }

    /// Publishes `message` until it has come back through all of these nodes, which shows that they run freely.
    pub fn reaches(&self, message: &str, nodes: &[&str]) {
        let mut missing: Vec<_> = nodes.iter().map(|name| format!("{message}{name}")).collect();
        while !missing.is_empty() {
            send(&self.input, message);
            let items = [Waitable::Subscription(&self.middle)];
            wait(&self.context, &items, &mut [false], Some(Duration::from_millis(100))).expect("waiting works");
            let came = texts(&self.middle);
            missing.retain(|text| !came.contains(text));
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// All messages that can be taken now, in the order in which they were sent.
pub fn texts(subscription: &Subscription) -> Vec<String> {
    take_all(subscription).into_iter().map(|body| String::from_utf8(body).expect("text")).collect()
}
