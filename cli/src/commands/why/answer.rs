//! The first lines of `why`: the verdict, the reason, and the fix.

use super::node::NodeReport;
use super::nothing::nothing;
use super::question::Question;
use crate::diagnosis::cause::absent::other_shm;
use crate::diagnosis::cause::apart;
use crate::diagnosis::cause::bridge::{obstacles, quotas};
use crate::diagnosis::cause::dds::bridge_troubles;
use crate::diagnosis::cause::delivery::ReaderAndSenders;
use crate::diagnosis::cause::replay;
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::finding::{joined, note, Finding, Level};
use crate::diagnosis::space::full;
use crate::format::{distinct, list, rate, span, things};
use serde_json::{json, Value};
use shoal_rmw::Place;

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

    /// The verdict for a finding with this cause.
    fn of(cause: &str) -> Verdict {
        match cause {
            "clock" | "stamp" | "log-flood" | "lost" => Verdict::YesBut,
            "slow-reader" => Verdict::Partly,
            _ => Verdict::No,
        }
    }
}

pub struct Answer {
    pub verdict: Verdict,
    pub text: String,
    pub advice: String,
    /// The findings after the first one.
    pub more: Vec<Finding>,
    first: Option<Finding>,
}

impl Answer {
    pub fn to(question: &Question<'_>, place: &Place) -> Answer {
        let full = full(&place.root, question.host);
        let Some(topic) = question.topic() else {
            return Answer::of(
                with_missing_end(question, place, [nothing(question)].into_iter().chain(full).collect()),
                false,
            );
        };
        let quotas = question.home.into_iter().flat_map(|home| quotas(home, &question.name));
        let mut findings: Vec<Finding> = full.into_iter().chain(quotas).chain(topic.troubles(true)).collect();
        findings.extend(question.home.into_iter().flat_map(|home| bridge_troubles(home, &question.name)));
        if let Some(silence) = silence(&topic).filter(|_| findings.is_empty()) {
            let is_sender = |node: &str| silence.nodes.iter().any(|sender| sender == node);
            findings.push(replay::missing_clock(topic.home, is_sender).unwrap_or(silence));
        }
        if findings.is_empty() {
            Answer { more: bridges(question).collect(), ..Answer::fine(all_is_well(&topic)) }
        } else {
            Answer::of(with_missing_end(question, place, findings), topic.pairings().iter().any(works))
        }
    }

    /// The answer for a node: whether something is wrong on one of its topics or services.
    pub fn about(report: &NodeReport<'_>) -> Answer {
        let mut findings: Vec<Finding> = report.topics.iter().flat_map(Topic::losses).collect();
        let has_losses = !findings.is_empty();
        findings.extend(joined(report.topics.iter().flat_map(|topic| topic.troubles(false)).collect()));
        if has_losses || findings.iter().any(|finding| finding.level == Level::Wrong) {
            return Answer::of(findings, report.topics.iter().flat_map(Topic::pairings).any(|pairing| works(&pairing)));
        }
        Answer { more: findings, ..Answer::fine(report.summary()) }
    }

    /// Adds the findings on removed files. They explain a missing node better than any guess does. They also qualify a
    /// "Yes", because nodes that this process cannot see may use the name too.
    pub fn with(mut self, removed: Vec<Finding>) -> Answer {
        let (mut serious, notes): (Vec<_>, Vec<_>) = removed.into_iter().partition(|it| it.level == Level::Wrong);
        self.more.extend(notes);
        if serious.is_empty() {
            return self;
        }
        let is_guess = |cause| ["nobody", "no-server", "no-node", "unreadable"].contains(&cause);
        serious.extend(self.first.filter(|first| !is_guess(first.cause)));
        serious.extend(self.more.into_iter().filter(|finding| !is_guess(finding.cause)));
        Answer::of(serious, self.verdict != Verdict::No)
    }

    /// Adds the notes whose causes are not among the findings yet.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = Finding>) -> Answer {
        let is_new = |note: &Finding| self.first.iter().chain(&self.more).all(|finding| finding.cause != note.cause);
        let notes: Vec<Finding> = notes.into_iter().filter(is_new).collect();
        self.more.extend(notes);
        self
    }

    fn fine(text: String) -> Answer {
        Answer { verdict: Verdict::Yes, text, advice: String::new(), more: Vec::new(), first: None }
    }

    /// The answer from at least one finding. `gets_something`: at least one reader gets all messages of a sender.
    fn of(mut findings: Vec<Finding>, gets_something: bool) -> Answer {
        findings.sort_by_key(|finding| (finding.level, Verdict::of(finding.cause) == Verdict::YesBut));
        let first = findings.remove(0);
        let verdict = match Verdict::of(first.cause) {
            // A full file system and a publisher that sends nothing affect every reader, so the verdict stays "No" for them.
            Verdict::No if gets_something && !["full", "silent", "player", "no-clock"].contains(&first.cause) => {
                Verdict::Partly
            }
            verdict => verdict,
        };
        Answer { verdict, text: first.what.clone(), advice: first.advice.clone(), more: findings, first: Some(first) }
    }

    pub fn json(&self, question: &Question<'_>, endpoints: Value) -> Value {
        let findings = self.first.iter().chain(&self.more);
        json!({
            "name": question.name, "node": question.node, "domain": question.domain,
            "verdict": self.verdict.words().to_lowercase().replace(", ", "-"),
            "answer": self.text, "advice": self.advice,
            "findings": findings.map(Finding::json).collect::<Vec<_>>(),
            "endpoints": endpoints,
        })
    }
}

/// A note for each bridge that hides the name from other computers.
fn bridges<'a>(question: &'a Question<'_>) -> impl Iterator<Item = Finding> + 'a {
    question.home.into_iter().flat_map(|home| obstacles(home, &question.name))
}

/// If one side is missing without an explanation, puts possible reasons before that finding: a bridge blocks the
/// name, or the missing node has another `/dev/shm` or is a systemd service. Otherwise the notes on bridges come last.
fn with_missing_end(question: &Question<'_>, place: &Place, mut findings: Vec<Finding>) -> Vec<Finding> {
    let Some(at) = findings.iter().position(|finding| ["nobody", "no-server"].contains(&finding.cause)) else {
        findings.extend(bridges(question));
        return findings;
    };
    let domain = question.domain.parse().ok().filter(|domain| question.host.other_shm.contains(domain));
    let level = findings[at].level;
    let elsewhere = domain.map(other_shm).into_iter().chain(apart::services(place));
    let reasons = bridges(question).chain(elsewhere.map(|reason| reason.on(&question.name)));
    findings.splice(at..at, reasons.map(|reason| Finding { level, ..reason }));
    findings
}

/// Whether messages were sent to this reader, and the reader has no problem.
fn works(pairing: &ReaderAndSenders<'_>) -> bool {
    pairing.senders.iter().any(|sender| sender.sent().total > 0) && pairing.trouble().is_none()
}

/// A finding if the endpoints match, but no publisher has ever sent a message.
fn silence(topic: &Topic<'_>) -> Option<Finding> {
    let senders = distinct(topic.senders.iter().map(|sender| sender.node()));
    let is_silent = topic.kind == TopicKind::Topic && topic.senders.iter().all(|sender| sender.sent().total == 0);
    (is_silent && !senders.is_empty()).then(|| {
        let what = format!(
            "{} {} published nothing on {} yet",
            list(&senders),
            if senders.len() == 1 { "has" } else { "have" },
            topic.name
        );
        let advice =
            format!("the endpoints match, so check why {} does not publish (its log, its own inputs)", senders[0]);
        note(what, advice).cause("silent").on(topic.name).of(senders)
    })
}

fn all_is_well(topic: &Topic<'_>) -> String {
    let [senders, readers] = [&topic.senders, &topic.readers].map(|ends| distinct(ends.iter().map(|end| end.node())));
    let (from, to, name) = (list(&senders), list(&readers), topic.name);
    if topic.kind == TopicKind::Service {
        return match senders.len() {
            0 => format!("{to} offers {name}, and nobody calls it now"),
            _ => format!("{to} answers {from} on {name}"),
        };
    }
    let all: f64 = topic.senders.iter().map(|sender| sender.sent().per_second).sum();
    let newest = topic.senders.iter().filter_map(|sender| Some(sender.newest()?.age())).min();
    let when = newest.map(|age| format!(", the last one {} ago", span(age))).unwrap_or_default();
    let ty = topic.senders.first().map_or("", |sender| sender.detail.type_name.as_str());
    let verb = if readers.len() == 1 { "gets" } else { "get" };
    format!(
        "{to} {verb} what {from} {} on {name}: {} {} per second{when}",
        publish(senders.len()),
        rate(all),
        things(ty)
    )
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
            assert_eq!(answer.more[0].cause, mild);
        }
    }
}
