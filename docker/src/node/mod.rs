//! Runs one node of a container. It uses the plugin that the dynamic loader finds.

mod bridge_peer;
mod channel;
mod counters;
mod input;
mod memory_filler;
mod talker;
mod witness;

use crate::containers::{self, Container, Role};
use crate::note::{Event, RecordWriter, now};
use crate::problem::Result;
use input::Input;
use shoal_bench::rmw_api::{Rmw, Session};
use std::path::Path;

#[derive(clap::Args)]
pub struct Options {
    /// The container's name
    name: String,
    /// The node's number in its domain
    #[arg(long)]
    node: usize,
    /// How many nodes run in each container of talkers. Every other container has one node
    #[arg(long)]
    nodes: usize,
}

/// Runs until the input ends.
pub fn run(options: &Options) -> Result<()> {
    let container = containers::named(&options.name)?;
    let result = live(container, options);
    if let Err(e) = &result {
        eprintln!("containers: node {} of {}: {e}", options.node, options.name);
        // Do not return here: the thread that reads the input would live longer than the session.
        shoal_tests::process::exit_now(1);
    }
    result
}

fn live(container: &Container, options: &Options) -> Result<()> {
    let rmw = Rmw::load(Path::new("librmw_shoal.so"))?;
    let mut notes = RecordWriter::new();
    let name = match container.role {
        Role::Talkers(_) => format!("node_{}_{:016x}", options.node, notes.life),
        Role::Witness => format!("witness_0_{:016x}", notes.life),
        Role::Bridge(_) => format!("envoy_0_{:016x}", notes.life),
        Role::MemoryFiller => format!("glutton_0_{:016x}", notes.life),
    };
    let mut session = Session::new(rmw, container.domain, &name)?;
    notes.write(Event::Born { domain: container.domain, node: options.node, at: now() });
    notes.keep();
    let input = Input::listen(session.guard()?);
    match container.role {
        Role::Talkers(_) => {
            let size = containers::ring(container.domain) * options.nodes;
            talker::run(
                &session,
                &input,
                &mut notes,
                talker::Place { domain: container.domain, node: options.node, stride: options.nodes, size },
            )?;
        }
        Role::Witness => {
            session.watch_graph()?;
            witness::run(&session, &input, &mut notes)?;
        }
        Role::Bridge(side) => bridge_peer::run(&session, &input, &mut notes, side, options.nodes)?,
        Role::MemoryFiller => memory_filler::run(&session, &input, &mut notes)?,
    }
    notes.keep();
    input.join();
    Ok(())
}
