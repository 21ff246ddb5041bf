//! Nodes that have ended, and endpoints that their nodes have closed.

use super::node_state::REMOTE_ADVICE;
use super::Cause;
use crate::diagnosis::finding::{guess, note, remark, wrong, Finding, Level};
use crate::diagnosis::names::{is_builtin, is_new_name_of};
use crate::diagnosis::observe::{full_name, Domain, Endpoint, Host, TF_LISTENER};
use crate::diagnosis::role::Role;
use crate::format::{count, distinct, span};
use shoal_bridge_core::member::ZENOH_NODE;
use shoal_registry::{Detail, Kind};
use shoal_shm::futex::Deadline;
use std::collections::{BTreeMap, BTreeSet};

/// In place of the name of a node whose slot is reused.
const UNKNOWN_NODE: &str = "its node";

/// For this many ns after a death, the node's successor is reported as restarted.
const RECENT: u64 = 60_000_000_000;
/// A successor may be this many ns older than the moment at which the death was noticed.
const NOTICED_WITHIN: u64 = 1_000_000_000;

/// A node or endpoint of the robot that has left the graph.
pub struct Ended {
    pub node: String,
    /// `None`: no other process has noticed the end yet.
    ago: Option<u64>,
    /// The process had no shutdown, and is not known to have exited with status 0.
    pub died: bool,
    /// The node still runs, and has only closed the endpoint.
    pub runs: bool,
    /// The endpoint is a subscription that has taken a message.
    pub has_taken: bool,
    /// A bridge has shown it, so the real node may still run. `died` is then about the bridge.
    is_remote: bool,
}

impl Ended {
    /// Those that `is_wanted` accepts, the latest first. Tools and viewers are left out, and so are nodes that were
    /// started again.
    pub fn all(host: &Host, domain: &Domain, is_wanted: impl Fn(&Detail) -> bool) -> Vec<Ended> {
        let now = Deadline::now().nanos();
        let dead = domain.snapshot.dead.iter().map(|detail| (detail, None, true));
        let destroyed = domain.snapshot.destroyed.iter().map(|detail| (detail, None, false));
        let departed = domain.departed.iter().map(|left| {
            let ago = now.saturating_sub(left.gone.at_ms.saturating_mul(1_000_000));
            (&left.detail, Some(ago), left.gone.died && !left.gone.has_succeeded)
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
                let has_taken = domain.departed.iter().any(|left| left.has_taken && left.detail.slot == detail.slot);
                all.push(Ended { node, ago, died, runs, has_taken, is_remote: domain.snapshot.is_remote(detail) });
            }
        }
        all.sort_by_key(|ended| ended.ago);
        all
    }

    /// `2 s ago`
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
        finding.cause(Cause::Ended).of([self.node.clone()])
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

/// Whether a `node` with a generated name has been started again since its `end`.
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

/// A guess that the node which has died last should have been on the other side of a name.
pub fn last_death(host: &Host, domain: &Domain, name: &str) -> Option<Finding> {
    let dead =
        Ended::all(host, domain, |detail| detail.kind == Kind::Node).into_iter().find(|it| it.died && !it.is_remote)?;
    let fact = format!("the node {} ended {}, without a shutdown or with a failure", dead.node, dead.when());
    Some(guess(&fact, &format!("it should have used {name}"), "").cause(Cause::Ended).on(name).of([dead.node]))
}

/// A note for each running node that `is_wanted` accepts, if its predecessor has died shortly before it
/// started. The predecessor is known by its name, or by a publisher that stays for its readers.
pub fn restarts(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Vec<Finding> {
    let now = Deadline::now().nanos();
    let stayed =
        domain.snapshot.dead.iter().map(|detail| (detail, domain.observer().stats(detail).and_then(|it| it.gone)));
    let ends = stayed.chain(domain.departed.iter().map(|left| (&left.detail, Some(left.gone))));
    let mut deaths: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for (detail, gone) in ends.filter(|(detail, _)| !is_builtin(&detail.name) && !domain.snapshot.is_remote(detail)) {
        if gone.is_some_and(|gone| !gone.died || gone.has_succeeded) {
            continue;
        }
        // A death that no process has noticed yet has no time, but its node still has a name.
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
        note(what, advice).cause(Cause::Restarted).of([node])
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
