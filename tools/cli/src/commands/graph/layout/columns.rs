//! Assigns a column to each shape, so that messages run from left to right and all columns are about equally full.
//!
//! `Columns::of` breaks cycles and sorts the shapes topologically. If that is too wide, `Columns::folded` puts the
//! nodes (`Style::Spread`) into a few columns, called stages, with their topics (`Style::Joined`) in between.

use super::{Arrow, HEIGHT, Side, Sketch, Style};
use std::collections::BTreeSet;

/// The vertical gap between two shapes of a column, in pixels.
pub const GAP: f64 = 14.0;

/// The typical width of a column in pixels, including the gap to the next column.
const COLUMN_WIDTH: f64 = 230.0;

/// The desired ratio of width to height of a drawing.
pub const RATIO: f64 = 1.7;

/// The column of the first stage. It leaves room on its left for a topic and the topic's text label (`Style::Close`).
const FIRST_STAGE: usize = 2;

pub struct Columns {
    /// The column of each shape.
    pub column: Vec<usize>,
    /// Whether each arrow points from right to left. One arrow of each cycle has to.
    pub is_backwards: Vec<bool>,
}

impl Columns {
    pub fn of(sketch: &Sketch) -> Columns {
        let n = sketch.shapes.len();
        let mut columns = Columns { column: vec![0; n], is_backwards: back_edges(sketch) };
        let (mut before, mut after) = (vec![Vec::new(); n], vec![Vec::new(); n]);
        for i in 0..sketch.arrows.len() {
            let (left, right) = columns.ends(sketch, i);
            after[left].push(right);
            before[right].push(left);
        }
        // Each shape is placed to the right of all shapes that have an arrow to it.
        let mut unplaced_inputs: Vec<usize> = before.iter().map(Vec::len).collect();
        let mut order: Vec<usize> = (0..n).filter(|&i| unplaced_inputs[i] == 0).collect();
        let mut next = 0;
        while let Some(&left) = order.get(next) {
            next += 1;
            for &right in &after[left] {
                columns.column[right] = columns.column[right].max(columns.column[left] + 1);
                unplaced_inputs[right] -= 1;
                if unplaced_inputs[right] == 0 {
                    order.push(right);
                }
            }
        }
        // A shape with at least as many arrows on its right as on its left moves right, so that fewer arrows are long.
        for &i in
            order.iter().rev().filter(|&&i| after[i].len() >= before[i].len() && sketch.shapes[i].side != Side::Left)
        {
            let nearest = after[i].iter().map(|&right| columns.column[right] - 1).min();
            columns.column[i] = nearest.unwrap_or(columns.column[i]).max(columns.column[i]);
        }
        columns
    }

    /// The shapes at the left and the right end of an arrow.
    pub fn ends(&self, sketch: &Sketch, arrow: usize) -> (usize, usize) {
        let ends = sketch.arrows[arrow];
        if self.is_backwards[arrow] { (ends.to, ends.from) } else { (ends.from, ends.to) }
    }

    /// Shifts each connected component sideways, the largest first, to where its highest column ends up lowest.
    pub fn fill(&mut self, sketch: &Sketch, heights: &[f64]) {
        let components = components(sketch);
        let total: f64 = heights.iter().map(|height| height + GAP).sum();
        let deepest = self.column.iter().max().map_or(1, |last| last + 1);
        // With n columns, the drawing is n * COLUMN_WIDTH wide and total / n high. Choose n so that this gives `RATIO`.
        let count = deepest.max((RATIO * total / COLUMN_WIDTH).sqrt().round() as usize);
        let mut filled = vec![0.0; count];
        for part in components {
            let first = part.iter().map(|&i| self.column[i]).min().unwrap_or(0);
            let mut own = vec![0.0; count];
            for &i in &part {
                own[self.column[i] - first] += heights[i] + GAP;
            }
            let span = own.iter().rposition(|&height| height > 0.0).map_or(1, |last| last + 1);
            let peak_height = |shift: usize| (0..span).map(|i| filled[i + shift] + own[i]).fold(0.0, f64::max);
            let shift = (0..=count - span).min_by(|&a, &b| peak_height(a).total_cmp(&peak_height(b))).unwrap_or(0);
            for i in 0..span {
                filled[i + shift] += own[i];
            }
            for &i in &part {
                self.column[i] = self.column[i] - first + shift;
            }
        }
    }

    /// Sorts the nodes from sensors to actuators, and divides them in that order into at most `stages` stages. A
    /// message between two nodes of one stage goes to its topic and comes back.
    pub fn folded(&self, sketch: &Sketch, stages: usize) -> Columns {
        let is = |shape: usize, style| sketch.shapes[shape].style == style;
        let all = |style| (0..sketch.shapes.len()).filter(move |&shape| is(shape, style));
        let mut column = vec![FIRST_STAGE; sketch.shapes.len()];
        let mut nodes: Vec<usize> = all(Style::Spread).collect();
        nodes.sort_by_key(|&node| (sketch.shapes[node].side, self.column[node]));
        let mut last_stage = FIRST_STAGE;
        for (rank, &node) in nodes.iter().enumerate() {
            // Stages take every second column, and topics the columns between them. The last stage gets half as many
            // nodes as the others, because it has no column of topics on its right.
            last_stage = FIRST_STAGE + 2 * (rank * (2 * stages - 1) / (2 * nodes.len()));
            column[node] = last_stage;
        }
        for topic in all(Style::Joined) {
            let into = sketch.arrows.iter().filter(|arrow| arrow.to == topic && is(arrow.from, Style::Spread));
            let out = sketch.arrows.iter().filter(|arrow| arrow.from == topic && is(arrow.to, Style::Spread));
            let senders: Vec<usize> = into.map(|arrow| column[arrow.from]).collect();
            let readers: Vec<usize> = out.map(|arrow| column[arrow.to]).collect();
            column[topic] = topic_column(&senders, &readers, last_stage);
        }
        for arrow in &sketch.arrows {
            if is(arrow.from, Style::Close) {
                column[arrow.from] = column[arrow.to] - 1;
            } else if is(arrow.to, Style::Close) {
                column[arrow.to] = column[arrow.from] + 1;
            }
        }
        // Renumber the columns, to remove the empty ones.
        let used: BTreeSet<usize> = column.iter().copied().collect();
        Columns {
            is_backwards: sketch.arrows.iter().map(|arrow| column[arrow.to] < column[arrow.from]).collect(),
            column: column.iter().map(|&own| used.range(..own).count()).collect(),
        }
    }
}

/// The number of columns that gives a drawing of this many shapes the desired proportions.
pub fn ideal_columns(shapes: usize) -> usize {
    ((RATIO * shapes as f64 * (HEIGHT + GAP) / COLUMN_WIDTH).sqrt().round() as usize).max(6)
}

/// Whether an arrow is part of a cycle, and enters a sensor (`Side::Left`) or leaves an actuator, as odometry does.
fn is_feedback(sketch: &Sketch, arrow: &Arrow) -> bool {
    if sketch.shapes[arrow.to].side != Side::Left && sketch.shapes[arrow.from].side != Side::Right {
        return false;
    }
    let mut is_reached = vec![false; sketch.shapes.len()];
    let mut stack = vec![arrow.to];
    while let Some(at) = stack.pop() {
        if !is_reached[at] {
            is_reached[at] = true;
            stack.extend(sketch.arrows.iter().filter(|next| next.from == at).map(|next| next.to));
        }
    }
    is_reached[arrow.from]
}

/// Marks the arrows to reverse so that no cycle remains: feedback, and the back edges of a depth-first search.
fn back_edges(sketch: &Sketch) -> Vec<bool> {
    #[derive(Clone, Copy, PartialEq)]
    enum Visit {
        New,
        OnPath,
        Done,
    }
    let n = sketch.shapes.len();
    let mut next: Vec<Vec<(usize, usize)>> = vec![Vec::new(); n];
    let mut has_source = vec![false; n];
    let mut closes: Vec<bool> = sketch.arrows.iter().map(|arrow| is_feedback(sketch, arrow)).collect();
    for (i, arrow) in sketch.arrows.iter().enumerate().filter(|(i, _)| !closes[*i]) {
        next[arrow.from].push((arrow.to, i));
        has_source[arrow.to] = true;
    }
    let mut visits = vec![Visit::New; n];
    // Start at sensors and at shapes without incoming arrows, so that a cycle is cut as far from them as possible.
    let mut starts: Vec<usize> = (0..n).collect();
    starts.sort_by_key(|&i| (sketch.shapes[i].side, has_source[i]));
    for start in starts {
        if visits[start] != Visit::New {
            continue;
        }
        visits[start] = Visit::OnPath;
        let mut stack = vec![(start, 0)];
        while let Some((at, i)) = stack.pop() {
            let Some(&(to, arrow)) = next[at].get(i) else {
                visits[at] = Visit::Done;
                continue;
            };
            stack.push((at, i + 1));
            match visits[to] {
                Visit::OnPath => closes[arrow] = true,
                Visit::New => {
                    visits[to] = Visit::OnPath;
                    stack.push((to, 0));
                }
                Visit::Done => {}
            }
        }
    }
    closes
}

/// The connected components of the sketch, the largest first.
fn components(sketch: &Sketch) -> Vec<Vec<usize>> {
    let n = sketch.shapes.len();
    let mut neighbours: Vec<Vec<usize>> = vec![Vec::new(); n];
    for arrow in &sketch.arrows {
        neighbours[arrow.from].push(arrow.to);
        neighbours[arrow.to].push(arrow.from);
    }
    let mut is_known = vec![false; n];
    let mut components = Vec::new();
    for start in 0..n {
        if is_known[start] {
            continue;
        }
        is_known[start] = true;
        let mut part = vec![start];
        let mut next = 0;
        while let Some(&at) = part.get(next) {
            next += 1;
            for &to in &neighbours[at] {
                if !is_known[to] {
                    is_known[to] = true;
                    part.push(to);
                }
            }
        }
        components.push(part);
    }
    components.sort_by_key(|part| std::cmp::Reverse(part.len()));
    components
}

/// The column of a topic whose nodes are in these columns: next to its first sender, on the side of its readers.
fn topic_column(senders: &[usize], readers: &[usize], last_stage: usize) -> usize {
    let Some(&first) = senders.iter().min().or(readers.iter().min()) else { return FIRST_STAGE + 1 };
    let leads_back = readers.iter().max().is_some_and(|&last| last < first);
    if first > FIRST_STAGE && (leads_back || senders.is_empty() || first == last_stage) { first - 1 } else { first + 1 }
}
