//! Folds a drawing that is too wide into a few columns.
//!
//! The nodes are sorted from sensors to actuators, and divided in that order into *stages*. Each stage is a column, and
//! the topics are in the columns between the stages. A message between two nodes of one stage goes to its topic and
//! comes back.

use super::columns::Columns;
use super::sketch::{Sketch, Style};
use std::collections::BTreeSet;

/// The column of the first stage. A topic and its mention may be on its left.
const FIRST_STAGE: usize = 2;

impl Columns {
    /// The same order of nodes in at most this many stages.
    pub fn folded(&self, sketch: &Sketch, stages: usize) -> Columns {
        let is = |shape: usize, style| sketch.shapes[shape].style == style;
        let all = |style| (0..sketch.shapes.len()).filter(move |&shape| is(shape, style));
        let mut column = vec![FIRST_STAGE; sketch.shapes.len()];
        let mut nodes: Vec<usize> = all(Style::Spread).collect();
        nodes.sort_by_key(|&node| (sketch.shapes[node].side, self.column[node]));
        let mut last_stage = FIRST_STAGE;
        for (rank, &node) in nodes.iter().enumerate() {
            // The last stage gets half as many nodes as the others, because it has no column of topics on its right.
            last_stage = FIRST_STAGE + 2 * (rank * (2 * stages - 1) / (2 * nodes.len()));
            column[node] = last_stage;
        }
        for topic in all(Style::Joined) {
            let into = sketch.arrows.iter().filter(|arrow| arrow.to == topic && is(arrow.from, Style::Spread));
            let out = sketch.arrows.iter().filter(|arrow| arrow.from == topic && is(arrow.to, Style::Spread));
            let senders: Vec<usize> = into.map(|arrow| column[arrow.from]).collect();
            let readers: Vec<usize> = out.map(|arrow| column[arrow.to]).collect();
            column[topic] = between(&senders, &readers, last_stage);
        }
        for arrow in &sketch.arrows {
            if is(arrow.from, Style::Close) {
                column[arrow.from] = column[arrow.to] - 1;
            } else if is(arrow.to, Style::Close) {
                column[arrow.to] = column[arrow.from] + 1;
            }
        }
        let used: BTreeSet<usize> = column.iter().copied().collect();
        Columns {
            is_backwards: sketch.arrows.iter().map(|arrow| column[arrow.to] < column[arrow.from]).collect(),
            column: column.iter().map(|&own| used.range(..own).count()).collect(),
        }
    }
}

/// The column of a topic whose nodes are in these columns: next to its first sender, on the side of its readers.
fn between(senders: &[usize], readers: &[usize], last_stage: usize) -> usize {
    let Some(&first) = senders.iter().min().or(readers.iter().min()) else { return FIRST_STAGE + 1 };
    let leads_back = readers.iter().max().is_some_and(|&last| last < first);
    if first > FIRST_STAGE && (leads_back || senders.is_empty() || first == last_stage) {
        first - 1
    } else {
        first + 1
    }
}
