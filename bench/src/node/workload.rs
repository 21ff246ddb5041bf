//! What a node has to do: its command line, and the workloads, which decide which nodes exchange messages.

use std::path::PathBuf;
/// The workload of the nodes in a run.
#[derive(Copy, Clone, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Workload {
    /// Each node publishes on its own topic and subscribes to the previous node's topic
    Ring,
    /// All nodes publish on /tf; the first node subscribes to it, and to /rosout
    Star,
    /// All nodes publish one latched message on /tf_static, and all subscribe to it
    Latched,
    /// Three quarters of the nodes form a ring; the others leave or are killed and start again all the time
    Churn,
    /// A ring whose nodes all join and publish at the same moment
    Storm,
    /// Like ring, with messages from 64 bytes to 1 MiB
    Mixed,
}

/// The message sizes of `Mixed` in bytes.
const SIZES: [usize; 6] = [64, 256, 1024, 16 << 10, 256 << 10, 1 << 20];

/// A topic of a node, and how many peers the node has there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The topic's name.
    pub name: String,
    /// How many peers match when all nodes are running.
    pub peers: usize,
    /// The history depth.
    pub depth: usize,
    /// Whether late joiners get the history.
    pub latched: bool,
}

impl Workload {
    /// The topic on which node `i` of `n` publishes.
    pub fn published(self, i: usize, n: usize) -> Topic {
        match self {
            Workload::Star => topic("/tf".into(), 1, 100),
            Workload::Latched => Topic { latched: true, ..topic("/tf_static".into(), n, 1) },
            _ => self.of_ring(i),
        }
    }

    /// The topic to which node `i` of `n` subscribes, if there is one.
    pub fn read(self, i: usize, n: usize) -> Option<Topic> {
        match self {
            Workload::Star => (i == 0).then(|| topic("/tf".into(), n, 1000)),
            Workload::Latched => Some(Topic { latched: true, ..topic("/tf_static".into(), n, n.max(100)) }),
            _ => {
                let ring =
                    if i < self.permanent_nodes(n) { 0..self.permanent_nodes(n) } else { self.permanent_nodes(n)..n };
                Some(self.of_ring(if i == ring.start { ring.end - 1 } else { i - 1 }))
            }
        }
    }

    fn of_ring(self, i: usize) -> Topic {
        Topic { latched: self == Workload::Storm, ..topic(format!("/load/ring_{i}"), 1, 10) }
    }

    /// How many of `n` nodes run all the time. These are the first ones.
    pub fn permanent_nodes(self, n: usize) -> usize {
        if self == Workload::Churn { n - n / 4 } else { n }
    }

    /// Whether each node loads everything, then waits until all others have done so.
    pub fn joins_at_once(self) -> bool {
        self == Workload::Storm
    }

    /// Whether each node publishes as soon as it has joined.
    pub fn publishes_at_start(self) -> bool {
        matches!(self, Workload::Latched | Workload::Storm)
    }

    /// Whether nodes publish again and again.
    pub fn repeats(self) -> bool {
        self != Workload::Latched
    }

    /// The size of the text that node `i` publishes, in bytes.
    pub fn size(self, i: usize) -> usize {
        if self == Workload::Mixed { SIZES[i % SIZES.len()] } else { 256 }
    }

    /// How many messages all nodes together receive when one node publishes one message.
    pub fn readers(self, n: usize) -> usize {
        if self == Workload::Latched { n } else { 1 }
    }
}

fn topic(name: String, peers: usize, depth: usize) -> Topic {
    Topic { name, peers, depth, latched: false }
}

/// The options of such a process.
#[derive(clap::Args, Clone, Debug)]
pub struct Options {
    /// The library of the RMW
    #[arg(long)]
    pub rmw: PathBuf,
    /// Load all libraries, but use no middleware
    #[arg(long = "floor")]
    pub baseline: bool,
    /// The domain ID
    #[arg(long)]
    pub domain: usize,
    /// The workload of all nodes
    #[arg(long)]
    pub workload: Workload,
    /// This node's number, from 0
    #[arg(long)]
    pub index: usize,
    /// How many nodes there are
    #[arg(long)]
    pub nodes: usize,
    /// How many parameter events to publish at the start, as rclcpp nodes do
    #[arg(long, default_value_t = 0)]
    pub events: u32,
    /// The file for the latencies: nanoseconds with 8 bytes each
    #[arg(long, default_value = "/dev/null")]
    pub latencies: PathBuf,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    #[test]
    fn every_topic_that_is_read_is_published_with_as_many_peers() {
        for workload in Workload::value_variants() {
            for n in [1, 2, 7, 8] {
                let published: Vec<_> = (0..n).map(|i| workload.published(i, n)).collect();
                let read: Vec<_> = (0..n).filter_map(|i| workload.read(i, n)).collect();
                let count = |topics: &[Topic], name: &str| topics.iter().filter(|t| t.name == name).count();
                assert!(published.iter().all(|t| count(&read, &t.name) == t.peers), "{workload:?} {n}");
                assert!(read.iter().all(|t| count(&published, &t.name) == t.peers), "{workload:?} {n}");
            }
        }
    }

    #[test]
    fn permanent_nodes_do_not_read_nodes_that_leave() {
        let (n, permanent_nodes) = (8, Workload::Churn.permanent_nodes(8));
        assert_eq!(permanent_nodes, 6);
        let visitors: Vec<_> = (permanent_nodes..n).map(|i| Workload::Churn.published(i, n).name).collect();
        let read = (0..permanent_nodes).filter_map(|i| Workload::Churn.read(i, n));
        assert!(read.into_iter().all(|topic| !visitors.contains(&topic.name)));
    }
}
