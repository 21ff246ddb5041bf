//! Findings for players, lock-step runs and simulated time, which make healthy nodes look stuck or silent.

use super::Cause;
use super::node_state::{described, how_to_continue};
use crate::diagnosis::finding::{Finding, Verdict, note, wrong};
use crate::diagnosis::observe::{CLOCK, Domain, Endpoint, SimTime};
use crate::diagnosis::role::Role;
use crate::format::{distinct, list};
use shoal_bags::PlayerState;
use shoal_registry::Kind;

/// The finding for a reader that has taken nothing, if a lock-step run is the reason. `what` is the observation.
pub fn blocked_by_lock_step(reader: Endpoint<'_>, what: &str) -> Option<Finding> {
    let domain = reader.domain;
    let run = domain.run.as_ref().filter(|run| run.members.contains(&reader.detail.ctx_id))?;
    let player = domain.nodes_of(run.player);
    if let Some(process) = domain.process_of(run.player).filter(|process| process.is_stopped) {
        let what = format!("{what}: the player of its lock-step run, process {}, is stopped", described(process));
        return Some(wrong(what, how_to_continue(process)).cause(Cause::LockStep).nodes(player));
    }
    let holder = run.holder.filter(|holder| *holder != reader.detail.ctx_id)?;
    let nodes = domain.nodes_of(holder);
    let (name, own) = (list(&nodes), reader.node());
    let hint = match domain.process_of(holder) {
        Some(process) => format!(" (py-spy dump --pid {0}, or gdb -p {0})", process.pid),
        None => String::new(),
    };
    let what = format!("{what}: it is in the lock-step run of {}, in which {name} has the turn", list(&player));
    let advice = format!("see why {name} does not return from its callback{hint}, or play with --leave-out {own}");
    Some(wrong(what, advice).cause(Cause::LockStep).brief(format!("{name} holds up the lock-step run")).nodes(nodes))
}

/// A note if only a player publishes on a topic, and that player sends nothing now.
pub fn idle_player(senders: &[Endpoint<'_>]) -> Option<Finding> {
    let first = senders.first()?;
    if senders.iter().any(|sender| sender.detail.ctx_id != first.detail.ctx_id) || first.detail.name == CLOCK {
        return None;
    }
    player(first.domain, first.detail.ctx_id).map(|it| it.topic(&first.detail.name).verdict(Verdict::CannotTell))
}

/// Whether a publisher belongs to a paused player, or uses simulated time that stands still.
pub fn is_paused(sender: Endpoint<'_>) -> bool {
    let domain = sender.domain;
    player(domain, sender.detail.ctx_id).is_some() || (sender.uses_sim_time() && stopped_clock(domain).is_some())
}

/// A note if the simulated time stands still.
pub fn stopped_clock(domain: &Domain) -> Option<Finding> {
    if SimTime::of(domain)?.factor != Some(0.0) {
        return None;
    }
    let clocks = distinct(domain.endpoints(Kind::Publisher, CLOCK).map(Endpoint::node));
    Some(note(format!("the simulated time of {} stands still", list(&clocks)), "").cause(Cause::NoClock).nodes(clocks))
}

/// A note if `context` is a player that is paused or waits for its nodes.
fn player(domain: &Domain, context: u64) -> Option<Finding> {
    let nodes = domain.nodes_of(context);
    let name = list(&nodes);
    let finding = match domain.player_state(context)? {
        PlayerState::Playing => return None,
        PlayerState::Paused => {
            note(format!("the player {name} is paused"), "press space in its terminal, or call /rosbag2_player/resume")
        }
        PlayerState::WaitsForNodes => note(
            format!("the player {name} waits for the nodes of its lock-step run to spin"),
            "start the nodes that its option --wait-for names",
        ),
    };
    Some(finding.cause(Cause::Player).nodes(nodes))
}

/// A note for the lock-step run of a domain, and one for each player that sends nothing now.
pub fn notes(domain: &Domain) -> Vec<Finding> {
    let mut notes = Vec::new();
    if let Some(run) = &domain.run {
        let player = domain.nodes_of(run.player);
        let members = distinct(run.members.iter().flat_map(|member| domain.nodes_of(*member)));
        let mut what = format!("{} plays in lock-step with {}", list(&player), list(&members));
        if let Some(holder) = run.holder {
            what += &format!("; {} has the turn", list(&domain.nodes_of(holder)));
        }
        notes.push(note(what, "").cause(Cause::LockStep).nodes(player));
    }
    let players = domain.all(Kind::Node).filter(|node| node.detail.name == PlayerState::NODE);
    notes.extend(players.filter_map(|node| player(domain, node.detail.ctx_id)));
    notes
}

/// A finding if nodes of this computer use simulated time, and nobody publishes it. `is_asked_for` selects the nodes.
pub fn missing_clock(domain: &Domain, is_asked_for: impl Fn(&str) -> bool) -> Option<Finding> {
    if domain.endpoints(Kind::Publisher, CLOCK).next().is_some() {
        return None;
    }
    let local =
        domain.endpoints(Kind::Subscription, CLOCK).filter(|end| !end.is_remote() && Role::of(*end) != Role::Tool);
    let nodes = distinct(local.map(Endpoint::node).filter(|node| !node.contains("/_") && is_asked_for(node)));
    let (waits, its) = match nodes.len() {
        0 => return None,
        1 => ("waits", "its"),
        _ => ("wait", "their"),
    };
    let what = format!("{} {waits} for {CLOCK}, which no node publishes, so {its} time stands still", list(&nodes));
    let advice = "start the simulator, play the bag with --clock, or set use_sim_time:=false";
    Some(wrong(what, advice).cause(Cause::NoClock).topic(CLOCK).nodes(nodes))
}
