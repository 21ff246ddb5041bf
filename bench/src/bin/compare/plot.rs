//! Draws SVG plots: round trips by message size, CPU time by rate, and ratios between RMWs.

use std::path::Path;

use anyhow::{Context as _, Result};
use plotters::prelude::*;

use crate::executors::RATES;
use crate::figures::{BASELINE, CPU, Figures};
use crate::work::SIZES;

/// Colours that people with colour blindness can tell apart (Okabe and Ito).
const COLOURS: [RGBColor; 8] = [
    RGBColor(0, 114, 178),
    RGBColor(213, 94, 0),
    RGBColor(230, 159, 0),
    RGBColor(204, 121, 167),
    RGBColor(0, 158, 115),
    BLACK,
    RGBColor(86, 180, 233),
    RGBColor(240, 228, 66),
];

/// Draws the median round-trip latency in µs over the payload size, on logarithmic axes. The baseline is a futex round
/// trip plus four memcpys. `family` is "rtt" or "loan".
pub fn round_trips(path: &Path, figures: &Figures, family: &str, names: &[String]) -> Result<()> {
    let baseline = |name: &str| {
        let of = |figure| figures.median(&format!("{family}-{name}"), BASELINE, figure);
        Some(of("fx")? + if family == "rtt" { 4.0 * of("mc")? } else { 0.0 })
    };
    let mut curves: Vec<_> = names.iter().map(|who| Curve::of_rows(figures, family, who, who.clone())).collect();
    curves.push(Curve::new("baseline".into(), baseline));
    draw_curves(path, &curves, &BY_SIZE)
}

/// Draws the round-trip latency of each RMW, and of the first RMW's zero-copy images.
pub fn headline(path: &Path, figures: &Figures, names: &[String]) -> Result<()> {
    let mut curves: Vec<_> = names.iter().map(|who| Curve::of_rows(figures, "rtt", who, product(who))).collect();
    curves.extend(names.first().map(|who| Curve::of_rows(figures, "image", who, product(who) + ", zero-copy")));
    draw_curves(path, &curves, &BY_SIZE)
}

/// Draws the CPU time that a node of each RMW needs to forward a message, over the rate.
pub fn forwarding(path: &Path, figures: &Figures, names: &[String]) -> Result<()> {
    let curve = |who: &String| {
        let point = |rate: &u32| Some((f64::from(*rate), figures.median(&format!("forward-{rate}hz"), who, CPU)?));
        Curve { label: product(who), points: RATES.iter().filter_map(point).collect() }
    };
    draw_curves(path, &names.iter().map(curve).collect::<Vec<_>>(), &BY_RATE)
}

/// The caption, the legend and the horizontal axis of a plot of times.
struct Layout {
    caption: &'static str,
    /// A corner that the curves leave free.
    legend: SeriesLabelPosition,
    range: std::ops::Range<f64>,
    ticks: [f64; 5],
    /// Each unit is `step` times the one before it.
    units: [&'static str; 3],
    step: f64,
}

const BY_SIZE: Layout = Layout {
    caption: "Median round trip by size (log scales; only rmw_shoal polls)",
    legend: SeriesLabelPosition::UpperLeft,
    range: 50.0..1.2e7,
    ticks: [64.0, 1024.0, 65_536.0, 1_048_576.0, 8_388_608.0],
    units: ["B", "KiB", "MiB"],
    step: 1024.0,
};

const BY_RATE: Layout = Layout {
    caption: "CPU time to forward one message, by rate",
    legend: SeriesLabelPosition::LowerLeft,
    range: 8.0..7e4,
    ticks: [10.0, 100.0, 1e3, 1e4, 5e4],
    units: ["Hz", "kHz", "MHz"],
    step: 1000.0,
};

/// The name by which users know an RMW.
pub fn product(short_name: &str) -> String {
    if let Some(rmw) = short_name.strip_suffix("-tuned") {
        return product(rmw) + ", tuned";
    }
    match short_name {
        "fastrtps" => "Fast DDS".into(),
        "cyclonedds" => "Cyclone DDS".into(),
        "zenoh" => "Zenoh".into(),
        "unix_socket" => "Unix sockets".into(),
        other => format!("rmw_{other}"),
    }
}

/// Times in µs, by payload size in bytes or by rate in Hz.
struct Curve {
    label: String,
    points: Vec<(f64, f64)>,
}

impl Curve {
    /// `latency` gets the name of each size. Sizes that were not measured are left out.
    fn new(label: String, latency: impl Fn(&str) -> Option<f64>) -> Curve {
        Curve { label, points: SIZES.iter().filter_map(|(name, size)| Some((*size as f64, latency(name)?))).collect() }
    }

    fn of_rows(figures: &Figures, family: &str, who: &str, label: String) -> Curve {
        Curve::new(label, |size| figures.median(&format!("{family}-{size}"), who, "p50"))
    }
}

/// Writes no file if nothing was measured.
fn draw_curves(path: &Path, curves: &[Curve], layout: &Layout) -> Result<()> {
    let all = || curves.iter().flat_map(|curve| curve.points.iter().map(|point| point.1));
    let (Some(min), Some(max)) = (all().min_by(f64::total_cmp), all().max_by(f64::total_cmp)) else { return Ok(()) };
    let area = SVGBackend::new(path, (640, 360)).into_drawing_area();
    area.fill(&WHITE)?;
    let x_axis = layout.range.clone().log_scale().with_key_points(layout.ticks.into());
    let mut chart = ChartBuilder::on(&area)
        .caption(layout.caption, ("sans-serif", 20))
        .margin(10)
        .x_label_area_size(25)
        .y_label_area_size(60)
        .build_cartesian_2d(x_axis, (min * 0.4..max * 1.5).log_scale())?;
    let x_label = |value: &f64| with_unit(*value, layout.step, layout.units);
    let time = |micros: &f64| with_unit(*micros, 1000.0, ["µs", "ms", "s"]);
    let mut mesh = chart.configure_mesh();
    mesh.max_light_lines(0).label_style(("sans-serif", 15)).x_label_formatter(&x_label).y_label_formatter(&time);
    mesh.y_labels(8).bold_line_style(BLACK.mix(0.1)).draw()?;
    for (curve, colour) in curves.iter().filter(|curve| !curve.points.is_empty()).zip(COLOURS.iter().cycle()) {
        let style = colour.stroke_width(2);
        let series = LineSeries::new(curve.points.iter().copied(), style.filled()).point_size(3);
        let drawn = chart.draw_series(series)?;
        drawn.label(&curve.label).legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
    }
    let mut labels = chart.configure_series_labels();
    labels.position(layout.legend.clone()).label_font(("sans-serif", 16));
    labels.draw()?;
    area.present().context(path.display().to_string())
}

/// The value in the largest of the units that fits. Each unit is `step` times the one before it.
fn with_unit(value: f64, step: f64, units: [&str; 3]) -> String {
    let power = (1..3).rfind(|&power| value >= step.powi(power)).unwrap_or(0);
    format!("{} {}", value / step.powi(power), units[power as usize])
}

/// Draws each RMW's median divided by that of the first RMW, for one figure of several rows.
pub fn ratios(path: &Path, figures: &Figures, pairs: &[(&str, &str)], names: &[String]) -> Result<()> {
    let Some((first, others)) = names.split_first() else { return Ok(()) };
    let ratio = |who: &str, row: &str, figure: &str| {
        Some(figures.median(row, who, figure)? / figures.median(row, first, figure)?)
    };
    let mut targets = Vec::new();
    for (row, figure) in pairs {
        for (other, colour) in others.iter().zip(COLOURS[1..].iter().cycle()) {
            targets
                .extend(ratio(other, row, figure).map(|ratio| (format!("{row}, {figure}: {other}"), ratio, *colour)));
        }
    }
    let Some(max) = targets.iter().map(|target| target.1).max_by(f64::total_cmp) else { return Ok(()) };
    let height = 60 + 22 * targets.len() as u32;
    let area = SVGBackend::new(path, (900, height)).into_drawing_area();
    area.fill(&WHITE)?;
    let caption = format!("times the figure of {first}");
    area.draw_text(&caption, &("sans-serif", 18).into_text_style(&area), (10, 8))?;
    let longest = max.max(1.0).ln_1p();
    for (i, (text, ratio, colour)) in targets.iter().enumerate() {
        let top = 40 + 22 * i as i32;
        let end = 420 + (ratio.ln_1p() / longest * 380.0) as i32;
        area.draw(&Rectangle::new([(420, top), (end, top + 16)], colour.filled()))?;
        let style = ("sans-serif", 13).into_text_style(&area);
        area.draw_text(text, &style, (10, top + 2))?;
        area.draw_text(&format!("{ratio:.1}"), &style, (end + 6, top + 2))?;
    }
    area.present().context(path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    #[test]
    fn the_legend_covers_no_curve() {
        let folder = TempDir::on_disk();
        let path = folder.path().join("plot.svg");
        let falling = Curve { label: "Fast DDS".into(), points: vec![(10.0, 460.0), (100.0, 340.0), (5e4, 55.0)] };
        draw_curves(&path, &[falling], &BY_RATE).unwrap();
        let svg = std::fs::read_to_string(path).unwrap();
        let (_, over_the_curve) = svg.split_once("<circle").unwrap();
        assert!(over_the_curve.contains("Fast DDS"), "{svg}");
        assert!(!over_the_curve.contains("<rect"), "{svg}");
    }
}
