//! Findings for nodes that have exited, crashed or restarted, and for endpoints that a running node has destroyed. The
//! evidence is what their registry slots still contain. A successor is the restarted instance of a node.

use super::Cause;
use super::node_state::REMOTE_ADVICE;
use crate::diagnosis::finding::{Finding, Level, guess, note, remark, wrong};
use crate::diagnosis::names::{is_builtin, is_new_name_of};
use crate::diagnosis::observe::{Domain, Endpoint, Host, TF_LISTENER, full_name};
use crate::diagnosis::role::Role;
use crate::format::{count, distinct, span};
use shoal_bridge_core::member::ZENOH_NODE;
use shoal_registry::{Detail, End, Kind};
use shoal_shm::futex::Deadline;
use std::collections::{BTreeMap, BTreeSet};

/// Stands for a node whose name is lost because its slot has been reused.
const UNKNOWN_NODE: &str = "its node";

/// A restart is reported for this many ns after the node died.
const RECENT: u64 = 60_000_000_000;
/// A death is noticed with a delay, so a successor may have started up to this many ns before the recorded time.
const NOTICED_WITHIN: u64 = 1_000_000_000;

/// A node or endpoint of the robot that has left the graph.
pub struct Ended {
    pub node: String,
    /// How many ns ago it left. `None`: no other process has noticed that yet.
    ago: Option<u64>,
    /// The process did not shut down its context, and is not known to have exited with status 0.
    pub died: bool,
    /// The node still runs, and has only closed the endpoint.
    pub runs: bool,
    /// The endpoint is a subscription that has taken a message.
    pub has_taken: bool,
    /// It was a bridge's proxy, so the real node may still be running. `died` then refers to the bridge.
    is_remote: bool,
}

impl Ended {
    /// The departed entities that `is_wanted` accepts, the latest first. Skips tools, viewers and restarted nodes.
    pub fn all(host: &Host, domain: &Domain, is_wanted: impl Fn(&Detail) -> bool) -> Vec<Ended> {
        let now = Deadline::now().nanos();
        // Each item is `(detail, ago, died)`. `dead`: killed, and not reaped yet. `destroyed`: destroyed properly, but
        // kept for its unread messages. `departed`: no longer in the graph, with a record of when and how it left.
        let dead = domain.snapshot.dead.iter().map(|detail| (detail, None, true));
        let destroyed = domain.snapshot.destroyed.iter().map(|detail| (detail, None, false));
        let departed = domain.departed.iter().map(|exited| {
            let ago = now.saturating_sub(exited.gone.at_ms.saturating_mul(1_000_000));
            (&exited.detail, Some(ago), exited.gone.end == End::Failed)
        });
        let mut all = Vec::new();
        for (detail, ago, died) in dead.chain(destroyed).chain(departed).filter(|(detail, ..)| is_wanted(detail)) {
            let node = node_of(detail, domain);
            let runs = domain.snapshot.nodes().any(|live| Some(live.slot) == detail.node);
            let is_renamed = ago.is_some_and(|ago| has_renamed_successor(domain, &node, now - ago));
            let is_restarted = !runs && (is_renamed || has_successor(host, domain, &node, detail));
            let is_tool = Role::of_name(&node) != Role::Node || node.contains(ZENOH_NODE);
            let is_watcher = detail.kind != Kind::Publisher && is_tool;
            if !is_restarted && !is_watcher && !node.contains(TF_LISTENER) {
                let has_taken =
                    domain.departed.iter().any(|exited| exited.has_taken && exited.detail.slot == detail.slot);
                all.push(Ended { node, ago, died, runs, has_taken, is_remote: domain.snapshot.is_remote(detail) });
            }
        }
        all.sort_by_key(|ended| ended.ago);
        all
    }

    /// For example, `2 s ago`.
    pub fn when(&self) -> String {
        self.ago.map_or_else(|| "a moment ago".to_owned(), |ns| format!("{} ago", span(ns)))
    }

    /// A finding that the node has ended. Its text begins with `start`.
    pub fn finding(&self, start: &str) -> Finding {
        let what = format!("{start}{} ended {}", self.node, self.when());
        let finding = if self.is_remote {
            let what = format!("{start}{} is remote, and left the graph {}", self.node, self.when());
            if self.died {
                note(what + ", when its bridge was killed or failed", "check the log of the bridge")
            } else {
                note(what, REMOTE_ADVICE).level(Level::Remark)
            }
        } else if self.died {
            wrong(
                format!("{what}, without a shutdown or with a failure (killed, crashed, or exited with an error)"),
                "start it again. If it should not have ended: check its last output and `dmesg | grep -i kill`",
            )
        } else {
            remark(what)
        };
        finding.cause(Cause::Ended).nodes([self.node.clone()])
    }
}

/// Whether the `node` of an ended endpoint runs again. Another domain may be another robot, so a node of that name there
/// counts only if it has the same endpoint.
fn has_successor(host: &Host, domain: &Domain, node: &str, ended: &Detail) -> bool {
    let has_node = |domain: &Domain| domain.snapshot.nodes().any(|live| full_name(live) == node);
    let has_same = |domain: &Domain| match ended.kind {
        Kind::Node => has_node(domain),
        kind => domain.endpoints(kind, &ended.name).any(|end| end.node() == node),
    };
    has_node(domain) || host.domains.iter().any(has_same)
}

/// Whether `node` has a generated name, and was restarted under a new one after the time `end`.
fn has_renamed_successor(domain: &Domain, node: &str, end: u64) -> bool {
    domain.all(Kind::Node).any(|live| {
        let since = domain.observer().stats(live.detail).map_or(0, |stats| stats.since);
        since.saturating_add(NOTICED_WITHIN) > end && is_new_name_of(&full_name(live.detail), live.pid(), node)
    })
}

/// A note for each node of the domain that has ended without a shutdown.
pub fn dead_nodes(host: &Host, domain: &Domain) -> Vec<Finding> {
    let dead = Ended::all(host, domain, |detail| detail.kind == Kind::Node);
    let names = distinct(dead.iter().filter(|ended| ended.died).map(|ended| ended.node.clone()));
    let latest = names.iter().filter_map(|name| dead.iter().find(|ended| ended.node == *name));
    latest.filter(|ended| ended.died).map(|ended| ended.finding("the node ").level(Level::Note)).collect()
}

/// A guess that the most recently crashed node is the missing peer on the topic `name`.
pub fn last_death(host: &Host, domain: &Domain, name: &str) -> Option<Finding> {
    let dead =
        Ended::all(host, domain, |detail| detail.kind == Kind::Node).into_iter().find(|it| it.died && !it.is_remote)?;
    let fact = format!("the node {} ended {}, without a shutdown or with a failure", dead.node, dead.when());
    Some(guess(&fact, &format!("it should have used {name}"), "").cause(Cause::Ended).topic(name).nodes([dead.node]))
}

/// A note for each running node that `is_wanted` accepts, if its predecessor has died shortly before it started. The
/// predecessor is known by its name, or by its publisher, which stays in the registry until its messages are read.
pub fn restarts(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Vec<Finding> {
    let now = Deadline::now().nanos();
    let unreaped =
        domain.snapshot.dead.iter().map(|detail| (detail, domain.observer().stats(detail).and_then(|it| it.gone)));
    let ends = unreaped.chain(domain.departed.iter().map(|exited| (&exited.detail, Some(exited.gone))));
    // For each restarted node: the contexts of its dead predecessors. `gone` records how an entity left, if known.
    let mut deaths: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for (detail, gone) in ends.filter(|(detail, _)| !is_builtin(&detail.name) && !domain.snapshot.is_remote(detail)) {
        if gone.is_some_and(|gone| gone.end != End::Failed) {
            continue;
        }
        // A death that no process has noticed yet has no timestamp. The successor's start time is used instead.
        let death = gone.map(|gone| gone.at_ms.saturating_mul(1_000_000));
        let is_successor = |end: &Endpoint<'_>| {
            let since = domain.observer().stats(end.detail).map_or(0, |stats| stats.since);
            let death = death.unwrap_or(since);
            since.saturating_add(NOTICED_WITHIN) > death && now.saturating_sub(death) < RECENT
        };
        let predecessor = node_of(detail, domain);
        for end in domain.endpoints(detail.kind, &detail.name).filter(is_successor) {
            let node = if detail.kind == Kind::Node { full_name(end.detail) } else { end.node() };
            if (predecessor == node || predecessor == UNKNOWN_NODE) && is_wanted(&node) {
                deaths.entry(node).or_default().insert(detail.ctx_id);
            }
        }
    }
    let findings = deaths.into_iter().map(|(node, contexts)| {
        let times = count(contexts.len(), "time");
        let what = format!(
            "{node} was started again: it has failed or ended without a shutdown at least {times} in the last minute"
        );
        let advice =
            "if it crashes, read its last output before each restart, and `dmesg | grep -i -e kill -e segfault`";
        note(what, advice).cause(Cause::Restarted).nodes([node])
    });
    findings.collect()
}

fn node_of(end: &Detail, domain: &Domain) -> String {
    if end.kind == Kind::Node {
        return full_name(end);
    }
    let nodes =
        domain.departed.iter().map(|gone| &gone.detail).chain(&domain.snapshot.dead).chain(&domain.snapshot.live);
    let mut nodes = nodes.filter(|node| node.kind == Kind::Node && end.node == Some(node.slot));
    nodes.next().map_or_else(|| UNKNOWN_NODE.to_owned(), full_name)
}
