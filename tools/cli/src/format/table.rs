//! Tables that fit the width of the terminal.

use super::lines::{fit, width_of};
use std::collections::HashSet;

/// The alignment of a column.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum Side {
    Left,
    Right,
}

/// Rows of cells below a heading. If the table is too wide, one flexible column becomes narrower.
pub struct Table {
    columns: Vec<(&'static str, Side)>,
    flexible: usize,
    rows: Vec<Vec<String>>,
}

impl Table {
    pub fn new(columns: &[(&'static str, Side)], flexible: usize) -> Table {
        Table { columns: columns.to_vec(), flexible, rows: Vec::new() }
    }

    pub fn row(&mut self, cells: Vec<String>) {
        self.rows.push(cells);
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn drop_column(&mut self, heading: &str) {
        let Some(index) = self.columns.iter().position(|(name, _)| *name == heading) else { return };
        self.columns.remove(index);
        for row in &mut self.rows {
            row.remove(index);
        }
        if index < self.flexible {
            self.flexible -= 1;
        }
    }

    /// Removes the columns in `headings`, in order, until the flexible column is wide enough: it has its full width or
    /// `enough` characters, and shortening makes no two cells equal. Returns the headings of the removed columns.
    pub fn drop_columns(&mut self, width: usize, enough: usize, headings: &[&str]) -> Vec<&'static str> {
        let mut dropped = Vec::from_iter(self.columns.iter().map(|(name, _)| *name));
        let whole = self.widths(usize::MAX)[self.flexible];
        for heading in headings {
            let widths = self.widths(width);
            let fits = widths.iter().sum::<usize>() + 2 * (widths.len() - 1) <= width;
            let room = widths[self.flexible];
            if fits && room >= whole.min(enough) && self.distinct_cells(room) == self.distinct_cells(whole) {
                break;
            }
            self.drop_column(heading);
        }
        dropped.retain(|heading| self.columns.iter().all(|(name, _)| name != heading));
        dropped
    }

    /// How many different cells the flexible column has at this width.
    fn distinct_cells(&self, width: usize) -> usize {
        self.rows.iter().map(|row| fit(&row[self.flexible], width)).collect::<HashSet<_>>().len()
    }

    /// The lines, each at most `width` columns wide.
    pub fn lines(&self, width: usize) -> Vec<String> {
        let widths = self.widths(width);
        let heading: Vec<String> = self.columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        std::iter::once(&heading).chain(&self.rows).map(|row| self.line(row, &widths, width)).collect()
    }

    fn widths(&self, width: usize) -> Vec<usize> {
        let widest = |i: usize| self.rows.iter().map(|row| width_of(&row[i])).max().unwrap_or(0);
        let mut widths: Vec<usize> =
            self.columns.iter().enumerate().map(|(i, (name, _))| widest(i).max(width_of(name))).collect();
        let others: usize = widths.iter().sum::<usize>() - widths[self.flexible] + 2 * (widths.len() - 1);
        widths[self.flexible] = widths[self.flexible].min(width.saturating_sub(others).max(8));
        widths
    }

    fn line(&self, row: &[String], widths: &[usize], width: usize) -> String {
        let cells = row.iter().zip(widths).zip(&self.columns).map(|((text, &width), (_, side))| {
            let text = fit(text, width);
            let space = " ".repeat(width.saturating_sub(width_of(&text)));
            match side {
                Side::Left => text + &space,
                Side::Right => space + &text,
            }
        });
        let line = cells.collect::<Vec<_>>().join("  ");
        fit(line.trim_end(), width)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_go_in_the_given_order_until_the_names_can_be_told_apart() {
        let heading = |names: [&str; 2]| {
            let mut table = Table::new(&["NAME", "DISPENSABLE", "AGE"].map(|name| (name, Side::Left)), 0);
            for name in names {
                table.row(vec![name.into(), "1".into(), "2".into()]);
            }
            table.drop_columns(36, 10, &["DISPENSABLE", "AGE"]);
            table.lines(36)[0].split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(heading(["/left/camera_front/image_raw", "/right/camera_front/image_raw"]), "NAME DISPENSABLE AGE");
        assert_eq!(heading(["/robot/camera_left/image_raw", "/robot/camera_rear/image_raw"]), "NAME AGE");
    }

    #[test]
    fn no_line_is_wider_than_asked_and_short_ones_stay_whole() {
        let mut table = Table::new(&[("NAME", Side::Left), ("N", Side::Right)], 0);
        table.row(vec!["/a/name/of/quite/some/length".into(), "17".into()]);
        table.row(vec!["/b".into(), "4".into()]);
        let whole = [
            "NAME                           N",
            "/a/name/of/quite/some/length  17",
            "/b                             4",
        ];
        assert_eq!(table.lines(80), whole);
        assert_eq!(table.lines(20), ["NAME               N", "/a/name/…/length  17", "/b                 4"]);
        assert!((1..40).all(|width| table.lines(width).iter().all(|line| width_of(line) <= width)));
    }
}
