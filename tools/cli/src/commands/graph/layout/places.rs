//! Runs the steps of the layout, and then computes the pixel positions of the columns, shapes and arrows.
//!
//! A drawing that is too wide is folded: its nodes are grouped into a few columns, called stages. A shape is a node
//! (`Style::Spread`), a topic (`Style::Joined`) or a text without a box (`Style::Close`). In the `Grid`, each shape is
//! a cell, and each arrow is a chain of links between cells of neighbouring columns.

use super::columns::{Columns, RATIO};
use super::grid::{Grid, Link};
use super::{HEIGHT, PITCH, Shape, Sketch, Style};

/// The gap between two columns in pixels, in which arrows turn.
const COLUMN_GAP: f64 = 40.0;
/// The extra room next to a label in pixels, for a margin and for the tip of the arrow.
const LABEL_MARGIN: f64 = 14.0;
const TEXT_HEIGHT: f64 = 8.0;
/// A drawing is folded if it is wider than this many pixels, which fit a screen with their margins.
const MAX_WIDTH: f64 = 1860.0;
/// A folded drawing has at least a stage for the sensors, one for the actuators, and one between them.
const MIN_STAGES: usize = 3;

#[derive(Copy, Clone, Debug, Default)]
pub struct Rect {
    pub x: f64,
    pub y: f64,
    pub width: f64,
    pub height: f64,
}

/// An x and a y coordinate in pixels.
pub type Point = (f64, f64);

/// The route of an arrow, from left to right. The route is horizontal except at its turns.
#[derive(Clone, Debug)]
pub struct Route {
    pub start: Point,
    /// The points at which each turn begins and ends.
    pub turns: Vec<(Point, Point)>,
    pub end: Point,
    /// The arrow points from `end` to `start`.
    pub is_backwards: bool,
}

/// The positions of all shapes and the routes of all arrows of a sketch.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    pub width: f64,
    pub height: f64,
    pub places: Vec<Rect>,
    pub routes: Vec<Route>,
}

impl Layout {
    /// The width of the smallest screen that shows all of the layout.
    fn screen_width(&self) -> f64 {
        self.width.max(self.height * RATIO)
    }
}

/// The left edge of a column's shapes, their width, and the room for labels on both sides.
#[derive(Copy, Clone, Default)]
struct ColumnExtent {
    x: f64,
    width: f64,
    before: f64,
    after: f64,
}

impl Sketch {
    /// The column of each shape.
    pub fn columns(&self) -> Vec<usize> {
        Columns::of(self).column
    }

    pub fn layout(&self) -> Layout {
        if self.shapes.is_empty() {
            return Layout::default();
        }
        let mut columns = Columns::of(self);
        let heights = self.heights(&columns);
        columns.fill(self, &heights);
        let mut best = self.layout_in(&columns);
        let nodes = self.shapes.iter().filter(|shape| shape.style == Style::Spread).count();
        // Aim at about twice as many nodes per stage as there are stages, and then try one stage less.
        let max_stages = (nodes / 2).isqrt() + 1;
        for stages in ((max_stages - 1).max(MIN_STAGES)..=max_stages.max(MIN_STAGES)).rev() {
            if best.width <= MAX_WIDTH {
                break;
            }
            let folded = self.layout_in(&columns.folded(self, stages));
            if folded.screen_width() < best.screen_width() {
                best = folded;
            }
        }
        best
    }

    fn layout_in(&self, columns: &Columns) -> Layout {
        let mut grid = Grid::of(self, columns, &self.heights(columns));
        grid.minimize_crossings();
        grid.assign_rows(self);
        let extents = self.extents(&grid, columns);
        let places: Vec<Rect> = (0..self.shapes.len()).map(|i| self.place(i, &grid, &extents)).collect();
        let routes = grid.routes.iter().enumerate();
        let routes = routes.map(|(i, links)| route(links, &grid, &extents, &places, columns.is_backwards[i])).collect();
        let last = extents[extents.len() - 1];
        Layout { width: last.x + last.width + last.after, height: grid.height(), places, routes }
    }

    /// The height of each shape, by the number of arrows at its sides.
    fn heights(&self, columns: &Columns) -> Vec<f64> {
        let mut sides = vec![[0_u32; 2]; self.shapes.len()];
        for i in 0..self.arrows.len() {
            let (left, right) = columns.ends(self, i);
            sides[left][1] += 1;
            sides[right][0] += 1;
        }
        let height = |(shape, [left, right]): (&Shape, &[u32; 2])| match shape.style {
            Style::Spread => HEIGHT.max(f64::from(*left.max(right)) * PITCH + 6.0),
            Style::Joined => HEIGHT,
            Style::Close => TEXT_HEIGHT,
        };
        self.shapes.iter().zip(&sides).map(height).collect()
    }

    fn extents(&self, grid: &Grid, columns: &Columns) -> Vec<ColumnExtent> {
        let mut extents = vec![ColumnExtent::default(); grid.columns.len()];
        for (shape, &column) in self.shapes.iter().zip(&columns.column) {
            extents[column].width = extents[column].width.max(shape.width);
        }
        for (i, arrow) in self.arrows.iter().enumerate().filter(|(_, arrow)| arrow.label > 0.0) {
            let (left, right) = columns.ends(self, i);
            // A label is drawn next to the arrow's node, so the node's column gets room on that side.
            let room = match self.shapes[left].style {
                Style::Spread => &mut extents[columns.column[left]].after,
                Style::Joined | Style::Close => &mut extents[columns.column[right]].before,
            };
            *room = room.max(arrow.label + LABEL_MARGIN);
        }
        let mut x = 0.0;
        for (i, extent) in extents.iter_mut().enumerate() {
            extent.x = x + extent.before;
            // The gap grows by 2 pixels for each cell with an arrow to the next column, up to twice its normal width.
            let turning = grid.columns[i].iter().filter(|&&cell| !grid.cells[cell].right.is_empty()).count();
            x = extent.x + extent.width + extent.after + COLUMN_GAP + (2.0 * turning as f64).min(COLUMN_GAP);
        }
        extents
    }

    fn place(&self, shape: usize, grid: &Grid, extents: &[ColumnExtent]) -> Rect {
        let (Shape { width, style, .. }, cell) = (self.shapes[shape], &grid.cells[shape]);
        let extent = extents[cell.column];
        let room = extent.width - width;
        // A text moves to the side of its arrow. All other shapes are centred in their column.
        let x = match (style, cell.left.is_empty(), cell.right.is_empty()) {
            (Style::Close, true, false) => extent.x + room,
            (Style::Close, false, true) => extent.x,
            _ => extent.x + room / 2.0,
        };
        Rect { x, y: cell.y - cell.height / 2.0, width, height: cell.height }
    }
}

fn route(links: &[usize], grid: &Grid, extents: &[ColumnExtent], places: &[Rect], is_backwards: bool) -> Route {
    let turn = |link: &Link| {
        let (from, to) = (&grid.cells[link.from], &grid.cells[link.to]);
        let (before, after) = (extents[from.column], extents[to.column]);
        let start = (before.x + before.width + before.after, from.y + link.leaves);
        (start, (after.x - after.before, to.y + link.arrives))
    };
    let turns: Vec<(Point, Point)> = links.iter().map(|&link| turn(&grid.links[link])).collect();
    // An arrow has at least one link. It begins and ends at shapes, and the cell of a shape has the shape's index.
    let (first, last) = (&grid.links[links[0]], &grid.links[links[links.len() - 1]]);
    let (left, right) = (places[first.from], places[last.to]);
    let (start, end) = ((left.x + left.width, turns[0].0.1), (right.x, turns[turns.len() - 1].1.1));
    Route { start, turns, end, is_backwards }
}
