//! The layered graph of the layout. Each shape is a cell, and a long arrow gets a dummy cell in each column that it
//! passes. Links therefore connect only the cells of neighbouring columns.

use super::columns::Columns;
use super::{Sketch, Style};
use std::collections::HashMap;

const ARROW_CELL_HEIGHT: f64 = 2.0;

/// A shape, or a place where arrows pass a column.
pub struct Cell {
    pub column: usize,
    pub height: f64,
    pub is_shape: bool,
    /// The indices of the cell's links to the columns on its left and right.
    pub left: Vec<usize>,
    pub right: Vec<usize>,
    /// The cell's position in its column, counted from the top.
    pub rank: usize,
    /// The y coordinate of the cell's middle.
    pub y: f64,
}

/// A segment of one or more arrows, from a cell to a cell in the next column.
pub struct Link {
    pub from: usize,
    pub to: usize,
    /// How far below the middle of each cell the link begins and ends.
    pub leaves: f64,
    pub arrives: f64,
}

/// All cells, and the links between them. In `cells` the shapes come first, in the order of the sketch.
pub struct Grid {
    pub cells: Vec<Cell>,
    pub links: Vec<Link>,
    /// The cells of each column, from top to bottom.
    pub columns: Vec<Vec<usize>>,
    /// The links of each arrow, from left to right.
    pub routes: Vec<Vec<usize>>,
}

impl Grid {
    pub fn of(sketch: &Sketch, columns: &Columns, heights: &[f64]) -> Grid {
        let count = columns.column.iter().max().map_or(0, |last| last + 1);
        let mut grid =
            Grid { cells: Vec::new(), links: Vec::new(), columns: vec![Vec::new(); count], routes: Vec::new() };
        for (&column, &height) in columns.column.iter().zip(heights) {
            grid.add_cell(column, height, true);
        }
        // Arrows of one topic and one direction share their cells for as long as possible.
        let mut dummy_cells = HashMap::new();
        let mut links_by_ends = HashMap::new();
        for i in 0..sketch.arrows.len() {
            let ((left, right), is_backwards) = (columns.ends(sketch, i), columns.is_backwards[i]);
            // The hub is the arrow's topic, that is, the end that is not a node.
            let hub = if sketch.shapes[left].style == Style::Spread { right } else { left };
            let mut at = left;
            let mut route = Vec::new();
            for column in columns.column[left] + 1..=columns.column[right] {
                let next = if column == columns.column[right] {
                    right
                } else {
                    *dummy_cells
                        .entry((hub, hub == left, is_backwards, column))
                        .or_insert_with(|| grid.add_cell(column, ARROW_CELL_HEIGHT, false))
                };
                route.push(*links_by_ends.entry((at, next, is_backwards)).or_insert_with(|| grid.link(at, next)));
                at = next;
            }
            grid.routes.push(route);
        }
        grid
    }

    fn add_cell(&mut self, column: usize, height: f64, is_shape: bool) -> usize {
        let (index, rank) = (self.cells.len(), self.columns[column].len());
        self.columns[column].push(index);
        self.cells.push(Cell { column, height, is_shape, left: Vec::new(), right: Vec::new(), rank, y: 0.0 });
        index
    }

    fn link(&mut self, from: usize, to: usize) -> usize {
        let index = self.links.len();
        self.cells[from].right.push(index);
        self.cells[to].left.push(index);
        self.links.push(Link { from, to, leaves: 0.0, arrives: 0.0 });
        index
    }

    /// The cells to which a cell has links on one side.
    pub fn neighbours(&self, cell: usize, is_left: bool) -> impl Iterator<Item = usize> + '_ {
        let cell = &self.cells[cell];
        let links = if is_left { &cell.left } else { &cell.right };
        links.iter().map(move |&link| if is_left { self.links[link].from } else { self.links[link].to })
    }
}
