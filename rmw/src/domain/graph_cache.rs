//! What a context remembers between graph queries. A recorder lists all topics ten times a second, and a graph viewer
//! asks about each node in turn, while the graph rarely changes.
//!
//! No answer is older than one without the cache: each query checks in the registry which entities are in the graph.

use std::collections::HashMap;
use std::sync::Arc;

use shoal_registry::{Detail, Graph, Kind, Registry, SlotId, SlotState};
use shoal_shm::sync::Mutex;

/// Topic or service names, sorted, each with the sorted list of types that are used with that name.
pub type NamesAndTypes = Vec<(String, Vec<String>)>;

/// A node in the graph.
#[derive(Debug, PartialEq, Eq)]
pub struct NodeName {
    /// Name without namespace.
    pub name: String,
    /// The node's namespace, for example `/`.
    pub namespace: String,
    /// The enclave of the node's context.
    pub enclave: String,
    slot: SlotId,
    /// The index and the id of the node's context.
    context: (u16, u64),
}

impl NodeName {
    fn of(graph: Graph<'_>, node: Detail) -> NodeName {
        let enclave = graph.enclave_of(node.ctx, node.ctx_id).unwrap_or_default();
        let namespace = node.namespace().to_owned();
        NodeName { name: node.name, namespace, enclave, slot: node.slot, context: (node.ctx, node.ctx_id) }
    }

    fn key(&self) -> (&str, &str) {
        (&self.name, &self.namespace)
    }

    fn is_in(&self, graph: Graph<'_>) -> bool {
        is_live(graph, self.slot) && graph.is_live_entry(self.context.0, self.context.1)
    }
}

fn is_live(graph: Graph<'_>, slot: SlotId) -> bool {
    graph.slot_state(slot) == Some(SlotState::Live)
}

#[derive(Default)]
pub(crate) struct GraphCache {
    pub(super) topics: Listing,
    pub(super) services: Listing,
    nodes: Mutex<NodeIndex>,
}

/// The last list of names and types, with the endpoints from which it was made. An endpoint never changes its names.
#[derive(Default)]
pub(super) struct Listing(Mutex<(Vec<SlotId>, Arc<NamesAndTypes>)>);

impl Listing {
    /// The names and types of the endpoints of these kinds.
    pub(super) fn get(&self, registry: &Registry, kinds: &[Kind]) -> Arc<NamesAndTypes> {
        let now = registry.graph().live_slots(kinds, registry.scope());
        let (endpoints, names) = &mut *self.0.lock();
        if *endpoints != now {
            *names = Arc::new(names_and_types(registry.graph(), now.iter().copied()));
            *endpoints = now;
        }
        names.clone()
    }
}

/// The nodes and their endpoints at one generation of the graph. An entity increments the generation while it is still
/// JOINING, so the index has each entity that has become LIVE. It may also have some that are not in the graph.
#[derive(Default)]
struct NodeIndex {
    generation: u64,
    /// Sorted by name and namespace.
    nodes: Vec<Arc<NodeName>>,
    /// For each kind that was asked for: pairs of a node and an endpoint, sorted by the node.
    endpoints: HashMap<Kind, Vec<(SlotId, SlotId)>>,
}

impl NodeIndex {
    fn refresh(&mut self, registry: &Registry) {
        // The generation is read first, so that the next query sees a change that happens during the scan.
        let graph = registry.graph();
        let generation = graph.graph_generation();
        if self.generation != generation {
            let seen = graph.entries_of(&[Kind::Node]).filter(|node| registry.scope().sees(node.scope));
            let mut nodes: Vec<_> = seen.map(|node| Arc::new(NodeName::of(graph, node))).collect();
            nodes.sort_unstable_by(|one, other| one.key().cmp(&other.key()));
            *self = NodeIndex { generation, nodes, endpoints: HashMap::new() };
        }
    }
}

impl GraphCache {
    /// The nodes of the graph, sorted by name and namespace.
    pub(super) fn nodes(&self, registry: &Registry) -> Vec<Arc<NodeName>> {
        let index = &mut *self.nodes.lock();
        index.refresh(registry);
        index.nodes.iter().filter(|node| node.is_in(registry.graph())).cloned().collect()
    }

    /// The names and types of the endpoints of one kind that belong to the nodes with this name and namespace. `None`
    /// if there is no such node.
    pub(super) fn of_node(&self, registry: &Registry, name: (&str, &str), kind: Kind) -> Option<NamesAndTypes> {
        let graph = registry.graph();
        let index = &mut *self.nodes.lock();
        index.refresh(registry);
        let named = equal_range(&index.nodes, |node| node.key().cmp(&name)).iter();
        let mut nodes = named.filter(|node| node.is_in(graph)).peekable();
        nodes.peek()?;
        let endpoints = index.endpoints.entry(kind).or_insert_with(|| {
            let mut endpoints = graph.nodes_of_endpoints(kind);
            endpoints.sort_unstable_by_key(|(node, _)| node.word());
            endpoints
        });
        let pairs =
            nodes.flat_map(|node| equal_range(endpoints, |(its_node, _)| its_node.word().cmp(&node.slot.word())));
        Some(names_and_types(graph, pairs.map(|(_, endpoint)| *endpoint).filter(|slot| is_live(graph, *slot))))
    }
}

/// The items of a sorted list for which `compare` returns `Equal`.
fn equal_range<T>(sorted: &[T], compare: impl Fn(&T) -> std::cmp::Ordering) -> &[T] {
    let rest = &sorted[sorted.partition_point(|item| compare(item).is_lt())..];
    &rest[..rest.iter().take_while(|item| compare(item).is_eq()).count()]
}

fn names_and_types(graph: Graph<'_>, endpoints: impl Iterator<Item = SlotId>) -> NamesAndTypes {
    let mut pairs: Vec<_> = endpoints.filter_map(|slot| graph.names_of(slot)).collect();
    pairs.sort_unstable();
    pairs.dedup();
    let mut list = NamesAndTypes::with_capacity(pairs.len());
    for (name, type_name) in pairs {
        match list.last_mut() {
            Some((last, types)) if *last == name => types.push(type_name),
            _ => list.push((name, vec![type_name])),
        }
    }
    list
}
