//! Computes the y coordinate of each cell: close to the cell's neighbours, so that links are straight. A *cell* is a
//! shape, or a place where arrows pass a column. A *link* joins two cells of neighbouring columns. A cell's `rank` is
//! its position in its column, counted from the top.

use super::columns::GAP;
use super::grid::{Cell, Grid};
use super::{PITCH, Sketch, Style};
use std::ops::Range;

/// The number of passes over all columns. Each moves the cells closer to their neighbours on one side.
const SWEEPS: usize = 30;
/// The number of passes at the end that use the neighbours on both sides.
const FINAL_SWEEPS: usize = 4;

/// The number of passes that move connected components together. One may be blocked until another has moved.
const GATHER_PASSES: usize = 4;

/// The vertical gap between a passing arrow and the next cell, in pixels.
const THIN_GAP: f64 = 9.0;

/// The weight of a link between two cells of passing arrows. It keeps long arrows straight, even if the shapes at their
/// ends then get worse positions.
const LONG_ARROW_WEIGHT: f64 = 4.0;

/// The height in pixels up to which a drawing may grow to straighten its links. It fits a screen below the heading.
const MAX_HEIGHT: f64 = 860.0;

impl Grid {
    pub fn assign_rows(&mut self, sketch: &Sketch) {
        self.assign_attachment_points(sketch);
        // The cells may use the height of the fullest column, and what `MAX_HEIGHT` leaves above and below that.
        let fullest = (0..self.columns.len()).map(|column| self.distances(column).iter().sum()).fold(0.0, f64::max);
        let spare = (MAX_HEIGHT - fullest).max(0.0) / 2.0;
        let room = -spare..fullest + spare;
        for column in 0..self.columns.len() {
            let distances = self.distances(column);
            let mut y = 0.0;
            for (i, &cell) in self.columns[column].iter().enumerate() {
                self.cells[cell].y = y;
                y += distances.get(i).unwrap_or(&0.0);
            }
        }
        for sweep in 0..SWEEPS {
            let is_forwards = sweep % 2 == 0;
            let is_last = sweep + FINAL_SWEEPS >= SWEEPS;
            for i in 0..self.columns.len() {
                let column = if is_forwards { i } else { self.columns.len() - 1 - i };
                self.align(column, &room, is_forwards || is_last, !is_forwards || is_last);
            }
        }
        self.gather_components();
        let top = self.cells.iter().map(|cell| cell.y - cell.height / 2.0).fold(f64::INFINITY, f64::min);
        for cell in &mut self.cells {
            cell.y -= top;
        }
    }

    /// The y coordinate of the lowest edge of all cells. The highest edge is at 0.
    pub fn height(&self) -> f64 {
        self.cells.iter().map(|cell| cell.y + cell.height / 2.0).fold(0.0, f64::max)
    }

    /// Gives each link its own attachment point on a shape with `Style::Spread`. The links have the same order as the
    /// cells at their other ends.
    fn assign_attachment_points(&mut self, sketch: &Sketch) {
        for shape in (0..sketch.shapes.len()).filter(|&i| sketch.shapes[i].style == Style::Spread) {
            for is_left in [true, false] {
                let cell = &self.cells[shape];
                let mut links = if is_left { cell.left.clone() } else { cell.right.clone() };
                let other = |link: &usize| if is_left { self.links[*link].from } else { self.links[*link].to };
                links.sort_by_key(|link| self.cells[other(link)].rank);
                let first = -(links.len() as f64 - 1.0) / 2.0;
                for (i, &link) in links.iter().enumerate() {
                    let at = (first + i as f64) * PITCH;
                    if is_left {
                        self.links[link].arrives = at;
                    } else {
                        self.links[link].leaves = at;
                    }
                }
            }
        }
    }

    /// The minimum distances between the middles of adjacent cells in a column.
    fn distances(&self, column: usize) -> Vec<f64> {
        let cells = self.columns[column].iter().map(|&cell| &self.cells[cell]);
        let pairs = cells.clone().zip(cells.skip(1));
        let distance = pairs.map(|(a, b)| {
            let gap = if a.is_shape || b.is_shape { GAP } else { THIN_GAP };
            (a.height + b.height) / 2.0 + gap
        });
        distance.collect()
    }

    /// Moves the cells of a column so that their links are as horizontal as possible. Their middles stay in `room`.
    /// `by_left` and `by_right` select the links that count.
    fn align(&mut self, column: usize, room: &Range<f64>, by_left: bool, by_right: bool) {
        let targets: Vec<(f64, f64)> =
            self.columns[column].iter().map(|&cell| self.target(cell, by_left, by_right)).collect();
        let distances = self.distances(column);
        let total: f64 = distances.iter().sum();
        let mut above = 0.0;
        for (rank, y) in best_fit(&targets, &distances).into_iter().enumerate() {
            self.cells[self.columns[column][rank]].y = y.max(room.start + above).min(room.end - total + above);
            above += distances.get(rank).unwrap_or(&0.0);
        }
    }

    /// Moves the unconnected parts of the drawing towards the largest part, as far as there is room.
    fn gather_components(&mut self) {
        let distances: Vec<Vec<f64>> = (0..self.columns.len()).map(|column| self.distances(column)).collect();
        let part_of = self.parts();
        let count = part_of.iter().max().map_or(0, |last| last + 1);
        let mut parts: Vec<Vec<usize>> = vec![Vec::new(); count];
        for (cell, &part) in part_of.iter().enumerate() {
            parts[part].push(cell);
        }
        parts.sort_by_key(|part| std::cmp::Reverse(part.len()));
        for _ in 0..GATHER_PASSES {
            for part in parts.iter().skip(1) {
                let shift = self.middle(&parts[0]) - self.middle(part);
                let room = part.iter().map(|&cell| self.room(cell, shift > 0.0, &part_of, &distances));
                let step = room.fold(shift.abs(), f64::min).max(0.0).copysign(shift);
                for &cell in part {
                    self.cells[cell].y += step;
                }
            }
        }
    }

    /// For each cell, the number of its connected component.
    fn parts(&self) -> Vec<usize> {
        let mut part_of = vec![usize::MAX; self.cells.len()];
        let mut count = 0;
        for start in 0..self.cells.len() {
            let mut stack = vec![start];
            while let Some(cell) = stack.pop() {
                if part_of[cell] == usize::MAX {
                    part_of[cell] = count;
                    stack.extend(self.neighbours(cell, true).chain(self.neighbours(cell, false)));
                }
            }
            if part_of[start] == count {
                count += 1;
            }
        }
        part_of
    }

    fn middle(&self, part: &[usize]) -> f64 {
        part.iter().map(|&cell| self.cells[cell].y).sum::<f64>() / part.len() as f64
    }

    /// How far a cell can move down or up before it touches a cell of another component.
    fn room(&self, cell: usize, is_down: bool, part_of: &[usize], distances: &[Vec<f64>]) -> f64 {
        let Cell { column, rank, y, .. } = self.cells[cell];
        let other = if is_down { Some(rank + 1) } else { rank.checked_sub(1) };
        let other = other.and_then(|rank| self.columns[column].get(rank));
        match other.filter(|&&other| part_of[other] != part_of[cell]) {
            Some(&other) => {
                let upper = if is_down { rank } else { rank - 1 };
                (self.cells[other].y - y).abs() - distances[column][upper]
            }
            None => f64::INFINITY,
        }
    }

    /// The y coordinate at which the links of a cell would be horizontal, and the weight of that target.
    fn target(&self, index: usize, by_left: bool, by_right: bool) -> (f64, f64) {
        let cell = &self.cells[index];
        let left_links: &[usize] = if by_left { &cell.left } else { &[] };
        let right_links: &[usize] = if by_right { &cell.right } else { &[] };
        let left = left_links.iter().map(|&link| {
            let link = &self.links[link];
            (link.from, link.leaves - link.arrives)
        });
        let right = right_links.iter().map(|&link| {
            let link = &self.links[link];
            (link.to, link.arrives - link.leaves)
        });
        let (mut sum, mut weight) = (0.0, 0.0);
        for (other, offset) in left.chain(right) {
            let other = &self.cells[other];
            let link_weight = if cell.is_shape || other.is_shape { 1.0 } else { LONG_ARROW_WEIGHT };
            sum += link_weight * (other.y + offset);
            weight += link_weight;
        }
        // A cell without links prefers to stay where it is, but yields easily to the others.
        if weight > 0.0 { (sum / weight, weight) } else { (cell.y, 0.2) }
    }
}

/// The y coordinates that are closest to the weighted targets and keep at least the given distances.
///
/// Cells whose targets are too close to each other form a group, which is placed at the mean of those targets.
fn best_fit(targets: &[(f64, f64)], distances: &[f64]) -> Vec<f64> {
    struct Group {
        sum: f64,
        weight: f64,
        size: usize,
    }
    impl Group {
        fn mean(&self) -> f64 {
            self.sum / self.weight
        }
    }
    // The offset of each cell from the first cell, if all cells are at their minimum distances.
    let mut offsets = vec![0.0; targets.len()];
    for i in 1..targets.len() {
        offsets[i] = offsets[i - 1] + distances[i - 1];
    }
    let mut groups: Vec<Group> = Vec::new();
    for ((target, weight), offset) in targets.iter().zip(&offsets) {
        let mut group = Group { sum: (target - offset) * weight, weight: *weight, size: 1 };
        while let Some(above) = groups.pop() {
            if above.mean() <= group.mean() {
                groups.push(above);
                break;
            }
            group.sum += above.sum;
            group.weight += above.weight;
            group.size += above.size;
        }
        groups.push(group);
    }
    let means = groups.iter().flat_map(|group| std::iter::repeat_n(group.mean(), group.size));
    means.zip(&offsets).map(|(mean, offset)| mean + offset).collect()
}

#[cfg(test)]
mod tests {
    use super::best_fit;

    #[test]
    fn cells_are_at_their_targets_or_share_what_is_missing() {
        assert_eq!(best_fit(&[(0.0, 1.0), (50.0, 1.0)], &[10.0]), [0.0, 50.0]);
        assert_eq!(best_fit(&[(20.0, 1.0), (20.0, 1.0)], &[10.0]), [15.0, 25.0]);
        assert_eq!(best_fit(&[(20.0, 3.0), (20.0, 1.0)], &[8.0]), [18.0, 26.0], "the weightier one moves less");
    }
}
