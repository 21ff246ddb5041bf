//! All traffic of a domain between two moments.

use super::measure::rank;
use crate::usual::is_usual;
use shoal_rmw::observe::Lag;

/// A topic or service between two moments.
#[derive(Clone, Debug, Default)]
pub struct Flow {
    pub name: String,
    pub type_name: String,
    /// Publishers or clients.
    pub senders: Vec<Sender>,
    /// Subscriptions or services.
    pub readers: Vec<Reader>,
}

/// A publisher or client.
#[derive(Clone, Debug, Default)]
pub struct Sender {
    pub node: String,
    pub context: u64,
    pub per_second: f64,
    /// Messages per second that it drops because shared memory is short.
    pub dropped_per_second: f64,
    /// Messages since it exists.
    pub total: u64,
    /// Bytes of its newest message.
    pub size: Option<u32>,
}

/// A subscription or service.
#[derive(Clone, Debug, Default)]
pub struct Reader {
    pub node: String,
    pub context: u64,
    /// What is sent to it by those that it matches, what it takes of that, and what it gives up unread.
    pub sent_per_second: f64,
    pub taken_per_second: f64,
    pub missed_per_second: f64,
    /// How far it is behind the one that it is furthest behind. `None`: it matches nobody.
    pub lag: Option<Lag>,
    pub trouble: Option<Trouble>,
}

/// Why a reader does not get every message.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// More is sent than it takes, and the rest is gone.
    Misses,
    /// Messages wait, and it takes none.
    Idle,
    /// Messages wait, and it has to take all of them.
    Behind(u64),
}

impl Flow {
    /// Messages or requests a second.
    pub fn per_second(&self) -> f64 {
        self.senders.iter().fold(0.0, |sum, sender| sum + sender.per_second)
    }

    /// Bytes of the newest message, the largest of all senders.
    pub fn size(&self) -> Option<u32> {
        self.senders.iter().filter_map(|sender| sender.size).max()
    }

    pub fn bytes_per_second(&self) -> f64 {
        let bytes = |sender: &Sender| sender.per_second * f64::from(sender.size.unwrap_or(0));
        self.senders.iter().fold(0.0, |sum, sender| sum + bytes(sender))
    }

    /// Whether a publisher drops unread messages because shared memory is short.
    pub fn is_short_of_memory(&self) -> bool {
        self.senders.iter().any(|sender| sender.dropped_per_second > 0.0)
    }

    /// How many readers have unread messages.
    pub fn behind(&self) -> usize {
        self.readers.iter().filter(|reader| reader.lag.is_some_and(|lag| lag != Lag::None)).count()
    }

    /// The lag of the reader that is furthest behind.
    pub fn lag(&self) -> Option<Lag> {
        self.readers.iter().filter_map(|reader| reader.lag).max_by_key(rank)
    }

    /// The readers that do not get every message.
    pub fn slow(&self) -> impl Iterator<Item = &Reader> {
        self.readers.iter().filter(|reader| reader.trouble.is_some())
    }
}

/// The activity of a context.
#[derive(Clone, Debug, Default)]
pub struct Process {
    pub id: u64,
    pub pid: u32,
    /// The full names of its nodes.
    pub nodes: Vec<String>,
    pub memory: u64,
    /// Bytes that were added between the two moments.
    pub grown: u64,
    /// How often per second other processes have woken it.
    pub rings: f64,
    pub parked: bool,
    pub endpoints: usize,
}

/// All traffic between two moments.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    pub domain: String,
    pub seconds: f64,
    pub memory: u64,
    pub nodes: usize,
    /// Busiest first.
    pub topics: Vec<Flow>,
    pub services: Vec<Flow>,
    pub processes: Vec<Process>,
    /// The status of each bridge.
    pub bridges: Vec<serde_json::Value>,
}

impl Traffic {
    /// The topics with readers that do not get every message. Nobody minds if a node does not listen to what every node
    /// has, such as /parameter_events.
    pub fn troubled(&self) -> impl Iterator<Item = &Flow> {
        self.topics.iter().filter(|flow| !is_usual(&flow.name) && flow.slow().next().is_some())
    }
}
