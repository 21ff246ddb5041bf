//! The verdict on one topic, service, action or node: whether its messages arrive, the reason, and the fix.
//!
//! `question` resolves the name, and `nothing` explains a name that no endpoint has.

mod nothing;
mod question;

pub use question::Question;

use super::cause::absent::other_shm;
use super::cause::bridge::{obstacles, quotas};
use super::cause::dds::bridge_troubles;
use super::cause::survey::{sender_finding, troubles};
use super::cause::topic::{Topic, TopicKind};
use super::cause::{action, apart, ended, lifecycle, network, process, quiet, rivals, upstream};
use super::finding::{joined, Finding, Level};
use super::observe::{Endpoint, Host};
use super::role::Role;
use super::space::full;
use crate::format::{count, distinct, list, rate, span, things};
use nothing::nothing;
use serde_json::{json, Value};
use shoal_registry::Reliability;
use shoal_rmw::{remote_identity, Place};
use std::collections::HashSet;

const UNCONFIRMED: &str = ". Beyond the bridge, only a best-effort subscription itself can tell what the network loses";

/// The causes of findings that only say that something is missing.
const UNEXPLAINED: [&str; 3] = ["nobody", "no-server", "no-node"];

/// Whether the messages arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Yes,
    YesBut,
    Partly,
    No,
}

impl Verdict {
    pub fn words(self) -> &'static str {
        match self {
            Verdict::Yes => "Yes",
            Verdict::YesBut => "Yes, but",
            Verdict::Partly => "Partly",
            Verdict::No => "No",
        }
    }
}

pub struct Answer {
    pub verdict: Verdict,
    pub text: String,
    /// Unless the verdict is a plain "Yes", the first finding decides the verdict.
    pub findings: Vec<Finding>,
}

impl Answer {
    /// The answer for a topic, service or action.
    pub fn to(question: &Question<'_>, place: &Place) -> Answer {
        let mut findings: Vec<Finding> = full(&place.root, question.host).into_iter().collect();
        let Some(topic) = question.topic() else {
            findings.insert(0, nothing(question));
            return Answer::of(findings, false).with_possible_reasons(question, place);
        };
        let other_parts = action::findings(&topic, question.node.as_deref());
        let gets_something = gets_something(&topic) && !other_parts.iter().any(|part| action::breaks(&topic, part));
        findings.extend(quotas(topic.home, topic.name));
        findings.extend(troubles(&topic, true));
        findings.extend(other_parts);
        findings.extend(bridge_troubles(topic.home, topic.name));
        let answer = if findings.is_empty() {
            Answer { verdict: Verdict::Yes, text: all_is_well(&topic), findings }
        } else {
            Answer::of(findings, gets_something)
        };
        answer.with_upstream(&topic).with_possible_reasons(question, place)
    }

    /// The answer for a node: whether something is wrong on one of `topics`, which are narrowed to that node.
    pub fn about(node: Endpoint<'_>, name: &str, topics: &[Topic<'_>], host: &Host, place: &Place) -> Answer {
        let mut findings: Vec<Finding> = topics.iter().flat_map(Topic::losses).collect();
        let has_losses = !findings.is_empty();
        findings.extend(joined(topics.iter().flat_map(|topic| troubles(topic, false)).collect()));
        findings.extend(process::stopped(node, name));
        findings.extend(full(&place.root, host));
        let inputs = topics.first().map(|topic| upstream::of_inputs(topic.host, topic.home, name)).unwrap_or_default();
        let is_fed = topics.iter().any(|topic| has_traffic(topic, name));
        let mut remarks = ended::restarts(node.domain, |other| other == name);
        remarks.extend(rivals::namesakes(node.domain, |other| other == name));
        let inactive = lifecycle::inactive(node.domain, |other| other == name);
        let answer = if has_losses || findings.iter().any(|finding| finding.level == Level::Wrong) {
            Answer::of(findings, !node.is_stopped() && topics.iter().any(gets_something))
        } else if let Some(inactive) = &inactive {
            Answer::of(vec![inactive.clone()], false).with_notes(findings)
        } else if inputs.is_empty() && remarks.is_empty() {
            let text = format!("the node {name} runs, and nothing is wrong with its topics and services");
            Answer { verdict: Verdict::Yes, text, findings }
        } else {
            // A node that has traffic may not need all its inputs.
            let unused = inputs.iter().cloned().map(|input| if is_fed { input.mild() } else { input });
            Answer::of(joined(remarks.iter().cloned().chain(unused).collect()), false).with_notes(findings)
        };
        let answer = match topics.first() {
            Some(topic) => answer.with_upstream(topic),
            None => answer,
        };
        answer.with_notes(inactive.into_iter().chain(remarks).chain(joined(inputs)))
    }

    /// The answer from at least one finding. `gets_something`: at least one node gets messages of a sender.
    fn of(mut findings: Vec<Finding>, gets_something: bool) -> Answer {
        findings.sort_by_key(|finding| (finding.is_mild(), finding.rank()));
        let first = &findings[0];
        // A full file system and a publisher that sends nothing affect every reader.
        let affects_all = ["full", "silent", "player", "no-clock"].contains(&first.cause);
        let verdict = if first.is_mild() {
            Verdict::YesBut
        } else if first.cause == "slow-reader" || gets_something && !affects_all {
            Verdict::Partly
        } else {
            Verdict::No
        };
        Answer { verdict, text: first.what.clone(), findings }
    }

    /// The finding that decides the verdict.
    fn first(&self) -> Option<&Finding> {
        self.findings.first().filter(|_| self.verdict != Verdict::Yes)
    }

    /// The fix for the finding that decides the verdict, or an empty string.
    pub fn advice(&self) -> &str {
        self.first().map_or("", |first| &first.advice)
    }

    /// The findings that do not decide the verdict.
    pub fn more(&self) -> &[Finding] {
        &self.findings[usize::from(self.first().is_some())..]
    }

    /// If a node is silent, adds what is wrong with its inputs.
    fn with_upstream(mut self, topic: &Topic<'_>) -> Answer {
        let Some(first) = self.first().filter(|first| quiet::CAUSES.contains(&first.cause)) else { return self };
        let causes = upstream::causes(topic.host, topic.home, first);
        if let Some(advice) = upstream::advice(&causes) {
            self.findings[0].advice = advice;
        }
        self.with_notes(causes)
    }

    /// If something is missing without an explanation, adds possible reasons. Those with evidence come first: a bridge
    /// blocks the name, or the missing node has another `/dev/shm` or is a systemd service. Other answers only get the
    /// notes on bridges.
    fn with_possible_reasons(mut self, question: &Question<'_>, place: &Place) -> Answer {
        let bridges = question.home.into_iter().flat_map(|home| obstacles(home, &question.name));
        let Some(at) = self.findings.iter().position(|finding| ["nobody", "no-server"].contains(&finding.cause)) else {
            self.findings.extend(bridges);
            return self;
        };
        let domain = question.domain.parse().ok().filter(|domain| question.host.other_shm.contains(domain));
        let level = self.findings[at].level;
        let elsewhere = domain.map(other_shm).into_iter().chain(apart::services(place));
        let reasons = bridges.chain(elsewhere.map(|reason| reason.on(&question.name)));
        self.findings.splice(at..at, reasons.map(|reason| reason.level(level)));
        self.text = self.findings[0].what.clone();
        match question.home.filter(|home| apart::has_nodes(home)) {
            Some(home) if question.topic().is_none() => self.findings.extend(lifecycle::inactive(home, |_| true)),
            Some(_) => {}
            None => self.findings.extend(apart::other_domains(question.host, question.domain)),
        }
        self.findings.push(network::other_computers(question.host, question.domain));
        self
    }

    /// Adds the findings on removed files. They explain a missing node better than any guess does. They also qualify a
    /// "Yes", because nodes that this process cannot see may use the name too.
    pub fn with_removed(mut self, removed: Vec<Finding>) -> Answer {
        let (mut serious, notes): (Vec<_>, Vec<_>) = removed.into_iter().partition(|it| it.level == Level::Wrong);
        self.findings.extend(notes);
        if serious.is_empty() {
            return self;
        }
        let is_guess = |cause| UNEXPLAINED.contains(&cause) || ["unreadable", "no-bridge"].contains(&cause);
        serious.extend(self.findings.into_iter().filter(|finding| !is_guess(finding.cause)));
        Answer::of(serious, self.verdict != Verdict::No)
    }

    /// Adds the findings that the answer does not have yet.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = Finding>) -> Answer {
        for note in notes {
            let is_same =
                |known: &Finding| known.cause == note.cause && (note.name.is_none() || known.name == note.name);
            if !self.findings.iter().any(is_same) {
                self.findings.push(note);
            }
        }
        self
    }

    pub fn json(&self, question: &Question<'_>, endpoints: Value) -> Value {
        json!({
            "name": question.name, "node": question.node, "domain": question.domain,
            "verdict": self.verdict.words().to_lowercase().replace(", ", "-"),
            "answer": self.text, "advice": self.advice(),
            "findings": self.findings.iter().map(Finding::json).collect::<Vec<_>>(),
            "endpoints": endpoints,
        })
    }
}

/// Whether a node of the robot gets messages of a sender that still sends.
fn gets_something(topic: &Topic<'_>) -> bool {
    let sends = |sender: &&Endpoint<'_>| {
        sender.sent().total > 0 && !sender.is_stopped() && sender_finding(topic, **sender).is_none_or(|it| it.is_mild())
    };
    let sending: HashSet<_> = topic.senders.iter().filter(sends).map(|sender| sender.detail.slot).collect();
    topic.readers_in(Role::Node).into_iter().any(|reader| {
        let mut pairing = topic.pairing(reader);
        pairing.senders.retain(|sender| sending.contains(&sender.detail.slot));
        !pairing.senders.is_empty() && pairing.trouble().is_none_or(|trouble| trouble.cause == "slow-reader")
    })
}

/// Whether the node has ever sent or taken something on this topic or service.
fn has_traffic(topic: &Topic<'_>, node: &str) -> bool {
    let mut own = topic.endpoints().filter(|end| end.node() == node);
    own.any(|end| end.sent().total > 0 || end.received().stats.newest_taken > 0)
}

fn all_is_well(topic: &Topic<'_>) -> String {
    let nodes = topic.readers_in(Role::Node);
    let [senders, readers] = [&topic.senders, &nodes].map(|ends| distinct(ends.iter().map(|end| end.started_node())));
    let (from, to, name) = (list(&senders), list(&readers), topic.name);
    if topic.kind == TopicKind::Service {
        return match senders.len() {
            0 => format!("{to} offers {name}, and nobody calls it now"),
            _ => format!("{to} answers {from} on {name}"),
        };
    }
    // The rate of one second says little about irregular traffic.
    let is_irregular = topic.senders.iter().any(|sender| sender.is_irregular());
    let rate_of = |sender: &Endpoint<'_>| match sender.rhythm() {
        Some(rhythm) if sender.is_irregular() => rhythm.mean_rate(),
        _ => sender.sent().per_second,
    };
    let all: f64 = topic.senders.iter().map(rate_of).sum();
    let newest = topic.senders.iter().filter_map(|sender| Some(sender.newest()?.age())).min();
    let when = newest.map(|age| format!(", the last one {} ago", span(age))).unwrap_or_default();
    let ty = topic.senders.first().map_or("", |sender| sender.detail.type_name.as_str());
    let verb = if readers.len() == 1 { "gets" } else { "get" };
    let total: u64 = topic.senders.iter().map(|sender| sender.sent().total).sum();
    let amount = if is_irregular {
        format!("{} {} per second on average, at irregular times", rate(all), things(ty))
    } else if all > 0.0 {
        format!("{} {} per second", rate(all), things(ty))
    } else {
        format!("{} so far", count(total as usize, "message"))
    };
    let is_unconfirmed = |end: &Endpoint<'_>| {
        remote_identity(end.detail).is_some() && end.detail.qos.reliability == Reliability::BestEffort
    };
    let doubt = if nodes.iter().any(is_unconfirmed) { UNCONFIRMED } else { "" };
    format!("{to} {verb} what {from} {} on {name}: {amount}{when}{doubt}", publish(senders.len()))
}

fn publish(nodes: usize) -> &'static str {
    if nodes == 1 {
        "publishes"
    } else {
        "publish"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::wrong;

    #[test]
    fn a_cause_that_stops_messages_comes_before_one_that_lets_them_arrive() {
        for mild in ["clock", "stamp", "log-flood", "lost"] {
            let answer = Answer::of(vec![wrong("mild", "").cause(mild), wrong("no match", "").cause("qos")], false);
            assert_eq!((answer.verdict, answer.text.as_str()), (Verdict::No, "no match"));
            assert_eq!(answer.more()[0].cause, mild);
        }
    }
}
