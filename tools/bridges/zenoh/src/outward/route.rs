//! Sends one topic to one site. Each remote subscription has a relay, and each local publisher a `Publication`, so a
//! message crosses the network only once. The publishers take turns at using the topic's rate limits.
//!
//! Start at `Route::forward`. The *checkpoint* is the file from which a restarted bridge continues.

use super::publication::{Destination, Publication};
use super::sample_sender::Turn;
use crate::format::frame::{Frame, Id, Position, Site};
use crate::gateway::links::Links;
use crate::link::outbox::Outbox;
use crate::routes::exports::Exports;
use shoal_bridge_core::local::outbound::{Outbound, Sending};
use shoal_bridge_core::losses::{self, Losses};
use shoal_bridge_core::policy::{Budget, Policy};
use shoal_bridge_core::time::{Time, least, now};
use shoal_bridge_core::traffic::Counter;
use shoal_bridge_feed::path::Path;
use shoal_bridge_feed::sender::UdpFallback;
use shoal_rmw::tools::Relay;
use shoal_rmw::{Gid, Result};
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// When to try again after an error.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How often the route checks whether the previous publisher of a journal has been sent completely.
const JOURNAL_POLL_INTERVAL: Duration = Duration::from_millis(20);

const ENDED_DURING_RESTART: &str =
    "a publisher has ended while the bridge was restarted, so its last messages may be lost";

/// The measured clock offset and round-trip latency for each site.
pub(super) type Paths = HashMap<Option<Site>, Path>;

/// The progress of a route, as the checkpoint records it for the next bridge.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct RouteProgress {
    /// The subscriptions of the site.
    pub(super) readers: Vec<Id>,
    /// How far each local publisher's feed has arrived, keyed by the publisher's GID.
    pub(super) arrived: HashMap<Gid, Position>,
}

pub(super) struct Route {
    pub(super) destination: Destination,
    outbound: Outbound<Id, Publication>,
    /// The publisher that last used up the rate limits in `budget`. The one after it goes first in the next `send`.
    last: Gid,
    /// The subscriptions that the network no longer announces. They may return when their link is up again.
    absent: HashSet<Id>,
    /// The rate limits. `None`: the site is not reachable, and messages wait in their publishers' rings.
    budget: Option<Budget>,
    /// The progress that an earlier bridge has recorded in the checkpoint.
    inherited: RouteProgress,
    /// The route has not forwarded anything yet.
    is_new: bool,
    counter: Counter,
    losses: Losses,
    /// How many messages of destroyed publishers were dropped unread, and have not been reported to the site yet.
    unsent_losses: u64,
    /// When `forward` has to send even without a new message. `Time::default()` is in the past, and means at once.
    due: Option<Time>,
    /// A publication has to be served by each `forward`, for example because its messages wait for room on the link.
    needs_polling: bool,
}

impl Route {
    pub(super) fn new(destination: Destination, inherited: RouteProgress, counter: Counter) -> Self {
        Self {
            destination,
            outbound: Outbound::default(),
            last: Gid::default(),
            absent: HashSet::new(),
            budget: None,
            inherited,
            is_new: true,
            counter,
            losses: Losses::default(),
            unsent_losses: 0,
            due: None,
            needs_polling: false,
        }
    }

    /// The readers that represent the remote subscriptions.
    pub(super) fn relays(&self) -> impl Iterator<Item = &Relay> {
        self.outbound.relays.values()
    }

    /// Sets the rate limits and other settings of the topic for the site. `None`: the site is not reachable.
    pub(super) fn set_policy(&mut self, policy: Option<Policy>) {
        self.budget = policy.map(Budget::new);
        for publication in self.outbound.publications.values_mut() {
            publication.resume();
        }
        self.due = Some(Time::default());
    }

    /// Whether this route serves `rmw_zenoh_cpp`, and all of its subscriptions are absent.
    fn has_no_receiver(&self) -> bool {
        self.destination.site.is_none() && self.absent.len() == self.outbound.relays.len()
    }

    pub(super) fn add(&mut self, reader: Id, relay: Relay) {
        if self.has_no_receiver() {
            // The unsent messages were kept for the absent subscriptions. The new subscription must not get them: they
            // may be outdated commands.
            for publication in self.outbound.publications.values_mut() {
                publication.drop_backlog();
            }
        }
        self.outbound.insert(reader, relay);
    }

    /// Removes a subscription. Returns false if it was the last one.
    pub(super) fn remove(&mut self, reader: Id) -> bool {
        self.outbound.remove(reader);
        for publication in self.outbound.publications.values_mut() {
            publication.confirm_again();
        }
        self.set_absent(reader, false);
        !self.outbound.relays.is_empty()
    }

    pub(super) fn set_absent(&mut self, reader: Id, is_absent: bool) {
        if is_absent && self.outbound.relays.contains_key(&reader) {
            self.absent.insert(reader);
        } else {
            self.absent.remove(&reader);
        }
        self.due = Some(Time::default());
    }

    /// Whether no message waits to be read, or to be sent to `rmw_zenoh_cpp`.
    pub(super) fn is_drained(&self) -> bool {
        !self.outbound.has_changes() && !self.outbound.publications.values().any(Publication::needs_polling)
    }

    pub(super) fn progress(&self) -> RouteProgress {
        let arrived =
            self.outbound.publications.iter().filter_map(|(gid, publication)| Some((*gid, publication.arrived()?)));
        RouteProgress { readers: self.outbound.relays.keys().copied().collect(), arrived: arrived.collect() }
    }

    pub(super) fn feeds(&self) -> impl Iterator<Item = Id> + '_ {
        self.outbound.publications.values().filter_map(Publication::feed)
    }

    pub(super) fn unanswered_since(&self) -> Option<Time> {
        self.outbound.publications.values().filter_map(Publication::unanswered_since).min()
    }

    pub(super) fn on_reachable(&mut self, fallback: UdpFallback) {
        for publication in self.outbound.publications.values_mut() {
            publication.on_reachable(fallback);
        }
        self.due = Some(Time::default());
    }

    pub(super) fn has_feed(&self, feed: Id) -> bool {
        self.feeds().any(|own| own == feed)
    }

    /// Handles a frame from the remote end of a feed, and counts the messages that it confirms as arrived or dropped.
    pub(super) fn on_frame(&mut self, now: Time, frame: Frame, path: &mut Path, links: &Links) {
        if let Some(publication) =
            self.outbound.publications.values_mut().find(|publication| publication.feed() == Some(frame.feed))
        {
            let confirmed = publication.on_frame(now, frame, &self.outbound.relays, path);
            let replaced = publication.dropped_by_link(confirmed.dropped);
            self.counter.add(confirmed);
            if confirmed.dropped > 0 && publication.is_freed(&self.outbound.relays) {
                self.outbound.report_freed(now, &self.destination.name, confirmed.dropped);
            } else if replaced > 0 {
                self.report_replaced(now, replaced, links);
            }
            self.due = Some(now);
        }
    }

    /// Reports the messages that the link has not carried in time, unless the user has set a limit that drops them.
    fn report_replaced(&mut self, now: Time, count: u64, links: &Links) {
        let Destination { name, peer, site, .. } = &self.destination;
        if self.budget.as_ref().is_some_and(|it| !it.policy.is_limited() && it.policy.max_age.is_none()) {
            let link = site.and_then(|site| links.to(site));
            let measured = link.and_then(|link| Some(format!(". To {}, {}", link.address, link.reading()?)));
            let measured = measured.unwrap_or_default();
            let reason = format!("they were outdated before they could go to {peer}{measured}");
            self.losses.report(now, name, count, reason);
        }
    }

    /// Sends the pending messages, and returns the time at which to call again.
    pub(super) fn forward(&mut self, outbox: &Outbox, exports: &Exports, paths: &mut Paths) -> Result<Option<Time>> {
        let has_progress = self.read_progress()?;
        self.unsent_losses += self.outbound.report_losses(now(), &self.destination.name, &self.counter);
        // Try both before and after `send`, which may end the last feed or begin the first one.
        self.send_losses();
        self.report_ended_publishers(exports);
        if !has_progress && !self.needs_polling && self.due.is_none_or(|due| due > now()) {
            return Ok(self.due);
        }
        self.due = None;
        self.needs_polling = false;
        if !self.has_no_receiver() {
            self.send(now(), outbox, exports, paths.entry(self.destination.site).or_default());
            self.send_losses();
        }
        // Report the remote progress to each publisher, and drop the publications that will send nothing more.
        self.outbound.publications.retain(|_, publication| publication.confirm(&self.outbound.relays));
        Ok(self.due)
    }

    fn send(&mut self, now: Time, outbox: &Outbox, exports: &Exports, path: &mut Path) {
        let Some(budget) = &mut self.budget else { return };
        let mut turn = Turn { now, outbox, path, budget, counter: &self.counter, relays: &self.outbound.relays };
        let last = self.last;
        // Publishers of one journal are sent in order. Subscriptions would discard an earlier publisher's messages as
        // duplicates if they came later. `base` is the last message that earlier publishers wrote to the journal.
        let journals: Vec<_> = self.outbound.publications.values().filter_map(Publication::journal).collect();
        let is_successor = |(journal, base)| journals.iter().any(|earlier| earlier.0 == journal && earlier.1 < base);
        // Round robin: first the publishers after `last`, then the others.
        for is_after_last in [true, false] {
            for (gid, publication) in
                self.outbound.publications.iter_mut().filter(|(gid, _)| (**gid > last) == is_after_last)
            {
                if publication.journal().is_some_and(is_successor) {
                    self.due = least([self.due, Some(now + JOURNAL_POLL_INTERVAL)]);
                    continue;
                }
                let spent = turn.budget.spent_until(now);
                let next = publication.send(&mut turn, &self.destination, exports);
                self.needs_polling |= next.is_ok() && publication.needs_polling();
                let next = next.inspect_err(|reason| log::warn!("cannot send {:?}: {reason}", self.destination.name));
                self.due = least([self.due, next.unwrap_or(Some(now + RETRY_INTERVAL))]);
                if turn.budget.spent_until(now) != spent {
                    self.last = *gid;
                }
            }
        }
    }

    /// Has one of the feeds report `unsent_losses`. A destroyed publisher's feed is preferred, because a late joiner
    /// would mistake the losses of a live publisher for missing history.
    fn send_losses(&mut self) {
        if self.unsent_losses == 0 {
            return;
        }
        let mut publications = Vec::from_iter(self.outbound.publications.values_mut());
        publications.sort_by_key(|publication| !publication.has_left());
        if publications.into_iter().any(|publication| publication.add_losses(self.unsent_losses)) {
            self.unsent_losses = 0;
            self.due = Some(Time::default());
        }
    }

    /// Warns, once, if a publisher in the inherited checkpoint was destroyed before this bridge could continue its
    /// feed.
    fn report_ended_publishers(&mut self, exports: &Exports) {
        let has_ended = |gid: &Gid| !exports.knows(gid) && !self.outbound.publications.contains_key(gid);
        if std::mem::take(&mut self.is_new) && self.inherited.arrived.keys().any(has_ended) {
            losses::warn(now(), &self.destination.name, ENDED_DURING_RESTART);
        }
    }

    /// Reads the progress of the local publishers. Returns false if nothing has changed. A subscription that an earlier
    /// bridge has served continues at the position in the checkpoint.
    fn read_progress(&mut self) -> Result<bool> {
        self.outbound.poll(|reader, _, publication| {
            let arrived = self.inherited.arrived.get(&publication.publisher().progress.gid);
            publication.join(reader, arrived.filter(|_| self.inherited.readers.contains(&reader)).copied());
        })
    }
}
