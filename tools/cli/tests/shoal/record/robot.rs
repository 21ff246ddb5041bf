//! A robot of this process, and the recorder that runs beside it.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use shoal_message::msg::parse_definition;
use shoal_rmw::{
    CDR_LITTLE_ENDIAN, Context, ContextOptions, Durability, Encapsulation, Node, Outcome, Outgoing, Publisher, Qos,
    Reach, Scope, Subscription, SubscriptionOptions, TypeHash, TypeInfo, Waitable, wait,
};
use shoal_test_support::{Machine, Process, TempDir, domain_root, patience, supervised};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// A domain of its own with one node, and a folder for bags.
pub struct Robot {
    pub domain: usize,
    context: Arc<Context>,
    pub node: Arc<Node>,
    pub folder: TempDir,
    machine: Machine,
}

impl Robot {
    pub fn new() -> Robot {
        static NEXT: AtomicUsize = AtomicUsize::new(1);
        domain_root();
        let domain = NEXT.fetch_add(1, Ordering::Relaxed);
        let options = ContextOptions::new(domain);
        let context = Context::new(options).expect("the domain can be joined");
        let node = Node::new(&context, "robot", "/").expect("a node");
        Robot { domain, context, node, folder: TempDir::on_disk(), machine: Machine::with_files(&[]) }
    }

    /// A node of another computer, in the context of a bridge.
    pub fn remote_node(&self) -> Arc<Node> {
        let options = ContextOptions { scope: Scope::Bridge(Reach::Network), ..ContextOptions::new(self.domain) };
        Node::new_remote(&Context::new(options).expect("the domain can be joined"), "laptop", "/", 7).expect("a node")
    }

    pub fn publisher(&self, topic: &str, qos: Qos) -> Arc<Publisher> {
        Publisher::new(&self.node, topic, number(), qos).expect("a publisher")
    }

    pub fn listener(&self, topic: &str, qos: Qos) -> Listener {
        Listener::new(&self.node, topic, number(), qos)
    }

    /// Listens to the time. Each number has the seconds in its lower half, and the nanoseconds in the upper one.
    pub fn clock(&self) -> Listener {
        Listener::new(&self.node, "/clock", clock(), Qos { depth: 1000, ..Qos::default() })
    }

    /// The command `shoal` with these arguments, in this domain.
    pub fn shoal(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        self.machine.supply(supervised(&mut command)).args(arguments).env("ROS_DOMAIN_ID", self.domain.to_string());
        command.env_remove("SHOAL_GROUP").env_remove("AMENT_PREFIX_PATH").env("ROS_DISTRO", "jazzy");
        command.current_dir(&self.folder).stdin(Stdio::null());
        command
    }

    /// Runs `shoal`, and returns its exit status and what it prints.
    pub fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let out = self.shoal(arguments).output().expect("shoal starts");
        (out.status.code(), String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned())
    }

    /// Runs `shoal`, which has to succeed, and returns what it prints.
    #[track_caller]
    pub fn says(&self, arguments: &[&str]) -> String {
        let (status, said) = self.run(arguments);
        assert_eq!(status, Some(0), "{arguments:?}: {said}");
        said
    }

    /// Plays with these arguments, and returns the numbers that a subscription of the topic gets.
    #[track_caller]
    pub fn played(&self, topic: &str, arguments: &[&str]) -> Vec<u64> {
        let listener = self.listener(topic, Qos { depth: 10_000, ..Qos::default() });
        self.says(&[&["play"], arguments].concat());
        std::iter::from_fn(|| listener.take()).collect()
    }

    /// Starts `shoal record -o bag` with more arguments.
    pub fn record(&self, arguments: &[&str]) -> Recording {
        self.start(&[&["record", "-o", "bag"], arguments].concat())
    }

    /// Starts `shoal record -o bag --commands` with more arguments, and waits until it has joined the topics.
    pub fn record_on_command(&self, arguments: &[&str]) -> Commanded {
        Commanded::start(self.shoal(&[&["record", "-o", "bag", "--commands"], arguments].concat()))
    }

    /// Starts `shoal` with these arguments, and reads what it says.
    pub fn start(&self, arguments: &[&str]) -> Recording {
        let recording = Robot::watch(self.shoal(arguments));
        self.machine.add_process(recording.0.id());
        recording
    }

    /// Starts a command, and reads what it says.
    pub fn watch(mut command: Command) -> Recording {
        Recording(Process::start(command.stderr(Stdio::piped())))
    }

    pub fn bag(&self) -> PathBuf {
        self.folder.join("bag")
    }
}

impl Drop for Robot {
    fn drop(&mut self) {
        let _ = self.context.shutdown();
    }
}

pub fn clock() -> TypeInfo {
    let hash = TypeHash::parse("RIHS01_692f7a66e93a3c83e71765d033b60349ba68023a8c689a79e48078bcb5c58564");
    TypeInfo {
        name: "rosgraph_msgs/msg/Clock".into(),
        hash: hash.expect("a hash"),
        fixed_size: None,
        loanable_size: None,
    }
}

pub fn number() -> TypeInfo {
    TypeInfo {
        name: "test/msg/Number".into(),
        hash: parse_definition("test/msg/Number", "uint64 n").expect("a type").hash(),
        fixed_size: None,
        loanable_size: None,
    }
}

/// A subscription that learns how the streams of its topic end.
pub struct Listener {
    pub topic: String,
    subscription: Arc<Subscription>,
}

impl Listener {
    fn new(node: &Arc<Node>, topic: &str, ty: TypeInfo, qos: Qos) -> Listener {
        let subscription = Subscription::new(node, topic, ty, qos, SubscriptionOptions::default());
        let subscription = subscription.expect("a subscription");
        subscription.streams().watch();
        Listener { topic: topic.to_owned(), subscription }
    }

    /// The next number, if there is one.
    pub fn take(&self) -> Option<u64> {
        let mut data = Vec::new();
        self.subscription.take_serialized(&mut data).expect("it can be taken")?;
        Some(u64::from_le_bytes(data[4..12].try_into().expect("8 bytes")))
    }

    /// All numbers up to this one.
    pub fn hear_up_to(&self, last: u64) -> Vec<u64> {
        let (mut numbers, start) = (Vec::new(), Instant::now());
        while numbers.last() != Some(&last) {
            assert!(start.elapsed() < patience(), "no {last} behind {numbers:?}");
            match self.take() {
                Some(number) => numbers.push(number),
                None => std::thread::sleep(Duration::from_millis(1)),
            }
        }
        numbers
    }

    /// All numbers up to the end of the stream, and how it ended.
    pub fn hear_all(&self) -> (Vec<u64>, Outcome) {
        let (mut numbers, start) = (Vec::new(), Instant::now());
        loop {
            numbers.extend(std::iter::from_fn(|| self.take()));
            if let Some(event) = self.subscription.streams().take_event().expect("it can be asked") {
                return (numbers, event.outcome);
            }
            assert!(start.elapsed() < patience(), "{} has no end behind {} numbers", self.topic, numbers.len());
            // Only a wait looks for killed processes.
            let items = [Waitable::Subscription(&self.subscription)];
            wait(self.subscription.context(), &items, &mut [false], Some(patience())).expect("it can wait");
        }
    }
}

/// A recorder or a player in a process of its own. Killed on drop.
pub struct Recording(Process);

impl Recording {
    /// Waits until the recorder prints a line with this text, and returns the line.
    pub fn hear(&mut self, text: &str) -> String {
        self.0.line_with(text)
    }

    /// All lines so far.
    pub fn said(&self) -> Vec<String> {
        self.0.lines()
    }

    pub fn signal(&self, signal: Signal) {
        self.0.signal(signal as i32);
    }

    /// Sends SIGSTOP, and waits until the process has stopped.
    pub fn freeze(&mut self) {
        self.signal(Signal::SIGSTOP);
    }

    /// Sends a signal to the one child of the process.
    pub fn signal_child(&self, signal: Signal) {
        let [child] = shoal_test_support::children_of(self.0.id())[..] else { panic!("it has not exactly one child") };
        kill(Pid::from_raw(child), signal).expect("it runs");
    }

    /// Waits for its end, and returns the exit status.
    pub fn wait(&mut self) -> Option<i32> {
        while self.0.line().is_some() {}
        self.0.wait().code()
    }

    /// Has it close the bag. It has to succeed.
    pub fn stop(&mut self) {
        self.signal(Signal::SIGTERM);
        assert_eq!(self.wait(), Some(0));
    }

    /// Has it close the bag. Its status has to show that something is missing.
    pub fn stop_with_losses(&mut self) {
        self.signal(Signal::SIGTERM);
        assert_eq!(self.wait(), Some(1));
    }
}

/// A recorder that takes commands. Killed on drop.
pub struct Commanded(pub Process);

impl Commanded {
    pub fn start(mut command: Command) -> Commanded {
        let mut recorder =
            Commanded(Process::start(command.arg("--quiet").stdin(Stdio::piped()).stdout(Stdio::piped())));
        recorder.ask("join");
        recorder
    }

    /// Returns when the recorder has obeyed.
    #[track_caller]
    pub fn ask(&mut self, command: &str) {
        assert_eq!(self.answer_to(command), r#"{"outcome":"ready"}"#, "{command}");
    }

    /// The recorder's answer, which is empty if it has ended.
    pub fn answer_to(&self, command: &str) -> String {
        self.0.tell(command);
        self.0.line().unwrap_or_default()
    }

    /// Has it write all messages so far to the disk.
    pub fn flush(&mut self) {
        self.ask(&format!("flush {}", patience().as_secs()));
    }

    /// Has it close the bag. It has to succeed.
    pub fn finish(&mut self) {
        self.0.close_input();
        assert!(self.0.wait().success());
    }

    /// Has it close the bag. Its status has to show that something is missing.
    pub fn finish_with_losses(&mut self) {
        self.0.close_input();
        assert_eq!(self.0.wait().code(), Some(1));
    }
}

/// A message with a number, and as many bytes as wanted behind it.
pub struct Number(pub u64, pub usize);

impl Outgoing for Number {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(8 + self.1)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        out[..8].copy_from_slice(&self.0.to_le_bytes());
        out[8..].fill(self.0 as u8);
        Ok(out.len())
    }
}

/// Publishes messages with these numbers.
pub fn publish(publisher: &Publisher, numbers: std::ops::Range<u64>) {
    for number in numbers {
        publisher.publish(&Number(number, 0)).expect("publishing works");
    }
}

pub fn latched(depth: u32) -> Qos {
    Qos { depth, durability: Durability::TransientLocal, ..Qos::default() }
}

/// All files of a bag, in their order.
pub fn files(bag: &Path) -> Vec<PathBuf> {
    (0..).map(|number| bag.join(format!("bag_{number}.mcap"))).take_while(|path| path.exists()).collect()
}
