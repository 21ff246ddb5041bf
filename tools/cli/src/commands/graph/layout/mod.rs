//! A layered graph layout (Sugiyama's method): places shapes in columns and routes arrows between them. The input is a
//! [`Sketch`]. Start at `Sketch::layout` in `places`, which runs the steps `columns`, `grid`, `order` and `rows`.
//!
//! Messages run from left to right. An arrow has a cell of its own in each column that it passes, between the shapes of
//! that column. So the arrow is horizontal inside a column, and turns only between two columns, where there is no
//! shape. An arrow touches only the shapes at its two ends.

mod columns;
mod grid;
mod order;
mod places;
mod rows;
#[cfg(test)]
mod tests;

pub use columns::ideal_columns;
pub use places::{Layout, Point, Rect, Route};

/// The height in pixels of a shape that has at most one arrow on each side.
const HEIGHT: f64 = 28.0;
/// The distance in pixels between two arrows on one side of a shape.
const PITCH: f64 = 16.0;

/// How arrows meet a shape.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Style {
    /// Each arrow has its own attachment point, with room for a label.
    Spread,
    /// All arrows of one side meet in the middle of that side.
    Joined,
    /// Like `Joined`, and the shape is placed close to the shape that it is connected with.
    Close,
}

/// Where a shape belongs: sensors on the left, and actuators on the right.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Left,
    #[default]
    Middle,
    Right,
}

/// A box or text that the layout places.
#[derive(Copy, Clone, Debug)]
pub struct Shape {
    pub width: f64,
    pub style: Style,
    pub side: Side,
}

/// An arrow between two shapes. Its label is drawn at the end whose shape has `Style::Spread`.
#[derive(Copy, Clone, Debug)]
pub struct Arrow {
    pub from: usize,
    pub to: usize,
    /// The width of the label; 0: none.
    pub label: f64,
}

/// The shapes and arrows of one sheet.
#[derive(Clone, Debug, Default)]
pub struct Sketch {
    pub shapes: Vec<Shape>,
    pub arrows: Vec<Arrow>,
}
