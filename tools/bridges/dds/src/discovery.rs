//! Reads the DDS graph in a thread of its own, and translates it into ROS nodes and endpoints.
//!
//! The topic `/a` is `rt/a` on DDS. The service `/a` is a reader of `rq/aRequest` and a writer of `rr/aReply`, and its
//! client is the opposite pair. Each participant lists its ROS nodes in an *announcement* on `ros_discovery_info`. The
//! bridge parses those itself, because `rmw_fastrtps_cpp` (the plugin) cannot read the ones of ROS 2 Humble.

use crate::announcement::{self, Announcement, Announcements};
use crate::entity::{Guid, ParticipantId};
use crate::error::Result;
use crate::fast_dds::{DdsNode, DdsReader, DdsWriter, Discovered, GraphWatcher, is_own};
use parking_lot::Mutex;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::names::from_dds;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::{Durability, History, Kind, Qos, TypeHash};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// The thread checks this often whether the bridge has stopped, or an announcement has arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// After reading the graph, the thread pauses this many times as long as the reading took, but at most [`MAX_PAUSE`].
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The participants and endpoints on DDS, without those of this bridge.
pub(crate) struct Graph {
    /// When the thread began to read this graph.
    pub(crate) read_at: Time,
    /// The participants that use ROS. `None`: the participant's announcement has not arrived yet.
    pub(crate) announcements: HashMap<ParticipantId, Option<Announcement>>,
    /// A service is identified by its request reader, and a client by its request writer.
    pub(crate) endpoints: Vec<(Guid, Endpoint)>,
}

impl Graph {
    pub(crate) fn empty() -> Self {
        Self { read_at: now(), announcements: HashMap::new(), endpoints: Vec::new() }
    }

    pub(crate) fn has(&self, endpoint: Guid) -> bool {
        self.endpoints.iter().any(|(guid, _)| *guid == endpoint)
    }

    pub(crate) fn participants(&self) -> HashSet<ParticipantId> {
        let with_endpoints = self.endpoints.iter().map(|(guid, _)| guid.participant());
        with_endpoints.chain(self.announcements.keys().copied()).collect()
    }
}

/// Runs the thread until it is dropped.
pub(crate) struct Discovery {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Discovery {
    /// Calls `on_graph` after each change.
    pub(crate) fn start(node: &Arc<DdsNode>, on_graph: impl Fn(Graph) + Send + 'static) -> Result<Self> {
        let announcements = Arc::<Mutex<Announcements>>::default();
        let received = announcements.clone();
        let reader = DdsReader::new(node, &announcement_endpoint(node)?, move |info, message| {
            if let Some(announcement) = Announcement::parse(message.body(), message.is_little_endian()) {
                received.lock().insert(now(), info.writer, announcement);
            }
        })?;
        let watcher = GraphWatcher::new(node)?;
        let (stop, stopped) = channel();
        let reading = GraphReader { node: node.clone(), announcements, _reader: reader };
        let thread = std::thread::Builder::new().name("discovery".into());
        Ok(Self { stop, thread: Some(thread.spawn(move || reading.run(watcher, &stopped, on_graph))?) })
    }
}

impl Drop for Discovery {
    fn drop(&mut self) {
        // Both fail only if the thread has panicked, which ends the process.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Copies the type hash of the plugin's own writer, because Cyclone DDS nodes warn of an endpoint without a hash.
fn announcement_endpoint(node: &DdsNode) -> Result<Endpoint> {
    let type_hash = node.writers(announcement::TOPIC)?.iter().map(|writer| writer.type_hash).max().unwrap_or_default();
    Ok(Endpoint {
        kind: Kind::Subscription,
        name: announcement::TOPIC.into(),
        type_name: "rmw_dds_common/msg/ParticipantEntitiesInfo".into(),
        type_hash,
        qos: Qos { history: History::KeepAll, durability: Durability::TransientLocal, ..Qos::DEFAULT },
    })
}

/// The participant of the bridge that owns `node`. Call this before the node has a [`Discovery`].
pub(crate) fn own_participant(node: &Arc<DdsNode>) -> Result<ParticipantId> {
    // The RMW API reveals GUIDs only for endpoints. This writer never sends anything.
    Ok(DdsWriter::new(node, &announcement_endpoint(node)?)?.guid.participant())
}

struct GraphReader {
    node: Arc<DdsNode>,
    announcements: Arc<Mutex<Announcements>>,
    _reader: DdsReader,
}

impl GraphReader {
    fn run(&self, mut watcher: GraphWatcher, stopped: &Receiver<()>, on_graph: impl Fn(Graph)) {
        let (mut last_read, mut pause) = (Time::default(), Duration::ZERO);
        while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
            let has_changed = || self.announcements.lock().has_changed(last_read);
            pause = Duration::ZERO;
            if has_changed() || watcher.wait(POLL_INTERVAL) {
                let begun = now();
                match self.read(begun) {
                    Ok(graph) => on_graph(graph),
                    Err(reason) => log::warn!("cannot read the DDS graph: {reason}"),
                }
                last_read = begun;
                pause = MAX_PAUSE.min((now() - begun) * PAUSE_FACTOR);
            }
        }
    }

    fn read(&self, read_at: Time) -> Result<Graph> {
        let mut endpoints = Vec::new();
        for topic in self.node.topics()? {
            if let Some(name) = topic.strip_prefix("rt").filter(|name| !is_buffer_channel(name)) {
                endpoints.extend(describe(Kind::Publisher, name, "", remote(self.node.writers(&topic)?)));
                endpoints.extend(describe(Kind::Subscription, name, "", remote(self.node.readers(&topic)?)));
            } else if let Some(name) = topic.strip_prefix("rq").and_then(|name| name.strip_suffix("Request")) {
                let replies = format!("rr{name}Reply");
                let services = paired(remote(self.node.readers(&topic)?), || self.node.writers(&replies))?;
                let clients = paired(remote(self.node.writers(&topic)?), || self.node.readers(&replies))?;
                endpoints.extend(describe(Kind::Service, name, "_Request", services));
                endpoints.extend(describe(Kind::Client, name, "_Request", clients));
            }
        }
        // A ROS participant creates its announcement endpoints before all others. Reading them last ensures that they
        // are found for each ROS participant that has an endpoint above.
        let announcers = [self.node.writers(announcement::TOPIC)?, self.node.readers(announcement::TOPIC)?];
        let announcers = announcers.iter().flatten().map(|found| found.guid).collect();
        let mut announcements = self.announcements.lock().prune_and_list(read_at, &announcers);
        announcements.retain(|id, _| !is_own(*id));
        endpoints.retain(|(guid, _)| !is_deleted(guid, &announcements));
        Ok(Graph { read_at, announcements, endpoints })
    }
}

/// From Lyrical on, an endpoint of a type with `uint8[]` has further endpoints on `/a/_buf_cpu` and `/a/_buf/<GID>`. A
/// publisher uses those only while all its subscriptions have them, which the bridge's readers do not.
fn is_buffer_channel(name: &str) -> bool {
    let mut tokens = name.rsplit('/');
    tokens.next() == Some("_buf_cpu") || tokens.next() == Some("_buf")
}

fn remote(mut found: Vec<Discovered>) -> Vec<Discovered> {
    found.retain(|endpoint| !is_own(endpoint.guid.participant()));
    found
}

/// Whether a Cyclone DDS endpoint no longer exists. Fast DDS 2 ignores the message that deletes such an endpoint, so
/// this checks whether the announcement still lists it. Jazzy's `rmw_cyclonedds_cpp` lists a deleted subscription until
/// its node is destroyed, so that case is missed.
fn is_deleted(endpoint: &Guid, announcements: &HashMap<ParticipantId, Option<Announcement>>) -> bool {
    let participant = endpoint.participant();
    let Some(Some(latest)) = announcements.get(&participant) else { return false };
    participant.is_cyclone() && latest.nodes.iter().all(|node| !node.endpoints.contains(endpoint))
}

/// Keeps the endpoints for requests whose participant also has an endpoint for replies.
fn paired(mut requests: Vec<Discovered>, replies: impl FnOnce() -> Result<Vec<Discovered>>) -> Result<Vec<Discovered>> {
    if !requests.is_empty() {
        let complete: HashSet<_> = replies()?.iter().map(|reply| reply.guid.participant()).collect();
        requests.retain(|request| complete.contains(&request.guid.participant()));
    }
    Ok(requests)
}

/// Whether a text is valid as the full name of a topic, service or node.
pub(crate) fn is_ros_name(name: &str) -> bool {
    let is_token = |token: &str| {
        token.starts_with(|first: char| !first.is_ascii_digit())
            && token.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
    };
    name.strip_prefix('/').is_some_and(|name| name.split('/').all(is_token))
}

/// Describes DDS endpoints as ROS endpoints. Skips those whose topic or type has no ROS name.
fn describe<'a>(
    kind: Kind,
    name: &'a str,
    type_suffix: &'a str,
    found: Vec<Discovered>,
) -> impl Iterator<Item = (Guid, Endpoint)> + 'a {
    found.into_iter().filter(|_| is_ros_name(name)).filter_map(move |Discovered { guid, type_name, type_hash, qos }| {
        let type_name = from_dds(&type_name)?.strip_suffix(type_suffix)?.to_owned();
        // DDS has the hash of a service's request, but the domain compares the hash of the whole service.
        let type_hash = if type_suffix.is_empty() { type_hash } else { TypeHash::default() };
        Some((guid, Endpoint { kind, name: name.to_owned(), type_name, type_hash, qos }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_buffer_channels_of_lyrical_are_left_out() {
        assert!(is_buffer_channel("/image/_buf_cpu") && is_buffer_channel("/image/_buf/a10f"));
        assert!(!is_buffer_channel("/image") && !is_buffer_channel("/image_buf_cpu") && !is_buffer_channel("/_buf"));
    }
}
