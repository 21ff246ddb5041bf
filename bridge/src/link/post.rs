//! Hands what the loop sends to Zenoh: at once where that cannot take long, else through a lane.

use super::lane::{Jobs, Lane};
use crate::error::{link, Result};
use crate::format::frame::{self, Frame, Id, Says, Site};
use shoal_rmw::GuardCondition;
use std::collections::hash_map::Entry;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;
use zenoh::qos::{CongestionControl, Priority};
use zenoh::sample::Locality;
use zenoh::{Session, Wait};

/// So many bytes fit into one of Zenoh's batches. More is a long message.
pub(crate) const SHORT: usize = 60_000;

/// A publisher adds nothing to a lane while so many of its bytes wait there.
const QUEUED: usize = 2 * SHORT;

/// What a job costs beside its messages, in bytes.
const OVERHEAD: usize = 200;

/// No more requests are taken while so many requests and responses wait.
const CALLS: usize = 1024;

/// How one publisher's messages go to one receiver.
pub(crate) struct Track {
    /// `None`: to `rmw_zenoh_cpp`.
    to: Option<Site>,
    pub(crate) priority: Priority,
    /// The priority from its first long message on.
    if_long: Priority,
    /// Bytes in the lane.
    queued: Arc<AtomicUsize>,
}

impl Track {
    pub(crate) fn new(to: Option<Site>, [priority, if_long]: [Priority; 2]) -> Self {
        Self { to, priority, if_long, queued: Arc::default() }
    }

    /// If it is full, the loop is woken when that ends.
    pub(crate) fn is_full(&self) -> bool {
        self.queued.load(Ordering::Relaxed) >= QUEUED
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queued.load(Ordering::Relaxed) == 0
    }

    /// Notes the length of the next message. The lane changes only while it is empty, so the order stays.
    pub(crate) fn weigh(&mut self, length: usize) {
        if length > SHORT && self.is_empty() {
            self.priority = self.if_long;
        }
    }
}

/// The way out.
pub(crate) struct Post {
    pub(crate) session: Session,
    /// For requests, responses, and latched messages in the format of `rmw_zenoh_cpp`.
    pub(crate) calls: Lane,
    domain: usize,
    site: Site,
    lanes: HashMap<(Option<Site>, u8), Lane>,
    jobs: Arc<Jobs>,
    /// The bytes that were sent to each site since it was last heard.
    unanswered: HashMap<Site, usize>,
    called: Arc<GuardCondition>,
}

impl Post {
    /// `domain`: on the network. `called` wakes the loop.
    pub(crate) fn new(session: Session, domain: usize, site: Site, called: Arc<GuardCondition>) -> Result<Self> {
        let jobs = Arc::default();
        let calls = Lane::start(Priority::Data, &jobs).map_err(link("cannot start a thread"))?;
        let lanes = HashMap::from([((None, Priority::Data as u8), calls.clone())]);
        Ok(Self { session, calls, domain, site, lanes, jobs, unanswered: HashMap::new(), called })
    }

    /// Sends a frame that passes all messages.
    pub(crate) fn answer(&mut self, to: Site, feed: Id, round: u32, says: Says) {
        let put = self.put(to, Priority::InteractiveHigh, Frame { from: self.site, feed, round, says }, Vec::new());
        self.in_lane(Some(to), Priority::InteractiveHigh, put);
    }

    /// Sends a frame behind the earlier ones of its track. `in_flight`: the bytes of those that have not arrived.
    pub(crate) fn send(
        &mut self,
        track: &Track,
        (feed, round): (Id, u32),
        says: Says,
        payload: Vec<u8>,
        in_flight: usize,
    ) {
        let (Some(to), bytes) = (track.to, payload.len()) else { return };
        let put = self.put(to, track.priority, Frame { from: self.site, feed, round, says }, payload);
        let unanswered = self.unanswered.entry(to).or_default();
        *unanswered += bytes + OVERHEAD;
        // Zenoh has room for this much, also if the link is dead.
        if in_flight.max(*unanswered) < QUEUED && self.jobs.of(track.priority) == 0 {
            put();
        } else {
            self.queue(track, bytes, put);
        }
    }

    /// Has the lane of a track send so many bytes.
    pub(crate) fn queue(&mut self, track: &Track, bytes: usize, job: impl FnOnce() + Send + 'static) {
        let (queued, called) = (track.queued.clone(), self.called.clone());
        queued.fetch_add(bytes + OVERHEAD, Ordering::Relaxed);
        self.in_lane(track.to, track.priority, move || {
            job();
            if queued.fetch_sub(bytes + OVERHEAD, Ordering::Relaxed) >= QUEUED {
                called.trigger();
            }
        });
    }

    fn in_lane(&mut self, to: Option<Site>, priority: Priority, job: impl FnOnce() + Send + 'static) {
        match self.lanes.entry((to, priority as u8)) {
            Entry::Occupied(lane) => lane.get().add(job),
            Entry::Vacant(place) => match Lane::start(priority, &self.jobs) {
                Ok(lane) => place.insert(lane).add(job),
                // The process may have no more threads. Then the loop has to wait after all.
                Err(_) => job(),
            },
        }
    }

    fn put(&self, to: Site, priority: Priority, frame: Frame, payload: Vec<u8>) -> impl FnOnce() + Send + 'static {
        let (session, key) = (self.session.clone(), frame::address(self.domain, to));
        move || {
            let put = session.put(key, payload).attachment(frame.to_bytes()).priority(priority);
            // Any frame may be lost.
            let _ = put.congestion_control(CongestionControl::Block).allowed_destination(Locality::Remote).wait();
        }
    }

    pub(crate) fn has_room_for_calls(&self) -> bool {
        self.jobs.of(Priority::Data) < CALLS
    }

    /// A site has answered, so its link works.
    pub(crate) fn heard(&mut self, site: Site) {
        self.unanswered.remove(&site);
    }

    /// Ends the lanes to a site that has gone.
    pub(crate) fn forget(&mut self, site: Site) {
        self.unanswered.remove(&site);
        self.lanes.retain(|(to, _), _| *to != Some(site));
    }

    /// Waits until the lanes are empty, for at most `longest`.
    pub(crate) fn drain(&self, longest: Duration) {
        self.jobs.wait_for_those_below(Priority::RealTime, longest);
    }
}
