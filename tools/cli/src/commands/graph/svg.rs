//! Draws sheets as SVG. The drawing needs no script and no special font: nearly all monospaced fonts are as wide as the
//! boxes expect.

use super::layout::{Layout, Point, Rect, Route};
use super::pack::pack;
use super::picture::{Edge, Picture, Vertex};
use super::sheets::{Item, Sheet, SheetArrow, divide};
use crate::diagnosis::traffic::Traffic;
use crate::format::{count, fit, plain};
use std::fmt::{Display, Formatter, Write};

/// The space around the drawing, and around the content of a sheet.
const MARGIN: f64 = 20.0;
const PADDING: f64 = 14.0;
/// The height of a line of the heading, and of a sheet's title.
const LINE_HEIGHT: f64 = 20.0;
const HEADING_CHAR_WIDTH: f64 = 7.9;
/// The heading lists at most this many findings.
const MAX_FINDINGS: usize = 8;
/// A longer finding is shortened in the heading.
const MAX_FINDING_WIDTH: usize = 160;

const HEAD: &str = r##"<style>.flow:hover path{stroke:#0b62d6;stroke-width:2.5}</style>
<defs><marker id="runs" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 4L0 8z" fill="#5f6b7e"/></marker>
<marker id="quiet" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 4L0 8z" fill="#b3bbc7"/></marker>
<marker id="slow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="9" markerHeight="9" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 4L0 8z" fill="#c8102e"/></marker></defs>
<rect width="100%" height="100%" fill="#fff"/>
"##;

/// The style of each kind of vertex: the radius of its corners, its fill colour and its border colour.
const NODE: (u32, &str, &str) = (10, "#dbe9ff", "#6a86b3");
const TOPIC: (u32, &str, &str) = (2, "#fff3c9", "#b39b55");
const SERVICE: (u32, &str, &str) = (2, "#dff5dc", "#6fa368");
const ACTION: (u32, &str, &str) = (2, "#eedffb", "#9577b5");

/// Writes a line. Writing into a String cannot fail.
macro_rules! put {
    ($out:expr, $($what:tt)*) => {{ let _ = writeln!($out, $($what)*); }};
}

pub fn draw(picture: &Picture, traffic: &Traffic) -> String {
    let sheets = divide(picture);
    let layouts: Vec<Layout> = sheets.iter().map(|sheet| sheet.sketch(picture).layout()).collect();
    // A single sheet needs no frame.
    let (padding, title) = if sheets.len() > 1 { (PADDING, LINE_HEIGHT + 4.0) } else { (0.0, 0.0) };
    let size = |layout: &Layout| (layout.width + 2.0 * padding, layout.height + title + padding);
    let sizes: Vec<(f64, f64)> = layouts.iter().map(size).collect();
    let corners = pack(&sizes);
    let mut heading = String::new();
    let (heading_width, heading_height) = write_heading(picture, traffic, &mut heading);
    let right = corners.iter().zip(&sizes).map(|((x, _), (width, _))| x + width).fold(heading_width, f64::max);
    let bottom = corners.iter().zip(&sizes).map(|((_, y), (_, height))| y + height).fold(0.0, f64::max);
    let (width, height) = ((right + 2.0 * MARGIN).ceil(), (bottom + heading_height + 2.0 * MARGIN).ceil());
    let mut out = String::new();
    put!(
        out,
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" font-family="'DejaVu Sans Mono', Menlo, Consolas, 'Liberation Mono', monospace" font-size="12" fill="#1d2733">"##
    );
    out.push_str(HEAD);
    out.push_str(&heading);
    for ((sheet, layout), ((x, y), (width, height))) in sheets.iter().zip(&layouts).zip(corners.iter().zip(&sizes)) {
        let (x, y) = (x + MARGIN, y + MARGIN + heading_height);
        if sheets.len() > 1 {
            put!(
                out,
                r##"<rect class="sheet" x="{}" y="{}" width="{}" height="{}" rx="8" fill="#f5f7fa" stroke="#dbe1ea"/>"##,
                Px(x),
                Px(y),
                Px(*width),
                Px(*height)
            );
            let title = Text(&sheet.title);
            put!(
                out,
                r##"<text x="{}" y="{}" font-weight="bold" fill="#44546a">{title}</text>"##,
                Px(x + 10.0),
                Px(y + 17.0)
            );
        }
        Page { picture, sheet, layout, left: x + padding, top: y + title }.draw(&mut out);
    }
    out.push_str("</svg>\n");
    out
}

/// Writes the heading: the numbers of vertices, the legend and the findings. Returns the heading's width and height.
fn write_heading(picture: &Picture, traffic: &Traffic, out: &mut String) -> (f64, f64) {
    let count_of = |is: fn(&Vertex) -> bool| picture.vertices.iter().filter(|vertex| is(vertex)).count();
    let mut parts = vec![count(count_of(|vertex| matches!(vertex, Vertex::Node(_))), "node")];
    let others: [(usize, &str); 3] = [
        (count_of(|vertex| matches!(vertex, Vertex::Topic(_))), "topic"),
        (count_of(|vertex| matches!(vertex, Vertex::Service(_))), "service"),
        (count_of(|vertex| matches!(vertex, Vertex::Action(_))), "action"),
    ];
    parts.extend(others.iter().filter(|(n, _)| *n > 0).map(|(n, what)| count(*n, what)));
    let mut title = format!("Domain {}: {}", traffic.domain, parts.join(", "));
    if picture.unused_services > 0 {
        title += &format!("; --all adds {} without a client", count(picture.unused_services, "service"));
    }
    let mut y = MARGIN + 12.0;
    put!(out, r##"<text x="{MARGIN}" y="{}" font-size="13" font-weight="bold">{}</text>"##, Px(y), Text(&title));
    let mut widest = title.chars().count() as f64 * HEADING_CHAR_WIDTH;
    y += LINE_HEIGHT;
    widest = widest.max(legend(out, y, &others));
    let findings: Vec<String> =
        traffic.findings.iter().map(|finding| fit(finding.summary(), MAX_FINDING_WIDTH)).collect();
    let more = findings.len().saturating_sub(MAX_FINDINGS);
    let more = (more > 0).then(|| format!("and {more} more"));
    for line in findings.iter().take(MAX_FINDINGS).chain(&more) {
        y += LINE_HEIGHT;
        put!(out, r##"<text x="{MARGIN}" y="{}" font-size="13" fill="#c8102e">{}</text>"##, Px(y), Text(line));
        widest = widest.max(line.chars().count() as f64 * HEADING_CHAR_WIDTH);
    }
    (widest, y - MARGIN + 16.0)
}

/// Writes the legend for the boxes and colours. Returns the width of the legend.
fn legend(out: &mut String, y: f64, others: &[(usize, &str); 3]) -> f64 {
    let styles = [
        (true, "node", NODE),
        (others[0].0 > 0, "topic", TOPIC),
        (others[1].0 > 0, "service", SERVICE),
        (others[2].0 > 0, "action", ACTION),
    ];
    let mut x = MARGIN;
    for (_, name, (corner, fill, stroke)) in styles.into_iter().filter(|(is_present, ..)| *is_present) {
        let width = name.len() as f64 * 7.25 + 14.0;
        put!(
            out,
            r##"<rect class="legend" x="{}" y="{}" width="{}" height="18" rx="{corner}" fill="{fill}" stroke="{stroke}"/><text x="{}" y="{}">{name}</text>"##,
            Px(x),
            Px(y - 13.0),
            Px(width),
            Px(x + 7.0),
            Px(y)
        );
        x += width + 10.0;
    }
    let rest = "arrows: rate and size; pale: no message now; red: messages do not arrive";
    put!(out, r##"<text x="{}" y="{}" fill="#44546a">{rest}</text>"##, Px(x + 4.0), Px(y));
    x + rest.len() as f64 * 7.25
}

/// A sheet with its layout and its position in the drawing.
struct Page<'a> {
    picture: &'a Picture,
    sheet: &'a Sheet<'a>,
    layout: &'a Layout,
    left: f64,
    top: f64,
}

impl Page<'_> {
    /// Each topic forms an SVG group with its arrows, so that all of them are highlighted when the mouse is on one.
    fn draw(&self, out: &mut String) {
        let mut arrows: Vec<Vec<usize>> = vec![Vec::new(); self.sheet.items.len()];
        for (i, arrow) in self.sheet.arrows.iter().enumerate() {
            arrows[if self.is_node(arrow.from) { arrow.to } else { arrow.from }].push(i);
        }
        for (item, arrows) in arrows.iter_mut().enumerate() {
            // Arrows share parts of their routes. Red arrows are drawn last, so that they stay visible there.
            arrows.sort_by_key(|&i| self.sheet.arrows[i].edge.is_some_and(|edge| edge.has_problem));
            let is_group = !arrows.is_empty();
            if is_group {
                put!(out, r##"<g class="flow">"##);
            }
            for &i in arrows.iter() {
                self.arrow(out, &self.sheet.arrows[i], &self.layout.routes[i]);
            }
            self.shape(out, item, &self.layout.places[item]);
            if is_group {
                put!(out, "</g>");
            }
        }
    }

    fn is_node(&self, item: usize) -> bool {
        matches!(self.sheet.items[item], Item::Vertex(vertex) if matches!(self.picture.vertices[vertex], Vertex::Node(_)))
    }

    fn arrow(&self, out: &mut String, arrow: &SheetArrow, route: &Route) {
        let (colour, mark, dashes) = match arrow.edge {
            None => ("#8c97a8", "runs", r##" stroke-dasharray="3 3""##),
            Some(Edge { has_problem: true, .. }) => ("#c8102e", "slow", r##" stroke-width="1.8""##),
            Some(edge) if edge.per_second <= 0.0 => ("#b3bbc7", "quiet", ""),
            Some(_) => ("#5f6b7e", "runs", ""),
        };
        let tooltip = arrow.edge.map(|edge| format!("<title>{}</title>", Text(&edge.tooltip))).unwrap_or_default();
        put!(
            out,
            r##"<path d="{}" fill="none" stroke="{colour}"{dashes} marker-end="url(#{mark})">{tooltip}</path>"##,
            self.path(route)
        );
        let Some(edge) = arrow.edge.filter(|edge| !edge.label.is_empty()) else { return };
        // The label is drawn at the node, where each arrow has its own attachment point.
        let is_at_start = self.is_node(if route.is_backwards { arrow.to } else { arrow.from });
        let ((x, y), anchor) = if is_at_start {
            // A backward arrow has its tip at the start, so its label needs a larger offset.
            ((route.start.0 + if route.is_backwards { 12.0 } else { 7.0 }, route.start.1), "start")
        } else {
            ((route.end.0 - 10.0, route.end.1), "end")
        };
        let (x, y, label) = (Px(x + self.left), Px(y + self.top - 3.0), Text(&edge.label));
        let style = if edge.has_problem { r##"fill="#c8102e" font-weight="bold""## } else { r##"fill="#44546a""## };
        put!(out, r##"<text x="{x}" y="{y}" font-size="10" text-anchor="{anchor}" {style}>{label}</text>"##);
    }

    /// The SVG path of an arrow, from its tail to its tip.
    fn path(&self, route: &Route) -> String {
        let at = |(x, y): Point| (x + self.left, y + self.top);
        let mut turns = route.turns.clone();
        let (mut start, mut end) = (route.start, route.end);
        if route.is_backwards {
            turns = turns.into_iter().rev().map(|(from, to)| (to, from)).collect();
            std::mem::swap(&mut start, &mut end);
        }
        let (x, y) = at(start);
        let mut path = format!("M{} {}", Px(x), Px(y));
        for (from, to) in turns {
            let ((x1, y1), (x2, y2)) = (at(from), at(to));
            let middle = Px((x1 + x2) / 2.0);
            let _ = write!(path, "H{}", Px(x1));
            if (y1 - y2).abs() >= 0.05 {
                let _ = write!(path, "C{middle} {} {middle} {} {} {}", Px(y1), Px(y2), Px(x2), Px(y2));
            }
        }
        let _ = write!(path, "H{}", Px(at(end).0));
        path
    }

    fn shape(&self, out: &mut String, item: usize, place: &Rect) {
        let (x, y) = (place.x + self.left, place.y + self.top);
        let (middle, base) = (Px(x + place.width / 2.0), Px(y + place.height / 2.0 + 4.0));
        let text = self.sheet.text(self.picture, item);
        let text = Text(&text);
        match &self.sheet.items[item] {
            Item::Reference(vertices) => {
                let names: Vec<&str> = vertices.iter().map(|&vertex| self.picture.vertices[vertex].name()).collect();
                let names = names.join("\n");
                put!(
                    out,
                    r##"<text x="{middle}" y="{base}" font-size="10" font-style="italic" text-anchor="middle" fill="#5f6b7e"><title>{}</title>{text}</text>"##,
                    Text(&names)
                );
            }
            Item::Vertex(vertex) => {
                let vertex = &self.picture.vertices[*vertex];
                let (corner, fill, stroke) = match vertex {
                    Vertex::Node(_) => NODE,
                    Vertex::Topic(_) => TOPIC,
                    Vertex::Service(_) => SERVICE,
                    Vertex::Action(_) => ACTION,
                };
                let has_problem =
                    self.sheet.arrows.iter().any(|arrow| arrow.to == item && arrow.edge.is_some_and(|s| s.has_problem));
                let (stroke, strong) = if has_problem { ("#c8102e", r##" stroke-width="2""##) } else { (stroke, "") };
                put!(
                    out,
                    r##"<g><title>{}</title><rect class="thing" x="{}" y="{}" width="{}" height="{}" rx="{corner}" fill="{fill}" stroke="{stroke}"{strong}/><text x="{middle}" y="{base}" text-anchor="middle">{text}</text></g>"##,
                    Text(vertex.name()),
                    Px(x),
                    Px(y),
                    Px(place.width),
                    Px(place.height)
                );
            }
        }
    }
}

/// A length in pixels, printed with at most one decimal place.
struct Px(f64);

impl Display for Px {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        let tenths = (self.0 * 10.0).round() / 10.0;
        write!(f, "{tenths}")
    }
}

/// Text that is escaped for XML. Nodes choose their names, and a name must not be able to add tags.
struct Text<'a>(&'a str);

impl Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        for (i, line) in self.0.split('\n').enumerate() {
            if i > 0 {
                f.write_str("&#10;")?;
            }
            for c in plain(line).chars() {
                match c {
                    '&' => f.write_str("&amp;")?,
                    '<' => f.write_str("&lt;")?,
                    '>' => f.write_str("&gt;")?,
                    '"' => f.write_str("&quot;")?,
                    c => f.write_char(c)?,
                }
            }
        }
        Ok(())
    }
}
