//! Arranges the sheets in one drawing.

/// The gap between two sheets in pixels.
const GAP: f64 = 24.0;

/// The desired ratio of width to height of the whole drawing.
const RATIO: f64 = 1.6;

/// The top left corner of each rectangle, given the width and height of each.
pub fn pack(sizes: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let area: f64 = sizes.iter().map(|(width, height)| (width + GAP) * (height + GAP)).sum();
    let widest = sizes.iter().map(|(width, _)| *width).fold(0.0, f64::max);
    // Several widths are tried, because some leave less empty space than others.
    let tries = (8..=16).map(|tenths| place(sizes, widest.max((area * RATIO).sqrt() * f64::from(tenths) / 10.0)));
    tries.min_by(|a, b| screen_width(a, sizes).total_cmp(&screen_width(b, sizes))).unwrap_or_default()
}

/// The width of the smallest screen with the desired ratio that shows all rectangles.
fn screen_width(corners: &[(f64, f64)], sizes: &[(f64, f64)]) -> f64 {
    let ends = corners.iter().zip(sizes).map(|((x, y), (width, height))| (x + width).max((y + height) * RATIO));
    ends.fold(0.0, f64::max)
}

/// Places each rectangle as high as possible. No rectangle extends to the right of `limit`.
fn place(sizes: &[(f64, f64)], limit: f64) -> Vec<(f64, f64)> {
    let mut corners: Vec<(f64, f64)> = Vec::new();
    for &(width, _) in sizes {
        let placed = || corners.iter().zip(sizes);
        // The y coordinate that the rectangle would get if its left edge were at x.
        let top = |x: f64| {
            let above =
                placed().filter(|((left, _), (other_w, _))| *left < x + width + GAP && x < left + other_w + GAP);
            above.map(|((_, y), (_, other_h))| y + other_h + GAP).fold(0.0, f64::max)
        };
        let lefts = std::iter::once(0.0).chain(placed().map(|((x, _), (other_w, _))| x + other_w + GAP));
        let free = lefts.filter(|x| x + width <= limit).map(|x| (x, top(x)));
        let best = free.min_by(|a, b| a.1.total_cmp(&b.1).then(a.0.total_cmp(&b.0)));
        corners.push(best.unwrap_or((0.0, 0.0)));
    }
    corners
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sheets_do_not_cover_each_other_and_the_whole_is_no_long_strip() {
        let sizes: Vec<(f64, f64)> =
            (0..40).map(|i| (200.0 + f64::from(i * 37 % 300), 80.0 + f64::from(i * 53 % 190))).collect();
        let corners = pack(&sizes);
        let sheets: Vec<_> = corners.iter().zip(&sizes).collect();
        for (i, ((x, y), (width, height))) in sheets.iter().enumerate() {
            for ((other_x, other_y), (other_w, other_h)) in &sheets[..i] {
                let apart = x + width <= *other_x
                    || other_x + other_w <= *x
                    || y + height <= *other_y
                    || other_y + other_h <= *y;
                assert!(apart, "sheet {i}");
            }
        }
        let right = sheets.iter().map(|((x, _), (width, _))| x + width).fold(0.0, f64::max);
        let bottom = sheets.iter().map(|((_, y), (_, height))| y + height).fold(0.0, f64::max);
        assert!((1.0..3.0).contains(&(right / bottom)), "{right} x {bottom}");
    }
}
