//! The frames of tf, as an indented tree and as JSON.

use crate::diagnosis::tf_tree::{Edge, Rejected, Tree};
use crate::format::{distinct, list, plain, rate, span, wrapped};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Deeper frames are not indented further.
const MAX_INDENT: usize = 16;

pub fn lines(tree: &Tree<'_>, width: usize) -> Vec<String> {
    let roots = tree.roots();
    let mut lines = Vec::new();
    let mut shown = BTreeSet::new();
    // Start at the roots. Then try every parent frame, to reach the frames in a cycle, which have no root.
    for root in roots.iter().chain(tree.edges.iter().map(|edge| &edge.parent)) {
        if !shown.insert(root.as_str()) {
            continue;
        }
        let mark = match roots.len() {
            _ if !roots.contains(root) => " [in or below a circle]",
            1 => "",
            _ => " [separate tree]",
        };
        lines.extend(wrapped(&format!("{root}{mark}"), "", width));
        let children = |frame: &'_ str, depth| {
            Vec::from_iter(tree.edges.iter().rev().filter(|edge| edge.parent == frame).map(|edge| (edge, depth)))
        };
        let mut stack = children(root, 1);
        while let Some((edge, depth)) = stack.pop() {
            // Not wrapped, because a continuation line would look like another frame.
            lines.push("  ".repeat(MAX_INDENT.min(depth)) + &plain(&describe(tree, edge)));
            if shown.insert(&edge.child) {
                stack.extend(children(&edge.child, depth + 1));
            }
        }
    }
    for it in &tree.rejected {
        let text =
            format!("{} -> {}: from {} [tf2 ignores it: {}]", it.parent, it.child, it.publisher.node(), it.reason);
        lines.push(plain(&text).into_owned());
    }
    for node in tree.silent_nodes() {
        lines.extend(wrapped(&format!("No transform yet from a publisher of {node}."), "", width));
    }
    if !tree.unseen.is_empty() {
        let nodes = list(&distinct(tree.unseen.iter().map(|end| end.node())));
        lines.extend(wrapped(&format!("Frames of {nodes} may be missing: not all its messages were seen."), "", width));
    }
    lines
}

fn describe(tree: &Tree<'_>, edge: &Edge<'_>) -> String {
    let mut text = format!("{}: from {}, ", edge.child, edge.publisher.node());
    match edge.stamp {
        None => text += "static",
        Some(stamp) => {
            text += &format!("{}/s, sent {} ago", rate(edge.per_second), span(edge.silence));
            let direction = if stamp.age < 0 { "ahead" } else { "old" };
            let age = if edge.bad_stamp().is_none() { stamp.known_age() } else { None };
            text.extend(age.map(|age| format!(", stamp {} {direction}", span(age.unsigned_abs()))));
        }
    }
    for mark in marks(tree, edge) {
        text += &format!(" [{mark}]");
    }
    text
}

fn marks(tree: &Tree<'_>, edge: &Edge<'_>) -> Vec<String> {
    let conflict = tree.conflicts().into_iter().find(|edges| edges[0].child == edge.child);
    let conflict = conflict.map(|edges| {
        let has_other_parent = edges.iter().any(|other| other.parent != edges[0].parent);
        String::from(if has_other_parent { "two parents" } else { "two publishers" })
    });
    conflict.into_iter().chain(edge.bad_stamp().map(|bad| format!("the stamp is {}", bad.words()))).collect()
}

pub fn json(tree: &Tree<'_>) -> Value {
    let edge = |edge: &Edge<'_>| {
        json!({
            "parent": edge.parent, "child": edge.child, "node": edge.publisher.node(), "static": edge.is_static,
            "per_second": edge.per_second, "newest_age_ns": edge.silence,
            "stamp_age_ns": edge.stamp.and_then(|stamp| stamp.known_age()), "marks": marks(tree, edge),
        })
    };
    let rejected = |it: &Rejected<'_>| json!({"parent": it.parent, "child": it.child, "node": it.publisher.node(), "reason": it.reason});
    json!({
        "roots": tree.roots(), "complete": tree.unseen.is_empty(), "edges": Vec::from_iter(tree.edges.iter().map(edge)),
        "rejected": Vec::from_iter(tree.rejected.iter().map(rejected)), "silent": tree.silent_nodes(),
    })
}
