//! Tells the user why `echo`, `record` or `play` still waits for a topic or node, with the diagnosis of `why`.

use crate::diagnosis::answer::{Answer, Question, Subject};
use crate::diagnosis::cause::isolation;
use crate::diagnosis::finding::{Cause, Finding, Verdict};
use crate::diagnosis::observe::{Host, Snapshot, full_name};
use crate::diagnosis::role::Role;
use crate::format::plain;
use crate::status_line::StatusLine;
use clap::ArgMatches;
use shoal_bags::full_topic;
use shoal_registry::{Detail, Kind, Observer};
use shoal_rmw::tools::DomainLocation;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// How long a command waits before it explains. Nodes that were started together with the command need this time.
const EXPLANATION_DELAY: Duration = Duration::from_secs(2);

/// A measurement of this length shows whether simulated time stands still.
const CLOCK_WINDOW: Duration = Duration::from_millis(200);

/// What a command waits for.
pub enum Awaited {
    /// A message of a topic, for the node with this name.
    Message { topic: String, node: String },
    /// A publisher or a node with each of these names. Without names: any node of the robot.
    Names(Subject, Vec<String>),
}

/// Prints the explanation after a while, unless it is dropped before.
pub struct DelayedExplanation {
    skip_delay: Sender<()>,
    thread: JoinHandle<()>,
}

impl DelayedExplanation {
    /// Returns once the explanation is printed.
    pub fn explain_now(self) {
        // The thread may have explained and ended already.
        let _ = self.skip_delay.send(());
        let _ = self.thread.join();
    }
}

impl Awaited {
    /// What `record` or `play` waits for. `None` for all other commands.
    pub fn of_command(matches: &ArgMatches) -> Option<Awaited> {
        let (command, matches) = matches.subcommand()?;
        let (subject, options): (Subject, &[&str]) = match command {
            "record" => (Subject::Topic, &["names", "topics"]),
            "play" => (Subject::Node, &["wait_for"]),
            _ => return None,
        };
        let names = options.iter().filter_map(|option| matches.get_many::<String>(option)).flatten();
        let names = names.filter(|name| !name.ends_with('*')).map(|name| full_topic(name));
        Some(Awaited::Names(subject, names.collect()))
    }

    pub fn explain_later(self, location: DomainLocation, domain: &str) -> std::io::Result<DelayedExplanation> {
        let (skip_delay, delay_skipped) = channel();
        let domain = domain.to_owned();
        let thread = std::thread::Builder::new().name("waiting".into()).spawn(move || {
            if delay_skipped.recv_timeout(EXPLANATION_DELAY) != Err(RecvTimeoutError::Disconnected) {
                self.explain(&location, &domain);
            }
        })?;
        Ok(DelayedExplanation { skip_delay, thread })
    }

    /// Prints to the standard error why something is missing now, or nothing if all is there.
    pub fn explain(&self, location: &DomainLocation, domain: &str) {
        let mut sentences = Vec::new();
        for sentence in isolation::sentences(&self.findings(location, domain)) {
            if !sentences.contains(&sentence) {
                StatusLine::new().print(&plain(&sentence));
                sentences.push(sentence);
            }
        }
    }

    fn findings(&self, location: &DomainLocation, domain: &str) -> Vec<Finding> {
        match self {
            Awaited::Message { topic, node } => {
                let host = Host::measure(location, CLOCK_WINDOW);
                let narrowed = Question::new(&host, domain, topic, Some(node));
                let question = if narrowed.topic().is_some() { narrowed } else { Question { node: None, ..narrowed } };
                // Drop the findings about this command's own QoS, which the user cannot change.
                reasons(&question, location)
                    .into_iter()
                    .filter(|it| !matches!(it.cause, Cause::TooEarly | Cause::Unconfirmed))
                    .collect()
            }
            Awaited::Names(subject, names) => missing_names(location, domain, *subject, names),
        }
    }
}

/// The findings that explain a "No" or "Cannot tell" of `shoal why`.
pub fn reasons(question: &Question<'_>, location: &DomainLocation) -> Vec<Finding> {
    let answer = Answer::to(question, location);
    if matches!(answer.verdict, Verdict::No | Verdict::CannotTell) { answer.findings } else { Vec::new() }
}

/// The findings for the `names` that nothing provides. Scans the whole host only if a name is missing, because that is
/// slow among a thousand processes.
fn missing_names(location: &DomainLocation, domain: &str, subject: Subject, names: &[String]) -> Vec<Finding> {
    let Ok(observer) = Observer::open(&location.root, location.access, domain) else { return Vec::new() };
    let snapshot = Snapshot::take(&observer, domain);
    let departed = observer.departed();
    let ended = departed.iter().map(|left| &left.detail).chain(&snapshot.destroyed).chain(&snapshot.dead);
    let known: Vec<&Detail> = snapshot.live.iter().chain(ended).filter(|it| subject.includes(it.kind)).collect();
    if names.is_empty() {
        let is_other_node = |node: &Detail| node.name != shoal_bags::PlayerState::NODE;
        if snapshot.nodes().any(|node| is_other_node(node) && Role::of_name(&node.name) != Role::Tool) {
            return Vec::new();
        }
        return isolation::of_empty_domain(location, &Host::measure(location, Duration::ZERO), domain);
    }
    let provides = |detail: &Detail, name: &str| match detail.kind {
        Kind::Node => full_name(detail) == name,
        kind => kind == Kind::Publisher && detail.name == name,
    };
    let missing: Vec<_> = names.iter().filter(|name| !known.iter().any(|detail| provides(detail, name))).collect();
    if missing.is_empty() {
        return Vec::new();
    }
    let host = Host::measure(location, Duration::ZERO);
    let question = |name: &str| Question { subject, ..Question::new(&host, domain, name, None) };
    missing.iter().flat_map(|name| reasons(&question(name), location)).collect()
}
