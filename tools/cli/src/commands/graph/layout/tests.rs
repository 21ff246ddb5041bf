//! Tests of the layout on small sketches. `graph::tests` checks whole drawings.

use super::*;

fn sketch(styles: &[Style], arrows: &[(usize, usize)]) -> Sketch {
    let shapes = styles.iter().map(|&style| Shape { width: 50.0, style, side: Side::Middle }).collect();
    Sketch { shapes, arrows: arrows.iter().map(|&(from, to)| Arrow { from, to, label: 0.0 }).collect() }
}

const NODE: Style = Style::Spread;
const TOPIC: Style = Style::Joined;

#[test]
fn messages_run_from_left_to_right() {
    let chain = sketch(&[NODE, TOPIC, NODE], &[(0, 1), (1, 2)]);
    assert_eq!(chain.columns(), [0, 1, 2]);
    let layout = chain.layout();
    assert!(layout.routes.iter().all(|route| !route.is_backwards && route.start.1 == route.end.1), "{layout:?}");
}

#[test]
fn what_feeds_a_circle_stands_before_it_and_only_its_last_arrow_points_back() {
    // 4 → 3 feeds the cycle 0 → 1 → 2 → 3 → 0.
    let cycle = sketch(&[NODE, TOPIC, NODE, TOPIC, NODE], &[(0, 1), (1, 2), (2, 3), (3, 0), (4, 3)]);
    let columns = cycle.columns();
    assert!(columns[4] < columns[3], "{columns:?}");
    assert_eq!(cycle.layout().routes.iter().filter(|route| route.is_backwards).count(), 1);
}

#[test]
fn a_loop_is_opened_before_a_sensor_or_after_an_actuator() {
    let mut cycle = sketch(&[NODE, TOPIC, NODE, TOPIC], &[(0, 1), (1, 2), (2, 3), (3, 0)]);
    cycle.shapes[2].side = Side::Left;
    assert_eq!(cycle.columns(), [2, 3, 0, 1]);
    cycle.shapes[2].side = Side::Right;
    assert_eq!(cycle.columns(), [1, 2, 3, 0]);
}

#[test]
fn arrows_do_not_cross_where_they_need_not() {
    let crossed = sketch(&[NODE, NODE, TOPIC, TOPIC], &[(0, 3), (1, 2)]);
    let places = crossed.layout().places;
    assert_eq!((places[0].y, places[1].y), (places[3].y, places[2].y));
}

#[test]
fn unconnected_parts_fill_a_rectangle() {
    let pairs: Vec<(usize, usize)> = (0..60).map(|i| (2 * i, 2 * i + 1)).collect();
    let layout = sketch(&[NODE, TOPIC].repeat(60), &pairs).layout();
    assert!((0.7..4.0).contains(&(layout.width / layout.height)), "{} x {}", layout.width, layout.height);
}
