//! A problem that `doctor`, `why`, `top` or `graph` reports, with its cause and its fix. [`ok`], [`remark`], [`note`]
//! or [`wrong`] creates it, and builders set its topic, nodes, verdict and so on.

use serde_json::{Value, json};
use shoal_rmw::tools::QosOverride;
use std::cmp::Reverse;

/// How certain and how serious a finding is.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Level {
    /// A measured fact that no healthy robot shows.
    Wrong,
    /// A fact that is rarely intended, or a guess.
    Note,
    /// A fact that healthy robots show too. `doctor` lists it only with `-v`.
    Remark,
    /// A check has passed.
    Ok,
}

impl Level {
    pub fn word(self) -> &'static str {
        match self {
            Level::Ok => "ok",
            Level::Note | Level::Remark => "note",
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
    pub nodes: Vec<String>,
    pub what: String,
    /// A shorter form of `what` for `top` and `graph`.
    pub brief: Option<String>,
    /// How to fix the problem, or an empty string.
    pub advice: String,
    /// The table for `SHOAL_CONFIG` that fixes the problem without a change of the node.
    pub config: Option<QosOverride>,
    /// The publisher that the finding calls silent may use intra-process communication instead.
    pub is_unseen: bool,
    is_guess: bool,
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
            config: None,
            is_unseen: false,
            is_guess: false,
        }
    }

    pub fn cause(self, cause: Cause) -> Finding {
        Finding { cause, ..self }
    }

    /// Sets the name of the topic, or of the service, that the finding is about.
    pub fn topic(self, name: &str) -> Finding {
        Finding { name: Some(name.to_owned()), ..self }
    }

    pub fn nodes(self, nodes: impl IntoIterator<Item = String>) -> Finding {
        Finding { nodes: nodes.into_iter().collect(), ..self }
    }

    pub fn brief(self, brief: String) -> Finding {
        Finding { brief: Some(brief), ..self }
    }

    pub fn level(self, level: Level) -> Finding {
        Finding { level, ..self }
    }

    pub fn verdict(self, verdict: Verdict) -> Finding {
        Finding { verdict, ..self }
    }

    pub fn fixed_by(self, config: Option<QosOverride>) -> Finding {
        Finding { config, ..self }
    }

    /// Sorts faults before notes, and then by their causes.
    pub fn rank(&self) -> impl Ord + use<> {
        (self.level, self.cause)
    }

    pub fn summary(&self) -> &str {
        self.brief.as_ref().unwrap_or(&self.what)
    }

    pub fn json(&self) -> Value {
        json!({
            "level": self.level.word(), "what": self.what, "advice": self.advice,
            "cause": self.cause.word(), "name": self.name, "nodes": self.nodes,
            "guess": self.is_guess, "config": self.config.as_ref().map(QosOverride::to_string),
        })
    }
}

pub fn ok(what: impl Into<String>) -> Finding {
    Finding::new(Level::Ok, Verdict::Yes, what, "")
}

/// A finding of the level `Note`. Its verdict defaults to "Yes, but".
pub fn note(what: impl Into<String>, advice: impl Into<String>) -> Finding {
    Finding::new(Level::Note, Verdict::YesBut, what, advice)
}

/// A fact without advice. Its verdict defaults to "Yes, but".
pub fn remark(what: impl Into<String>) -> Finding {
    Finding::new(Level::Remark, Verdict::YesBut, what, "")
}

/// A note with a fact, and with a guess at its cause.
pub fn guess(fact: &str, guess: &str, advice: &str) -> Finding {
    Finding { is_guess: true, ..note(format!("{fact}. A guess: {guess}"), advice) }
}

/// A fault. Its verdict defaults to "No".
pub fn wrong(what: impl Into<String>, advice: impl Into<String>) -> Finding {
    Finding::new(Level::Wrong, Verdict::No, what, advice)
}

/// Sorts the finding with the worst verdict first. Among equal verdicts, a fault leads, and a remark comes last.
pub fn sort_by_verdict(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| (Reverse(finding.verdict), finding.rank()));
}

/// Merges findings of one cause that are about the same name or the same nodes. The text of the first finding is kept.
pub fn joined(findings: Vec<Finding>) -> Vec<Finding> {
    let mut joined: Vec<(Finding, usize)> = Vec::new();
    for finding in findings {
        let same = |known: &Finding| {
            let is_about = known.name == finding.name || (!known.nodes.is_empty() && known.nodes == finding.nodes);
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

/// The kind of a finding. The order follows a message's path, so the first stage that fails sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    // What stops the whole robot.
    Full,
    Removed,
    Unreadable,
    PluginMissing,
    PluginDistribution,
    PluginVersion,
    Version,
    Config,
    // What the user has declared.
    Expectation,
    // A process or a link does not work.
    Stopped,
    Link,
    NoClock,
    Player,
    LockStep,
    // The endpoints do not match.
    Type,
    TypeHash,
    Qos,
    OwnProcess,
    // Nothing is published.
    Overdue,
    Quiet,
    Silent,
    // The other side is missing.
    Ended,
    DiscoveryOff,
    Limited,
    Domain,
    NetworkNamespace,
    User,
    Name,
    Bridge,
    OtherShm,
    Services,
    NoNode,
    NotUsed,
    NoServer,
    Nobody,
    // Messages are not taken, or calls not answered.
    Quota,
    DdsBridge,
    Stuck,
    Unanswered,
    Lifespan,
    TooEarly,
    Filter,
    Memory,
    SlowReader,
    Lost,
    Late,
    Goal,
    Unconfirmed,
    // Messages arrive, and are wrong or too many.
    Clock,
    Tf,
    Stamp,
    LogFlood,
    SameName,
    Rivals,
    Restarted,
    // Remarks.
    Inactive,
    OnlyViewed,
    Journal,
    OtherMiddleware,
    Daemon,
    Copies,
    LittleSpace,
    NoBridge,
    Release,
    #[serde(rename = "")]
    Other,
}

impl Cause {
    /// The cause as a word for scripts, such as `slow-reader`.
    pub fn word(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    pub fn is_mismatch(self) -> bool {
        matches!(self, Cause::Type | Cause::TypeHash | Cause::Qos)
    }

    /// Whether a reader gets only a part of the messages, because it takes them too late.
    pub fn is_slowness(self) -> bool {
        matches!(self, Cause::SlowReader | Cause::Memory)
    }

    pub fn is_silence(self) -> bool {
        matches!(self, Cause::Overdue | Cause::Quiet | Cause::Silent)
    }

    /// Whether the other side is missing, for no known reason.
    pub fn is_absence(self) -> bool {
        matches!(self, Cause::NoServer | Cause::Nobody)
    }

    /// Whether the other side is missing, and may be a remote node that no bridge reaches.
    pub fn may_be_remote(self) -> bool {
        matches!(self, Cause::Ended | Cause::Name | Cause::Domain | Cause::NoNode | Cause::Link)
    }

    /// One word for what is wrong with a subscription or service, for a table cell or a label.
    pub fn label(self) -> String {
        if self.is_mismatch() {
            "mismatch".into()
        } else if self.is_slowness() {
            "slow".into()
        } else {
            self.word()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_of_one_cause_about_one_name_or_node_are_one() {
        let about = |name, node: &str| note(node, "").cause(Cause::Qos).topic(name).nodes([node.to_owned()]);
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
