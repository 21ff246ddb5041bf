//! `shoal why`: reports whether the messages of a topic, service or node arrive, and if not, why and what to do.
//!
//! The verdict comes from `diagnosis::answer`, so this folder only presents it. Start at [`run`]. Most other files
//! format one block of the output, as text and as JSON, and `page` fits the blocks on a screen.

mod copying;
mod devices;
mod endpoints;
mod node;
mod page;
mod path;
mod stages;
mod tree;

use crate::diagnosis::answer::{Answer, Question};
use crate::diagnosis::cause::{removed, replay};
use crate::diagnosis::finding::Verdict;
use crate::diagnosis::latency::paths;
use crate::diagnosis::observe::{Host, WINDOW};
use crate::diagnosis::tf_tree::Tree;
use crate::diagnosis::traffic;
use crate::format::{width, wrapped};
use crate::place;
use crate::problem::Problem;
use node::NodeReport;
use page::Page;
use std::io::Write;
use std::time::Duration;

#[derive(clap::Args)]
pub struct Options {
    /// The topic, service, action or node, such as /scan
    name: String,
    /// Report only what concerns this node
    node: Option<String>,
    /// Measure for this long (default: 1 s), to see a rare stall
    #[arg(long = "for", value_name = "SECONDS", value_parser = crate::seconds::interval)]
    time: Option<Duration>,
    /// Print all findings, paths and endpoints, in place of what fits 24 lines
    #[arg(long, short)]
    verbose: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let location = place.location()?;
    let host = Host::measure(&location, options.time.unwrap_or(WINDOW));
    let question = Question::new(&host, place.domain(), &options.name, options.node.as_deref());
    let node = NodeReport::of(&question);
    let answer = match &node {
        Some(node) => Answer::about(node.node, &node.name, &node.topics, &question, &location),
        None => Answer::to(&question, &location),
    };
    let answer = answer.with_removed(removed::of_domain(&location, &host, place.domain()));
    let answer = answer.with_notes(question.domain.map(replay::notes).unwrap_or_default());
    let answer = answer.with_notes(question.domain.and_then(|domain| replay::missing_clock(domain, |_| true)));
    let answer = answer.with_notes(question.domain.and_then(replay::stopped_clock));
    let topic = if node.is_none() { question.topic() } else { None };
    let tree = topic.as_ref().and_then(|topic| Tree::of(topic.domain, topic.name));
    let paths = match &topic {
        Some(topic) if tree.is_none() => paths(&host, &topic.senders),
        _ => Vec::new(),
    };
    let mut out = std::io::stdout().lock();
    if options.json {
        let endpoints = match &node {
            Some(node) => endpoints::json(node.endpoints()),
            None => endpoints::json(topic.iter().flat_map(|topic| topic.endpoints().map(move |end| (topic, end)))),
        };
        let mut object = answer.json(&question, endpoints);
        object["path"] = path::json(paths.first().map_or(&[], Vec::as_slice));
        object["paths"] = paths.iter().map(|hops| path::json(hops)).collect();
        object["frames"] = tree.as_ref().map(tree::json).into();
        object["threads"] = node.as_ref().map(|node| traffic::json::threads(&node.node.loads())).into();
        writeln!(out, "{}", crate::format::indented_json(&object))?;
    } else {
        let width = width();
        let concerned = answer.first().map_or(&[][..], |first| &first.nodes);
        let mut reader_blocks = topic.iter().flat_map(|topic| stages::blocks(topic, concerned, width));
        let mut path_blocks = paths.iter().map(|hops| path::lines(hops, width));
        let mut page = Page { answer: &answer, width, evidence: Vec::new(), details: Vec::new() };
        page.evidence.extend(tree.as_ref().map(|tree| tree::lines(tree, width)));
        page.evidence.extend(node.as_ref().map(|node| paragraph(&node.paragraph(), width)));
        page.evidence.extend(reader_blocks.next());
        page.evidence.extend(path_blocks.next());
        page.details.extend(reader_blocks.chain(path_blocks));
        if node.is_none() {
            page.details.extend(endpoints::paragraphs(&question).iter().map(|sentences| paragraph(sentences, width)));
        }
        let lines = if options.verbose { page.whole() } else { page.short() };
        writeln!(out, "{}", lines.join("\n"))?;
    }
    match answer.verdict {
        Verdict::Yes | Verdict::YesBut | Verdict::CannotTell => Ok(()),
        Verdict::Partly | Verdict::No => Err(Problem::DoNotArrive),
    }
}

/// All sentences but the first are indented.
fn paragraph(sentences: &[String], width: usize) -> Vec<String> {
    let lines = |(index, sentence): (usize, &String)| wrapped(sentence, if index == 0 { "" } else { "    " }, width);
    sentences.iter().enumerate().flat_map(lines).collect()
}
