//! Checks finished drawings by parsing the text of the SVG.

use super::picture::{Edge, Picture, Vertex};
use super::svg::draw;
use crate::diagnosis::traffic::{ReceiverTraffic, SenderTraffic, TopicTraffic, Traffic};
use shoal_test_support::{Rng, sized};

/// A picture of one or more robots with this many nodes in total, and random connections.
fn robots(nodes: usize, seed: u64) -> Picture {
    let random = &mut Rng::with_seed(seed);
    let namespaces = 1 + random.usize(..1 + nodes / 8);
    let topics = nodes + random.usize(..nodes);
    let name = |what: &str, i: usize| match i % namespaces {
        0 => format!("/{what}_{i}"),
        robot => format!("/robot{robot}/{what}_{i}"),
    };
    let mut picture = Picture::default();
    picture.vertices.extend((0..nodes).map(|i| Vertex::Node(name("node", i))));
    picture.vertices.extend((0..topics).map(|i| Vertex::Topic(name("topic", i))));
    for _ in 0..nodes * 3 {
        // A quarter of the arrows go to two topics, as with /tf.
        let topic = nodes + if random.usize(..4) == 0 { random.usize(..2) } else { random.usize(..topics) };
        let (node, has_problem) = (random.usize(..nodes), random.usize(..10) == 0);
        let label = if random.usize(..2) == 0 { "15/s · 900K".to_owned() } else { String::new() };
        let edge = Edge { label, has_problem, ..Edge::default() };
        picture.arrows.insert(if random.usize(..2) == 0 { (node, topic) } else { (topic, node) }, edge);
    }
    picture
}

/// The value of an attribute.
fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    rest.split('"').next()
}

fn number(tag: &str, name: &str) -> f64 {
    attribute(tag, name).and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("no {name} in {tag}"))
}

/// Left, top, right and bottom edges.
type Edges = [f64; 4];

fn edges(tag: &str) -> Edges {
    let (x, y) = (number(tag, "x"), number(tag, "y"));
    [x, y, x + number(tag, "width"), y + number(tag, "height")]
}

fn boxes(svg: &str) -> Vec<Edges> {
    svg.split('<').filter(|tag| tag.starts_with("rect class=\"thing\"")).map(edges).collect()
}

/// For each arrow, closely spaced points along its path.
fn arrows(svg: &str) -> Vec<Vec<(f64, f64)>> {
    let tags = svg.split('<').filter(|tag| tag.starts_with("path d=") && tag.contains("marker-end"));
    tags.map(|tag| points(attribute(tag, "d").expect("a path"))).collect()
}

fn points(path: &str) -> Vec<(f64, f64)> {
    let mut points: Vec<(f64, f64)> = Vec::new();
    let mut rest = path;
    while let Some(command) = rest.chars().next() {
        let end = rest[1..].find(['M', 'H', 'C']).map_or(rest.len(), |end| end + 1);
        let values: Vec<f64> = rest[1..end].split_whitespace().map(|value| value.parse().expect("a number")).collect();
        rest = &rest[end..];
        let last = points.last().copied().unwrap_or_default();
        match (command, &values[..]) {
            ('M', &[x, y]) => points.push((x, y)),
            ('H', &[x]) => points.extend((1..=32).map(|i| (last.0 + (x - last.0) * f64::from(i) / 32.0, last.1))),
            ('C', &[x1, y1, x2, y2, x, y]) => points.extend((1..=32).map(|i| {
                let (t, u) = (f64::from(i) / 32.0, 1.0 - f64::from(i) / 32.0);
                let at = |a, b, c, d| u * u * u * a + 3.0 * u * u * t * b + 3.0 * u * t * t * c + t * t * t * d;
                (at(last.0, x1, x2, x), at(last.1, y1, y2, y))
            })),
            other => panic!("{other:?} in {path}"),
        }
    }
    points
}

/// The edges of each label, if a character is as wide as in most monospaced fonts.
fn labels(svg: &str) -> Vec<Edges> {
    let is_label = |tag: &&str| tag.starts_with("text ") && tag.contains("font-size=\"10\"") && !tag.contains("italic");
    let label = |tag: &str| {
        let text = tag.split_once('>').expect("a tag").1;
        let (x, y, width) = (number(tag, "x"), number(tag, "y"), text.chars().count() as f64 * 6.0);
        let left = if attribute(tag, "text-anchor") == Some("end") { x - width } else { x };
        [left, y - 8.0, left + width, y]
    };
    svg.split('<').filter(is_label).map(label).collect()
}

fn overlap(a: &Edges, b: &Edges) -> bool {
    a[0] + 0.5 < b[2] && b[0] + 0.5 < a[2] && a[1] + 0.5 < b[3] && b[1] + 0.5 < a[3]
}

#[test]
fn no_arrow_runs_through_a_box_and_no_label_is_covered() {
    for (nodes, seed) in [5, 6, 8, 10, 15, 20, 30, 31, 50, 80, 120, 200]
        .into_iter()
        .take(sized(9, 12))
        .zip(1..)
        .chain((100..sized(104, 140)).map(|s| (25, s)))
    {
        let picture = robots(nodes, seed);
        let svg = draw(&picture, &Traffic::default());
        let (boxes, arrows, labels) = (boxes(&svg), arrows(&svg), labels(&svg));
        assert!(boxes.len() >= picture.vertices.iter().filter(|vertex| matches!(vertex, Vertex::Node(_))).count());
        assert!(arrows.len() >= picture.arrows.len(), "{nodes} nodes: each arrow is drawn");
        for edges in &boxes {
            let [left, top, right, bottom] = edges;
            let is_inside =
                |(x, y): &(f64, f64)| left + 0.5 < *x && x + 0.5 < *right && top + 0.5 < *y && y + 0.5 < *bottom;
            let through = arrows.iter().find(|arrow| arrow.iter().any(is_inside));
            assert!(through.is_none(), "{nodes} nodes, seed {seed}: {through:?} runs through {edges:?}");
            assert!(
                !labels.iter().any(|label| overlap(label, edges)),
                "{nodes} nodes, seed {seed}: a label at {edges:?}"
            );
            assert!(
                boxes.iter().filter(|other| overlap(other, edges)).count() == 1,
                "{nodes} nodes: {edges:?} is covered"
            );
        }
    }
}

#[test]
fn names_are_text_and_never_tags() {
    let nasty = "/a</text><script>alert(1)</script>\"&\u{1b}[31m";
    let vertices = vec![Vertex::Node(nasty.into()), Vertex::Topic(nasty.into())];
    let edge = Edge { tooltip: nasty.into(), label: nasty.into(), ..Edge::default() };
    let svg = draw(
        &Picture { vertices, arrows: [((0, 1), edge)].into(), ..Picture::default() },
        &Traffic { domain: nasty.into(), ..Traffic::default() },
    );
    assert!(!svg.contains("<script") && !svg.contains('\u{1b}'), "{svg}");
    assert!(svg.contains("&lt;script&gt;alert(1)&lt;/script&gt;&quot;&amp;\u{fffd}[31m"), "{svg}");
}

#[test]
fn long_names_are_cut_and_whole_in_the_tooltip() {
    let long = format!("/{}/camera/image", "very_long_namespace".repeat(5));
    let svg = draw(&Picture { vertices: vec![Vertex::Node(long.clone())], ..Picture::default() }, &Traffic::default());
    assert!(svg.contains(&format!("<title>{long}</title>")) && svg.contains("/camera/image</text>"), "{svg}");
    assert_eq!(svg.matches(&long).count(), 1, "{svg}");
}

#[test]
fn each_robot_of_a_fleet_has_a_sheet_and_a_long_chain_has_several() {
    let mut picture = Picture::default();
    for robot in 0..10 {
        picture.vertices.extend((0..5).map(|i| Vertex::Node(format!("/robot{robot}/node{i}"))));
    }
    let sheets = |picture: &Picture| draw(picture, &Traffic::default()).matches("class=\"sheet\"").count();
    assert_eq!(sheets(&picture), 10);
    let links = |count: usize| (1..count).map(|i| ((i - 1, i), Edge::default())).collect();
    let arm =
        (0..24).map(|i| if i % 2 == 0 { Vertex::Node(format!("/arm/n{i}")) } else { Vertex::Topic(format!("/t{i}")) });
    assert_eq!(
        sheets(&Picture { vertices: arm.collect(), arrows: links(24), ..Picture::default() }),
        0,
        "a chain of 12 nodes is not divided"
    );
    let chain =
        (0..300).map(|i| if i % 2 == 0 { Vertex::Node(format!("/n{i}")) } else { Vertex::Topic(format!("/t{i}")) });
    let sheets = sheets(&Picture { vertices: chain.collect(), arrows: links(300), ..Picture::default() });
    assert!((8..40).contains(&sheets), "{sheets}");
}

/// A loop of 30 nodes: from a lidar through a long chain to a base, whose odometry the lidar reads.
fn closed_loop() -> Traffic {
    let mut nodes = vec!["/lidar".to_owned()];
    nodes.extend((1..29).map(|i| format!("/filter_number_{i}")));
    nodes.push("/base".to_owned());
    let topic = |i: usize| TopicTraffic {
        name: format!("{}/out", nodes[i]),
        senders: vec![SenderTraffic {
            node: nodes[i].clone(),
            per_second: 20.0,
            size: Some(700),
            ..Default::default()
        }],
        receivers: vec![ReceiverTraffic { node: nodes[(i + 1) % 30].clone(), ..Default::default() }],
        ..Default::default()
    };
    let mut topics: Vec<_> = (0..30).map(topic).collect();
    topics[0].type_name = "sensor_msgs/msg/LaserScan".into();
    topics[28].name = "/cmd_vel".into();
    Traffic { topics, ..Traffic::default() }
}

#[test]
fn a_loop_of_30_nodes_fits_a_screen_with_the_sensor_on_the_left_and_the_actuator_on_the_right() {
    let traffic = closed_loop();
    let svg = draw(&Picture::of(&traffic, false), &traffic);
    let size = (number(&svg, "width"), number(&svg, "height"));
    assert!(size.0 <= 1920.0 && size.1 <= 1080.0, "{size:?}");
    let box_of = |name| edges(svg.split_once(&format!("<title>{name}</title>")).expect("the node").1);
    for [left, _, right, _] in boxes(&svg) {
        assert!(right > box_of("/lidar")[0] && left < box_of("/base")[2], "{svg}");
    }
}
