//! `shoal graph`: draws nodes, topics and services, with the traffic between them.
//!
//! Start at `picture`, which turns the traffic into vertices and arrows. `dot` prints those as they are. `svg` first
//! divides them into `sheets`, computes the `layout` of each sheet, and arranges the sheets with `pack`.

mod dot;
mod layout;
mod pack;
mod picture;
mod sheets;
mod svg;
#[cfg(test)]
mod tests;

use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Domain, Host};
use crate::diagnosis::traffic::{Traffic, json};
use crate::problem::Problem;
use crate::{place, seconds, selection};
use picture::Picture;
use serde_json::{Value, json};
use shoal_registry::{Kind, ObserveError};
use shoal_rmw::action_names::is_of_action;
use std::io::Write;
use std::time::Duration;

#[derive(clap::Args)]
#[group(required = true, multiple = false)]
struct Format {
    /// Print an SVG drawing
    #[arg(long)]
    svg: bool,
    /// Print text for Graphviz
    #[arg(long)]
    dot: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(clap::Args)]
pub struct Options {
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    selection: selection::Options,
    /// Include what every node has (/rosout, /parameter_events, the parameter services), services without a client,
    /// and all parts of actions
    #[arg(long)]
    all: bool,
    /// Seconds for which the traffic is measured
    #[arg(long, short, default_value = "1", value_parser = seconds::interval)]
    interval: Duration,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    place.warn_of_isolated_nodes()?;
    // A domain that does not exist is an error, because an empty drawing is of no use.
    place.observe()?;
    // The Graphviz text has no rates, so it needs no time to measure.
    let host = Host::measure(&place.location()?, if options.format.dot { Duration::ZERO } else { options.interval });
    let Some(domain) = host.preferred_domain(place.domain()) else {
        let path = place.location()?.root.join(place.domain());
        return Err(ObserveError::Nobody { path }.into());
    };
    let mut traffic = Traffic::of(&host, domain, &options.selection.select(&domain.snapshot, &place.location()?)?);
    let keeps_services = options.all || options.format.json || options.selection.has_names();
    let unused_services = if keeps_services { 0 } else { remove_unused_services(&mut traffic, domain) };
    let picture = Picture { unused_services, ..Picture::of(&traffic, options.all) };
    let text = match &options.format {
        Format { svg: true, .. } => svg::draw(&picture, &traffic),
        Format { dot: true, .. } => dot::write(&picture),
        _ => format!("{}\n", crate::format::plain_json(&facts(&traffic))),
    };
    Ok(write!(std::io::stdout().lock(), "{text}")?)
}

/// Removes and counts the services that would get a box although no node of the domain has a client for them.
fn remove_unused_services(traffic: &mut Traffic, domain: &Domain) -> usize {
    let before = traffic.services.len();
    traffic.services.retain(|service| {
        let name = &service.name;
        is_builtin(name) || is_of_action(name) || domain.endpoints(Kind::Client, name).next().is_some()
    });
    before - traffic.services.len()
}

fn facts(traffic: &Traffic) -> Value {
    let nodes = traffic.contexts.iter().flat_map(|process| {
        process.nodes.iter().map(|name| {
            let pid = (!process.remote_nodes.contains(name)).then_some(process.pid);
            json!({"name": name, "context": format!("{:016x}", process.id), "pid": pid})
        })
    });
    let mut all = json::traffic(traffic);
    all["nodes"] = nodes.collect();
    all
}
