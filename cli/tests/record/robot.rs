//! A robot of this process, and the recorder that runs beside it.

use nix::sys::signal::{kill, Signal};
use nix::unistd::Pid;
use shoal_rmw::{
    wait, Context, ContextOptions, Discovery, Durability, Encapsulation, Node, Outcome, Outgoing, Publisher, Qos,
    Subscription, SubscriptionOptions, TypeInfo, Waitable, CDR_LITTLE_ENDIAN,
};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{channel, Receiver};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// No wait in these tests takes longer, unless something hangs.
const WATCHDOG: Duration = Duration::from_secs(60);

/// How many robots there are, and the last domain that one got. The folder of all domains goes with the last robot.
static ROBOTS: Mutex<(usize, usize)> = Mutex::new((0, 0));

fn root() -> PathBuf {
    PathBuf::from(format!("/dev/shm/shoal-record-test-{}", std::process::id()))
}

/// A domain of its own with one node, and a folder for bags.
pub struct Robot {
    pub domain: usize,
    context: Arc<Context>,
    node: Arc<Node>,
    pub folder: PathBuf,
}

impl Robot {
    pub fn new() -> Robot {
        let mut robots = ROBOTS.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        std::fs::create_dir_all(root()).expect("shared memory can be written");
        std::env::set_var("SHOAL_DIR", root());
        robots.0 += 1;
        robots.1 += 1;
        let domain = robots.1;
        let (enclave, discovery) = ("/".into(), Discovery::SystemDefault);
        let options = ContextOptions { domain_id: domain, enclave, discovery, security_enforced: false };
        let context = Context::new(options).expect("the domain can be joined");
        let node = Node::new(&context, "robot", "/").expect("a node");
        let folder = std::env::temp_dir().join(format!("shoal-record-test-{}-{domain}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        Robot { domain, context, node, folder }
    }

    pub fn publisher(&self, topic: &str, qos: Qos) -> Arc<Publisher> {
        Publisher::new(&self.node, topic, number(), qos).expect("a publisher")
    }

    pub fn listener(&self, topic: &str, qos: Qos) -> Listener {
        Listener::new(&self.node, topic, number(), qos)
    }

    /// Listens to the time. Each number has the seconds in its lower half, and the nanoseconds in the upper one.
    pub fn clock(&self) -> Listener {
        let digits = "692f7a66e93a3c83e71765d033b60349ba68023a8c689a79e48078bcb5c58564";
        let byte = |at| u8::from_str_radix(&digits[2 * at..2 * at + 2], 16).expect("two digits");
        let (name, hash) = ("rosgraph_msgs/msg/Clock".into(), (1, std::array::from_fn(byte)));
        let ty = TypeInfo { name, hash, fixed_size: None, loanable_size: None };
        Listener::new(&self.node, "/clock", ty, Qos { depth: 1000, ..Qos::default() })
    }

    /// The command `shoal` with these arguments, in this domain.
    pub fn shoal(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        command.args(arguments).env("SHOAL_DIR", root()).env("ROS_DOMAIN_ID", self.domain.to_string());
        command.env_remove("SHOAL_GROUP").env_remove("AMENT_PREFIX_PATH").env("ROS_DISTRO", "jazzy");
        command.current_dir(&self.folder).stdin(Stdio::null());
        command
    }

    /// A command of [`shoal`](Self::shoal) that another program starts.
    pub fn through(&self, program: &[&str], shoal: &Command) -> Command {
        let mut command = Command::new(program[0]);
        command.args(&program[1..]).arg(shoal.get_program()).args(shoal.get_args()).current_dir(&self.folder);
        command.envs(shoal.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command
    }

    /// Starts `shoal record -o bag` with more arguments.
    pub fn record(&self, arguments: &[&str]) -> Recording {
        self.start(&[&["record", "-o", "bag"], arguments].concat())
    }

    /// Starts `shoal` with these arguments, and reads what it says.
    pub fn start(&self, arguments: &[&str]) -> Recording {
        Robot::watch(self.shoal(arguments))
    }

    /// Starts a command, and reads what it says.
    pub fn watch(mut command: Command) -> Recording {
        let mut process = command.stderr(Stdio::piped()).spawn().expect("shoal starts");
        let output = BufReader::new(process.stderr.take().expect("piped"));
        let (send, lines) = channel();
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| send.send(line)));
        Recording { process, lines, said: Vec::new() }
    }

    pub fn bag(&self) -> PathBuf {
        self.folder.join("bag")
    }
}

impl Drop for Robot {
    fn drop(&mut self) {
        let _ = self.context.shutdown();
        let _ = std::fs::remove_dir_all(&self.folder);
        let mut robots = ROBOTS.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        robots.0 -= 1;
        if robots.0 == 0 {
            let _ = std::fs::remove_dir_all(root());
        }
    }
}

fn number() -> TypeInfo {
    TypeInfo { name: "test/msg/Number".into(), hash: (1, [7; 32]), fixed_size: None, loanable_size: None }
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
            assert!(start.elapsed() < WATCHDOG, "no {last} behind {numbers:?}");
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
            assert!(start.elapsed() < WATCHDOG, "{} has no end behind {} numbers", self.topic, numbers.len());
            // Only a wait looks for killed processes.
            let items = [Waitable::Subscription(&self.subscription)];
            wait(self.subscription.context(), &items, &mut [false], Some(WATCHDOG)).expect("it can wait");
        }
    }
}

/// A recorder or a player in a process of its own. Killed on drop.
pub struct Recording {
    process: Child,
    lines: Receiver<String>,
    pub said: Vec<String>,
}

impl Recording {
    /// Waits until the recorder prints a line with this text, and returns the line.
    pub fn hear(&mut self, text: &str) -> String {
        loop {
            let line = self.lines.recv_timeout(WATCHDOG);
            let line = line.unwrap_or_else(|error| panic!("no line with '{text}' ({error}): {:#?}", self.said));
            self.said.push(line.clone());
            if line.contains(text) {
                return line;
            }
        }
    }

    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.process.id() as i32), signal).expect("it runs");
    }

    /// Sends a signal to the one child of the process.
    pub fn signal_child(&self, signal: Signal) {
        let child = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.process.id()));
        kill(Pid::from_raw(child.expect("it runs").trim().parse().expect("one child")), signal).expect("it runs");
    }

    /// Waits for its end, and returns the exit status.
    pub fn wait(&mut self) -> Option<i32> {
        while let Ok(line) = self.lines.recv_timeout(WATCHDOG) {
            self.said.push(line);
        }
        self.process.wait().expect("it is our child").code()
    }

    /// Has it close the bag. It has to succeed.
    pub fn stop(&mut self) {
        self.signal(Signal::SIGTERM);
        let code = self.wait();
        assert_eq!(code, Some(0), "{:#?}", self.said);
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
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
