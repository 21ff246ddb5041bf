//! A problem that `doctor`, `why`, `top` or `graph` reports, with its fix.

use super::kind::Cause;
use serde_json::{json, Value};
use std::cmp::Reverse;

/// How certain and how serious a finding is.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Level {
    /// A measured fact that no healthy robot shows.
    Wrong,
    /// A hint: a guess, or a fact that may be intended.
    Note,
    /// A check has passed.
    Ok,
}

impl Level {
    pub fn word(self) -> &'static str {
        match self {
            Level::Ok => "ok",
            Level::Note => "note",
            Level::Wrong => "wrong",
        }
    }
}

/// Whether the messages arrive. A worse verdict is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Yes,
    YesBut,
    /// There is no evidence either way.
    CannotTell,
    Partly,
    No,
}

impl Verdict {
    pub fn words(self) -> &'static str {
        match self {
            Verdict::Yes => "Yes",
            Verdict::YesBut => "Yes, but",
            Verdict::CannotTell => "Cannot tell",
            Verdict::Partly => "Partly",
            Verdict::No => "No",
        }
    }

    /// The verdict as a word for scripts.
    pub fn word(self) -> String {
        self.words().to_lowercase().replace(',', "").replace(' ', "-")
    }

    /// The verdict on a whole topic, if this is the worst verdict on one of its endpoints. `has_evidence`: some
    /// messages were seen to arrive.
    pub fn of_whole(self, has_evidence: bool) -> Verdict {
        match (self, has_evidence) {
            (Verdict::No, true) => Verdict::Partly,
            (Verdict::CannotTell, true) => Verdict::YesBut,
            (Verdict::Yes | Verdict::YesBut, false) => Verdict::CannotTell,
            _ => self,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Finding {
    pub level: Level,
    pub cause: Cause,
    /// What the finding means for the messages of the endpoints that it is about.
    pub verdict: Verdict,
    /// The name of the topic or service, if the finding is about one.
    pub name: Option<String>,
    /// The nodes that the finding is about.
    pub nodes: Vec<String>,
    pub what: String,
    /// A shorter form of `what` for `top` and `graph`.
    pub brief: Option<String>,
    /// How to fix the problem, or an empty string.
    pub advice: String,
    /// How many ns ago the problem began, or 0 if that is unknown.
    pub age: u64,
}

impl Finding {
    fn new(level: Level, verdict: Verdict, what: impl Into<String>, advice: impl Into<String>) -> Finding {
        let (what, advice) = (what.into(), advice.into());
        Finding {
            level,
            cause: Cause::Other,
            verdict,
            name: None,
            nodes: Vec::new(),
            what,
            brief: None,
            advice,
            age: 0,
        }
    }

    pub fn cause(self, cause: Cause) -> Finding {
        Finding { cause, ..self }
    }

    pub fn on(self, name: &str) -> Finding {
        Finding { name: Some(name.to_owned()), ..self }
    }

    pub fn of(self, nodes: impl IntoIterator<Item = String>) -> Finding {
        Finding { nodes: nodes.into_iter().collect(), ..self }
    }

    pub fn brief(self, brief: String) -> Finding {
        Finding { brief: Some(brief), ..self }
    }

    pub fn level(self, level: Level) -> Finding {
        Finding { level, ..self }
    }

    pub fn means(self, verdict: Verdict) -> Finding {
        Finding { verdict, ..self }
    }

    pub fn aged(self, age: u64) -> Finding {
        Finding { age, ..self }
    }

    /// Sorts facts before hints, and then by their causes. Of several streams that have stopped, the first one is the
    /// likely cause.
    pub fn rank(&self) -> impl Ord {
        (self.level, self.cause, Reverse(self.age))
    }

    /// The short form of the finding if it has one, or else the full text.
    pub fn summary(&self) -> &str {
        self.brief.as_ref().unwrap_or(&self.what)
    }

    pub fn json(&self) -> Value {
        json!({
            "level": self.level.word(), "what": self.what, "advice": self.advice,
            "cause": self.cause.word(), "name": self.name, "nodes": self.nodes,
        })
    }
}

pub fn ok(what: impl Into<String>) -> Finding {
    Finding::new(Level::Ok, Verdict::Yes, what, "")
}

/// A hint. It means "Yes, but", unless it gets another verdict.
pub fn note(what: impl Into<String>, advice: impl Into<String>) -> Finding {
    Finding::new(Level::Note, Verdict::YesBut, what, advice)
}

/// A fault. It means "No", unless it gets another verdict.
pub fn wrong(what: impl Into<String>, advice: impl Into<String>) -> Finding {
    Finding::new(Level::Wrong, Verdict::No, what, advice)
}

/// Sorts the finding with the worst verdict first. Among equal verdicts, the first stage that fails leads.
pub fn sort_by_verdict(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| (Reverse(finding.verdict), finding.cause, Reverse(finding.age)));
}

/// Merges findings of one cause that are about the same name or the same nodes. The text of the first finding is kept.
pub fn joined(findings: Vec<Finding>) -> Vec<Finding> {
    let mut joined: Vec<(Finding, usize)> = Vec::new();
    for finding in findings {
        let same = |known: &Finding| {
            let is_about = known.name == finding.name || !known.nodes.is_empty() && known.nodes == finding.nodes;
            known.cause != Cause::Other && known.cause == finding.cause && is_about
        };
        match joined.iter_mut().find(|(known, _)| same(known)) {
            Some((first, more)) => {
                *more += 1;
                first.level = first.level.min(finding.level);
                first.verdict = first.verdict.max(finding.verdict);
                first.nodes.extend(finding.nodes);
            }
            None => joined.push((finding, 0)),
        }
    }
    let merged = joined.into_iter().map(|(mut first, more)| {
        if more > 0 {
            let texts = std::iter::once(&mut first.what).chain(&mut first.brief);
            for text in texts {
                *text += &format!(" ({more} more like this)");
            }
        }
        first.nodes.sort();
        first.nodes.dedup();
        first
    });
    merged.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_of_one_cause_about_one_name_or_node_are_one() {
        let about = |name, node: &str| note(node, "").cause(Cause::Qos).on(name).of([node.to_owned()]);
        let found = joined(vec![about("/a", "x"), ok("fine"), about("/b", "y"), about("/a", "z"), about("/c", "y")]);
        let texts: Vec<_> = found.iter().map(|finding| finding.what.as_str()).collect();
        assert_eq!(texts, ["x (1 more like this)", "fine", "y (1 more like this)"]);
        assert_eq!(found[0].nodes, ["x", "z"]);
    }

    #[test]
    fn no_verdict_is_yes_without_evidence() {
        let all = [Verdict::Yes, Verdict::YesBut, Verdict::CannotTell, Verdict::Partly, Verdict::No];
        let words = |has_evidence| all.map(|verdict| verdict.of_whole(has_evidence).word());
        assert_eq!(words(true), ["yes", "yes-but", "yes-but", "partly", "partly"]);
        assert_eq!(words(false), ["cannot-tell", "cannot-tell", "cannot-tell", "partly", "no"]);
    }
}
