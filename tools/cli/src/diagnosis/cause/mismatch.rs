//! Findings for two endpoints of one name whose types or QoS profiles do not match. For a QoS mismatch, the finding
//! also proposes a QoS override (a table in `SHOAL_CONFIG`) if one is safe.

use super::Cause;
use crate::diagnosis::finding::{Finding, Verdict, note, wrong};
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::role::Role;
use crate::format::span;
use shoal_bags::installed_type;
use shoal_registry::{Detail, Durability, Kind, Liveliness, PolicyKind, Qos, qos_compatible};
use shoal_rmw::tools::{
    QosOverride, TypeUser, advice_on_changed_type, changed_fields, configured_qos, ignores_own_context,
};

/// Whether the type and QoS of a publisher or client fit those of a subscription or service of the same name.
pub fn is_match(sender: &Detail, reader: &Detail) -> bool {
    let is_same_type = sender.type_name == reader.type_name && sender.type_hash == reader.type_hash;
    is_same_type && qos_compatible(&sender.qos, &reader.qos).is_ok()
}

/// Why `reader` gets nothing from `sender`. `None`: the two endpoints match.
pub fn obstacle(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    let found = other_type(sender, reader).or_else(|| other_definition(sender, reader)).or_else(|| qos(sender, reader));
    found.map(|finding| finding.topic(&reader.detail.name).nodes([sender.node(), reader.node()]))
}

fn other_type(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    let (name, sent, expected) = (&reader.detail.name, &sender.detail.type_name, &reader.detail.type_name);
    if sent == expected {
        return None;
    }
    let verb = if sender.detail.kind == Kind::Client { "calls it with" } else { "publishes" };
    let what = format!("{} expects {expected} on {name}, but {} {verb} {sent}", reader.node(), sender.node());
    let advice = "use one type at both ends, or give one end another name";
    Some(wrong(what, advice).cause(Cause::Type))
}

fn other_definition(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    if sender.detail.type_hash == reader.detail.type_hash {
        return None;
    }
    let ty = &reader.detail.type_name;
    let ends = [reader, sender];
    let nodes = ends.map(Endpoint::node);
    let users = [0, 1].map(|index| TypeUser {
        name: &nodes[index],
        detail: ends[index].detail,
        distribution: ends[index].distribution(),
    });
    let fields = changed_fields(reader.domain.dir(), users, installed_type(ty));
    let [a, b] = users;
    let what = format!(
        "{a} and {b} were built with different definitions of {ty}, so they do not understand each other: {}the type \
         hashes are {} and {}",
        fields.map(|fields| format!("{fields}; ")).unwrap_or_default(),
        a.detail.type_hash,
        b.detail.type_hash
    );
    let advice = format!("{}, and start them again", advice_on_changed_type(users));
    Some(wrong(what, advice).cause(Cause::TypeHash))
}

fn qos(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    let (offered, requested) = (&sender.detail.qos, &reader.detail.qos);
    let policies = conflicts(offered, requested);
    if policies.is_empty() {
        return None;
    }
    let (from, to) = (sender.node(), reader.node());
    let reasons: Vec<String> = policies.iter().map(|policy| reason(*policy, offered, requested)).collect();
    let what = format!(
        "{to} does not get what {from} publishes on {}: {}",
        reader.detail.name,
        reasons.join("; ").replace("READER", &to).replace("SENDER", &from)
    );
    let fixes: Vec<String> = policies.iter().map(|policy| fix(*policy, offered, requested, &from, &to)).collect();
    // The override normally weakens the subscription. It changes the publisher in two cases: a VOLATILE subscription
    // would miss the latched messages of other publishers, and an override cannot select a node whose name changes at
    // each start.
    let changes_publisher =
        policies.contains(&PolicyKind::Durability) || (reader.has_generated_name() && obeys_overrides(reader));
    let (end, wanted) = if changes_publisher { (sender, requested) } else { (reader, offered) };
    let change = policies.iter().try_fold(QosOverride::default(), |change, policy| match policy {
        PolicyKind::Reliability => Some(QosOverride { reliability: Some(wanted.reliability), ..change }),
        PolicyKind::Durability => Some(QosOverride { durability: Some(wanted.durability), ..change }),
        _ => None,
    });
    let config = change.and_then(|change| override_for(end, change));
    let tables = configured_qos().unwrap_or_default();
    let is_overridden =
        |end: &Endpoint<'_>| tables.iter().any(|it| it.selects(end.detail.kind, &end.node(), &end.detail.name));
    if let Some(end) = [sender, reader].into_iter().find(is_overridden) {
        let advice = format!("check the QoS override for {} in SHOAL_CONFIG, or {}", end.node(), fixes.join("; "));
        return Some(wrong(what, advice).cause(Cause::Qos));
    }
    Some(wrong(what, fixes.join("; ")).cause(Cause::Qos).fixed_by(config))
}

/// A table for `SHOAL_CONFIG` that gives an endpoint the policies of `change`. `None`: a node could not apply the
/// table, or would lose a peer.
pub fn override_for(end: Endpoint<'_>, change: QosOverride) -> Option<QosOverride> {
    let (kind, topic) = (end.detail.kind, &end.detail.name);
    let node = (!end.has_generated_name()).then(|| end.node());
    let table = QosOverride { topic: topic.clone(), side: Some(kind), node, ..change };
    let is_selected = |other: &Endpoint<'_>| table.selects(kind, &other.node(), topic) && obeys_overrides(*other);
    let mut selected = end.domain.endpoints(kind, topic).filter(is_selected);
    let is_safe = selected.all(|other| can_apply(other, &table) && keeps_matches(other, &table));
    (obeys_overrides(end) && is_safe).then_some(table)
}

/// Whether this override cannot crash the node. Humble's rclcpp throws on TRANSIENT_LOCAL with intra-process
/// communication, and a middleware cannot detect whether that is on.
fn can_apply(end: Endpoint<'_>, table: &QosOverride) -> bool {
    end.distribution() != Some("humble") || table.durability != Some(Durability::TransientLocal)
}

fn keeps_matches(end: Endpoint<'_>, table: &QosOverride) -> bool {
    let mut changed = end.detail.clone();
    table.apply(&mut changed.qos);
    let peers = |kind| end.domain.endpoints(kind, &end.detail.name).map(|peer| peer.detail);
    if end.detail.kind == Kind::Publisher {
        peers(Kind::Subscription).all(|reader| !is_match(end.detail, reader) || is_match(&changed, reader))
    } else {
        peers(Kind::Publisher).all(|sender| !is_match(sender, end.detail) || is_match(sender, &changed))
    }
}

/// Whether this is a publisher or subscription of a ROS node on this computer, other than a tool.
pub fn obeys_overrides(end: Endpoint<'_>) -> bool {
    let is_command = end.process().is_some_and(|process| process.name == "shoal");
    let is_of_topic = matches!(end.detail.kind, Kind::Publisher | Kind::Subscription);
    is_of_topic && !is_command && !end.is_remote() && Role::of_name(&end.node()) != Role::Tool
}

/// Every QoS policy in which the offer does not meet the request.
fn conflicts(offered: &Qos, requested: &Qos) -> Vec<PolicyKind> {
    // `qos_compatible` reports only the first conflict, so resolve each one in a copy and check again.
    let mut requested = *requested;
    let mut found = Vec::new();
    while let Err(policy) = qos_compatible(offered, &requested) {
        found.push(policy);
        match policy {
            PolicyKind::Reliability => requested.reliability = offered.reliability,
            PolicyKind::Durability => requested.durability = offered.durability,
            PolicyKind::Deadline => requested.deadline = offered.deadline,
            PolicyKind::Liveliness => requested.liveliness = offered.liveliness,
            PolicyKind::LivelinessLeaseDuration => requested.lease = offered.lease,
        }
    }
    found
}

/// Describes the request and the offer. The caller replaces READER and SENDER with the names of the nodes.
fn reason(policy: PolicyKind, offered: &Qos, requested: &Qos) -> String {
    match policy {
        PolicyKind::Reliability => "READER asks for RELIABLE, but SENDER offers BEST_EFFORT".to_owned(),
        PolicyKind::Durability => {
            "READER asks for earlier messages (TRANSIENT_LOCAL), but SENDER keeps none (VOLATILE)".to_owned()
        }
        PolicyKind::Deadline => format!(
            "READER asks for a message at least every {} (deadline), but SENDER promises {}",
            span(requested.deadline.unsigned_abs()),
            promised(offered.deadline)
        ),
        PolicyKind::Liveliness => format!(
            "READER asks for liveliness {}, but SENDER offers {}",
            liveliness(requested.liveliness),
            liveliness(offered.liveliness)
        ),
        PolicyKind::LivelinessLeaseDuration => format!(
            "READER asks for a sign of life at least every {} (lease), but SENDER promises {}",
            span(requested.lease.unsigned_abs()),
            promised(offered.lease)
        ),
    }
}

fn promised(ns: i64) -> String {
    match ns {
        Qos::INFINITE => "none".to_owned(),
        ns => format!("one every {}", span(ns.unsigned_abs())),
    }
}

fn liveliness(kind: Liveliness) -> &'static str {
    match kind {
        Liveliness::Automatic => "AUTOMATIC",
        Liveliness::ManualByNode => "MANUAL_BY_NODE",
        Liveliness::ManualByTopic => "MANUAL_BY_TOPIC",
    }
}

/// The change to the QoS profile of either endpoint that makes this policy match.
fn fix(policy: PolicyKind, offered: &Qos, requested: &Qos, from: &str, to: &str) -> String {
    let (name, at_reader, at_sender) = match policy {
        PolicyKind::Reliability => ("reliability", "BEST_EFFORT".to_owned(), "RELIABLE".to_owned()),
        PolicyKind::Durability => ("durability", "VOLATILE".to_owned(), "TRANSIENT_LOCAL".to_owned()),
        PolicyKind::Deadline => ("deadline", at_least(offered.deadline), span(requested.deadline.unsigned_abs())),
        PolicyKind::Liveliness => {
            ("liveliness", liveliness(offered.liveliness).to_owned(), liveliness(requested.liveliness).to_owned())
        }
        PolicyKind::LivelinessLeaseDuration => {
            ("liveliness_lease_duration", at_least(offered.lease), span(requested.lease.unsigned_abs()))
        }
    };
    // The `ros2` command takes the policy as a command-line option.
    if to.starts_with("/_ros2cli") {
        format!("ros2 topic echo --qos-{name} {} …", at_reader.to_lowercase())
    } else {
        format!("set {name}={at_reader} in the subscription of {to}, or {name}={at_sender} in the publisher of {from}")
    }
}

fn at_least(ns: i64) -> String {
    match ns {
        Qos::INFINITE => "none".to_owned(),
        ns => span(ns.unsigned_abs()),
    }
}

/// A finding if the subscription has `ignore_local_publications`, and the publisher is in the same context.
pub fn ignores_its_own(sender: Endpoint<'_>, reader: Endpoint<'_>) -> Option<Finding> {
    if !ignores_own_context(reader.detail) || reader.detail.ctx_id != sender.detail.ctx_id {
        return None;
    }
    let (name, node) = (&reader.detail.name, reader.node());
    let what = format!("{node} takes nothing on {name} that its own process publishes: it asked for that");
    let advice = format!("create the subscription of {node} without ignore_local_publications");
    Some(note(what, advice).cause(Cause::OwnProcess).verdict(Verdict::No).topic(name).nodes([node]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_registry::Reliability;

    #[test]
    fn every_policy_in_the_way_is_named_with_both_values() {
        let offered = Qos { reliability: Reliability::BestEffort, ..Qos::default() };
        let requested = Qos { durability: Durability::TransientLocal, deadline: 100_000_000, ..Qos::default() };
        let found = conflicts(&offered, &requested);
        assert_eq!(found, [PolicyKind::Reliability, PolicyKind::Durability, PolicyKind::Deadline]);
        let reason = reason(PolicyKind::Deadline, &offered, &requested);
        assert!(reason.contains("every 0.1 s") && reason.contains("promises none"), "{reason}");
        let fix = fix(PolicyKind::Reliability, &offered, &requested, "/lidar", "/_ros2cli_17");
        assert_eq!(fix, "ros2 topic echo --qos-reliability best_effort …");
        assert!(conflicts(&offered, &Qos { reliability: Reliability::BestEffort, ..Qos::default() }).is_empty());
    }
}
