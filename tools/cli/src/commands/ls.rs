//! `shoal ls`: lists the nodes, topics and services of a domain, and their processes.
//!
//! The robot's own names come first. The built-in ones, which every node has, share one line unless `--all` is given.

use crate::diagnosis::cause::mismatch::is_match;
use crate::diagnosis::copies::{self, Copied};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::{Snapshot, full_name, owner};
use crate::format::{self, Side, Table, bytes, count, fit, life};
use crate::problem::Problem;
use crate::{json, place, selection};
use shoal_registry::{ContextLife, Detail, Kind, ObserveError, Release, SlotId};
use shoal_rmw::action_names::{SEND_GOAL, action_of, is_part, strip_part};
use std::collections::{BTreeSet, HashMap};
use std::io::Write;

/// With more nodes than this, the listing ends with a hint on how to shorten it.
const MANY_NODES: usize = 10;

#[derive(clap::Args)]
pub struct Options {
    #[command(flatten)]
    selection: selection::Options,
    /// List also what every node has (/rosout, /parameter_events, the parameter services), the parts of actions, and all type hashes
    #[arg(long)]
    all: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    let (snapshot, copied) = match place.observe() {
        Ok(observer) => {
            place.warn_of_isolated_nodes()?;
            let mut snapshot = Snapshot::take(&observer, place.domain());
            let mut copied = copies::on_average(&observer, &snapshot);
            let selected = options.selection.select(&snapshot, &place.location()?)?;
            if !selected.is_all() {
                snapshot.retain(|detail| selected.has(detail));
                copied.retain(|copied| snapshot.live.iter().any(|detail| detail.name == copied.topic));
            }
            (snapshot, copied)
        }
        Err(Problem::Observe(nobody @ ObserveError::Nobody { .. })) => {
            if options.json {
                place.warn_of_isolated_nodes()?;
                return Ok(writeln!(out, "{}", json::nobody(place.domain()))?);
            }
            let sentences = place.explain_empty_domain(nobody.to_string())?;
            for line in sentences.iter().flat_map(|text| format::folded(text, "", format::width())) {
                writeln!(out, "{line}")?;
            }
            return Ok(());
        }
        Err(e) => return Err(e),
    };
    if options.json {
        let mut all = json::snapshot(&snapshot);
        all["copied"] = copied.iter().map(Copied::json).collect();
        writeln!(out, "{}", format::indented_json(&all))?;
        return Ok(());
    }
    for line in (Listing { snapshot: &snapshot, copied: &copied, all: options.all, width: format::width() }).lines() {
        writeln!(out, "{line}")?;
    }
    Ok(())
}

struct Listing<'a> {
    snapshot: &'a Snapshot,
    copied: &'a [Copied],
    /// Whether the topics and services that every node has are listed, too.
    all: bool,
    width: usize,
}

impl Listing<'_> {
    fn lines(&self) -> Vec<String> {
        let mut out = self.heading();
        let sections = [
            self.nodes(),
            self.topics(),
            self.copies(),
            self.services(),
            self.actions(),
            self.builtin(),
            self.contexts(),
        ];
        for lines in sections.into_iter().chain([self.hint()]).filter(|lines| !lines.is_empty()) {
            out.push(String::new());
            out.extend(lines);
        }
        out
    }

    fn is_shown(&self, name: &str) -> bool {
        self.all || (!is_builtin(name) && action_of(name).is_none())
    }

    fn heading(&self) -> Vec<String> {
        let (snapshot, width) = (self.snapshot, self.width);
        let alive = snapshot.contexts.iter().filter(|c| c.view.life == ContextLife::Alive).count();
        let nodes = snapshot.nodes().count();
        let parts = [
            format!("{} alive", count(alive, "context")),
            count(nodes, "node"),
            count(snapshot.live.len() - nodes, "endpoint"),
            format!("{} of shared memory", bytes(snapshot.memory)),
        ];
        let first = format!("domain {}   {}   rmw_shoal {}", snapshot.domain, snapshot.path.display(), Release::OWN);
        vec![fit(&first, width), fit(&parts.join(", "), width)]
    }

    /// Each node, with its process and how many topics and services of the robot it uses.
    fn nodes(&self) -> Vec<String> {
        use Side::{Left, Right};
        let columns = [("NODE", Left), ("PID", Right), ("PUB", Right), ("SUB", Right), ("SRV", Right), ("CLI", Right)];
        let mut table = Table::new(&columns, 0);
        let own = self.endpoints_of_nodes();
        let mut nodes: Vec<&Detail> = self.snapshot.nodes().collect();
        nodes.sort_by_key(|node| full_name(node));
        for node in nodes {
            let counts = own.get(&node.slot).copied().unwrap_or_default();
            let pid = self.snapshot.pid(node).map_or_else(|| "remote".to_owned(), |pid| pid.to_string());
            table.row([full_name(node), pid].into_iter().chain(counts.map(|n| n.to_string())).collect());
        }
        lines_of(&table, self.width)
    }

    /// How many publishers, subscriptions, services and clients each node has.
    fn endpoints_of_nodes(&self) -> HashMap<SlotId, [usize; 4]> {
        let mut own: HashMap<SlotId, [usize; 4]> = HashMap::new();
        for endpoint in self.snapshot.live.iter().filter(|it| self.is_shown(&it.name) || is_part(&it.name, SEND_GOAL)) {
            let column = match endpoint.kind {
                Kind::Node => continue,
                Kind::Publisher => 0,
                Kind::Subscription => 1,
                Kind::Service => 2,
                Kind::Client => 3,
            };
            if let Some(node) = endpoint.node {
                own.entry(node).or_default()[column] += 1;
            }
        }
        own
    }

    fn topics(&self) -> Vec<String> {
        let names = self.snapshot.node_names();
        let mut out = Vec::new();
        let topics = self.snapshot.by_name([Kind::Publisher, Kind::Subscription]);
        let has_types = |topic: &str| topics.keys().filter(|(other, _)| *other == topic).count() > 1;
        for ((topic, ty), endpoints) in topics.iter().filter(|((topic, _), _)| self.is_shown(topic)) {
            out.push(fit(&format!("topic {topic}   {ty}"), self.width));
            let hashes: BTreeSet<_> = endpoints.iter().map(|e| e.type_hash).collect();
            if self.all || hashes.len() > 1 {
                out.extend(hashes.iter().map(|hash| fit(&format!("  {hash}"), self.width)));
            }
            let mut table = Table::new(&[("", Side::Left), ("", Side::Left), ("", Side::Left)], 1);
            for endpoint in endpoints {
                let side = if endpoint.kind == Kind::Publisher { "  pub" } else { "  sub" };
                let qos = format::qos(&endpoint.qos, self.snapshot.knows_history(endpoint));
                table.row(vec![side.to_owned(), owner(&names, endpoint), qos]);
            }
            out.extend(table.lines(self.width).split_off(1));
            if has_types(topic) || has_mismatch(endpoints) {
                out.push(fit(&format!("  not all of them match: shoal why {topic}"), self.width));
            }
        }
        out
    }

    /// A line for each topic whose messages are copied although zero-copy would be possible.
    fn copies(&self) -> Vec<String> {
        let line = |copied: &Copied| {
            format::folded(&format!("{}; see docs/guides/zero-copy.md", copied.sentence()), "", self.width)
        };
        self.copied.iter().flat_map(line).collect()
    }

    fn services(&self) -> Vec<String> {
        use Side::{Left, Right};
        let mut table = Table::new(&[("SERVICE", Left), ("TYPE", Left), ("SRV", Right), ("CLI", Right)], 0);
        for ((name, ty), endpoints) in self.snapshot.by_name([Kind::Service, Kind::Client]) {
            if self.is_shown(name) {
                let of = |kind| endpoints.iter().filter(|e| e.kind == kind).count().to_string();
                table.row(vec![name.to_owned(), fit(ty, self.width * 2 / 5), of(Kind::Service), of(Kind::Client)]);
            }
        }
        lines_of(&table, self.width)
    }

    /// One line for each action, instead of its three services and two topics.
    fn actions(&self) -> Vec<String> {
        use Side::{Left, Right};
        if self.all {
            return Vec::new();
        }
        let mut table = Table::new(&[("ACTION", Left), ("TYPE", Left), ("SRV", Right), ("CLI", Right)], 0);
        for ((name, ty), endpoints) in self.snapshot.by_name([Kind::Service, Kind::Client]) {
            if let Some(action) = strip_part(name, SEND_GOAL) {
                let of = |kind| endpoints.iter().filter(|e| e.kind == kind).count().to_string();
                let ty = fit(ty.trim_end_matches("_SendGoal"), self.width / 2);
                table.row(vec![action.to_owned(), ty, of(Kind::Service), of(Kind::Client)]);
            }
        }
        lines_of(&table, self.width)
    }

    /// One line that summarizes the topics and services that every node has.
    fn builtin(&self) -> Vec<String> {
        let hidden = self.snapshot.live.iter().filter(|d| d.kind != Kind::Node && !self.all && is_builtin(&d.name));
        let (topics, services): (Vec<&Detail>, Vec<&Detail>) =
            hidden.partition(|d| matches!(d.kind, Kind::Publisher | Kind::Subscription));
        if topics.is_empty() && services.is_empty() {
            return Vec::new();
        }
        let names: BTreeSet<&str> = topics.iter().map(|d| d.name.as_str()).collect();
        let services = (!services.is_empty()).then(|| count(services.len(), "parameter service"));
        let parts: Vec<String> = names.into_iter().map(str::to_owned).chain(services).collect();
        vec![fit(&format!("--all lists also {}", parts.join(", ")), self.width)]
    }

    fn contexts(&self) -> Vec<String> {
        use Side::{Left, Right};
        let columns = [("CONTEXT", Left), ("PID", Right), ("UID", Right), ("STATE", Left), ("NODES", Right)];
        let more = [("ENDPTS", Right), ("CLOSED", Right), ("MEMORY", Right), ("ENCLAVE", Left)];
        let mut table = Table::new(&[&columns[..], &more[..]].concat(), 8);
        for c in &self.snapshot.contexts {
            table.row(vec![
                format!("{:016x}", c.view.id),
                c.view.pid.to_string(),
                c.view.uid.to_string(),
                life(c.view.life).to_owned(),
                c.own.nodes.to_string(),
                c.own.endpoints.to_string(),
                c.own.closed.to_string(),
                bytes(c.memory),
                c.view.enclave.clone(),
            ]);
        }
        lines_of(&table, self.width)
    }

    fn hint(&self) -> Vec<String> {
        let narrow = "to list less: shoal ls NAME, shoal ls --node NODE, shoal ls --namespace NS";
        let help = "messages do not arrive? shoal why /topic; what else is wrong: shoal doctor";
        let is_long = self.snapshot.nodes().count() > MANY_NODES;
        let hints = if is_long { vec![narrow, help] } else { vec![help] };
        hints.into_iter().map(|line| fit(line, self.width)).collect()
    }
}

fn lines_of(table: &Table, width: usize) -> Vec<String> {
    if table.is_empty() {
        return Vec::new();
    }
    table.lines(width)
}

/// Whether a subscription of this topic gets nothing from one of its publishers.
fn has_mismatch(endpoints: &[&Detail]) -> bool {
    let of = |kind| endpoints.iter().filter(move |e| e.kind == kind);
    of(Kind::Subscription).any(|reader| of(Kind::Publisher).any(|sender| !is_match(sender, reader)))
}
