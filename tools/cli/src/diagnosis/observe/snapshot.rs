//! A copy of a domain's graph at one moment: its contexts, nodes and endpoints, live or dead, without any traffic.

use crate::machine::process::{FileId, Process};
use shoal_bridge_core::member::{DDS_NODE, ZENOH_NODE};
use shoal_registry::{ContextLife, ContextView, Detail, End, Kind, Observer, SlotId, SlotState, Usage};
use shoal_rmw::tools::remote_identity;
use shoal_shm::segment::DomainDir;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;

pub struct ContextEntry {
    pub view: ContextView,
    /// The size of the context's files in bytes.
    pub memory: u64,
    pub own: SlotCounts,
}

/// How many slots of the registry a context has.
#[derive(Copy, Clone, Default)]
pub struct SlotCounts {
    pub nodes: usize,
    /// Endpoints in the graph.
    pub endpoints: usize,
    /// Closed endpoints that remain because subscriptions still have to read from them.
    pub closed: usize,
}

impl SlotCounts {
    fn add(&mut self, slot: &Detail) {
        let (is_node, is_closed) = (slot.kind == Kind::Node, slot.state == SlotState::Closed);
        self.nodes += usize::from(is_node);
        self.endpoints += usize::from(!is_node && !is_closed);
        self.closed += usize::from(is_closed);
    }
}

pub struct Snapshot {
    pub domain: String,
    pub path: PathBuf,
    /// The registry file, by which the domain is recognized in the memory maps of processes.
    pub(super) registry: FileId,
    pub contexts: Vec<ContextEntry>,
    /// Nodes and endpoints whose process is running, including passive subscriptions. A process counts as running while
    /// it holds its liveness lock.
    pub live: Vec<Detail>,
    /// Nodes and endpoints of killed processes that have not been removed yet.
    pub dead: Vec<Detail>,
    /// Endpoints that were destroyed properly, and whose process has exited. They stay until their messages are read.
    pub destroyed: Vec<Detail>,
    /// The name of each bridge's own node, by the bridge's context.
    bridges: HashMap<u64, String>,
    pub usage: Usage,
    pub generation: u64,
    /// The size of all files of the domain in bytes.
    pub memory: u64,
}

impl Snapshot {
    pub fn has(&self, process: &Process) -> bool {
        process.is_in(self.registry)
    }

    pub fn take(observer: &Observer, domain: &str) -> Snapshot {
        let (usage, generation) = (observer.usage(), observer.graph_generation());
        // Read the slots before the contexts. A process that ends in between then counts as dead, with its slots.
        let slots = observer.slots();
        let views = observer.contexts();
        let path = observer.dir().path().to_owned();
        let files = files(observer.dir());
        let lives: HashMap<(u16, u64), ContextLife> = views.iter().map(|c| ((c.index, c.id), c.life)).collect();
        let owner = |d: &Detail| lives.get(&(d.ctx, d.ctx_id)).copied();
        let mut own: HashMap<(u16, u64), SlotCounts> = HashMap::new();
        for d in &slots {
            own.entry((d.ctx, d.ctx_id)).or_default().add(d);
        }
        let contexts = views.iter().map(|view| ContextEntry {
            memory: files.get(&format!("{:016x}", view.id)).copied().unwrap_or(0),
            own: own.get(&(view.index, view.id)).copied().unwrap_or_default(),
            view: view.clone(),
        });
        let contexts = contexts.collect();
        let memory = files.values().sum();
        let in_graph = |d: &&Detail| {
            let is_passive = d.state == SlotState::Joining && d.is_passive();
            (d.state == SlotState::Live || is_passive) && owner(d) == Some(ContextLife::Alive)
        };
        let live = slots.iter().filter(in_graph).cloned().collect();
        let ended = slots.iter().filter(|d| owner(d).is_none_or(|life| life == ContextLife::Dead));
        let has_died =
            |d: &Detail| observer.stats(d).and_then(|stats| stats.gone).is_some_and(|gone| gone.end != End::ShutDown);
        let (destroyed, dead) = ended.cloned().partition(|d| d.state == SlotState::Closed && !has_died(d));
        let registry = FileId::of(observer.registry_file());
        let mut snapshot = Snapshot {
            domain: domain.to_owned(),
            path,
            registry,
            contexts,
            live,
            dead,
            destroyed,
            bridges: HashMap::new(),
            usage,
            generation,
            memory,
        };
        snapshot.record_bridges(slots.iter());
        snapshot
    }

    /// Finds the bridges' own nodes among `details`, and remembers their contexts.
    pub(super) fn record_bridges<'a>(&mut self, details: impl Iterator<Item = &'a Detail>) {
        let nodes = details.filter(|d| d.kind == Kind::Node && [DDS_NODE, ZENOH_NODE].contains(&&*d.name));
        self.bridges.extend(nodes.map(|node| (node.ctx_id, node.name.clone())));
    }

    /// Removes the nodes and endpoints that `keep` rejects, and the contexts that have none left.
    pub fn retain(&mut self, keep: impl Fn(&Detail) -> bool) {
        self.live.retain(&keep);
        self.dead.retain(&keep);
        self.destroyed.retain(&keep);
        let used: HashSet<u64> = self.live.iter().map(|detail| detail.ctx_id).collect();
        self.contexts.retain(|context| used.contains(&context.view.id));
    }

    /// Whether a node or endpoint is behind a bridge. Its context and process are then those of the bridge.
    pub fn is_remote(&self, detail: &Detail) -> bool {
        match self.bridges.get(&detail.ctx_id) {
            Some(own_node) => detail.name != *own_node,
            None => remote_identity(detail).is_some(),
        }
    }

    /// The PID of the process of a node or endpoint, in the PID namespace of that process. `None` for a remote one.
    pub fn pid(&self, detail: &Detail) -> Option<u32> {
        let context = self.contexts.iter().find(|context| context.view.id == detail.ctx_id)?;
        (!self.is_remote(detail)).then_some(context.view.pid)
    }

    /// Whether the history policy and the depth are those of the real endpoint. DDS does not announce them.
    pub fn knows_history(&self, endpoint: &Detail) -> bool {
        self.bridges.get(&endpoint.ctx_id).is_none_or(|own_node| own_node != DDS_NODE)
    }

    /// Whether a publisher has subscriptions, and all of them are in its own process. rclcpp's intra-process
    /// communication then sends nothing through the middleware.
    pub fn has_only_own_readers(&self, publisher: &Detail) -> bool {
        let readers = self.live.iter().filter(|d| d.kind == Kind::Subscription && d.name == publisher.name);
        let contexts: HashSet<u64> =
            readers.filter(|reader| !reader.is_passive()).map(|reader| reader.ctx_id).collect();
        contexts == HashSet::from([publisher.ctx_id]) && !self.is_remote(publisher)
    }

    /// The nodes of running processes.
    pub fn nodes(&self) -> impl Iterator<Item = &Detail> {
        self.live.iter().filter(|d| d.kind == Kind::Node)
    }

    /// The endpoints of these kinds in running processes, by name and type.
    pub fn by_name(&self, kinds: [Kind; 2]) -> BTreeMap<(&str, &str), Vec<&Detail>> {
        let mut topics: BTreeMap<(&str, &str), Vec<&Detail>> = BTreeMap::new();
        for d in self.live.iter().filter(|d| kinds.contains(&d.kind)) {
            topics.entry((&d.name, &d.type_name)).or_default().push(d);
        }
        topics
    }

    pub fn node_names(&self) -> HashMap<SlotId, String> {
        self.nodes().map(|node| (node.slot, full_name(node))).collect()
    }
}

pub fn full_name(node: &Detail) -> String {
    node.full_name()
}

/// The size in bytes of each context's files. A file name begins with the context's ID and a dot.
fn files(dir: &DomainDir) -> BTreeMap<String, u64> {
    let mut sizes = BTreeMap::new();
    dir.for_each_size("", |name, bytes| {
        *sizes.entry(name.split('.').next().unwrap_or_default().to_owned()).or_insert(0) += bytes;
    });
    sizes
}

/// The full name of an endpoint's node, or its context where the node is not known.
pub fn owner(names: &HashMap<SlotId, String>, endpoint: &Detail) -> String {
    let node = endpoint.node.and_then(|node| names.get(&node)).cloned();
    node.unwrap_or_else(|| format!("(context {:016x})", endpoint.ctx_id))
}
