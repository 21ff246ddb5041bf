//! `shoal why`: reports whether the messages of a topic, service or node arrive, and if not, why and what to do.
//!
//! The verdict comes from `diagnosis::answer`. `sides` describes each endpoint, `copying` and `devices` add whether the
//! endpoint copies its messages, and `node` describes a node.

mod copying;
mod devices;
mod node;
mod sides;

use crate::diagnosis::answer::{Answer, Question, Verdict};
use crate::diagnosis::cause::{removed, replay};
use crate::diagnosis::observe::{Host, WINDOW};
use crate::format::{folded, width};
use crate::place;
use crate::problem::Problem;
use node::NodeReport;
use std::io::Write;

#[derive(clap::Args)]
pub struct Options {
    /// The topic, service, action or node, such as /scan
    name: String,
    /// Report only what concerns this node
    node: Option<String>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let found = place.place()?;
    let host = Host::measure(&found, WINDOW);
    let question = Question::new(&host, place.domain(), &options.name, options.node.as_deref());
    let node = NodeReport::of(&question);
    let answer = match &node {
        Some(node) => Answer::about(node.node, &node.name, &node.topics, &host, &found),
        None => Answer::to(&question, &found),
    };
    let answer = answer.with_removed(removed::of_domain(&found, &host, place.domain()));
    let answer = answer.with_notes(question.home.map(replay::notes).unwrap_or_default());
    let answer = answer.with_notes(question.home.and_then(|home| replay::missing_clock(home, |_| true)));
    let mut out = std::io::stdout().lock();
    if options.json {
        let endpoints = match (&node, question.topic()) {
            (Some(node), _) => sides::json(node.endpoints()),
            (None, Some(topic)) => sides::json(topic.endpoints().map(|end| (&topic, end))),
            (None, None) => serde_json::json!([]),
        };
        writeln!(out, "{}", crate::format::indented_json(&answer.json(&question, endpoints)))?;
    } else {
        let paragraphs = node.as_ref().map_or_else(|| sides::paragraphs(&question), |node| vec![node.paragraph()]);
        for line in report(&answer, &paragraphs, width()) {
            writeln!(out, "{line}")?;
        }
    }
    match answer.verdict {
        Verdict::Yes | Verdict::YesBut => Ok(()),
        Verdict::Partly | Verdict::No => Err(Problem::DoNotArrive),
    }
}

/// The lines of the output: the answer, its fix, further findings, and then the paragraphs with the facts.
fn report(answer: &Answer, paragraphs: &[Vec<String>], width: usize) -> Vec<String> {
    let mut out = folded(&answer.text, &format!("{}: ", answer.verdict.words()), width);
    if !answer.advice().is_empty() {
        out.extend(folded(answer.advice(), "  -> ", width));
    }
    for finding in answer.more() {
        out.extend(folded(&finding.what, "Also: ", width));
        if !finding.advice.is_empty() {
            out.extend(folded(&finding.advice, "  -> ", width));
        }
    }
    for paragraph in paragraphs {
        out.push(String::new());
        for (i, sentence) in paragraph.iter().enumerate() {
            out.extend(folded(sentence, if i == 0 { "" } else { "    " }, width));
        }
    }
    out
}
