//! Findings for tf data that is delivered, but makes lookups fail: a broken tree of frames, bad stamps, or sensor
//! messages in a frame that the tree lacks. `Tree` has the transforms that were observed in one namespace.

use super::Cause;
use super::clock::{self, BadStamp};
use super::topic::{Topic, TopicKind};
use crate::diagnosis::finding::{Finding, Level, Verdict, note, remark, wrong};
use crate::diagnosis::observe::{Domain, Endpoint, TF_TYPE, frame_id};
use crate::diagnosis::role::Role;
use crate::diagnosis::tf_lookup::{Failure, look_up};
use crate::diagnosis::tf_tree::{Edge, Rejected, Tree};
use crate::format::{distinct, list, rate, span};
use shoal_registry::Kind;

/// The sensor types that are meaningless without a frame. A `JointState`, for example, needs none.
const SPATIAL_TYPES: [&str; 5] = ["/LaserScan", "/MultiEchoLaserScan", "/PointCloud", "/PointCloud2", "/Range"];

/// A publisher's rate has fallen if it is at most this fraction of the publisher's mean rate.
const FALLEN_RATE: f64 = 0.8;

/// The findings for a `tf` topic and the `tf_static` of its namespace. For a sensor topic, only the frame is checked.
/// `is_asked`: the user has asked about this topic, so minor findings are included.
pub fn findings(topic: &Topic<'_>, is_asked: bool) -> Vec<Finding> {
    if is_asked && topic.senders.iter().any(|sender| is_sensor(*sender)) {
        return Vec::from_iter(of_sensor_data(topic));
    }
    let has_listener = topic.readers.iter().any(|reader| topic.role(*reader) != Role::Tool);
    // A check of the whole domain skips a tree that only tools read, and covers `tf_static` together with `tf`.
    if !is_asked && (!has_listener || topic.name.ends_with("_static")) {
        return Vec::new();
    }
    let Some(tree) = Tree::of(topic.domain, topic.name) else { return Vec::new() };
    let mut found: Vec<Finding> = tree.conflicts().iter().map(|edges| several_sources(edges)).collect();
    // `unseen` has the publishers of which most messages were missed. With any of those, a tree may only seem split.
    if tree.unseen.is_empty() && !tree.edges.is_empty() {
        found.extend(several_roots(&tree, topic.domain));
    }
    found.extend(tree.rejected.iter().map(rejected));
    found.extend(cycle(&tree));
    found.extend(tree.edges.iter().filter_map(bad_stamp));
    found.extend(tree.edges.iter().filter_map(stopped));
    // A failed lookup comes after its possible causes, because a report shows only the first of similar findings.
    found.extend(sensors(topic.domain, &tree.namespace).find_map(|sensor| unusable_frame(&tree, sensor)));
    if is_asked && !tree.edges.iter().any(|edge| edge.has_stopped) {
        found.extend(topic.senders.iter().filter_map(|publisher| fallen_rate(*publisher)));
    }
    let mut found: Vec<_> = found.into_iter().map(|it| it.verdict(Verdict::YesBut).topic(topic.name)).collect();
    if is_asked {
        let static_name = format!("{}tf_static", tree.namespace);
        if static_name != topic.name {
            let tf_static = Topic::new(topic.host, topic.domain, &static_name, TopicKind::Topic);
            found.extend(tf_static.pairings().iter().flat_map(|pairing| tf_static.reader_findings(pairing, false)));
        }
        found.extend(silent_publishers(&tree).map(|finding| finding.topic(topic.name)));
        found.extend(unread_transforms(topic));
        // A lookup also fails if the message has a wrong time.
        found.extend(sensors(topic.domain, &tree.namespace).filter_map(clock::finding));
    }
    found
}

/// A finding if tf2 cannot use the frame of a topic's messages.
fn of_sensor_data(topic: &Topic<'_>) -> Option<Finding> {
    let unusable = |tree: Tree<'_>| topic.senders.iter().find_map(|sender| unusable_frame(&tree, *sender));
    Some(trees_around(topic).into_iter().find_map(unusable)?.topic(topic.name))
}

/// A finding if a reader of one of the `SPATIAL_TYPES` listens to tf, and cannot look up the messages' frame or stamp.
pub fn of_spatial_data(topic: &Topic<'_>) -> Option<Finding> {
    if !topic.senders.iter().any(|sender| is_spatial(*sender)) {
        return None;
    }
    for tree in trees_around(topic) {
        let Some(reader) = topic.readers.iter().find(|reader| listens_to(&tree, **reader)) else { continue };
        let unusable = |sender: &Endpoint<'_>| {
            let bad_stamp = || if clock::is_unusable_for(*sender, *reader) { clock::finding(*sender) } else { None };
            unusable_frame(&tree, *sender).or_else(bad_stamp)
        };
        if let Some(mut finding) = topic.senders.iter().find_map(unusable) {
            finding.nodes.push(reader.node());
            return Some(finding.topic(topic.name));
        }
    }
    None
}

/// The trees that have a listener, and whose namespace contains the topic.
fn trees_around<'a>(topic: &Topic<'a>) -> Vec<Tree<'a>> {
    let listeners = topic.domain.all(Kind::Subscription).filter(|end| end.detail.name.ends_with("/tf"));
    let names = distinct(listeners.map(|end| end.detail.name.clone()));
    let trees = names.iter().filter_map(|name| Tree::of(topic.domain, name));
    trees.filter(|tree| topic.name.starts_with(&tree.namespace)).collect()
}

/// Whether the process of an endpoint listens to the tree.
fn listens_to(tree: &Tree<'_>, end: Endpoint<'_>) -> bool {
    let tf = format!("{}tf", tree.namespace);
    let mut listeners = end.domain.endpoints(Kind::Subscription, &tf);
    listeners.any(|listener| listener.detail.ctx == end.detail.ctx)
}

/// A remark on the frames that exist, for a node that listens to tf and publishes nothing.
pub fn frames_for(topic: &Topic<'_>, node: &str) -> Option<Finding> {
    if topic.name.ends_with("_static") {
        return None;
    }
    let tree = Tree::of(topic.domain, topic.name)?;
    let frames = Vec::from_iter(tree.frames().into_iter().map(str::to_owned));
    let what = match &tree.roots()[..] {
        [] => format!("{node} listens to tf, which has no frames"),
        roots => format!("{node} listens to tf, which has {} below {}", list(&frames), list(roots)),
    };
    Some(remark(what).cause(Cause::Tf).topic(topic.name))
}

/// The publishers of sensor messages in a namespace, if something other than a tool subscribes.
fn sensors<'a>(domain: &'a Domain, namespace: &'a str) -> impl Iterator<Item = Endpoint<'a>> {
    let is_read = move |name| domain.endpoints(Kind::Subscription, name).any(|end| Role::of(end) != Role::Tool);
    let publishers = domain.all(Kind::Publisher).filter(|end| is_sensor(*end));
    publishers.filter(move |end| end.detail.name.starts_with(namespace) && is_read(&end.detail.name))
}

fn is_sensor(publisher: Endpoint<'_>) -> bool {
    publisher.detail.type_name.starts_with("sensor_msgs/")
}

fn is_spatial(publisher: Endpoint<'_>) -> bool {
    SPATIAL_TYPES.iter().any(|ty| publisher.detail.type_name.ends_with(ty))
}

fn several_sources(edges: &[&Edge<'_>]) -> Finding {
    let child = &edges[0].child;
    let each = Vec::from_iter(edges.iter().map(|it| format!("{} ({} -> {child})", it.publisher.node(), it.parent)));
    let what = format!("the frame {child} has several sources, which overwrite each other: {}", list(&each));
    let advice = "let only one node publish this transform; many nodes have a parameter such as publish_tf";
    wrong(what, advice).cause(Cause::Tf).nodes(distinct(edges.iter().map(|edge| edge.publisher.node())))
}

fn rejected(it: &Rejected<'_>) -> Finding {
    let node = it.publisher.node();
    let what = format!("tf2 ignores the transform {} -> {} from {node}: {}", it.parent, it.child, it.reason);
    wrong(what, format!("correct that transform in {node}")).cause(Cause::Tf).nodes([node])
}

fn stopped(edge: &Edge<'_>) -> Option<Finding> {
    let node = edge.publisher.node();
    let what =
        format!("{node} has not sent the transform {} -> {} for {}", edge.parent, edge.child, span(edge.silence));
    edge.has_stopped.then(|| remark(what).cause(Cause::Tf).nodes([node]))
}

/// A remark on a publisher whose rate has fallen. A publisher keeps only its newest messages, so the lower rate may be
/// the only sign of a transform that has stopped.
fn fallen_rate(publisher: Endpoint<'_>) -> Option<Finding> {
    let (now, mean) = (publisher.sent().per_second, publisher.send_pattern()?.mean_rate());
    if now == 0.0 || now > FALLEN_RATE * mean || publisher.is_irregular() {
        return None;
    }
    let node = publisher.node();
    let what = format!(
        "{node} sends {} messages per second, after {} on average. A transform that it no longer sends is not shown",
        rate(now),
        rate(mean)
    );
    Some(remark(what).cause(Cause::Tf).nodes([node]))
}

/// A remark on the nodes that could send transforms, and have sent none, such as a localizer without an initial pose.
fn silent_publishers(tree: &Tree<'_>) -> Option<Finding> {
    let nodes = tree.silent_nodes();
    if nodes.is_empty() || tree.edges.is_empty() {
        return None;
    }
    let has = if nodes.len() == 1 { "has" } else { "have" };
    let what = format!("{} {has} a publisher of transforms, and {has} sent nothing on it", list(&nodes));
    Some(remark(what).cause(Cause::Tf).nodes(nodes))
}

/// A remark on transforms that go to a topic without a listener, as in another namespace.
fn unread_transforms(topic: &Topic<'_>) -> Option<Finding> {
    let is_read = |name| topic.domain.endpoints(Kind::Subscription, name).next().is_some();
    let mut others =
        topic.domain.all(Kind::Publisher).filter(|end| end.detail.type_name == TF_TYPE && end.sent().total > 0);
    let other = others.find(|end| !end.detail.name.starts_with(topic.name) && !is_read(&end.detail.name))?;
    let (node, name) = (other.node(), &other.detail.name);
    let what = format!("{node} publishes transforms on {name}, which no node reads");
    Some(remark(what).cause(Cause::Tf).topic(name).nodes([node]))
}

fn cycle(tree: &Tree<'_>) -> Option<Finding> {
    let frames = Some(tree.in_circles()).filter(|frames| !frames.is_empty())?;
    let what = format!("the frames {} form a circle, or are below one", list(&frames));
    Some(wrong(what, "publish each transform in one direction only").cause(Cause::Tf))
}

fn several_roots(tree: &Tree<'_>, domain: &Domain) -> Option<Finding> {
    let roots = tree.roots();
    (roots.len() > 1).then(|| {
        let what = format!(
            "the frames form separate trees, with the roots {}. A transform that is sent less often than every {} may \
             be missing",
            list(&roots),
            span(domain.now() - domain.began())
        );
        let advice = "a lookup between two trees fails. If a node needs one, publish the transform that connects them";
        note(what, advice).cause(Cause::Tf).level(Level::Remark)
    })
}

/// A finding if a node that listens to tf gets messages in a frame that it cannot look up.
fn unusable_frame(tree: &Tree<'_>, publisher: Endpoint<'_>) -> Option<Finding> {
    let (node, name) = (publisher.node(), &publisher.detail.name);
    if !publisher.domain.endpoints(Kind::Subscription, name).any(|reader| listens_to(tree, reader)) {
        return None;
    }
    let frame = frame_id(publisher)?;
    let mut cause = Cause::Tf;
    let (problem, advice) = if frame.is_empty() {
        if !is_spatial(publisher) {
            return None;
        }
        ("without a frame (header.frame_id)".to_owned(), format!("fill in the frame_id and the stamp in {node}"))
    } else if frame.starts_with('/') {
        (format!("in the frame {frame}, which tf2 refuses"), "remove the slash from the frame_id".to_owned())
    } else if tree.unseen.is_empty() && !tree.edges.is_empty() {
        let links = tree.links();
        let failure = look_up(&links, &frame).err()?;
        if matches!(failure, Failure::Extrapolation(_)) {
            cause = Cause::Stamp;
        }
        let (reason, advice) = explained(&failure, &frame);
        (format!("in the frame {frame}, {reason}"), advice)
    } else {
        return None;
    };
    Some(note(format!("{node} publishes {name} {problem}"), advice).cause(cause).nodes([node]))
}

/// Why the lookup of a frame fails, and the advice.
fn explained(failure: &Failure<'_>, frame: &str) -> (String, String) {
    let publish = |child| format!("publish a transform to {child} (in the URDF, or with static_transform_publisher)");
    match failure {
        Failure::Unknown => ("which no transform has".into(), format!("{}, or correct the frame_id", publish(frame))),
        Failure::Cycle => {
            ("which is in a circle, or below one".into(), "publish each transform in one direction only".into())
        }
        Failure::Disconnected(root, other) => {
            (format!("whose tree begins at {root}, and is not connected to {other}"), publish(root))
        }
        Failure::Extrapolation(child) => (
            format!("and the transform to {child} has no stamp near the present"),
            "see `shoal why /tf` for the publisher of that transform".into(),
        ),
    }
}

fn bad_stamp(edge: &Edge<'_>) -> Option<Finding> {
    let (bad, node) = (edge.bad_stamp()?, edge.publisher.node());
    let what = format!("the stamp of {} -> {} from {node} is {}", edge.parent, edge.child, bad.words());
    // A zero stamp is a definite fault: tf2 can never look up the current time on that edge.
    let finding = if bad == BadStamp::Zero { wrong(what, bad.advice(&node)) } else { note(what, bad.advice(&node)) };
    Some(finding.cause(Cause::Stamp).nodes([node]))
}
