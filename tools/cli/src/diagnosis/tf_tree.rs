//! Builds the tree of coordinate frames from the transforms that were seen on a namespace's `tf` and `tf_static`.

use super::cause::clock::{BadStamp, MAX_CLOCK_OFFSET};
use super::observe::{Clock, Domain, Endpoint, Pose, SimTime, Stamp, Transform, is_overdue};
use super::stages::LAG;
use super::tf_lookup::{Link, Links, path};
use crate::format::distinct;
use shoal_registry::Kind;
use std::collections::BTreeSet;

/// The transform that one publisher sends between two frames.
#[derive(Clone)]
pub struct Edge<'a> {
    pub parent: String,
    pub child: String,
    pub publisher: Endpoint<'a>,
    pub is_static: bool,
    pose: Pose,
    pub per_second: f64,
    /// How many ns ago it was sent last.
    pub silence: u64,
    /// It was sent steadily, and is now overdue, while its publisher goes on with other transforms.
    pub has_stopped: bool,
    /// The newest stamp. tf2 ignores the stamps of static transforms.
    pub stamp: Option<Stamp>,
}

impl Edge<'_> {
    /// Whether the edge still competes with other sources of its frame.
    pub fn is_current(&self) -> bool {
        self.is_static || self.silence < MAX_CLOCK_OFFSET
    }

    /// How old the newest stamp is now, in ns. Simulated time may have stood still since it was sent.
    fn age(&self) -> Option<i64> {
        let stamp = self.stamp?;
        Some(stamp.age.saturating_add_unsigned(if stamp.clock == Clock::Wall { self.silence } else { 0 }))
    }

    pub fn bad_stamp(&self) -> Option<BadStamp> {
        let stamp = self.stamp?;
        let lags = stamp.age > LAG as i64 && !stamp.is_zero;
        BadStamp::of(stamp, self.publisher).or(lags.then_some(BadStamp::Lags(stamp.age.unsigned_abs())))
    }
}

/// A transform that tf2 would ignore.
pub struct Rejected<'a> {
    pub parent: String,
    pub child: String,
    pub publisher: Endpoint<'a>,
    pub reason: &'static str,
}

pub struct Tree<'a> {
    /// With a slash at its end.
    pub namespace: String,
    /// Sorted by child.
    pub edges: Vec<Edge<'a>>,
    /// The publishers of which most messages were not seen, so that frames may be missing.
    pub unseen: Vec<Endpoint<'a>>,
    pub rejected: Vec<Rejected<'a>>,
    /// The publishers that have sent nothing.
    silent: Vec<Endpoint<'a>>,
}

impl<'a> Tree<'a> {
    /// `None` unless `name` is a topic `tf` or `tf_static`.
    pub fn of(domain: &'a Domain, name: &str) -> Option<Tree<'a>> {
        let name = name.strip_suffix("_static").unwrap_or(name);
        let namespace = name.strip_suffix("tf").filter(|start| start.ends_with('/'))?.to_owned();
        let mut tree =
            Tree { namespace, edges: Vec::new(), unseen: Vec::new(), rejected: Vec::new(), silent: Vec::new() };
        for (topic, is_static) in [(name.to_owned(), false), (format!("{name}_static"), true)] {
            for publisher in domain.endpoints(Kind::Publisher, &topic) {
                tree.add(publisher, is_static);
            }
        }
        tree.edges.sort_by_key(|edge| (edge.child.clone(), edge.parent.clone(), edge.publisher.node()));
        Some(tree)
    }

    fn add(&mut self, publisher: Endpoint<'a>, is_static: bool) {
        if publisher.sent().total == 0 {
            self.silent.push(publisher);
            return;
        }
        let Some(seen) = publisher.transforms() else { return };
        for ((child, parent), (reason, _)) in &seen.rejected {
            self.rejected.push(Rejected { parent: parent.clone(), child: child.clone(), publisher, reason });
        }
        // Unread messages hide no frames if the publisher is steady and every message has the same frames.
        let is_mostly_unread = seen.unread > seen.messages;
        let has_same_frames = seen.frames.values().all(|frame| frame.messages == seen.messages);
        if seen.messages == 0 || (is_mostly_unread && (publisher.has_bursts() || !has_same_frames)) {
            self.unseen.push(publisher);
        }
        let sim_time = SimTime::of(publisher.domain);
        let mut distributions = publisher.domain.all(Kind::Node).filter_map(Endpoint::distribution);
        let checks_quaternions = distributions.any(|name| !["humble", "jazzy"].contains(&name));
        for frame in seen.current() {
            let Transform { parent, child, pose, is_normalized, .. } = frame.transform.clone();
            if checks_quaternions && !is_normalized {
                let reason = "its quaternion does not have the length 1";
                self.rejected.push(Rejected { parent, child, publisher, reason });
                continue;
            }
            let stamp = Stamp::new(frame.transform.stamp, frame.sent_at, frame.wall_time, sim_time);
            let silence = seen.read_at.saturating_sub(frame.sent_at);
            let is_overdue = frame.messages > 1 && is_overdue(silence, frame.gap);
            self.edges.push(Edge {
                parent,
                child,
                publisher,
                is_static,
                pose,
                per_second: publisher.sent().per_second * frame.messages as f64 / seen.messages as f64,
                silence,
                has_stopped: !is_static && is_overdue && publisher.sent().per_second > 0.0,
                stamp: (!is_static).then_some(stamp),
            });
        }
    }

    /// For each frame, the transform that was sent last. That is the one which tf2 uses.
    pub fn links(&self) -> Links<'_> {
        let sources = self.edges.chunk_by(|a, b| a.child == b.child);
        let newest = sources.filter_map(|edges| edges.iter().min_by_key(|edge| edge.silence));
        newest.map(|edge| (edge.child.as_str(), Link { parent: &edge.parent, age: edge.age() })).collect()
    }

    pub fn silent_nodes(&self) -> Vec<String> {
        distinct(self.silent.iter().map(|publisher| publisher.node()))
    }

    pub fn frames(&self) -> BTreeSet<&str> {
        self.edges.iter().flat_map(|edge| [edge.parent.as_str(), edge.child.as_str()]).collect()
    }

    pub fn roots(&self) -> Vec<String> {
        let mut frames = self.frames();
        for edge in &self.edges {
            frames.remove(edge.child.as_str());
        }
        frames.into_iter().map(str::to_owned).collect()
    }

    /// The frames that no root leads to: they are in a cycle, or below one.
    pub fn in_circles(&self) -> Vec<String> {
        let links = self.links();
        links.keys().filter(|frame| path(&links, frame).is_none()).map(|frame| (*frame).to_owned()).collect()
    }

    /// For each frame whose sources overwrite each other, the competing edges.
    pub fn conflicts(&self) -> Vec<Vec<&Edge<'a>>> {
        let sources = self.edges.chunk_by(|a, b| a.child == b.child);
        let mut conflicts: Vec<Vec<_>> = sources.map(|all| all.iter().filter(|it| it.is_current()).collect()).collect();
        // Equal static transforms are common, for example from a URDF and from a driver.
        let is_same = |one: &Edge<'_>, other: &Edge<'_>| one.parent == other.parent && one.pose.is_near(&other.pose);
        conflicts.retain(|edges| edges.len() > 1 && edges.iter().any(|it| !it.is_static || !is_same(it, edges[0])));
        conflicts
    }
}
