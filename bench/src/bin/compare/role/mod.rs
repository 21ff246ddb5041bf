//! The roles of processes in a measurement. The table at the end of this file names the function of each role.

pub mod baseline;
mod bring_up;
mod common;
mod echo;
pub mod executor;
mod history;
mod images;
mod in_place;
pub mod one_way;
mod service;
mod stream;
mod window;

use crate::control::Control;
use crate::job::Job;
use anyhow::{Result, bail};

macro_rules! roles {
    ($($(#[$doc:meta])* $name:ident = $text:literal => $run:path,)*) => {
        /// The role of a process.
        #[derive(Clone, Copy, Debug)]
        pub enum Role {
            $($(#[$doc])* $name,)*
        }

        impl Role {
            /// The role's name on the command line.
            pub fn name(self) -> &'static str {
                match self { $(Role::$name => $text,)* }
            }

            /// Finds a role by its name.
            pub fn find(name: &str) -> Result<Role> {
                match name {
                    $($text => Ok(Role::$name),)*
                    _ => bail!("there is no role {name:?}"),
                }
            }

            /// Does the work of the role.
            pub fn run(self, job: &Job) -> Result<()> {
                let control = Control::new();
                match self { $(Role::$name => $run(job, &control),)* }
            }
        }
    };
}

roles! {
    /// Measures round trips.
    Ping = "ping" => echo::ping,
    /// Sends each message back.
    Pong = "pong" => echo::pong,
    /// Like Ping, but with loaned messages.
    LoanPing = "loan-ping" => echo::loan_ping,
    /// Like Pong, but with loaned messages.
    LoanPong = "loan-pong" => echo::loan_pong,
    /// Like Ping, but takes zero-copy images.
    ImagePing = "image-ping" => in_place::ping,
    /// Like Pong, but takes zero-copy images.
    ImagePong = "image-pong" => in_place::pong,
    /// Keeps one message.
    Holder = "holder" => in_place::holder,
    /// Publishes.
    Source = "source" => stream::source,
    /// Takes messages.
    Sink = "sink" => stream::sink,
    /// Publishes as fast as its messages are confirmed.
    WindowSender = "window-sender" => window::sender,
    /// Confirms messages.
    WindowReceiver = "window-receiver" => window::receiver,
    /// Keeps samples for late joiners.
    Keeper = "keeper" => history::keeper,
    /// Joins late and reads the history.
    Joiner = "joiner" => history::joiner,
    /// Answers requests.
    Server = "server" => service::server,
    /// Sends requests.
    Caller = "caller" => service::caller,
    /// Starts at the same time as many others.
    Member = "member" => bring_up::member,
    /// Waits while nothing happens.
    Idler = "idler" => bring_up::idler,
    /// One node of a whole robot.
    RobotNode = "robot-node" => executor::robot_node,
    /// The source, the node that forwards, or the sink of a chain.
    ChainNode = "chain-node" => executor::chain_node,
    /// Times waits for many idle items.
    IdleWaiter = "idle-waiter" => executor::idle_waits,
    /// A node with rclpy that publishes images.
    Camera = "camera" => images::camera,
    /// A node with rclpy that receives images.
    Detector = "detector" => images::detector,
    /// Publishes images at a fixed rate, and measures the duration and the page faults of each `publish` call.
    SteadyCamera = "steady-camera" => images::steady_camera,
    /// Takes each image into a new C++ message.
    CppSubscriber = "cpp-subscriber" => images::cpp_subscriber,
    /// Baseline: a node with rclpy that copies each image, and publishes an empty message.
    BareCamera = "bare-camera" => images::bare_camera,
    /// Baseline: a node with rclpy that receives messages, and does not convert them.
    BareDetector = "bare-detector" => images::bare_detector,
    /// Baseline: a futex ping.
    FutexPing = "futex-ping" => baseline::ping,
    /// Baseline: a futex pong.
    FutexPong = "futex-pong" => baseline::pong,
    /// Baseline: a futex ping that carries the payload.
    CarryPing = "carry-ping" => baseline::carry_ping,
    /// Baseline: a futex pong that carries the payload.
    CarryPong = "carry-pong" => baseline::carry_pong,
    /// Baseline: copies the payload into shared memory and wakes the sinks.
    FutexSource = "bell-source" => one_way::source,
    /// Baseline: is woken and copies the payload out of shared memory.
    FutexSink = "bell-sink" => one_way::sink,
    /// Baseline: loads the libraries, but does not use them.
    BaselineMember = "bystander" => bring_up::baseline_member,
    /// Baseline: memcpy.
    Copier = "copier" => baseline::copy,
}
