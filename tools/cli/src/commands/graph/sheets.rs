//! Divides a large picture into readable sheets: one for each namespace, and several for a long chain of nodes.
//!
//! A topic that nodes of several sheets use is drawn on each of those sheets. As in a circuit diagram, an off-sheet
//! reference names the nodes that use the topic elsewhere. A reference is a text without a box. A topic that most nodes
//! of a sheet use, such as /tf, gets a reference next to each node, because lines to all those nodes would hide the
//! other lines.

use super::layout::{Arrow, Shape, Side, Sketch, Style, ideal_columns};
use super::picture::{Edge, Picture, Vertex};
use crate::format::{fit, natural_order};
use std::collections::{BTreeMap, HashMap};

/// A group of more nodes than this is divided into several sheets.
const MAX_SHEET_NODES: usize = 30;
/// A namespace with fewer nodes than this gets no sheet of its own.
const MIN_SHEET_NODES: usize = 3;
/// If more nodes of a sheet than this use a topic, each gets a reference instead of a line to the topic.
const MANY_USERS: usize = 12;

/// Names with more characters than this are shortened.
const MAX_NAME_WIDTH: usize = 34;
/// The widths of a character in pixels: of names, and of labels and references. Nearly all monospaced fonts have
/// these widths.
const NAME_CHAR_WIDTH: f64 = 7.25;
const LABEL_CHAR_WIDTH: f64 = 6.05;

pub struct Sheet<'a> {
    pub title: String,
    pub items: Vec<Item>,
    pub arrows: Vec<SheetArrow<'a>>,
}

/// A box or text on a sheet. The numbers are indices into the vertices of the picture.
#[derive(Debug, PartialEq)]
pub enum Item {
    Vertex(usize),
    /// A text that names vertices which are drawn elsewhere.
    Reference(Vec<usize>),
}

/// An arrow between two items.
pub struct SheetArrow<'a> {
    pub from: usize,
    pub to: usize,
    /// The traffic along the arrow. `None` for the arrow between a topic and the reference to its other users.
    pub edge: Option<&'a Edge>,
}

struct Group {
    title: String,
    nodes: Vec<usize>,
}

/// The sheets of a picture. A small picture has a single sheet.
pub fn divide(picture: &Picture) -> Vec<Sheet<'_>> {
    let is_node = |&i: &usize| matches!(picture.vertices[i], Vertex::Node(_));
    let nodes: Vec<usize> = (0..picture.vertices.len()).filter(is_node).collect();
    let mut groups = Vec::new();
    by_namespace(picture, nodes, &mut groups);
    let mut parts: Vec<Group> = groups.into_iter().flat_map(|group| split_long_chain(picture, group)).collect();
    if let [whole] = &mut parts[..] {
        // A single sheet needs no title. A sheet without a title shows full names.
        whole.title.clear();
    }
    parts.iter().map(|group| sheet(picture, group)).collect()
}

/// Splits `nodes` recursively by namespace while there are too many for a sheet, and appends the groups to `found`.
fn by_namespace(picture: &Picture, nodes: Vec<usize>, found: &mut Vec<Group>) {
    let names: Vec<&str> = nodes.iter().map(|&i| picture.vertices[i].name()).collect();
    let title = common_namespace(&names);
    let mut parts: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    if nodes.len() > MAX_SHEET_NODES {
        for (&node, name) in nodes.iter().zip(&names) {
            let rest = name.strip_prefix(title).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
            let part = rest.split_once('/').map_or("", |(part, _)| part);
            parts.entry(part).or_default().push(node);
        }
    }
    let mut rest = parts.remove("").unwrap_or_default();
    let (large, small): (Vec<_>, Vec<_>) = parts.into_iter().partition(|(_, nodes)| nodes.len() >= MIN_SHEET_NODES);
    if large.is_empty() || (large.len() == 1 && rest.is_empty() && small.is_empty()) {
        let title = if title.is_empty() { "/".to_owned() } else { title.to_owned() };
        return found.push(Group { title, nodes });
    }
    rest.extend(small.into_iter().flat_map(|(_, nodes)| nodes));
    if !rest.is_empty() {
        rest.sort_unstable();
        let title = if title.is_empty() { "/" } else { title };
        found.push(Group { title: title.to_owned(), nodes: rest });
    }
    let mut large: Vec<(&str, Vec<usize>)> = large.into_iter().collect();
    large.sort_by(|a, b| natural_order(a.0, b.0));
    for (_, nodes) in large {
        by_namespace(picture, nodes, found);
    }
}

/// The deepest namespace that contains all of these names, without a trailing slash.
fn common_namespace<'a>(names: &[&'a str]) -> &'a str {
    let Some(first) = names.first() else { return "" };
    let mut common = first.rfind('/').map_or("", |end| &first[..end]);
    for name in names {
        let is_below = |common: &str| name.strip_prefix(common).is_some_and(|rest| rest.starts_with('/'));
        while !common.is_empty() && !is_below(common) {
            common = common.rfind('/').map_or("", |end| &common[..end]);
        }
    }
    common
}

/// Divides a large group whose longest chain of nodes would make its sheet much too wide.
fn split_long_chain(picture: &Picture, group: Group) -> Vec<Group> {
    if group.nodes.len() <= MAX_SHEET_NODES {
        return vec![group];
    }
    let whole = sheet(picture, &group);
    let columns = whole.sketch(picture).columns();
    let ideal_columns = ideal_columns(whole.items.len());
    if columns.iter().max().is_none_or(|&last| last < 3 * ideal_columns) {
        return vec![group];
    }
    let mut parts: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (item, column) in whole.items.iter().zip(&columns) {
        if let Item::Vertex(vertex) = item
            && matches!(picture.vertices[*vertex], Vertex::Node(_))
        {
            parts.entry(column / (2 * ideal_columns)).or_default().push(*vertex);
        }
    }
    let count = parts.len();
    let part = |(i, nodes)| Group { title: format!("{} ({} of {count})", group.title, i + 1), nodes };
    parts.into_values().enumerate().map(part).collect()
}

/// The nodes that use a topic or service: the arrows that lead to the topic, and the arrows that lead away from it.
#[derive(Default)]
struct Users<'a> {
    into: Vec<(usize, &'a Edge)>,
    out: Vec<(usize, &'a Edge)>,
}

fn sheet<'a>(picture: &'a Picture, group: &Group) -> Sheet<'a> {
    let mut sheet = Sheet { title: group.title.clone(), items: Vec::new(), arrows: Vec::new() };
    let mut item_of_node: HashMap<usize, usize> = HashMap::new();
    for &node in &group.nodes {
        item_of_node.insert(node, sheet.add(Item::Vertex(node)));
    }
    let mut users: BTreeMap<usize, Users<'a>> = BTreeMap::new();
    for (&(from, to), edge) in &picture.arrows {
        match picture.vertices[from] {
            Vertex::Node(_) => users.entry(to).or_default().into.push((from, edge)),
            _ => users.entry(from).or_default().out.push((to, edge)),
        }
    }
    for (topic, Users { into, out }) in users {
        let is_here = |(node, _): &(usize, &Edge)| item_of_node.contains_key(node);
        let (into, senders): (Vec<_>, Vec<_>) = into.into_iter().partition(is_here);
        let (out, readers): (Vec<_>, Vec<_>) = out.into_iter().partition(is_here);
        if into.is_empty() && out.is_empty() {
            continue;
        }
        let here = sheet.add(Item::Vertex(topic));
        // These lists have the nodes that get no line to the topic: those of other sheets, and those with a reference.
        let mut senders: Vec<usize> = senders.iter().map(|(node, _)| *node).collect();
        let mut readers: Vec<usize> = readers.iter().map(|(node, _)| *node).collect();
        let is_referenced = into.len() + out.len() > MANY_USERS;
        for (node, edge) in into {
            let to = if is_referenced { sheet.add(Item::Reference(vec![topic])) } else { here };
            sheet.arrows.push(SheetArrow { from: item_of_node[&node], to, edge: Some(edge) });
            if is_referenced {
                senders.push(node);
            }
        }
        for (node, edge) in out {
            let from = if is_referenced { sheet.add(Item::Reference(vec![topic])) } else { here };
            sheet.arrows.push(SheetArrow { from, to: item_of_node[&node], edge: Some(edge) });
            if is_referenced {
                readers.push(node);
            }
        }
        if !senders.is_empty() {
            let from = sheet.add(Item::Reference(senders));
            sheet.arrows.push(SheetArrow { from, to: here, edge: None });
        }
        if !readers.is_empty() {
            let to = sheet.add(Item::Reference(readers));
            sheet.arrows.push(SheetArrow { from: here, to, edge: None });
        }
    }
    sheet
}

impl Sheet<'_> {
    fn add(&mut self, item: Item) -> usize {
        self.items.push(item);
        self.items.len() - 1
    }

    /// The text that is drawn for an item. A name is relative to the namespace of the sheet.
    pub fn text(&self, picture: &Picture, item: usize) -> String {
        match &self.items[item] {
            Item::Vertex(vertex) => {
                let name = picture.vertices[*vertex].name();
                let namespace = self.title.split(' ').next().unwrap_or_default();
                let relative = name.strip_prefix(namespace).and_then(|rest| rest.strip_prefix('/'));
                let shown = if namespace.is_empty() { name } else { relative.unwrap_or(name) };
                fit(shown, MAX_NAME_WIDTH)
            }
            Item::Reference(vertices) => match &vertices[..] {
                [vertex] => fit(picture.vertices[*vertex].name(), MAX_NAME_WIDTH),
                many => format!("{} nodes", many.len()),
            },
        }
    }

    pub fn sketch(&self, picture: &Picture) -> Sketch {
        let shape = |i: usize| {
            let n = self.text(picture, i).chars().count() as f64;
            match &self.items[i] {
                Item::Reference(_) => {
                    Shape { width: n * LABEL_CHAR_WIDTH + 6.0, style: Style::Close, side: Side::Middle }
                }
                Item::Vertex(vertex) => {
                    let is_node = matches!(picture.vertices[*vertex], Vertex::Node(_));
                    let style = if is_node { Style::Spread } else { Style::Joined };
                    Shape {
                        width: n * NAME_CHAR_WIDTH + 20.0,
                        style,
                        side: picture.sides.get(vertex).copied().unwrap_or_default(),
                    }
                }
            }
        };
        let arrow = |arrow: &SheetArrow| {
            let label = arrow.edge.map_or(0.0, |edge| edge.label.chars().count() as f64 * LABEL_CHAR_WIDTH);
            Arrow { from: arrow.from, to: arrow.to, label }
        };
        Sketch { shapes: (0..self.items.len()).map(shape).collect(), arrows: self.arrows.iter().map(arrow).collect() }
    }
}
