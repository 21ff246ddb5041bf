//! The table of the rows with rclcpp nodes, and the README's plot. Each cell has the configuration in which its RMW did
//! best.

use std::fmt::Write;

use shoal_bench_harness::target::short;

use crate::executors::ROBOT_CPU;
use crate::figures::{BASELINE, DELIVERED, Figures, LATENCY};
use crate::plot::product;
use crate::report;
use crate::work::Row;

/// The endings of the contenders' names, and what the table calls these configurations.
const CONFIGURATIONS: [(&str, &str); 4] =
    [("", "defaults"), ("-tuned", "tuned"), ("-fixed", "tuned, fixed size"), ("-start-up", "tuned for start-up")];

/// The share of the messages that has to arrive. A configuration that loses more saves time by doing less work.
const MIN_DELIVERED: f64 = 0.99;

/// One figure of an RMW in one configuration. Smaller figures are better.
struct Cell {
    contender: String,
    configuration: &'static str,
    median: f64,
    /// Why the median does not stand for the whole work.
    flaw: Option<String>,
}

impl Cell {
    /// The configuration with the smallest median. One with a flaw is chosen only if all have a flaw.
    fn best(figures: &Figures, row: &str, rmw: &str, figure: &str) -> Option<Cell> {
        let cells = CONFIGURATIONS.iter().filter_map(|&(ending, configuration)| {
            let contender = format!("{rmw}{ending}");
            let median = figures.median(row, &contender, figure)?;
            Some(Cell { flaw: flaw(figures, row, &contender), contender, configuration, median })
        });
        cells.min_by(|a, b| a.flaw.is_some().cmp(&b.flaw.is_some()).then(a.median.total_cmp(&b.median)))
    }

    fn remark(&self) -> String {
        match &self.flaw {
            Some(flaw) => format!("{}; {flaw}", self.configuration),
            None => self.configuration.into(),
        }
    }
}

fn flaw(figures: &Figures, row: &str, who: &str) -> Option<String> {
    if figures.did_not_start(row, who) {
        return Some("did not start in a later round".into());
    }
    let delivered = figures.median(row, who, DELIVERED)?;
    (delivered < MIN_DELIVERED).then(|| format!("lost {} %", short(100.0 * (1.0 - delivered))))
}

/// The RMWs of the contenders, in their order.
fn rmws(names: &[String]) -> Vec<&str> {
    let mut rmws = Vec::new();
    for name in names {
        let rmw = CONFIGURATIONS[1..].iter().find_map(|(ending, _)| name.strip_suffix(ending)).unwrap_or(name);
        if !rmws.contains(&rmw) {
            rmws.push(rmw);
        }
    }
    rmws
}

/// The table in Markdown. A cell has the median, the range of the rounds, and the configuration. The baseline
/// runs without rclcpp.
pub fn table(figures: &Figures, rows: &[Row], names: &[String]) -> String {
    let rmws = rmws(names);
    let mut body = String::new();
    for row in rows.iter().filter(|row| row.work.needs_rclcpp()) {
        for (figure, what) in report::shown_figures(row.work) {
            let cells: Vec<_> = rmws.iter().map(|rmw| cell_text(figures, &row.name, rmw, figure)).collect();
            let baseline = report::with_range(figures, &row.name, BASELINE, figure).unwrap_or_default();
            let _ = writeln!(body, "| `{}`: {what} | {} | {baseline} |", row.name, cells.join(" | "));
        }
    }
    if body.is_empty() {
        return body;
    }
    let products: Vec<_> = rmws.iter().map(|rmw| product(rmw)).collect();
    let rule = "---|".repeat(rmws.len() + 2);
    format!("| the best configuration | {} | baseline |\n|{rule}\n{body}", products.join(" | "))
}

fn cell_text(figures: &Figures, row: &str, rmw: &str, figure: &str) -> String {
    if let Some(cell) = Cell::best(figures, row, rmw, figure) {
        let value = report::with_range(figures, row, &cell.contender, figure).unwrap_or_default();
        format!("{value}, {}", cell.remark())
    } else if CONFIGURATIONS.iter().any(|(ending, _)| figures.did_not_start(row, &format!("{rmw}{ending}"))) {
        "did not start".into()
    } else {
        "not measured".into()
    }
}

/// One half of the plot.
struct Panel {
    title: &'static str,
    row: &'static str,
    figure: &'static str,
    /// The left edge of the bars, in pixels.
    left: usize,
    label: fn(f64) -> String,
}

const PANELS: [Panel; 2] = [
    Panel {
        title: "CPU time of a robot of 20 nodes",
        row: "node-robot",
        figure: ROBOT_CPU,
        left: 110,
        label: |percent| format!("{percent:.0} %"),
    },
    Panel {
        title: "Latency of an image of 6 MiB",
        row: "node-6m-30hz",
        figure: LATENCY,
        left: 420,
        label: |micros| format!("{:.1} ms", micros / 1000.0),
    },
];

/// The length of a panel's longest bar, in pixels.
const BAR_LENGTH: f64 = 170.0;

/// The base line of the text in this line of the plot, in pixels.
fn base_line(line: usize) -> usize {
    54 + 26 * line
}

impl Panel {
    /// `None` if an RMW has no figure.
    fn draw(&self, figures: &Figures, rmws: &[&str]) -> Option<String> {
        let best = |rmw: &&str| Cell::best(figures, self.row, rmw, self.figure);
        let cells = rmws.iter().map(best).collect::<Option<Vec<_>>>()?;
        let largest = cells.iter().map(|cell| cell.median).reduce(f64::max)?;
        let left = self.left;
        let mut svg = format!("<text x=\"{left}\" y=\"22\" font-weight=\"bold\">{}</text>\n", self.title);
        for (line, cell) in cells.iter().enumerate() {
            let width = (BAR_LENGTH * cell.median / largest).round() as usize;
            let (x, y, top) = (left + width + 6, base_line(line), base_line(line) - 15);
            let colour = if line == 0 { "#0072B2" } else { "#999999" };
            let _ = writeln!(svg, r#"<rect x="{left}" y="{top}" width="{width}" height="20" fill="{colour}"/>"#);
            let remark = format!(r##"<tspan font-size="12" fill="#555555">{}</tspan>"##, cell.remark());
            let _ = writeln!(svg, r#"<text x="{x}" y="{y}">{} {remark}</text>"#, (self.label)(cell.median));
        }
        Some(svg)
    }
}

/// The plot in SVG; `None` unless both of its rows were measured for each RMW.
pub fn plot(figures: &Figures, names: &[String], cores: usize) -> Option<String> {
    let rmws = rmws(names);
    let footer = base_line(rmws.len()) + 8;
    let height = footer + 14;
    let mut svg = format!(r#"<svg width="720" height="{height}" viewBox="0 0 720 {height}" "#);
    svg += "xmlns=\"http://www.w3.org/2000/svg\" font-family=\"sans-serif\" font-size=\"14\">\n";
    let _ = writeln!(svg, r##"<rect width="720" height="{height}" fill="#FFFFFF"/>"##);
    for (line, rmw) in rmws.iter().enumerate() {
        let _ = writeln!(svg, r#"<text x="10" y="{}">{}</text>"#, base_line(line), product(rmw));
    }
    for panel in &PANELS {
        svg += &panel.draw(figures, &rmws)?;
    }
    let note = format!("Shorter is better. rclcpp nodes on {cores} cores, where 100 % is one core.");
    let _ = write!(svg, r##"<text x="10" y="{footer}" font-size="12" fill="#555555">{note}"##);
    Some(svg + " Each bar has its RMW's best configuration.</text>\n</svg>\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const IMAGES: &str = "node-6m-30hz";

    fn two_configurations() -> Figures {
        let mut figures = Figures::default();
        for (who, cpu, latency) in [("fastrtps", 80.0, 6000.0), ("fastrtps-tuned", 60.0, 9000.0)] {
            figures.add("node-robot", who, ROBOT_CPU, cpu);
            figures.add(IMAGES, who, LATENCY, latency);
        }
        figures
    }

    #[test]
    fn each_bar_has_its_own_best_configuration() {
        let names = ["fastrtps".into(), "fastrtps-tuned".into(), "fastrtps-start-up".into()];
        let svg = plot(&two_configurations(), &names, 2).unwrap();
        let has_label = |value, remark| svg.lines().any(|line| line.contains(value) && line.contains(remark));
        assert!(has_label(">60 %", ">tuned<") && has_label(">6.0 ms", ">defaults<"), "{svg}");
        assert_eq!(svg.matches("Fast DDS").count(), 1);
    }

    #[test]
    fn a_configuration_that_loses_messages_is_the_last_choice() {
        let mut figures = two_configurations();
        figures.add(IMAGES, "fastrtps", DELIVERED, 0.5);
        assert_eq!(cell_text(&figures, IMAGES, "fastrtps", LATENCY), "9000 (9000 to 9000), tuned");
        figures.add(IMAGES, "fastrtps-tuned", DELIVERED, 0.9);
        assert_eq!(cell_text(&figures, IMAGES, "fastrtps", LATENCY), "6000 (6000 to 6000), defaults; lost 50.0 %");
    }

    #[test]
    fn an_rmw_did_not_start_only_if_none_of_its_configurations_has_a_figure() {
        let mut figures = Figures::default();
        assert_eq!(cell_text(&figures, "node-autoware", "zenoh", ROBOT_CPU), "not measured");
        figures.mark_not_started("node-autoware", "zenoh");
        assert_eq!(cell_text(&figures, "node-autoware", "zenoh", ROBOT_CPU), "did not start");
        figures.add("node-autoware", "zenoh-tuned", ROBOT_CPU, 100.0);
        assert_eq!(cell_text(&figures, "node-autoware", "zenoh", ROBOT_CPU), "100 (100 to 100), tuned");
    }
}
