//! What `scale` runs: its options, and the trials that follow from them.

use crate::node::Workload;
use crate::peer::Setup;
use std::path::PathBuf;

/// The kinds of nodes.
#[derive(Copy, Clone, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Client {
    /// The program `load_node`, which uses the C API of the RMW and has the entities of an rclcpp node
    Native,
    /// Nodes with rclpy
    Rclpy,
}

/// The name for runs without a middleware.
pub(super) const BASELINE: &str = "floor";

/// What to run, and for how long.
#[derive(clap::Args, Clone, Debug)]
pub struct Options {
    /// How many nodes to start; separate several numbers by commas
    #[arg(long, value_delimiter = ',', default_value = "10,50,100")]
    pub nodes: Vec<usize>,
    /// The library of an RMW; repeat the option to compare several
    #[arg(long, required = true)]
    pub rmw: Vec<PathBuf>,
    /// How the other RMWs run.
    #[command(flatten)]
    pub peers: crate::peer::Options,
    /// The kinds of nodes
    #[arg(long, value_enum, value_delimiter = ',', default_value = "native")]
    pub client: Vec<Client>,
    /// The Python interpreter for nodes with rclpy
    #[arg(long, default_value = "python3")]
    pub python: PathBuf,
    /// The workload of the nodes
    #[arg(long, value_enum, default_value = "ring")]
    pub workload: Workload,
    /// How many messages each node publishes per second
    #[arg(long, default_value_t = 10.0)]
    pub rate: f64,
    /// How many seconds the load lasts
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
    /// How many seconds to measure idle nodes after the load
    #[arg(long, default_value_t = 5.0)]
    pub idle: f64,
    /// Make a second run, in which each node publishes this many parameter events at its start, as rclcpp nodes do
    #[arg(long, default_value_t = 0)]
    pub events: u32,
    /// How often to end or kill a node and start it again while the others are idle
    #[arg(long, default_value_t = 0)]
    pub changes: usize,
    /// How many seconds to wait until all nodes have started and matched
    #[arg(long, default_value_t = 120.0)]
    pub patience: f64,
    /// Fail if not all nodes start, or if not all messages arrive
    #[arg(long)]
    pub strict: bool,
    /// The domain ID
    #[arg(long, default_value_t = 120)]
    pub domain: usize,
    /// The folder for results.json and the plots
    #[arg(long, default_value = "target/scale")]
    pub out: PathBuf,
}

/// One run: a number of nodes on one RMW.
#[derive(Clone)]
pub struct Trial<'a> {
    pub options: &'a Options,
    pub setup: Setup,
    /// The PID of the setup's daemon, while the trial runs.
    pub daemon: Option<u32>,
    pub name: String,
    pub client: Client,
    pub nodes: usize,
    /// How many parameter events each node publishes at its start.
    pub events: u32,
}

impl Trial<'_> {
    pub fn is_baseline(&self) -> bool {
        self.name == BASELINE
    }

    /// The file to which a node writes its latencies.
    pub fn latencies(&self, index: usize) -> PathBuf {
        self.options.out.join(format!("latencies.{index}"))
    }

    /// The file for the nodes' standard error.
    pub fn log(&self) -> PathBuf {
        let client = format!("{:?}", self.client).to_lowercase();
        self.options.out.join(format!("{}-{client}-{}.log", self.name, self.nodes))
    }
}
