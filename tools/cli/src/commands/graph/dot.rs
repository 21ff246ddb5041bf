//! Writes the graph as text for Graphviz.

use super::layout::Side;
use super::picture::{Picture, Vertex};
use crate::format::plain;
use std::fmt::Write;

pub fn write(picture: &Picture) -> String {
    let mut out = String::from("digraph shoal {\n  rankdir=LR;\n  node [fontname=\"sans-serif\"];\n");
    for (i, vertex) in picture.vertices.iter().enumerate() {
        let shape = match vertex {
            Vertex::Node(_) => "ellipse",
            Vertex::Topic(_) => "box",
            Vertex::Service(_) | Vertex::Action(_) => "diamond",
        };
        // Writing into a String cannot fail.
        let _ = writeln!(out, "  n{i} [label={}, shape={shape}];", quoted(vertex.name()));
    }
    for (node, side) in &picture.sides {
        let rank = match side {
            Side::Left => "min",
            Side::Middle => continue,
            Side::Right => "max",
        };
        let _ = writeln!(out, "  {{ rank={rank}; n{node}; }}");
    }
    for ((from, to), edge) in &picture.arrows {
        // No rates are measured for this format, so keep only labels that name a problem, and not those with numbers.
        let is_marked = edge.has_problem && edge.label.starts_with(char::is_alphabetic);
        let style = if is_marked { format!(" [color=red, label={}]", quoted(&edge.label)) } else { String::new() };
        let _ = writeln!(out, "  n{from} -> n{to}{style};");
    }
    out.push_str("}\n");
    out
}

/// A label that shows the text as it is. Graphviz interprets backslashes and HTML entities in labels.
fn quoted(text: &str) -> String {
    format!("\"{}\"", plain(text).replace('&', "&amp;").replace('\\', "\\\\").replace('"', "\\\""))
}
