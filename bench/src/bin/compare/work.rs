//! The rows of the benchmark, and the work that each measures.

use anyhow::{Result, bail};

use crate::executors;
use crate::headline::{self, Traffic};
use crate::job::Payload;

/// The size of the message in bench/rclcpp/frame.hpp.
const FRAME: usize = 6 << 20;

/// The message sizes of the round trips, with their names.
pub const SIZES: [(&str, usize); 8] = [
    ("64", 64),
    ("1k", 1 << 10),
    ("16k", 16 << 10),
    ("64k", 64 << 10),
    ("256k", 256 << 10),
    ("1m", 1 << 20),
    ("4m", 4 << 20),
    ("8m", 8 << 20),
];

/// The size of an image in bytes.
pub const IMAGE: usize = 8 << 20;

/// The executor of rclcpp nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Executor {
    SingleThreaded,
    Events,
}

/// One kind of work.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Work {
    /// Twenty processes with the topics, rates and idle items of a mobile robot.
    Robot,
    /// The same robot, made of rclcpp nodes.
    NodeRobot(Executor),
    /// Images of this size between two rclcpp nodes, at this rate in Hz.
    NodeImages { size: usize, rate: u32, loaned: bool, executor: Executor },
    /// This many rclcpp nodes, each of which sends small messages to the next.
    NodeRing(usize, Executor),
    /// This many rclcpp nodes that start at the same time.
    NodeStartUp(usize),
    /// As many rclcpp nodes, processes and endpoints as Autoware has, and a stand-in for its recorder.
    NodeAutoware,
    /// A node that answers each message with another one, at this rate in Hz.
    Forward(u32),
    /// A wait for this many idle subscriptions and their events.
    IdleWait(usize),
    /// A row that iceoryx2 does too. [`headline::measure`] measures it.
    Headline(Traffic),
    /// Round trips with this payload size.
    RoundTrip(usize),
    /// Round trips of loaned messages.
    Loan(usize),
    /// One-way messages with this payload size, with KEEP_ALL or KEEP_LAST.
    Stream { size: usize, keep_all: bool },
    /// One source and several sinks, with 64 KiB at 100 Hz.
    FanOut(usize),
    /// Several sources and one sink, with 64 bytes at 100 Hz.
    FanIn(usize),
    /// A late joiner that reads 1,000 samples of 100 bytes.
    LateJoin,
    /// Calls of a small service.
    Service,
    /// Round trips of images that are taken zero-copy. With `in_place` they are also published zero-copy.
    ImageTrip { payload: Payload, size: usize, in_place: bool },
    /// Round trips of images of this size, which both sides copy.
    CopiedTrip(usize),
    /// Eight subscriptions that each hold the same point cloud of 8 MiB, either copied or zero-copy.
    Held { in_place: bool },
    /// Point clouds of 8 MiB to eight subscriptions at 30 Hz, either copied or zero-copy.
    ImageFan { in_place: bool },
    /// Images of 8 MiB between two rclpy nodes at 30 Hz, with the ordinary API or zero-copy. The receiver uses the
    /// default executor or the events executor.
    Images { in_place: bool, events: bool },
    /// Images of 8 MiB from a steady camera, at 30 Hz, to a subscriber that takes them as rclcpp does.
    CppImages,
    /// This many processes that start at the same time.
    BringUp(usize),
    /// A process that only waits.
    Idle,
}

impl Work {
    /// Whether the nodes wait as executors do.
    pub fn has_executors(self) -> bool {
        matches!(self, Work::Robot | Work::Forward(_) | Work::IdleWait(_)) || self.needs_rclcpp()
    }

    /// Whether the time of discovery is measured, with rclcpp nodes.
    pub fn starts_many_nodes(self) -> bool {
        matches!(self, Work::NodeStartUp(_) | Work::NodeRing(..) | Work::NodeAutoware)
    }

    /// Whether the nodes are processes of the program in bench/rclcpp.
    pub fn needs_rclcpp(self) -> bool {
        matches!(self, Work::NodeRobot(_) | Work::NodeImages { .. }) || self.starts_many_nodes()
    }
}

/// A row: a kind of work with its name.
#[derive(Clone, Debug)]
pub struct Row {
    /// The row's name, as `--only` matches it.
    pub name: String,
    /// The work.
    pub work: Work,
}

/// All rows.
pub fn rows() -> Vec<Row> {
    let row = |name: &str, work| Row { name: name.into(), work };
    let in_place = |payload, size| Work::ImageTrip { payload, size, in_place: true };
    let images = |size, rate, loaned, executor| Work::NodeImages { size, rate, loaned, executor };
    let mut rows = vec![row("whole-robot", Work::Robot)];
    rows.extend(executors::RATES.map(|rate| row(&format!("forward-{rate}hz"), Work::Forward(rate))));
    rows.extend([50, 500].map(|count| row(&format!("wait-for-{count}"), Work::IdleWait(count))));
    rows.extend([
        row("node-robot", Work::NodeRobot(Executor::SingleThreaded)),
        row("node-robot-events", Work::NodeRobot(Executor::Events)),
        row("node-1k-100hz", images(1 << 10, 100, false, Executor::SingleThreaded)),
        row("node-1k-events", images(1 << 10, 100, false, Executor::Events)),
        row("node-1m-30hz", images(1 << 20, 30, false, Executor::SingleThreaded)),
        row("node-6m-30hz", images(6 << 20, 30, false, Executor::SingleThreaded)),
        row("node-6m-loaned", images(FRAME, 30, true, Executor::SingleThreaded)),
        row("node-ring-200", Work::NodeRing(200, Executor::SingleThreaded)),
        row("node-ring-200-events", Work::NodeRing(200, Executor::Events)),
        row("node-start-30", Work::NodeStartUp(30)),
        row("node-autoware", Work::NodeAutoware),
    ]);
    rows.extend(headline::ROWS.map(|(name, traffic)| row(name, Work::Headline(traffic))));
    rows.extend(SIZES.map(|(name, size)| row(&format!("rtt-{name}"), Work::RoundTrip(size))));
    rows.extend(SIZES.map(|(name, size)| row(&format!("loan-{name}"), Work::Loan(size))));
    rows.extend([
        row("stream-64-keep-all", Work::Stream { size: 64, keep_all: true }),
        row("stream-64-keep-last", Work::Stream { size: 64, keep_all: false }),
        row("stream-1m", Work::Stream { size: 1 << 20, keep_all: false }),
        row("fan-out-8", Work::FanOut(8)),
        row("fan-out-32", Work::FanOut(32)),
        row("fan-in-32", Work::FanIn(32)),
        row("late-join", Work::LateJoin),
        row("service", Work::Service),
        row("image-64-copied", Work::CopiedTrip(64)),
        row("image-64", in_place(Payload::Image, 64)),
        row("image-64k", in_place(Payload::Image, 64 << 10)),
        row("image-1m", in_place(Payload::Image, 1 << 20)),
        row("image-8m", in_place(Payload::Image, IMAGE)),
        row("image-32m", in_place(Payload::Image, 32 << 20)),
        row("image-copied-in", Work::ImageTrip { payload: Payload::Image, size: IMAGE, in_place: false }),
        row("image-copied-twice", Work::CopiedTrip(IMAGE)),
        row("cloud-64", in_place(Payload::Cloud, 64)),
        row("cloud-8m", in_place(Payload::Cloud, IMAGE)),
        row("cloud-fan-copied", Work::ImageFan { in_place: false }),
        row("cloud-fan", Work::ImageFan { in_place: true }),
        row("cloud-held-copied", Work::Held { in_place: false }),
        row("cloud-held", Work::Held { in_place: true }),
        row("rclcpp-images", Work::CppImages),
        row("rclpy-images", Work::Images { in_place: false, events: false }),
        row("rclpy-in-place", Work::Images { in_place: true, events: false }),
        row("rclpy-events-images", Work::Images { in_place: false, events: true }),
        row("rclpy-events-in-place", Work::Images { in_place: true, events: true }),
        row("bring-up-50", Work::BringUp(50)),
        row("bring-up-100", Work::BringUp(100)),
        row("idle", Work::Idle),
    ]);
    rows
}

/// Finds the rows whose names contain one of the words. Without a word, these are the rows with executors,
/// except `node-ring` and `node-autoware`, which take minutes.
///
/// # Errors
/// A word is not part of any row's name.
pub fn chosen(only: &[String]) -> Result<Vec<Row>> {
    let all = rows();
    if let Some(unknown) = only.iter().find(|word| !all.iter().any(|row| row.name.contains(*word))) {
        let names: Vec<&str> = all.iter().map(|row| row.name.as_str()).collect();
        bail!("there is no row {unknown:?}; the rows are {}", names.join(", "));
    }
    let is_chosen = |row: &Row| match only {
        [] => row.work.has_executors() && !matches!(row.work, Work::NodeRing(..) | Work::NodeAutoware),
        words => words.iter().any(|word| row.name.contains(word.as_str())),
    };
    Ok(all.into_iter().filter(is_chosen).collect())
}
