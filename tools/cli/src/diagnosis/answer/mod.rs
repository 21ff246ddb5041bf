//! The verdict on one topic, service, action or node: whether its messages arrive, the reason, and the fix.
//!
//! A [`Question`] resolves the name that the user has given. Start at [`Answer::to`], which collects findings. Each
//! finding implies a verdict (`Finding::verdict`), and the worst one decides. "Yes" also needs evidence, that is,
//! messages that were seen to arrive. The `with_*` methods then add context.

mod question;
mod remarks;
mod unknown_name;

pub use question::{Question, Subject};

use super::cause::absent::other_shm;
use super::cause::bridge::{obstacles, quotas, reported_problems};
use super::cause::survey::{domain_findings, has_evidence, topic_findings};
use super::cause::topic::{Topic, TopicKind};
use super::cause::{action, duplicates, ended, isolation, network, node_state, upstream};
use super::finding::{Cause, Finding, Level, Verdict, joined, remark, sort_by_verdict};
use super::latency::paths;
use super::observe::Endpoint;
use super::role::Role;
use super::space::full;
use super::stages::LATE;
use crate::format::{count, distinct, latency, list, plural_noun, rate, span};
use serde_json::{Value, json};
use shoal_rmw::tools::DomainLocation;

pub struct Answer {
    pub verdict: Verdict,
    pub text: String,
    /// Unless the verdict is a plain "Yes", the first finding decides the verdict.
    pub findings: Vec<Finding>,
}

impl Answer {
    /// The answer for a topic, service or action.
    pub fn to(question: &Question<'_>, location: &DomainLocation) -> Answer {
        // `full` reports a full file system, in which no node can publish.
        let mut findings: Vec<Finding> = full(location, question.host).into_iter().collect();
        let Some(topic) = question.topic() else {
            findings.insert(0, unknown_name::finding(question));
            return Answer::of(findings, false).with_possible_reasons(&question.name, question, location);
        };
        // For an action, `topic` is its goal service. The action's other services and topics can break it too.
        let other_parts = action::findings(&topic, question.node.as_deref());
        let is_broken = !findings.is_empty() || other_parts.iter().any(|part| action::breaks(&topic, part));
        let has_evidence = has_evidence(&topic) && !is_broken;
        // A bridge's quota may have dropped only older messages. If any were taken, the verdict is "Partly", even if
        // the publisher is silent now.
        let has_taken = topic.readers.iter().any(|reader| reader.received().since_start.taken > 0);
        let quota_verdict = if has_taken { Verdict::Partly } else { Verdict::No };
        findings.extend(quotas(topic.domain, topic.name).into_iter().map(|finding| finding.verdict(quota_verdict)));
        findings.extend(topic_findings(&topic, true));
        findings.extend(other_parts);
        findings.extend(reported_problems(&topic));
        if !has_evidence && findings.iter().all(|finding| finding.verdict < Verdict::CannotTell) {
            findings.push(unused(&topic));
        }
        if has_evidence {
            for remark in remarks::of(&topic) {
                add_unique(&mut findings, remark);
            }
        }
        if findings.is_empty() {
            findings.extend(from_remote(&topic));
        }
        let answer = if findings.is_empty() {
            Answer { verdict: Verdict::Yes, text: success_text(&topic), findings }
        } else {
            Answer::of(findings, has_evidence)
        };
        answer.with_upstream(&topic).with_possible_reasons(&question.name, question, location)
    }

    /// The answer for a node: whether something is wrong on one of `topics`, which are narrowed to that node.
    pub fn about(
        node: Endpoint<'_>,
        name: &str,
        topics: &[Topic<'_>],
        question: &Question<'_>,
        location: &DomainLocation,
    ) -> Answer {
        let (host, domain) = (question.host, node.domain);
        let is_node = |other: &str| other == name;
        let mut findings: Vec<Finding> = full(location, host).into_iter().collect();
        findings.extend(node_state::halted_node(node, name));
        let is_working = findings.is_empty() && topics.iter().any(has_evidence);
        // `own` collects the findings about the node. `joined` merges those with the same cause and subject. With
        // `false`, `topic_findings` leaves out the states that are normal in a healthy robot.
        let mut own = joined(topics.iter().flat_map(|topic| topic_findings(topic, false)).collect());
        // The node's callbacks may block other nodes in its process, so check the topics of those neighbours too.
        let is_read_by_neighbour = |topic: &Topic<'_>| {
            topic.readers.iter().any(|end| end.detail.ctx_id == node.detail.ctx_id && end.node() != name)
                && !topics
                    .iter()
                    .any(|own| own.name == topic.name && own.readers.iter().all(|end| is_node(&end.node())))
        };
        let is_blamed = |it: &Finding| matches!(it.cause, Cause::SlowReader | Cause::Late | Cause::Stuck);
        let of_neighbours = domain_findings(host, domain, is_read_by_neighbour).into_iter();
        own.extend(of_neighbours.filter(|finding| is_blamed(finding) && finding.nodes.iter().any(|it| is_node(it))));
        own.extend(node_state::inactive(domain, is_node).map(|inactive| inactive.verdict(Verdict::CannotTell)));
        own.extend(ended::restarts(domain, is_node));
        own.extend(duplicates::duplicate_names(domain, is_node));
        let outputs = || {
            topics
                .iter()
                .filter(|topic| topic.kind == TopicKind::Topic && !topic.is_background())
                .filter(|topic| topic.senders.iter().any(|end| is_node(&end.node())))
        };
        // A node is silent if it has outputs, and nothing was ever published on any of them.
        let is_silent =
            outputs().next().is_some() && outputs().all(|topic| topic.senders.iter().all(|end| end.sent().total == 0));
        if is_silent {
            let unpublished = outputs().flat_map(|topic| topic_findings(topic, true));
            own.extend(joined(unpublished.filter(|finding| finding.cause == Cause::Silent).collect()));
        }
        // Idle inputs are normal, so minor findings on inputs count only if the node is silent or not working.
        let inputs = upstream::of_inputs(host, domain, name).into_iter();
        own.extend(joined(inputs.filter(|it| it.level == Level::Wrong || is_silent || !is_working).collect()));
        own.extend(joined(outputs().filter(|topic| has_evidence(topic)).flat_map(remarks::of).collect()));
        for finding in own {
            // A healthy node may have unused inputs and outputs, so only a definite fault can lead to "No".
            let verdict = if finding.level == Level::Wrong { Verdict::No } else { Verdict::CannotTell };
            let verdict = verdict.min(finding.verdict);
            add_unique(&mut findings, finding.verdict(verdict));
        }
        if !is_working && findings.iter().all(|finding| finding.verdict < Verdict::CannotTell) {
            let what = format!("the node {name} runs, but no message or call of it was seen to arrive");
            findings.push(remark(what).cause(Cause::Unconfirmed).verdict(Verdict::CannotTell).nodes([name.to_owned()]));
        }
        if findings.is_empty() {
            let text = format!("the node {name} runs, and nothing is wrong with its topics and services");
            return Answer { verdict: Verdict::Yes, text, findings };
        }
        let mut answer = Answer::of(findings, is_working);
        if let Some(topic) = topics.first() {
            answer = answer.with_upstream(topic);
        }
        match answer.first().filter(|first| first.cause.is_absence()).and_then(|first| first.name.clone()) {
            Some(missing) => answer.with_possible_reasons(&missing, question, location),
            None => answer,
        }
    }

    /// The answer from at least one finding. `has_evidence`: some messages were seen to arrive.
    fn of(mut findings: Vec<Finding>, has_evidence: bool) -> Answer {
        sort_by_verdict(&mut findings);
        Answer { verdict: findings[0].verdict.of_whole(has_evidence), text: findings[0].what.clone(), findings }
    }

    /// The finding that decides the verdict.
    pub fn first(&self) -> Option<&Finding> {
        if self.verdict == Verdict::Yes {
            return None;
        }
        self.findings.first()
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
        let Some(first) = self.first().filter(|first| first.cause.is_silence()) else { return self };
        let causes = upstream::causes(topic.host, topic.domain, first);
        if let Some(failure) = causes.iter().find(|it| upstream::has_failed(it)) {
            self.text += &format!(". Upstream, {}", failure.what);
            if !failure.advice.is_empty() {
                self.findings[0].advice.clone_from(&failure.advice);
                self.findings[0].config.clone_from(&failure.config);
            }
            if self.verdict == Verdict::CannotTell {
                self.verdict = Verdict::No;
            }
        }
        self.with_notes(causes)
    }

    /// If a finding says that an endpoint of `name` is missing, adds where it could be. The likeliest reasons are
    /// inserted before that finding: a bridge blocks the name, or nodes have another `/dev/shm` or are systemd
    /// services. The rest is appended. Answers without a missing endpoint get only the notes on bridges.
    fn with_possible_reasons(mut self, name: &str, question: &Question<'_>, location: &DomainLocation) -> Answer {
        let (host, domain_id) = (question.host, question.domain_id);
        if self.findings.first().is_some_and(|finding| matches!(finding.cause, Cause::Ended | Cause::OnlyViewed)) {
            // A node may have been started in a shell without RMW_IMPLEMENTATION.
            self = self.with_notes(isolation::other_middleware(host, domain_id));
        }
        let bridges = question.domain.into_iter().flat_map(|domain| obstacles(domain, name));
        let Some(absence) = self.findings.iter().position(|finding| finding.cause.is_absence()) else {
            self.findings.extend(bridges);
            if self.first().is_some_and(|first| first.cause.may_be_remote()) {
                self.findings.extend(network::problems(host, domain_id));
            }
            return self;
        };
        let number = isolation::domain_number(domain_id).filter(|number| host.other_shm.contains(number));
        let verdict = self.findings[absence].verdict;
        let elsewhere = number.map(other_shm).into_iter().chain(isolation::services(location));
        let reasons = bridges.chain(elsewhere.map(|reason| reason.topic(name)));
        // The reasons are at least notes: a more serious level is the lesser one.
        let level = self.findings[absence].level.min(Level::Note);
        self.findings.splice(absence..absence, reasons.map(|reason| reason.level(level).verdict(verdict)));
        if absence == 0 {
            self.text = self.findings[0].what.clone();
        }
        // Most users without a bridge have no other computer, so that fact comes last.
        let is_no_bridge_info = |finding: &Finding| finding.level == Level::Ok && finding.cause == Cause::NoBridge;
        let (no_bridge, network): (Vec<_>, Vec<_>) =
            network::other_computers(host, domain_id).into_iter().partition(is_no_bridge_info);
        self.findings.extend(network);
        self.findings.extend(isolation::hidden_users(host, domain_id));
        self.findings.extend(isolation::other_middleware(host, domain_id));
        self.findings.extend(question.domain.and_then(|domain| ended::last_death(host, domain, name)));
        match question.domain.filter(|domain| isolation::has_nodes(domain)) {
            Some(domain) => self = self.with_notes(node_state::inactive(domain, |_| true)),
            None => {
                self.findings.extend(isolation::other_domains(host, domain_id));
                self.findings.extend(isolation::other_directory(location, host, domain_id));
            }
        }
        self.findings.extend(no_bridge);
        self
    }

    /// Adds the findings about removed domain files. They replace all guesses about a missing node. They also weaken a
    /// "Yes", because nodes that this process cannot see may use the name too.
    pub fn with_removed(mut self, removed: Vec<Finding>) -> Answer {
        let (mut serious, notes): (Vec<_>, Vec<_>) = removed.into_iter().partition(|it| it.level == Level::Wrong);
        self.findings.extend(notes);
        if serious.is_empty() {
            return self;
        }
        let is_guess =
            |cause: Cause| cause.is_absence() || matches!(cause, Cause::NoNode | Cause::Unreadable | Cause::NoBridge);
        serious.extend(self.findings.into_iter().filter(|finding| !is_guess(finding.cause)));
        Answer::of(serious, !matches!(self.verdict, Verdict::No | Verdict::CannotTell))
    }

    /// Adds the findings that the answer does not have yet.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = Finding>) -> Answer {
        for note in notes {
            add_unique(&mut self.findings, note);
        }
        self
    }

    pub fn json(&self, question: &Question<'_>, endpoints: Value) -> Value {
        json!({
            "name": question.name, "node": question.node, "domain": question.domain_id,
            "verdict": self.verdict.word(),
            "answer": self.text, "advice": self.advice(),
            "findings": self.findings.iter().map(Finding::json).collect::<Vec<_>>(),
            "endpoints": endpoints,
        })
    }
}

/// Adds a finding, unless the list has one with the same cause and name.
fn add_unique(findings: &mut Vec<Finding>, new: Finding) {
    if !findings.iter().any(|known| known.cause == new.cause && (new.name.is_none() || known.name == new.name)) {
        findings.push(new);
    }
}

/// The finding for a topic or service on which neither a delivery nor a failure was observed.
fn unused(topic: &Topic<'_>) -> Finding {
    let nodes = distinct(topic.readers.iter().map(|end| end.started_node()));
    let what = match topic.kind {
        TopicKind::Service if topic.senders.is_empty() => {
            format!("{} offers {}, and nobody calls it now", list(&nodes), topic.name)
        }
        _ if topic.endpoints().all(Endpoint::is_remote) => {
            format!("all nodes that use {} are remote, so only their computers can see what arrives", topic.name)
        }
        _ => format!("nothing was seen to arrive on {}", topic.name),
    };
    remark(what).cause(Cause::Unconfirmed).verdict(Verdict::CannotTell).topic(topic.name).nodes(nodes)
}

/// The finding for messages that arrive from a publisher whose counts are not known here.
fn from_remote(topic: &Topic<'_>) -> Option<Finding> {
    let remote = topic.senders.iter().find(|sender| topic.kind == TopicKind::Topic && sender.is_remote())?.node();
    let what = format!("{}. {remote} is remote, and a bridge cannot count every loss", success_text(topic));
    Some(remark(what).cause(Cause::Unconfirmed).topic(topic.name).nodes([remote]))
}

fn success_text(topic: &Topic<'_>) -> String {
    let mut nodes = topic.readers_in(Role::Node);
    nodes.retain(|reader| topic.senders_for(*reader).next().is_some());
    let used: Vec<_> = topic.senders.iter().copied().filter(|sender| sender.sent().total > 0).collect();
    let [senders, readers] = [&used, &nodes].map(|ends| distinct(ends.iter().map(|end| end.started_node())));
    let (from, to, name) = (list(&senders), list(&readers), topic.name);
    if topic.kind == TopicKind::Service {
        return format!("{to} answers {from} on {name}");
    }
    // The rate of one second says little about irregular traffic.
    let is_irregular = topic.senders.iter().any(|sender| sender.is_irregular());
    let rate_of = |sender: &Endpoint<'_>| match sender.send_pattern() {
        Some(pattern) if sender.is_irregular() => pattern.mean_rate(),
        _ => sender.sent().per_second,
    };
    let all: f64 = topic.senders.iter().map(rate_of).sum();
    let newest = topic.senders.iter().filter_map(|sender| sender.silence()).min();
    let when = newest.map(|age| format!(", the last one {} ago", span(age))).unwrap_or_default();
    let ty = topic.senders.first().map_or("", |sender| sender.detail.type_name.as_str());
    let verb = if readers.len() == 1 { "gets" } else { "get" };
    let total: u64 = topic.senders.iter().map(|sender| sender.sent().total).sum();
    let amount = if is_irregular {
        format!("{} {} per second on average, at irregular times", rate(all), plural_noun(ty))
    } else if all > 0.0 {
        format!("{} {} per second", rate(all), plural_noun(ty))
    } else {
        format!("{} so far", count(total as usize, "message"))
    };
    let hops = paths(topic.host, &topic.senders).concat();
    let slowest = hops.iter().filter(|hop| hop.is_in_callback).max_by_key(|hop| hop.total());
    let delay = slowest
        .filter(|hop| hop.total() >= LATE)
        .map(|hop| format!(". On their way, the data spend {} at {}", latency(hop.total()), hop.input.node()));
    format!(
        "{to} {verb} what {from} {} on {name}: {amount}{when}{}",
        verb_for(senders.len()),
        delay.unwrap_or_default()
    )
}

fn verb_for(nodes: usize) -> &'static str {
    if nodes == 1 { "publishes" } else { "publish" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::wrong;

    #[test]
    fn a_cause_that_stops_messages_comes_before_one_that_lets_them_arrive() {
        let stamp = wrong("a stamp", "").cause(Cause::Clock).verdict(Verdict::YesBut);
        let answer = Answer::of(vec![stamp, wrong("no match", "").cause(Cause::Qos)], false);
        assert_eq!((answer.verdict, answer.text.as_str()), (Verdict::No, "no match"));
        assert_eq!(answer.more()[0].cause, Cause::Clock);
    }
}
