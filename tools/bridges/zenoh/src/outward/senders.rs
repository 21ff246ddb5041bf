//! Keeps a `Route` for each topic and site that has a remote subscription, dispatches the receivers' frames to the
//! routes, and saves their progress in checkpoints.

use super::publication::Destination;
use super::route::{Paths, Route, RouteProgress};
use super::silence::Wait;
use crate::format::frame::{Frame, FrameBody, Id, Site};
use crate::link::outbox::Outbox;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::sites::Sites;
use shoal_bridge_core::files;
use shoal_bridge_core::policy::{Policy, TopicSetting};
use shoal_bridge_core::time::{Time, least};
use shoal_bridge_core::traffic::Counters;
use shoal_bridge_feed::sender::UdpFallback;
use shoal_rmw::tools::Relay;
use shoal_rmw::{Context, Result, Waitable};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// An older checkpoint is ignored, because publishers do not keep their undelivered messages for longer.
const MAX_CHECKPOINT_AGE: Duration = Duration::from_mins(1);

/// The progress of the feeds to one site, by Zenoh key. The bridge saves it in the domain's folder for the next bridge.
///
/// The next bridge needs the checkpoint only if the receiving bridge has restarted too, and so cannot report what has
/// arrived. The checkpoint may be a second out of date, because subscriptions skip messages that they already have. The
/// file is replaced atomically, and is removed with the domain.
type Checkpoint = HashMap<String, RouteProgress>;

pub(crate) struct Senders {
    /// The routes, by site and Zenoh key.
    routes: HashMap<(Option<Site>, String), Route>,
    /// Caches the key of each feed's route, because searching all routes for each frame would be too slow.
    feeds: HashMap<Id, String>,
    paths: Paths,
    /// For each site with routes: the checkpoint entries that no route has used yet, and when the checkpoint was read.
    inherited: HashMap<Site, (Checkpoint, Instant)>,
    context: Arc<Context>,
    settings: Vec<TopicSetting>,
    pub(crate) counters: Counters,
}

fn route_key(subscription: &Entity) -> (Option<Site>, String) {
    (subscription.site(), subscription.topic.clone())
}

/// Applies the user's topic settings for the route's site, or pauses the route if the site is not reachable.
fn update_policy(route: &mut Route, settings: &[TopicSetting], sites: &Sites) {
    let name = &route.destination.name;
    let policy = match route.destination.site {
        Some(site) => sites.name(site).map(|bridge| Policy::of(settings, name, Some(bridge))),
        None => Some(Policy::of(settings, name, None)),
    };
    route.destination.peer = route.destination.site.map(|site| sites.describe(site)).unwrap_or_default();
    route.set_policy(policy);
}

impl Senders {
    pub(crate) fn new(context: Arc<Context>, settings: Vec<TopicSetting>) -> Self {
        Self {
            routes: HashMap::new(),
            feeds: HashMap::new(),
            paths: Paths::default(),
            inherited: HashMap::new(),
            context,
            settings,
            counters: Counters::default(),
        }
    }

    /// Starts sending to a remote subscription. `name` is the name of its topic in the domain. `resumes`: the
    /// route continues where the previous bridge has stopped.
    pub(crate) fn add(&mut self, subscription: &Entity, name: &str, relay: Relay, sites: &Sites, resumes: bool) {
        let route = self.routes.entry(route_key(subscription)).or_insert_with(|| {
            let (site, key) = route_key(subscription);
            let read = |site: &Site| (read_checkpoint(&self.context, *site).unwrap_or_default(), Instant::now());
            let progress = site.and_then(|site| self.inherited.entry(site).or_insert_with_key(read).0.remove(&key));
            let token = subscription.original.clone();
            let context = self.context.clone();
            let destination = Destination { site, peer: String::new(), name: name.to_owned(), key, token, context };
            let mut route =
                Route::new(destination, progress.filter(|_| resumes).unwrap_or_default(), self.counters.of(name));
            update_policy(&mut route, &self.settings, sites);
            route
        });
        route.add(subscription.id(), relay);
    }

    pub(crate) fn remove(&mut self, subscription: &Entity) {
        let key = route_key(subscription);
        if self.routes.get_mut(&key).is_some_and(|route| !route.remove(subscription.id())) {
            self.routes.remove(&key);
        }
    }

    /// Whether all messages for a subscription of `rmw_zenoh_cpp` have been sent.
    pub(crate) fn is_drained(&self, subscription: &Entity) -> bool {
        self.routes.get(&route_key(subscription)).is_none_or(Route::is_drained)
    }

    /// Records whether the Zenoh liveliness token of an entity is absent.
    pub(crate) fn set_absent(&mut self, entity: &Entity, is_absent: bool) {
        if let Some(route) = self.routes.get_mut(&route_key(entity)) {
            route.set_absent(entity.id(), is_absent);
        }
    }

    /// Updates the routes to a site after one of its bridges has appeared or disappeared.
    pub(crate) fn update_site(&mut self, site: Site, sites: &Sites) {
        self.paths.remove(&Some(site));
        let routes = self.routes.values_mut().filter(|route| route.destination.site == Some(site));
        for route in routes {
            update_policy(route, &self.settings, sites);
        }
    }

    pub(crate) fn on_frame(&mut self, now: Time, frame: Frame, outbox: &Outbox) {
        let (site, feed) = (Some(frame.from), frame.feed);
        let mut candidates = self.routes.iter().filter(|((of, _), route)| *of == site && route.has_feed(feed));
        let key = self.feeds.get(&feed).or_else(|| candidates.next().map(|((_, key), _)| key)).cloned();
        let route = key.and_then(|key| self.routes.get_mut(&(site, key))).filter(|route| route.has_feed(feed));
        let Some(route) = route else { return outbox.answer(frame.from, feed, frame.round, FrameBody::Closed) };
        self.feeds.entry(feed).or_insert_with(|| route.destination.key.clone());
        route.on_frame(now, frame, self.paths.entry(site).or_default(), &outbox.links);
    }

    pub(crate) fn forward(&mut self, outbox: &Outbox, exports: &Exports) -> Result<Option<Time>> {
        let mut routes = self.routes.values_mut();
        routes.try_fold(None, |next, route| Ok(least([next, route.forward(outbox, exports, &mut self.paths)?])))
    }

    /// The sites from which a feed is awaiting an answer.
    pub(crate) fn awaited_sites(&self) -> HashMap<Site, Wait> {
        let mut waits = HashMap::new();
        for route in self.routes.values() {
            let Some((site, since)) = route.destination.site.zip(route.unanswered_since()) else { continue };
            let path = self.paths.get(&Some(site));
            let round_trip = path.map(|path| path.round_trip().max(path.link.round_trip)).unwrap_or_default();
            let wait = waits.entry(site).or_insert(Wait { since, round_trip });
            wait.since = wait.since.min(since);
        }
        waits
    }

    /// Notifies the feeds to a site that it answers again, over TCP or only over UDP.
    pub(crate) fn on_reachable(&mut self, site: Site, fallback: UdpFallback) {
        for route in self.routes.values_mut().filter(|route| route.destination.site == Some(site)) {
            route.on_reachable(fallback);
        }
    }

    /// Forgets the feeds and the sites that have ended.
    pub(crate) fn tidy(&mut self) {
        let living: HashSet<_> = self.routes.values().flat_map(Route::feeds).collect();
        self.feeds.retain(|feed, _| living.contains(feed));
        self.paths.retain(|site, _| site.is_none_or(|site| self.inherited.contains_key(&site)));
    }

    /// Passes the state of each link to its feeds.
    pub(crate) fn update_links(&mut self, outbox: &Outbox) {
        for (site, path) in &mut self.paths {
            path.link = site.and_then(|site| outbox.links.to(site)).map(|link| link.state()).unwrap_or_default();
        }
    }

    /// Records the progress of the feeds in the checkpoints, for a successor of this bridge.
    pub(crate) fn write_checkpoints(&mut self) {
        self.inherited.retain(|site, (untaken, since)| {
            untaken.retain(|_, _| since.elapsed() < MAX_CHECKPOINT_AGE);
            let routes = self.routes.iter().filter(|((of, _), _)| *of == Some(*site));
            let checkpoint: Checkpoint =
                routes.map(|((_, key), route)| (key.clone(), route.progress())).chain(untaken.clone()).collect();
            write_checkpoint(&self.context, *site, &checkpoint);
            !checkpoint.is_empty()
        });
    }

    /// The relays, which wake the main loop when a local publisher has sent a message.
    pub(crate) fn waitables(&self) -> impl Iterator<Item = Waitable<'_>> {
        self.routes.values().flat_map(Route::relays).map(Waitable::Relay)
    }
}

fn checkpoint_file(site: Site) -> String {
    format!("ledger.{site:x}")
}

/// Reads the checkpoint that an earlier bridge has written, and logs the interruption.
fn read_checkpoint(context: &Context, site: Site) -> Option<Checkpoint> {
    let (bytes, age) = files::read(context, &checkpoint_file(site))?;
    log::warn!(
        "this bridge continues the topics that another one has sent until about {} s ago. If a publisher has begun \
         or ended meanwhile, its unsent messages are lost, and are not counted",
        age.as_secs() + 1
    );
    postcard::from_bytes(&bytes).ok().filter(|_| age < MAX_CHECKPOINT_AGE)
}

/// Writes the checkpoint. Removes the file instead if the checkpoint is empty, or if there is no space for it.
fn write_checkpoint(context: &Context, site: Site, checkpoint: &Checkpoint) {
    let _ = if checkpoint.is_empty() {
        context.dir().unlink(&checkpoint_file(site))
    } else {
        files::save(context, &checkpoint_file(site), checkpoint)
    };
}
