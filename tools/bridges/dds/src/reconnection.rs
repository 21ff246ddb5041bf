//! Connects the bridge's participants with their peers: at the start, and again after an interruption.
//!
//! The bridge replaces a participant that misses a peer which its other participants see, that cannot use a new network
//! address, that has used up a heartbeat count, or that a discovery server has forgotten and nothing uses. The first
//! participants and each replacement go through a [`Startup`]. The bridge also logs what an interruption may have cost.

use crate::discovery::Graph;
use crate::entity::{ParticipantId, peer_name};
use crate::environment::has_interface_list;
use crate::error::Result;
use crate::exports::Exports;
use crate::fast_dds::{ACKNOWLEDGEMENTS, with_queues};
use crate::imports::{Import, Imports};
use crate::interruptions::{Interruptions, loss_of};
use crate::mirrors::Mirrors;
use crate::routes::Routes;
use shoal_bridge_core::losses;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::{Kind, LossCause};
use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::Weak;
use std::time::Duration;

/// How often the bridge checks during a [`Startup`] whether the writers have their histories.
const STARTUP_POLL: Duration = Duration::from_millis(5);

/// Limits a [`Startup`]. A latched publisher that is faster than the bridge would otherwise prolong it forever.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);

/// A participant stays unknown on DDS until its latched writers have their histories. A reader that matched earlier would
/// get these old messages as new ones, even if it is volatile.
struct Startup {
    /// A token that is dropped once the histories are written. `None`: some writers do not exist yet.
    writing: Option<Weak<()>>,
    deadline: Time,
}

impl Startup {
    fn begin() -> Self {
        Self { writing: None, deadline: now() + STARTUP_TIMEOUT }
    }
}

pub(crate) struct Reconnection {
    /// `None`: the peers can discover all participants.
    startup: Option<Startup>,
    interruptions: Interruptions,
}

impl Reconnection {
    /// `interruptions` has the endpoints that a previous bridge has served.
    pub(crate) fn new(interruptions: Interruptions) -> Self {
        Self { startup: Some(Startup::begin()), interruptions }
    }

    /// Ends the [`Startup`] as soon as that is safe. Returns the time at which to check again.
    pub(crate) fn finish_startup(&mut self, mirrors: &mut Mirrors, routes: &Routes) -> Option<Time> {
        let startup = self.startup.as_mut()?;
        if startup.writing.is_none() && mirrors.has_latched_writers {
            startup.writing = Some(routes.outward.catch_up());
        }
        if startup.writing.as_ref().is_none_or(|token| token.strong_count() > 0) {
            if now() < startup.deadline {
                return Some(now() + STARTUP_POLL);
            }
            log::warn!("the latched histories are not written yet, so volatile DDS readers may get old messages");
        }
        self.startup = None;
        mirrors.participants.unmute();
        None
    }

    /// Reports the possible losses of the endpoints that have returned since `before`.
    pub(crate) fn report_interruptions(&mut self, before: &Imports, imports: &Imports, exports: &Exports) {
        let is_gone = |guid| !imports.endpoints.contains_key(guid) && !imports.left_to_zenoh.contains_key(guid);
        let gone = before.endpoints.iter().filter(|(guid, _)| is_gone(*guid));
        self.interruptions
            .record_absent(&Vec::from_iter(gone.map(|(guid, import)| (*guid, &import.endpoint))), &exports.wanted);
        // Warn if an endpoint has returned, or is the counterpart of a mirror lost in a restart or a replacement.
        for (guid, Import { endpoint, .. }) in &imports.endpoints {
            let is_new = !before.endpoints.contains_key(guid);
            let returned = is_new.then(|| self.interruptions.take_returned(*guid, endpoint)).flatten();
            if let Some(loss) = self.interruptions.take(now(), endpoint).or(returned) {
                losses::warn_of(LossCause::Interruption, now(), &endpoint.name, loss);
            }
        }
    }

    /// Handles the peers that have forgotten the bridge although they stayed in its graph. A participant that a
    /// discovery server has forgotten is replaced once nothing uses it. Returns whether the mirrors need an update.
    pub(crate) fn review_rediscoveries(
        &mut self,
        graph: &Graph,
        imports: &Imports,
        mirrors: &mut Mirrors,
        routes: &mut Routes,
    ) -> Result<bool> {
        let present = graph.participants();
        ACKNOWLEDGEMENTS.lock().expire(now(), &present);
        // Each key is a peer, and the participant of the bridge that this peer has forgotten.
        let pairs = ACKNOWLEDGEMENTS.lock().take_rediscovering();
        resume_calls(&pairs.keys().map(|(peer, _)| *peer).collect(), imports, mirrors, routes);
        let mut is_newly_forgotten = false;
        for ((_, own), last_confirmed) in pairs.into_iter().filter(|((peer, _), _)| peer.is_discovery_server()) {
            let Some(index) = mirrors.participants.record_forgotten(own) else { continue };
            log::warn!(
                "a discovery server has forgotten the bridge, as after a restart. If the server was killed, nodes that \
                 ran before may miss new ones until they are restarted, as on Fast DDS"
            );
            // No peer has learnt of the nodes that were added after the server's last acknowledgement, so move those.
            mirrors.move_new_nodes(index, last_confirmed, routes);
            is_newly_forgotten = true;
        }
        let mut unused = mirrors.participants.forgotten();
        unused.retain(|index| !mirrors.is_in_use(*index));
        for index in &unused {
            self.replace_participant(*index, mirrors, routes)?;
        }
        mirrors.participants.keep_one_open()?;
        Ok(is_newly_forgotten || !unused.is_empty())
    }

    /// Makes DDS use a new network address of this computer.
    pub(crate) fn use_new_address(
        &mut self,
        address: Ipv4Addr,
        mirrors: &mut Mirrors,
        routes: &mut Routes,
    ) -> Result<()> {
        // Update even if the participants are then replaced: Fast DDS keeps one list of interfaces for the process.
        if mirrors.participants.update_addresses().is_ok() && !has_interface_list() {
            log::info!("DDS now also uses the address {address}");
            return Ok(());
        }
        log::warn!("the DDS participants are replaced, because they cannot use the new address {address}");
        (0..mirrors.participants.count()).try_for_each(|index| self.replace_participant(index, mirrors, routes))
    }

    /// Replaces a participant that misses a peer, or that has a writer whose heartbeat count is used up. Returns whether
    /// the mirrors need an update.
    pub(crate) fn replace_failing_participant(&mut self, mirrors: &mut Mirrors, routes: &mut Routes) -> Result<bool> {
        let exhausted =
            with_queues(|queues| queues.heartbeats.exhausted().find_map(|id| mirrors.participants.index(id)));
        if let Some(index) = exhausted {
            log::warn!("one DDS participant is replaced, because a writer has used up its heartbeat count");
            self.replace_participant(index, mirrors, routes)?;
            return Ok(true);
        }
        // The comparison is unreliable while a participant is forgotten: it may miss new peers, and keep departed ones.
        if !mirrors.participants.forgotten().is_empty() {
            return Ok(false);
        }
        let Some((index, peer)) = mirrors.participants.take_partitioned_view(now()) else { return Ok(false) };
        log::warn!("one DDS participant is replaced, because only the others reach {}", peer_name(peer));
        self.replace_participant(index, mirrors, routes)?;
        Ok(true)
    }

    fn replace_participant(&mut self, index: usize, mirrors: &mut Mirrors, routes: &mut Routes) -> Result<()> {
        let moved = mirrors.replace_participant(index, routes)?;
        self.interruptions.add(now(), &moved);
        self.startup = Some(Startup::begin());
        Ok(())
    }
}

/// For peers at which the bridge's lease had expired: reports the possible losses, and continues the calls to them.
fn resume_calls(peers: &HashSet<ParticipantId>, imports: &Imports, mirrors: &Mirrors, routes: &mut Routes) {
    let imports = imports.endpoints.iter();
    for (_, Import { endpoint, .. }) in imports.filter(|(guid, _)| peers.contains(&guid.participant())) {
        let Some(loss) = loss_of(endpoint, mirrors.exports()) else { continue };
        losses::warn_of(LossCause::Interruption, now(), &endpoint.name, loss);
        if endpoint.kind == Kind::Service {
            routes.outgoing_calls.resume(now(), &endpoint.name);
        }
    }
}
