//! Places shapes in columns and routes arrows between them. An arrow touches only the shapes at its two ends.
//!
//! Messages run from left to right. An arrow has a cell of its own in each column that it passes, between the shapes of
//! that column. So the arrow is horizontal inside a column, and turns only between two columns, where there is no
//! shape.
//!
//! - `sketch`: the input: shapes and arrows without positions
//! - `columns`: the column of each shape
//! - `fold`: fewer columns for a drawing that is wider than a screen
//! - `grid`: the cells of shapes and of passing arrows, and the links between neighbouring columns
//! - `order`: the order of the cells in each column, so that few links cross
//! - `rows`: the y coordinate of each cell, so that links are straight
//! - `places`: the result: the coordinates of all shapes and arrows

mod columns;
mod fold;
mod grid;
mod order;
mod places;
mod rows;
mod sketch;
#[cfg(test)]
mod tests;

pub use columns::fitting;
pub use places::{Layout, Point, Rect, Route};
pub use sketch::{Arrow, Shape, Side, Sketch, Style};
