//! Measures the round-trip time of each link, and compares the clock of the neighbour at its other end with this
//! computer's.
//!
//! The query goes to a key in the neighbour's admin space. A bridge replies with its time. `rmw_zenohd` ends the query
//! without a reply, which also takes one round trip.

use crate::error::{Result, link};
use crate::gateway::links::Links;
use parking_lot::Mutex;
use shoal_bridge_core::status::LinkStatus;
use shoal_bridge_core::time::wall;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::handlers::CallbackDrop;
use zenoh::qos::{CongestionControl, Priority};
use zenoh::query::Reply;
use zenoh::sample::Locality;
use zenoh::session::ZenohId;
use zenoh::{Session, Wait};

/// How often a link is measured, and how long an answer may take.
const INTERVAL: Duration = Duration::from_secs(10);

/// The bridge warns if the clocks differ by more than this many seconds.
const MAX_SKEW_SECONDS: f64 = 0.5;

#[derive(Default)]
struct Measured {
    neighbour: LinkStatus,
    queried_at: Option<Instant>,
    /// The bridge has already warned that the clocks differ.
    has_warned: bool,
}

type Shared = Arc<Mutex<Measured>>;

/// The neighbours, by their Zenoh sessions.
pub(crate) struct Clocks(HashMap<ZenohId, Shared>);

/// Warns that a remote clock is `ahead` seconds ahead of this computer's clock.
pub(crate) fn warn_of_skew(whose: &str, ahead: f64) {
    let side = if ahead > 0.0 { "ahead of" } else { "behind" };
    log::warn!(
        "the clock of {whose} is {:.1} s {side} this computer's. Time stamps do not fit: set both \
         clocks with chrony or PTP",
        ahead.abs()
    );
}

fn key(of: ZenohId) -> String {
    format!("@/{of}/router/clock")
}

impl Clocks {
    /// Starts answering the neighbours' queries for the time.
    pub(crate) fn new(session: &Session) -> Result<Self> {
        let own = key(session.zid());
        let clock = session.declare_queryable(own.clone());
        let clock = clock.callback(move |query| drop(query.reply(&own, wall().to_le_bytes()).wait()));
        clock.background().wait().map_err(link("cannot tell the time to neighbours"))?;
        Ok(Self(HashMap::new()))
    }

    /// Returns the latest measurements of each link, and starts the measurements that are due.
    pub(crate) fn measure(&mut self, session: &Session, links: &Links) -> Vec<LinkStatus> {
        let before = std::mem::take(&mut self.0);
        let mut all = Vec::new();
        for link in links.all() {
            let known = || before.get(&link.session).cloned().unwrap_or_default();
            let shared = self.0.entry(link.session).or_insert_with(known);
            shared.lock().neighbour.address.clone_from(&link.address);
            if shared.lock().queried_at.is_none_or(|queried_at| queried_at.elapsed() > INTERVAL) {
                query_clock(session, link.session, shared);
            }
            let (queued_bytes, dropped_packets) = link.congestion();
            let measured = shared.lock().neighbour.clone();
            let busy = link.reading().filter(|reading| reading.was_busy);
            let limit = busy.map(|reading| format!("messages wait for this link. {reading}"));
            let silent_seconds = Some(link.silence().as_secs()).filter(|seconds| *seconds > 0);
            all.push(LinkStatus {
                certificate: link.certificate.clone(),
                datagrams: link.state().has_datagrams,
                limit,
                silent_seconds,
                queued_bytes,
                dropped_packets,
                ..measured
            });
        }
        all.sort_by(|one, other| one.address.cmp(&other.address));
        all
    }
}

fn query_clock(session: &Session, neighbour: ZenohId, shared: &Shared) {
    let (queried_at, querying_thread) = (Instant::now(), std::thread::current().id());
    shared.lock().queried_at = Some(queried_at);
    let (answered, ended) = (shared.clone(), shared.clone());
    let callback = move |reply: Reply| {
        let time = reply.result().ok().and_then(|time| time.payload().to_bytes().as_ref().try_into().ok());
        if let Some(time) = time {
            answered.lock().compare(f64::from_le_bytes(time), queried_at.elapsed());
        }
    };
    let drop = move || {
        if std::thread::current().id() == querying_thread {
            // Zenoh ended the query synchronously, so it had no route and sent nothing. Retry at the next measurement.
            ended.lock().queried_at = None;
        } else {
            let took = Some(queried_at.elapsed()).filter(|took| *took < INTERVAL);
            ended.lock().neighbour.round_trip_seconds = took.map(|took| took.as_secs_f64());
        }
    };
    let question = session.get(key(neighbour)).priority(Priority::RealTime).congestion_control(CongestionControl::Drop);
    // If this fails, the next measurement tries again.
    let _ =
        question.allowed_destination(Locality::Remote).timeout(INTERVAL).with(CallbackDrop { callback, drop }).wait();
}

impl Measured {
    fn compare(&mut self, time: f64, round_trip: Duration) {
        let one_way = round_trip.as_secs_f64() / 2.0;
        let ahead = time + one_way - wall();
        self.neighbour.clock_ahead_seconds = Some(ahead);
        if ahead.abs() > MAX_SKEW_SECONDS + one_way && !self.has_warned {
            self.has_warned = true;
            warn_of_skew(&self.neighbour.address, ahead);
        }
    }
}
