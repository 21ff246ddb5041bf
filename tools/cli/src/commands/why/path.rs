//! Formats the latency of each hop upstream of a topic, as lines and as JSON. A hop is a node that turns an input
//! message into an output message.

use crate::diagnosis::latency::Hop;
use crate::format::Side::{Left, Right};
use crate::format::{Table, latency, wrapped};
use serde_json::{Value, json};

const NOT_IN_CALLBACK: &str = "* Since the newest take. The output was not seen to come from that callback.";

pub fn lines(hops: &[Hop<'_>], width: usize) -> Vec<String> {
    let Some(first) = hops.first() else { return Vec::new() };
    let start = &first.input.detail.name;
    let heading = if hops.iter().all(|hop| hop.is_in_callback) {
        format!("From {start} on, the data need {}:", latency(hops.iter().map(Hop::total).fold(0, u64::saturating_add)))
    } else {
        format!("From {start} on:")
    };
    let mut lines = wrapped(&heading, "", width);
    let columns =
        [("INPUT", Left), ("NODE", Left), ("IN QUEUE", Right), ("IN NODE", Right), ("AT MOST", Right), ("", Left)];
    let mut table = Table::new(&columns, 0);
    for hop in hops {
        let mark = if hop.is_in_callback { "" } else { "*" };
        let (input, node) = (hop.input.detail.name.clone(), hop.input.node());
        let [in_queue, in_node, longest] = [hop.in_queue, hop.in_node, hop.longest_in_node].map(latency);
        table.row(vec![input, node, in_queue, in_node, longest, mark.into()]);
    }
    lines.extend(table.lines(width - 4).into_iter().map(|line| format!("    {line}")));
    if hops.iter().any(|hop| !hop.is_in_callback) {
        lines.extend(wrapped(NOT_IN_CALLBACK, "    ", width));
    }
    lines
}

pub fn json(hops: &[Hop<'_>]) -> Value {
    let hop = |hop: &Hop<'_>| {
        json!({
            "node": hop.input.node(), "input": hop.input.detail.name, "output": hop.output.detail.name,
            "in_queue_ns": hop.in_queue, "in_node_ns": hop.in_node, "longest_in_node_ns": hop.longest_in_node,
            "in_callback": hop.is_in_callback,
        })
    };
    hops.iter().map(hop).collect()
}
