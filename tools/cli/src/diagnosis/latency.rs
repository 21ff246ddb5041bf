//! Traces a topic's data upstream, from each publisher to its node's inputs, and measures the latency of each hop.

use super::cause::topic::Topic;
use super::names::is_builtin;
use super::observe::{CLOCK, Endpoint, Host, TF_TYPE};
use super::timing::Response;
use shoal_registry::Kind;
use std::cmp::Reverse;
use std::collections::HashMap;

/// One node on a path. All times are in ns.
#[derive(Clone, Copy)]
pub struct Hop<'a> {
    /// The node's subscription and publisher.
    pub input: Endpoint<'a>,
    pub output: Endpoint<'a>,
    /// From the publish of the input to its take.
    pub in_queue: u64,
    /// From that take to the publish of the output.
    pub in_node: u64,
    pub longest_in_node: u64,
    /// False: the output was not seen to come from the input's callback.
    pub is_in_callback: bool,
}

impl Hop<'_> {
    pub fn total(&self) -> u64 {
        self.in_queue.saturating_add(self.in_node)
    }
}

/// Hops in the order of the data flow, from a publisher that has no input, or is remote.
pub type Path<'a> = Vec<Hop<'a>>;

/// For each input of a topic's busiest publisher, the slowest path that leads through it. The slowest of
/// those that cause the topic's messages comes first.
pub fn paths<'a>(host: &'a Host, senders: &[Endpoint<'a>]) -> Vec<Path<'a>> {
    busiest(senders).map(|output| Search { host, slowest: HashMap::new() }.paths_to(output)).unwrap_or_default()
}

struct Search<'a> {
    host: &'a Host,
    /// The slowest path to each topic. `None` while it is being searched.
    slowest: HashMap<&'a str, Option<Path<'a>>>,
}

impl<'a> Search<'a> {
    fn paths_to(&mut self, output: Endpoint<'a>) -> Vec<Path<'a>> {
        self.slowest.insert(&output.detail.name, None);
        let mut paths = Vec::new();
        for hop in hops_to(output) {
            if let Some(mut path) = self.path_to(hop.input) {
                path.push(hop);
                paths.push(path);
            }
        }
        // If a timer publishes the output, the time until that timer fires does not count as latency.
        let delay = |hop: &Hop<'_>| if hop.is_in_callback { hop.total() } else { hop.in_queue };
        // An input whose callback publishes the output comes before any input that the node only stores.
        let is_cause = |path: &Path<'_>| path.last().is_some_and(|hop| hop.is_in_callback);
        paths.sort_by_key(|path| Reverse((is_cause(path), path.iter().map(delay).fold(0, u64::saturating_add))));
        self.slowest.insert(&output.detail.name, Some(paths.first().cloned().unwrap_or_default()));
        paths
    }

    /// `None`: a control loop has led back to this input's topic.
    fn path_to(&mut self, input: Endpoint<'a>) -> Option<Path<'a>> {
        if let Some(known) = self.slowest.get(input.detail.name.as_str()) {
            return known.clone();
        }
        let source = busiest(&Topic::of(self.host, input).pairing(input).senders);
        Some(source.and_then(|source| self.paths_to(source).into_iter().next()).unwrap_or_default())
    }
}

fn busiest<'a>(senders: &[Endpoint<'a>]) -> Option<Endpoint<'a>> {
    let publishers = senders.iter().filter(|end| end.detail.kind == Kind::Publisher && end.sent().per_second > 0.0);
    publishers.max_by(|a, b| a.sent().per_second.total_cmp(&b.sent().per_second)).copied()
}

/// A hop for each input whose callback publishes the output, and for each other active input of the same node.
fn hops_to<'a>(output: Endpoint<'a>) -> Vec<Hop<'a>> {
    let is_data = |end: &Endpoint<'_>| {
        let is_of_process = end.detail.ctx_id == output.detail.ctx_id;
        is_of_process && !is_builtin(&end.detail.name) && end.detail.name != CLOCK && end.detail.type_name != TF_TYPE
    };
    let hop = |input: Endpoint<'a>| {
        let Response { delay, longest, is_in_callback } =
            output.timing()?.response(output.timeline_id(), input.timeline_id())?;
        let is_of_node = |end: Endpoint<'_>| end.detail.node == output.detail.node;
        // A topic that the node also publishes is taken to be a heartbeat, unless its callback publishes the output.
        let is_heartbeat = input.domain.endpoints(Kind::Publisher, &input.detail.name).any(is_of_node);
        let is_active = is_of_node(input) && input.received().taken > 0 && !is_heartbeat;
        let in_queue = if is_in_callback || is_active { input.received().age? } else { return None };
        Some(Hop { input, output, in_queue, in_node: delay, longest_in_node: longest, is_in_callback })
    };
    output.domain.all(Kind::Subscription).filter(is_data).filter_map(hop).collect()
}
