//! The status of a bridge. The bridge writes it into its domain as notes, which `--status` and `shoal top` read.

use crate::options::Options;
use crate::rejections::Rejection;
use crate::rules::Refusal;
use crate::time::wall;
use crate::traffic::{Counters, Traffic};
use shoal_rmw::tools::read_note;
use shoal_rmw::{Context, Result, graph};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Instant;

/// The names of the two JSON notes. The refusals have their own note, because the list is long and rarely changes.
const STATUS: &str = "bridge";
const REFUSED: &str = "refused";

/// A status that is older than this many seconds is reported as outdated.
const OUTDATED_AFTER_SECONDS: f64 = 5.0;

/// At most this many refusals are logged.
const MAX_LOGGED: usize = 20;

/// The traffic of one topic in one direction.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TopicStatus {
    /// The name of the topic in the domain.
    pub name: String,
    /// `in` from the network, `out` to it.
    pub direction: String,
    /// The totals since the bridge was started.
    #[serde(flatten)]
    pub traffic: Traffic,
    /// The rates during the last second.
    pub per_second: Traffic,
}

impl std::fmt::Display for TopicStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { name, direction, traffic, per_second } = self;
        write!(f, "{direction:3} {}: {traffic}; a second: {per_second}", name.escape_debug())
    }
}

/// The state of one link, and the measurements of the peer at its other end.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct LinkStatus {
    /// The address of the peer.
    pub address: String,
    /// The name in the peer's certificate.
    pub certificate: Option<String>,
    /// Whether short best-effort messages currently go over UDP.
    pub datagrams: bool,
    /// How many bytes are queued for the link.
    pub queued_bytes: usize,
    /// How many packets were dropped because the link was congested.
    pub dropped_packets: u64,
    /// The measured round-trip latency. `None`: the peer does not answer.
    pub round_trip_seconds: Option<f64>,
    /// How far the peer's clock is ahead of this computer's clock, to within half the round trip. `None`: the peer is
    /// not a bridge.
    pub clock_ahead_seconds: Option<f64>,
    /// The measured rate and round-trip latency, while the link is the bottleneck.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<String>,
    /// For how many whole seconds the peer has not answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silent_seconds: Option<u64>,
}

impl std::fmt::Display for LinkStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(seconds) = self.silent_seconds {
            return write!(f, "no answer from {} for {seconds} s", self.address);
        }
        let name = self.certificate.as_ref().map(|name| format!(" ({})", name.escape_debug()));
        let trip = self.round_trip_seconds.map(|trip| format!(", round trip {:.1} ms", trip * 1e3));
        let clock = self.clock_ahead_seconds.zip(self.round_trip_seconds);
        let clock = clock.map(|(ahead, trip)| format!(", its clock {ahead:+.3} ± {:.3} s", trip / 2.0));
        let udp = self.datagrams.then(|| ", also over UDP".to_owned());
        let details = String::from_iter([name, trip, clock, udp].into_iter().flatten());
        write!(f, "connected with {}{details}", self.address)
    }
}

/// What only a DDS bridge reports.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct DdsStatus {
    /// The domain ID on DDS.
    pub domain: usize,
    /// Another bridge connects the same two domains, and this one waits for it to end.
    pub standby: bool,
    /// The bridge announces its nodes in the form of ROS 2 Humble: see `--humble`.
    pub humble: bool,
    /// How many other DDS participants the bridge sees. A ROS process has one participant.
    pub participants: usize,
    /// How many of these participants announce their nodes in the form of ROS 2 Humble.
    pub humble_participants: usize,
    /// The topics and services that do not cross although no rule forbids it, or that have lost messages recently. Each
    /// has its name in the domain, and a sentence that explains the trouble.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub troubles: BTreeMap<String, String>,
    /// For those of the `troubles` that are losses, the [word](shoal_rmw::LossCause::word) of the cause.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub loss_causes: BTreeMap<String, String>,
    /// The guarantees that do not hold with this Fast DDS and its settings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
}

impl DdsStatus {
    /// The status of a bridge that sees no participant.
    pub fn new(options: &Options) -> Self {
        Self { domain: options.view.domain_id, humble: options.dds.humble == Some(true), ..Self::default() }
    }
}

impl std::fmt::Display for DdsStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { domain, participants, humble_participants, .. } = self;
        if self.standby {
            return write!(f, "on standby: another bridge connects with the DDS domain {domain}");
        }
        match participants {
            0 => write!(f, "not connected: no participant answers in DDS domain {domain}")?,
            1 => write!(f, "connected with DDS domain {domain}: 1 participant")?,
            _ => write!(f, "connected with DDS domain {domain}: {participants} participants")?,
        }
        if *humble_participants > 0 {
            let danger = if self.humble { "" } else { ", which this bridge can crash without --humble" };
            write!(f, ", {humble_participants} of ROS 2 Humble{danger}")?;
        }
        Ok(())
    }
}

/// Everything that a bridge reports about itself.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct Status {
    /// The process that the user or a node has started.
    pub pid: u32,
    /// The process that does the work, and is replaced if it fails.
    pub worker_pid: u32,
    /// The path of the log, if a node has started the bridge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
    /// When the bridge wrote this status, in seconds since 1970. It writes one each second.
    pub time: f64,
    /// The name by which other bridges know this bridge.
    pub name: String,
    /// The addresses on which the bridge accepts connections.
    pub listen: Vec<String>,
    /// The addresses to which the bridge connects.
    pub connect: Vec<String>,
    /// The prefix that the names of the domain have on the network.
    pub namespace: Option<String>,
    /// The topics and services of the domain that do not get this prefix.
    pub not_namespaced: BTreeSet<String>,
    /// `None`: this is a Zenoh bridge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dds: Option<DdsStatus>,
    /// The open links.
    pub links: Vec<LinkStatus>,
    /// The settings and the failed connections that keep peers out, each as a sentence.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub obstacles: Vec<String>,
    /// The names of the remote bridges that this bridge reaches, directly or through other bridges.
    pub remotes: Vec<String>,
    /// The sites that a Zenoh bridge no longer reaches. It keeps their nodes for a while, because they may come back.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lost_sites: BTreeSet<u64>,
    /// How many remote nodes this bridge shows in the domain.
    pub remote_nodes: usize,
    /// The topics with messages that have crossed or were dropped, sorted by name.
    pub topics: Vec<TopicStatus>,
    /// For a Zenoh bridge, the same as [`DdsStatus::troubles`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub troubles: BTreeMap<String, String>,
    /// What the rules keep from crossing.
    pub refused: BTreeSet<Refusal>,
    /// Refused connections, and whatever peers have sent in violation of quotas or rules.
    pub rejections: Vec<Rejection>,
}

impl Status {
    /// Parses the notes of one context, which `read` returns by their names. `None`: the context is no bridge, or its
    /// status cannot be parsed.
    pub fn from_notes(read: impl Fn(&str) -> Option<Vec<u8>>) -> Option<Self> {
        let status: Self = serde_json::from_slice(&read(STATUS)?).ok()?;
        let refused = read(REFUSED).and_then(|note| serde_json::from_slice(&note).ok());
        Some(Self { refused: refused.unwrap_or_default(), ..status })
    }

    /// The topics and services with trouble, for both kinds of bridges.
    pub fn troubles(&self) -> &BTreeMap<String, String> {
        self.dds.as_ref().map_or(&self.troubles, |dds| &dds.troubles)
    }

    /// `DDS` or `Zenoh`.
    pub fn kind(&self) -> &'static str {
        self.dds.as_ref().map_or("Zenoh", |_| "DDS")
    }

    /// Whether a peer has answered, and has not left since.
    pub fn is_connected(&self) -> bool {
        self.dds.as_ref().map_or(!self.links.is_empty(), |dds| dds.participants > 0)
    }

    /// The age of the status in seconds, if it is outdated.
    pub fn silence(&self) -> Option<f64> {
        Some(wall() - self.time).filter(|silence| *silence >= OUTDATED_AFTER_SECONDS)
    }

    /// A phrase for each connection, or one that says how the bridge waits for peers.
    pub fn connections(&self) -> Vec<String> {
        if let Some(dds) = &self.dds {
            return vec![dds.to_string()];
        }
        if self.is_connected() {
            return self.links.iter().map(LinkStatus::to_string).collect();
        }
        let listens = self.listen.iter().map(|endpoint| format!("listens on {endpoint}"));
        let tries = self.connect.iter().map(|endpoint| format!("tries {endpoint}"));
        vec![format!("not connected: {}", Vec::from_iter(listens.chain(tries)).join(", "))]
    }

    /// The fields that every kind of bridge fills in the same way.
    pub fn new(options: &Options, arrived: &mut Counters, departed: &mut Counters) -> Self {
        let topic = |direction: &str, (name, traffic): (&str, Traffic)| TopicStatus {
            name: name.to_owned(),
            direction: direction.to_owned(),
            traffic,
            per_second: Traffic::default(),
        };
        let arriving = arrived.totals().map(|total| topic("in", total));
        let mut topics: Vec<_> = arriving.chain(departed.totals().map(|total| topic("out", total))).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        Self {
            pid: options.supervisor.unwrap_or_else(std::process::id),
            worker_pid: std::process::id(),
            log: options.log.clone(),
            time: wall(),
            name: options.name.as_str().to_owned(),
            namespace: options.view.namespace.as_str().map(str::to_owned),
            obstacles: options.link.obstacle().into_iter().collect(),
            topics,
            ..Self::default()
        }
    }
}

/// Writes the notes of one bridge.
pub struct StatusWriter {
    last: Vec<TopicStatus>,
    at: Instant,
    refused: BTreeSet<Refusal>,
    logged: BTreeSet<Refusal>,
}

fn write(context: &Context, name: &str, value: &impl serde::Serialize) {
    static WARNED: std::sync::Once = std::sync::Once::new();
    if let Err(reason) = context.write_note(name, &serde_json::to_vec(value).unwrap_or_default()) {
        WARNED.call_once(|| log::warn!("cannot write the status to {}: {reason}", context.dir().path().display()));
    }
}

impl Default for StatusWriter {
    fn default() -> Self {
        Self { last: Vec::new(), at: Instant::now(), refused: BTreeSet::new(), logged: BTreeSet::new() }
    }
}

impl StatusWriter {
    /// Adds the rates to a status, and writes it.
    pub fn write(&mut self, context: &Context, mut status: Status) {
        let seconds = std::mem::replace(&mut self.at, Instant::now()).elapsed().as_secs_f64();
        let before = self.last.iter().map(|topic| ((&*topic.name, &*topic.direction), topic.traffic));
        let before: HashMap<_, _> = before.collect();
        for topic in &mut status.topics {
            let earlier = before.get(&(&*topic.name, &*topic.direction)).copied().unwrap_or_default();
            topic.per_second = topic.traffic.since(earlier, seconds);
        }
        write(context, STATUS, &status);
        self.last = status.topics;
    }

    /// Writes the note with the refusals if they have changed, and logs new refusals.
    pub fn write_refused<'a>(&mut self, context: &Context, refused: impl Iterator<Item = &'a Refusal>) {
        let refused: BTreeSet<_> = refused.collect();
        if refused.iter().copied().eq(&self.refused) {
            return;
        }
        self.refused = refused.into_iter().cloned().collect();
        write(context, REFUSED, &self.refused);
        // `Rejections` logs the refusals for single peers.
        for refusal in topics_first(&self.refused).filter(|refusal| refusal.peer.is_none()) {
            if self.logged.len() < MAX_LOGGED && self.logged.insert(refusal.clone()) {
                let more =
                    if self.logged.len() == MAX_LOGGED { "; `shoal bridge --status` lists the others" } else { "" };
                log::info!("{refusal}{more}");
            }
        }
    }
}

/// Lists the topics first. Each node has seven services, which would otherwise bury them.
fn topics_first(refused: &BTreeSet<Refusal>) -> impl Iterator<Item = &Refusal> {
    let (topics, others): (Vec<_>, Vec<_>) = refused.iter().partition(|refusal| refusal.name.starts_with("topic:"));
    topics.into_iter().chain(others)
}

/// The status of each bridge in the domain.
///
/// # Errors
/// The context was shut down, or belongs to a parent process.
pub fn status(context: &Context) -> Result<Vec<Status>> {
    let contexts: BTreeSet<_> = graph::entries(context)?.iter().map(|entry| entry.ctx_id).collect();
    let read = |bridge| Status::from_notes(|name| read_note(context.dir(), bridge, name));
    Ok(contexts.into_iter().filter_map(read).collect())
}

impl std::fmt::Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let nodes = if self.remote_nodes == 1 { "node" } else { "nodes" };
        writeln!(f, "bridge {} (process {}): shows {} remote {nodes}", self.name, self.pid, self.remote_nodes)?;
        if let Some(log) = &self.log {
            writeln!(f, "  was started by a node, and logs to {}", log.replace(char::is_control, "?"))?;
        }
        if let Some(silence) = self.silence() {
            writeln!(f, "  has reported nothing for {silence:.0} s: it is stopped, or hangs. Its last status:")?;
        }
        for connection in self.connections() {
            writeln!(f, "  {connection}")?;
        }
        let limits = self.links.iter().filter_map(|link| Some(format!("{}: {}", link.address, link.limit.as_ref()?)));
        let caveats = self.dds.iter().flat_map(|dds| &dds.caveats);
        for note in self.obstacles.iter().chain(caveats).cloned().chain(limits) {
            writeln!(f, "  note: {}", note.replace(char::is_control, "?"))?;
        }
        if !self.remotes.is_empty() {
            writeln!(f, "  reaches the bridges {}", self.remotes.join(", ").escape_debug())?;
        }
        for topic in &self.topics {
            writeln!(f, "  {topic}")?;
        }
        for Rejection { peer, reason, count, topics } in &self.rejections {
            writeln!(f, "  refused {count} of {}: {}", peer.escape_debug(), reason.escape_debug())?;
            for (topic, length) in topics {
                writeln!(f, "    {}: up to {length} bytes", topic.escape_debug())?;
            }
        }
        for (name, trouble) in self.troubles() {
            writeln!(f, "  {}: {}", name.escape_debug(), trouble.escape_debug())?;
        }
        topics_first(&self.refused).try_for_each(|refusal| writeln!(f, "  {refusal}"))
    }
}
