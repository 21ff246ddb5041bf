//! Creates and removes the proxies of remote nodes and endpoints, as their Zenoh liveliness tokens appear and
//! disappear. A `key` is the text of a token. An entity with a `site()` is behind another rmw_shoal bridge, and one
//! without runs on `rmw_zenoh_cpp`. An entity is *elsewhere* if another bridge of this domain has its proxy.
//!
//! An entity whose token has disappeared is *absent*. It may have been deleted, or only cut off by a lost link. Its
//! proxy is kept until the bridge knows which, but a cut-off entity is given up after `--patience`.

use super::{Bridge, TICK};
use crate::domain::{Proxy, RemovalCause};
use crate::error::{Error, Result};
use crate::format::frame::{self, FrameBody, Id, Site};
use crate::format::token::{self, EndpointToken, Token};
use crate::inward::sample_receiver::{Target, stream_of};
use crate::routes::entity::Entity;
use crate::routes::tokens;
use shoal_bridge_core::local::graph::MAX_PROXIES;
use shoal_bridge_core::local::publisher::ProxyPublisher;
use shoal_bridge_core::memory::{Account, history};
use shoal_bridge_core::policy::Policy;
use shoal_bridge_core::time::{Time, least, now, span};
use shoal_bridge_feed::receiver::{FeedReceiver, ReceiveLimits};
use shoal_rmw::tools::Relay;
use shoal_rmw::{Kind, Liveliness, Node};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The withdrawal of a token can overtake the publisher's last messages, or the news that the link is lost. So the
/// proxy of an endpoint stays for this long after its token is withdrawn.
const LINGER: Duration = Duration::from_secs(1);

/// How long a reconnected bridge may pause between the tokens that it declares again. A longer link timeout wins.
const REDECLARATION_TIMEOUT: Duration = Duration::from_secs(6);

/// If the domain has another bridge with a lower context ID, this bridge waits this long for it to create the proxy of
/// a new node.
const OTHER_BRIDGE_TIMEOUT: Duration = Duration::from_secs(3);

impl Bridge {
    /// Ends the absence of a known entity, or adds a new entity and its proxy. Ignores this domain's own tokens.
    pub(super) fn on_token_added(&mut self, key: &str) {
        if let Some(entity) = self.network.entities.get(key) {
            self.network.absent.remove(key);
            self.network.probed.remove(&entity.id());
            self.outgoing.on_token_returned(now(), entity);
            if let Some(site) = entity.site() {
                self.network.sites.record_declaration(site, Instant::now());
            }
            return self.senders.set_absent(entity, false);
        }
        let is_foreign = |token: &Token| token.node.site != Some(self.member.site);
        let (Some(original), view) = (Token::parse(key).filter(is_foreign), &self.options.view) else { return };
        let token = match tokens::inwards(view, &original) {
            Ok(Some(token)) => token,
            Ok(None) => return,
            Err(refusal) => {
                self.network.refused.insert(key.to_owned(), refusal);
                return;
            }
        };
        if self.network.entities.len() >= self.network.slots {
            return self.outbox.links.rejections.refuse_entity(MAX_PROXIES);
        }
        let topic = original.endpoint.as_ref().map(|endpoint| tokens::key(view, endpoint)).unwrap_or_default();
        let entity = Entity { gid: token::gid(key), topic, original, token, node: None, arrived_at: Instant::now() };
        self.exports.has_humble_peer |= entity.has_no_hash();
        self.needs_sync = true;
        if let Some(site) = entity.site() {
            self.network.sites.record_declaration(site, entity.arrived_at);
            *self.network.entities_per_site.entry(site).or_default() += 1;
        }
        self.network.entities.insert(key.to_owned(), entity);
        self.add_proxy(key);
    }

    /// Marks the entity as absent if its proxy has to stay for a while (`lingers`), and otherwise removes it at once.
    pub(super) fn on_token_removed(&mut self, key: &str) {
        self.network.refused.remove(key);
        self.network.pending.remove(key);
        match self.network.entities.get(key).filter(|entity| entity.lingers()) {
            Some(entity) => {
                self.network.absent.insert(key.to_owned(), Instant::now());
                self.senders.set_absent(entity, true);
                self.needs_sync |= self.network.is_on_dds(entity);
                if entity.kind() == Kind::Service {
                    self.outgoing.on_service_absent(entity);
                }
                let needs_probe =
                    |site: &Site| self.network.sites.name(*site).is_some() && entity.kind() != Kind::Publisher;
                if let Some(site) = entity.site().filter(needs_probe) {
                    // Probe the link: no feed has this ID, so the remote bridge answers `Closed` if the link works.
                    self.outbox.answer(site, entity.id(), 0, FrameBody::Ask);
                    self.network.probed.insert(entity.id(), key.to_owned());
                }
            }
            None => self.remove(key, RemovalCause::Left),
        }
    }

    /// Handles the answer to the probe that follows the withdrawal of a token. The link works, so the subscription,
    /// service or client was deleted. Its proxy is removed at once: otherwise a publisher or client would mistake
    /// the proxy for a new endpoint, and send too early.
    pub(super) fn confirm_gone(&mut self, site: Site, id: Id) {
        let Some(key) = self.network.probed.remove(&id) else { return };
        if self.network.absent.get(&key).is_some_and(|since| !self.may_return(site, *since)) {
            self.remove(&key, RemovalCause::Left);
        }
    }

    /// Whether a token that is absent since `since` may return, because its bridge has restarted or reconnected and is
    /// still declaring its tokens.
    fn may_return(&self, site: Site, since: Instant) -> bool {
        let silence = self.options.link.timeout.max(REDECLARATION_TIMEOUT);
        let patience = self.options.patience.max(REDECLARATION_TIMEOUT);
        self.network.sites.may_return(site, since, Instant::now(), silence, patience)
    }

    fn remove(&mut self, key: &str, cause: RemovalCause) {
        self.remove_proxy(key, cause);
        let gid = token::gid(key);
        self.incoming.remove(&gid);
        if cause == RemovalCause::Left {
            self.incoming.on_client_left(now(), &gid);
        }
        self.network.probed.remove(&frame::id(&gid));
        if let Some(site) = self.network.entities.remove(key).and_then(|entity| entity.site()) {
            self.network.entities_per_site.entry(site).and_modify(|count| *count -= 1);
        }
        self.network.absent.remove(key);
    }

    /// Removes the proxies whose tokens have been absent for long enough.
    pub(super) fn expire(&mut self) {
        self.network.on_dds = self.handover.reachable_by_others();
        for (key, since) in self.network.absent.clone() {
            if let Some(cause) = self.removal_cause(&key, since) {
                self.remove(&key, cause);
            }
        }
        self.network.sites.forget(self.options.patience);
        self.network.entities_per_site.retain(|_, count| *count > 0);
    }

    /// Decides why an absent entity is removed. `None`: keep it for now, so that it can continue if its token returns.
    fn removal_cause(&mut self, key: &str, since: Instant) -> Option<RemovalCause> {
        let entity = self.network.entities.get(key)?;
        let is_unreachable = |site| self.network.sites.name(site).is_none();
        // DDS can take over at once, so there is no need to wait for the link.
        if self.network.is_on_dds(entity) && entity.site().is_some_and(is_unreachable) {
            return Some(RemovalCause::CutOff);
        }
        if since.elapsed() < LINGER {
            return None;
        }
        let cut_off = |since: Instant| (since.elapsed() >= self.options.patience).then_some(RemovalCause::CutOff);
        // An entity on `rmw_zenoh_cpp` counts as cut off if a link was lost around or after its token's withdrawal.
        let Some(site) = entity.site() else {
            let lost = self.outbox.links.lost();
            let is_cut_off = lost.is_some_and(|lost| lost + LINGER > since);
            return if is_cut_off { cut_off(since) } else { Some(RemovalCause::Left) };
        };
        if is_unreachable(site) {
            return cut_off(self.network.sites.changed(site).unwrap_or(since));
        }
        (!self.may_return(site, since) && !self.feeds.expects_more(entity.id())).then_some(RemovalCause::Left)
    }

    /// Announces the local clients that have left before their requests to another bridge were sent.
    pub(super) fn announce_departed_clients(&mut self, now: Time) {
        for (client, key) in self.outgoing.departed_clients(&self.exports) {
            let mut services = self.network.entities.values().filter(|entity| entity.kind() == Kind::Service);
            if let Some(service) = services.find(|service| service.site().is_some() && *service.topic == *key) {
                self.exports.announce_departed_client(now, &self.outbox.session, client, &service.original);
            }
        }
    }

    /// Ends the streams of all remote publishers as broken, because this bridge is stopping.
    pub(super) fn cut_off_publishers(&mut self) {
        let publishers = self.network.entities.iter().filter(|(_, entity)| entity.kind() == Kind::Publisher);
        let publishers: Vec<_> = publishers.map(|(key, _)| key.clone()).collect();
        for key in &publishers {
            self.remove_proxy(key, RemovalCause::CutOff);
        }
    }

    /// Flushes the messages for these subscriptions before they get a weaker QoS. Warns if some remain unsent.
    fn drain(&mut self, weakened: &[String]) {
        if weakened.is_empty() {
            return;
        }
        // This fails only if the registry is damaged, which the main loop notices next.
        let _ = self.senders.forward(&self.outbox, &self.exports);
        for entity in weakened.iter().filter_map(|key| self.network.entities.get(key)) {
            if let Some(endpoint) = entity.token.endpoint.as_ref().filter(|_| !self.senders.is_drained(entity)) {
                self.outbox.links.warn_once(format!(
                    "{:?}: a subscription on rmw_zenoh_cpp may miss the messages that were waiting for it, because a \
                     publisher with a weaker QoS has joined. Give the publishers the same QoS",
                    endpoint.name
                ));
            }
        }
    }

    /// Recreates the proxies that are out of date: another bridge has dropped or taken over the entity, the domain now
    /// knows the type hash that a ROS 2 Humble endpoint lacks, or an `rmw_zenoh_cpp` subscription needs a different QoS
    /// to match the local publishers.
    pub(super) fn reconcile_proxies(&mut self) {
        let mut changed = Vec::new();
        let mut weakened = Vec::new();
        for (key, entity) in &self.network.entities {
            let is_elsewhere = self.network.nodes.is_elsewhere(self.member.context.id(), &entity.token.node);
            let humble = entity.token.endpoint.as_ref().filter(|_| entity.has_no_hash());
            let gets_hash =
                humble.is_some_and(|old| self.exports.hash_for(old).is_some_and(|new| new != old.type_hash));
            // For an `rmw_zenoh_cpp` subscription, `fitting_qos` weakens a QoS until it matches all local publishers.
            // `must_weaken`: the proxy's QoS no longer matches. `may_recover`: the requested QoS gives another result.
            let differs = |old: &EndpointToken, qos| self.exports.fitting_qos(&old.name, qos) != old.qos;
            let must_weaken = entity.matches_any_qos().is_some_and(|(old, _)| differs(old, old.qos));
            let may_recover = entity.matches_any_qos().is_some_and(|(old, requested)| differs(old, requested));
            // A new relay would lose the unsent messages, such as the last ones of the publisher that has just left.
            let gets_qos = must_weaken || (may_recover && self.senders.is_drained(entity));
            if must_weaken {
                weakened.push(key.clone());
            }
            if may_recover && !gets_qos {
                self.network.reconcile_at = least([self.network.reconcile_at, Some(Instant::now() + TICK)]);
            }
            // `entity.node` is set while this bridge has the proxy. A change is due if two bridges have one, or none.
            let changes_bridge = is_elsewhere == entity.node.is_some();
            if changes_bridge || ((gets_hash || gets_qos) && !is_elsewhere) {
                changed.push(key.clone());
            }
        }
        self.drain(&weakened);
        for key in &changed {
            self.remove_proxy(key, RemovalCause::Replaced);
        }
        for key in &changed {
            self.add_proxy(key);
        }
        // What another bridge delivers meanwhile must not count as lost if this one takes over again.
        for publisher in self.network.entities.values().filter(|entity| entity.kind() == Kind::Publisher) {
            if publisher.site().is_none()
                && self.network.nodes.is_elsewhere(self.member.context.id(), &publisher.token.node)
            {
                self.feeds.watermarks.lock().forget(stream_of(&publisher.topic, &publisher.gid));
            }
        }
        // Only the bridge that has the proxy of a remote client answers the client's requests.
        for client in self.network.entities.values().filter(|entity| entity.kind() == Kind::Client) {
            if self.network.nodes.is_elsewhere(self.member.context.id(), &client.token.node) {
                self.incoming.hand_over(client.gid);
            }
        }
    }

    /// Creates an entity's proxy, unless another bridge has it, or this bridge has to wait before it creates one.
    fn add_proxy(&mut self, key: &str) {
        let (Some(entity), own) = (self.network.entities.get(key), self.member.context.id()) else { return };
        // A publisher's limits depend on the name of its bridge, and the token with that name may arrive later.
        let lacks_name = entity.site().is_some_and(|site| self.network.sites.name(site).is_none());
        if self.network.nodes.is_elsewhere(own, &entity.token.node) || (lacks_name && entity.kind() == Kind::Publisher)
        {
            return;
        }
        let later = entity.arrived_at + OTHER_BRIDGE_TIMEOUT;
        if self.network.nodes.defers(own, &entity.token.node) && later > Instant::now() {
            self.network.reconcile_at = least([self.network.reconcile_at, Some(later)]);
        } else if let Err(reason) = self.create_proxy(key) {
            // Forget the entity, or the bridge would retry forever: each attempt changes the graph, and each change of
            // the graph would cause another attempt.
            if !self.network.pending.contains(key) {
                log::warn!("cannot show {key:?} in the domain: {}", reason.to_string().escape_debug());
            }
            let may_succeed_later = matches!(&reason, Error::Domain(reason) if reason.is_out_of_resources());
            if may_succeed_later && !self.network.absent.contains_key(key) {
                self.network.pending.insert(key.to_owned());
            }
            self.remove(key, RemovalCause::Left);
        }
    }

    /// Tries again to create the proxies for which shared memory or the registry was full. Stops at the first failure.
    pub(super) fn retry_pending_proxies(&mut self) {
        for key in self.network.pending.clone() {
            self.on_token_added(&key);
            if !self.network.entities.contains_key(&key) {
                return;
            }
            self.network.pending.remove(&key);
        }
    }

    fn create_proxy(&mut self, key: &str) -> Result<()> {
        let Some(entity) = self.network.entities.get_mut(key) else { return Ok(()) };
        let node = self.network.nodes.get(&self.member.context, &entity.token.node)?;
        entity.node = Some(node.clone());
        if let (true, Some(endpoint)) = (entity.has_no_hash(), &mut entity.token.endpoint) {
            endpoint.type_hash = self.exports.hash_for(endpoint).unwrap_or(endpoint.type_hash);
        }
        let qos = entity.matches_any_qos().map(|(endpoint, qos)| self.exports.fitting_qos(&endpoint.name, qos));
        if let (Some(qos), Some(endpoint)) = (qos, &mut entity.token.endpoint) {
            endpoint.qos = qos;
        }
        let entity = &self.network.entities[key];
        let Some(endpoint) = &entity.token.endpoint else { return Ok(()) };
        match endpoint.kind {
            Kind::Publisher => self.create_publisher_proxy(key, &node)?,
            Kind::Subscription => {
                let relay = Relay::new(&node, &endpoint.name, &endpoint.endpoint().type_info(), endpoint.qos)?;
                // Do not resend what was published while no Zenoh bridge ran, if DDS has carried it.
                let resumes = !self.network.is_on_dds(entity);
                self.senders.add(entity, &endpoint.name, relay, &self.network.sites, resumes);
            }
            Kind::Service => {
                self.outgoing.add(now(), entity, &node, &endpoint.endpoint(), &self.inbox)?;
                if self.network.absent.contains_key(key) {
                    self.outgoing.on_service_absent(entity);
                }
            }
            Kind::Client => self.incoming.add(&entity.topic, entity.gid, &node, endpoint)?,
            Kind::Node => {}
        }
        Ok(())
    }

    /// Creates the local publisher, and connects it to a feed, or to the plain Zenoh samples of `rmw_zenoh_cpp`.
    fn create_publisher_proxy(&mut self, key: &str, node: &Arc<Node>) -> Result<()> {
        let Some(entity) = self.network.entities.get(key) else { return Ok(()) };
        let Some(endpoint) = &entity.token.endpoint else { return Ok(()) };
        let (site, session) = (entity.site(), &entity.token.node.session);
        let bridge = site.and_then(|site| self.network.sites.name(site));
        let peer = site.map_or_else(|| format!("the process {session:.32}"), |site| self.network.sites.describe(site));
        let counter = self.arrived.of(&endpoint.name);
        let max_age = Policy::of(&self.options.topics, &endpoint.name, bridge).max_age;
        let account = Account::new(&self.memory, &peer, &endpoint.qos);
        let mut proxy = Proxy::new(ProxyPublisher::new(node, endpoint.endpoint(), account, max_age)?);
        let is_latched = history(&endpoint.qos) > 0;
        proxy.names = entity.handover_key().and_then(|key| self.handover.message_names(key, is_latched));
        if endpoint.qos.liveliness == Liveliness::Automatic {
            self.leases.add(key.to_owned(), &endpoint.qos);
        }
        if let Some(site) = site {
            let expires = max_age.is_some() || span(endpoint.qos.lifespan).is_some();
            if expires && span(endpoint.qos.deadline).is_some() {
                self.outbox.links.warn_once(format!(
                    "{:?} has a deadline, so its lifespan or max-age restarts when a message arrives",
                    endpoint.name
                ));
            }
            let limits = ReceiveLimits { longest: self.options.link.quotas.message as u64, max_age };
            self.feeds.add((site, entity), FeedReceiver::new(proxy, endpoint.qos, limits), counter, &self.exports);
        } else {
            let (proxy, is_strict) = (Arc::new(proxy.into()), max_age.is_some());
            let max_age = least([max_age, span(endpoint.qos.lifespan)]);
            let target = Target { proxy, counter, max_age, is_strict, watermarks: self.feeds.watermarks.clone() };
            if target.max_age.is_some() {
                self.outbox.links.warn_once(format!(
                    "{:?} has a lifespan or max-age, but rmw_zenoh_cpp does not report its clock. The bridge estimates \
                     the ages, and may let an old message pass",
                    endpoint.name
                ));
            }
            self.samples.add(&self.outbox, &entity.topic, entity.gid, target);
        }
        Ok(())
    }

    /// Renews the liveliness leases that are due, and returns when the next one is due.
    pub(super) fn renew_leases(&mut self) -> Option<Time> {
        self.leases.poll(now(), |key, _| {
            match self.network.entities.get(key).filter(|_| !self.network.absent.contains_key(key)) {
                Some(entity) if entity.site().is_some() => self.feeds.on_token_present(entity.id()),
                Some(entity) => self.samples.on_token_present(&entity.topic, &entity.gid),
                None => {}
            }
        })
    }

    fn remove_proxy(&mut self, key: &str, cause: RemovalCause) {
        let Some(entity) = self.network.entities.get_mut(key) else { return };
        let Some(_node) = entity.node.take() else { return };
        self.leases.remove(&key.to_owned());
        match (entity.kind(), entity.site()) {
            (Kind::Publisher, Some(_)) => self.feeds.remove(entity.id(), cause),
            (Kind::Publisher, None) => self.samples.remove(&entity.topic, &entity.gid, cause),
            (Kind::Subscription, _) => self.senders.remove(entity),
            (Kind::Service, _) => self.outgoing.remove(now(), entity, cause),
            (Kind::Client, _) => self.incoming.remove(&entity.gid),
            (Kind::Node, _) => {}
        }
    }
}
