//! `shoal why`: reports whether the messages of a topic, service or node arrive, and if not, why and what to do.
//!
//! The verdict comes from `diagnosis::answer`. `stages` shows its numbers, `path` the time in the nodes upstream, and
//! `tree` the frames of tf. `sides` describes each endpoint, `copying` and `devices` add whether the endpoint copies its
//! messages, and `node` describes a node.

mod copying;
mod devices;
mod node;
mod path;
mod sides;
mod stages;
mod tree;

use crate::diagnosis::answer::{Answer, Question};
use crate::diagnosis::cause::{removed, replay};
use crate::diagnosis::finding::Verdict;
use crate::diagnosis::frames::Tree;
use crate::diagnosis::latency::hops;
use crate::diagnosis::observe::{Host, WINDOW};
use crate::diagnosis::traffic;
use crate::format::{width, wrapped};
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
    let topic = question.topic().filter(|_| node.is_none());
    let tree = topic.as_ref().and_then(|topic| Tree::of(topic.home, topic.name));
    let hops = topic.as_ref().filter(|_| tree.is_none()).map(|topic| hops(&host, &topic.senders)).unwrap_or_default();
    let mut out = std::io::stdout().lock();
    if options.json {
        let endpoints = match &node {
            Some(node) => sides::json(node.endpoints()),
            None => sides::json(topic.iter().flat_map(|topic| topic.endpoints().map(move |end| (topic, end)))),
        };
        let mut object = answer.json(&question, endpoints);
        object["path"] = path::json(&hops);
        object["frames"] = tree.as_ref().map(tree::json).into();
        object["threads"] = node.as_ref().map(|node| traffic::json::threads(&node.node.loads())).into();
        writeln!(out, "{}", crate::format::indented_json(&object))?;
    } else {
        let width = width();
        let mut blocks = vec![opening(&answer, width)];
        blocks.extend(tree.as_ref().map(|tree| tree::lines(tree, width)));
        blocks.extend(topic.iter().flat_map(|topic| stages::blocks(topic, width)));
        blocks.push(path::lines(&hops, width));
        let paragraphs = node.as_ref().map_or_else(|| sides::paragraphs(&question), |node| vec![node.paragraph()]);
        blocks.extend(paragraphs.iter().map(|sentences| paragraph(sentences, width)));
        let blocks: Vec<String> =
            blocks.iter().filter(|lines| !lines.is_empty()).map(|lines| lines.join("\n")).collect();
        writeln!(out, "{}", blocks.join("\n\n"))?;
    }
    match answer.verdict {
        Verdict::Yes | Verdict::YesBut | Verdict::CannotTell => Ok(()),
        Verdict::Partly | Verdict::No => Err(Problem::DoNotArrive),
    }
}

/// The answer, its fix, and further findings.
fn opening(answer: &Answer, width: usize) -> Vec<String> {
    let mut out = wrapped(&answer.text, &format!("{}: ", answer.verdict.words()), width);
    if !answer.advice().is_empty() {
        out.extend(wrapped(answer.advice(), "  -> ", width));
    }
    for finding in answer.more() {
        out.extend(wrapped(&finding.what, "Also: ", width));
        if !finding.advice.is_empty() {
            out.extend(wrapped(&finding.advice, "  -> ", width));
        }
    }
    out
}

/// All sentences but the first are indented.
fn paragraph(sentences: &[String], width: usize) -> Vec<String> {
    let lines = |(index, sentence): (usize, &String)| wrapped(sentence, if index == 0 { "" } else { "    " }, width);
    sentences.iter().enumerate().flat_map(lines).collect()
}
