//! Orders the cells of each column so that few links cross, with the barycentre heuristic.

use super::grid::Grid;

/// The number of passes over all columns.
const SWEEPS: usize = 24;

impl Grid {
    /// Sorts the cells of each column by the positions of their neighbours, from left to right and back. The order with
    /// the fewest crossings is kept.
    pub fn minimize_crossings(&mut self) {
        self.set_initial_order();
        let mut best = (self.crossings(), self.columns.clone());
        for sweep in 0..SWEEPS {
            let is_forwards = sweep % 2 == 0;
            for i in 0..self.columns.len() {
                let column = if is_forwards { i } else { self.columns.len() - 1 - i };
                self.sort(column, is_forwards);
            }
            let crossings = self.crossings();
            if crossings < best.0 {
                best = (crossings, self.columns.clone());
            }
        }
        self.columns = best.1;
        for column in 0..self.columns.len() {
            self.update_ranks(column);
        }
    }

    /// The initial order: a depth-first search puts connected cells next to each other.
    fn set_initial_order(&mut self) {
        let mut visit_order = vec![usize::MAX; self.cells.len()];
        let mut next = 0;
        let mut starts: Vec<usize> = (0..self.cells.len()).collect();
        starts.sort_by_key(|&cell| self.cells[cell].column);
        for start in starts {
            let mut stack = vec![start];
            while let Some(cell) = stack.pop() {
                if visit_order[cell] != usize::MAX {
                    continue;
                }
                visit_order[cell] = next;
                next += 1;
                let neighbours = self.neighbours(cell, false).chain(self.neighbours(cell, true));
                let mut neighbours: Vec<usize> = neighbours.filter(|&cell| visit_order[cell] == usize::MAX).collect();
                neighbours.reverse();
                stack.extend(neighbours);
            }
        }
        for column in 0..self.columns.len() {
            self.columns[column].sort_by_key(|&cell| visit_order[cell]);
            self.update_ranks(column);
        }
    }

    fn update_ranks(&mut self, column: usize) {
        for (rank, &cell) in self.columns[column].iter().enumerate() {
            self.cells[cell].rank = rank;
        }
    }

    /// Sorts a column by the mean position of each cell's neighbours on one side.
    fn sort(&mut self, column: usize, by_left: bool) {
        let barycentre = |&cell: &usize| {
            let (sum, n) = self
                .neighbours(cell, by_left)
                .fold((0.0, 0.0), |(sum, n), other| (sum + self.relative_y(other), n + 1.0));
            (if n > 0.0 { sum / n } else { self.relative_y(cell) }, cell)
        };
        let mut sorted: Vec<(f64, usize)> = self.columns[column].iter().map(barycentre).collect();
        sorted.sort_by(|a, b| a.0.total_cmp(&b.0));
        self.columns[column] = sorted.into_iter().map(|(_, cell)| cell).collect();
        self.update_ranks(column);
    }

    /// The relative position of a cell in its column: 0 is the top, 1 the bottom.
    fn relative_y(&self, cell: usize) -> f64 {
        let cell = &self.cells[cell];
        (cell.rank as f64 + 0.5) / self.columns[cell.column].len() as f64
    }

    /// How many pairs of links cross.
    fn crossings(&self) -> usize {
        let mut crossings = 0;
        let mut earlier_ends: Vec<usize> = Vec::new();
        for column in &self.columns {
            earlier_ends.clear();
            for &cell in column {
                let mut ends: Vec<usize> = self.neighbours(cell, false).map(|to| self.cells[to].rank).collect();
                ends.sort_unstable();
                for &end in &ends {
                    // A link crosses each link that starts above it and ends below it.
                    let at = earlier_ends.partition_point(|&other| other <= end);
                    crossings += earlier_ends.len() - at;
                    earlier_ends.insert(at, end);
                }
            }
        }
        crossings
    }
}
