//! Receives one topic from publishers that run on `rmw_zenoh_cpp`, and passes their messages to their proxies.
//!
//! Zenoh's threads publish into the domain themselves, so no message waits for the main loop. The history of a latched
//! publisher has to be queried, and its live messages are held back until the replies have arrived. A watermark records
//! the position reached in each publisher's messages, so that a later proxy counts no loss twice.
//!
//! Messages that a publisher sends while this bridge is dead count as lost when its next message arrives, but only if a
//! watermark remembers an earlier message. A subscription that has joined meanwhile counts the gap too. A volatile
//! subscription neither gets nor counts the missed messages that are still in a latched history.

use super::order::{Next, ReorderBuffer};
use super::watermarks::{StreamId, Watermarks, stream_id};
use crate::domain::{Arrived, Proxy};
use crate::format::attachment::Attachment;
use crate::format::history;
use crate::format::names::buffer_key;
use crate::link::clocks::warn_of_skew;
use crate::routes::inbox::{Event, Inbox};
use parking_lot::{Mutex, MutexGuard};
use shoal_bridge_core::local::publisher::Affected;
use shoal_bridge_core::time::{now, wall};
use shoal_bridge_core::traffic::Counter;
use shoal_bridge_core::transit::Transit;
use shoal_bridge_core::{losses, memory};
use shoal_bridge_feed::interface::Watermark;
use shoal_rmw::Gid;
use shoal_rmw::tools::Relayed;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};
use zenoh::bytes::ZBytes;
use zenoh::pubsub::Subscriber;
use zenoh::query::{ConsolidationMode, QueryTarget, Reply, ReplyKeyExpr};
use zenoh::sample::{Locality, Sample, SampleKind};
use zenoh::{Session, Wait};

/// Limits for the messages that arrive before their publisher has a proxy: their number, their bytes and their age.
const MAX_EARLY: usize = 2048;
const MAX_EARLY_BYTES: usize = 16 << 20;
const EARLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The most entries of `State::missed`. A full map is cleared.
const MAX_MISSED: usize = 4096;

/// If the timestamp of a live message is off by more than this many seconds, the bridge warns that the clocks differ.
const MAX_SKEW_SECONDS: f64 = 10.0;

/// The time limit for the replies to a history query. It has to cover a large map on a slow link.
const REPLY_TIMEOUT: Duration = Duration::from_mins(10);

struct Message {
    source_timestamp: i64,
    payload: ZBytes,
}

/// Where the messages of a publisher on the network go.
#[derive(Clone)]
pub(crate) struct Target {
    pub(crate) proxy: Arc<Mutex<Proxy>>,
    pub(crate) counter: Counter,
    /// Messages that are older than this are dropped.
    pub(crate) max_age: Option<Duration>,
    /// The user has set `max-age`, so a message is also dropped if it is too old only by comparing the wall clocks.
    /// With just a lifespan it passes, because nodes must keep working on computers whose clocks differ.
    pub(crate) is_strict: bool,
    pub(crate) watermarks: Arc<Mutex<Watermarks>>,
}

struct RemotePublisher {
    target: Target,
    /// Estimates how long messages have been in transit.
    transit: Transit,
    origin: u32,
    order: ReorderBuffer<Message>,
    /// The key under which the publisher answers queries for its history, once a message has revealed that key.
    history_key: Option<String>,
    stream: StreamId,
    /// The watermark that earlier proxies of this publisher have left.
    earlier: Option<Watermark>,
    /// The sequence number of the last message that this proxy has received.
    last: Option<u64>,
}

pub(crate) fn stream_of(key: &str, gid: &Gid) -> StreamId {
    stream_id(key, origin_of(gid))
}

fn origin_of(gid: &Gid) -> u32 {
    u32::from_le_bytes([gid.0[0], gid.0[1], gid.0[2], gid.0[3]])
}

/// Which subscriptions count the loss of a message.
fn affected(earlier: Option<Watermark>, sequence: u64, is_history: bool) -> Affected {
    match earlier {
        Some(watermark) if sequence <= watermark.sequence => Affected::JoinedAfter(watermark.at),
        None if is_history => Affected::LATCHED,
        // After an interruption, the volatile subscriptions have missed this part of the history too.
        _ => Affected::All,
    }
}

/// The key under which the publisher of `message` answers queries for its history.
fn history_key_of(key: &str, message: &Sample) -> Option<String> {
    let source = message.source_info()?.source_id();
    Some(history::of_source(key, &source.zid().to_string(), source.eid()))
}

impl RemotePublisher {
    fn record_history_key(&mut self, key: &str, message: &Sample) {
        self.history_key = self.history_key.take().or_else(|| history_key_of(key, message));
    }

    /// Reports the messages that were missed between the last message of the earlier proxies and the first of this one.
    fn report_interruption(&self, next: &[Next<Message>]) {
        let (Some(earlier), Some(first)) = (self.earlier, next.first()) else { return };
        let lost = (first.sequence.max(1) as u64 - 1).saturating_sub(earlier.sequence);
        let latched = next.iter().filter(|next| next.is_history && next.sequence as u64 > earlier.sequence).count();
        let missed = lost + latched as u64;
        if missed == 0 {
            return;
        }
        let local = &mut self.target.proxy.lock().local;
        self.target.counter.add(local.count_lost(lost));
        let text = format!(
            "{missed} messages were published while no bridge ran, or during a long outage. {lost} are lost, and \
             {latched} reach only transient-local subscriptions"
        );
        losses::warn(now(), &local.endpoint().name, &text);
    }

    /// Publishes the messages that `order` has released, after counting the gaps before and between them as lost.
    fn publish(&mut self, next: Vec<Next<Message>>, inbox: &Inbox) {
        let Target { proxy, counter, max_age, is_strict, watermarks } = &self.target;
        if self.last.is_none() {
            self.earlier = watermarks.lock().get(self.stream);
            self.report_interruption(&next);
        }
        let mut proxy = proxy.lock();
        let local = &mut proxy.local;
        let was_waiting = local.has_waiting();
        let Watermark { sequence: known, at, .. } = self.earlier.unwrap_or_default();
        // An earlier proxy has handled the messages up to `known`. Only the subscriptions that joined after `at` have
        // lost the missing ones among those. All subscriptions have lost the other missing messages.
        let mut lost_for_newcomers = 0;
        for sequence in next.iter().map(|next| next.sequence.max(1) as u64) {
            lost_for_newcomers += self.last.map_or(0, |last| known.min(sequence - 1).saturating_sub(last));
            self.last = Some(sequence);
        }
        counter.add(local.give_up(lost_for_newcomers, Affected::JoinedAfter(at)));
        counter.add(local.count_lost(self.order.take_missing().saturating_sub(lost_for_newcomers)));
        for Next { sequence, is_history, message: Message { source_timestamp, payload } } in next {
            let relayed = Relayed {
                origin: self.origin,
                sequence: sequence as u32,
                is_history,
                is_early: false,
                source_timestamp,
            };
            let is_late = |max_age| match (is_history, *is_strict) {
                (true, is_strict) => is_strict && self.transit.is_old(now(), wall(), source_timestamp, max_age),
                (false, true) => self.transit.may_be_too_late(now(), wall(), source_timestamp, max_age),
                (false, false) => self.transit.is_too_late(now(), source_timestamp, max_age),
            };
            let is_late = max_age.is_some_and(is_late);
            let affected = affected(self.earlier, sequence as u64, is_history);
            counter.add(match Arrived::new(&payload, Some(relayed)) {
                Some(message) if !is_late => local.publish_or_keep(now(), &message, affected),
                _ => local.give_up(1, affected),
            });
        }
        // The proxy keeps messages that have found no room. Tell the main loop, which tries them again.
        if local.has_waiting() && !was_waiting {
            inbox.send(Event::NoRoom);
        }
        drop(proxy);
        self.record_watermark();
    }

    /// Records the watermark: the last message received, less those that still wait for room in shared memory.
    fn record_watermark(&self) {
        let waiting = self.target.proxy.lock().local.waiting_count();
        self.record_watermark_without(waiting as u64);
    }

    fn record_watermark_without(&self, waiting: u64) {
        if let Some(last) = self.last {
            let watermark = Watermark { sequence: last.saturating_sub(waiting), at: now(), ..Watermark::default() };
            self.target.watermarks.lock().record(watermark.at, self.stream, watermark);
        }
    }
}

#[derive(Default)]
struct State {
    streams: HashMap<Gid, RemotePublisher>,
    /// Messages that came before their publisher had a proxy, each with the time of its arrival.
    early: VecDeque<(Instant, Sample)>,
    early_bytes: usize,
    /// How many queries for latched messages are under way.
    open_queries: usize,
    /// For publishers that have no proxy now: the Zenoh key under which each answers queries for its history.
    missed: HashMap<Gid, String>,
}

impl State {
    fn remember_history_key(&mut self, gid: Gid, history_key: String) {
        if self.missed.len() >= MAX_MISSED {
            self.missed.clear();
        }
        self.missed.insert(gid, history_key);
    }

    fn keep_early(&mut self, arrival: Instant, message: Sample) {
        let is_old = |(arrival, _): &(Instant, Sample)| arrival.elapsed() > EARLY_TIMEOUT;
        while self.early.len() >= MAX_EARLY
            || self.early_bytes > MAX_EARLY_BYTES
            || self.early.front().is_some_and(is_old)
        {
            self.early_bytes -= self.early.pop_front().map_or(self.early_bytes, |(_, early)| early.payload().len());
        }
        self.early_bytes += message.payload().len();
        self.early.push_back((arrival, message));
    }
}

/// The state that the main loop shares with Zenoh's threads.
struct Shared {
    key: String,
    inbox: Inbox,
    state: Mutex<State>,
}

pub(super) struct SampleReceiver {
    shared: Arc<Shared>,
    _messages: [Subscriber<()>; 2],
    /// The subscribers that learn of available history. They are created when the first latched publisher appears.
    sources: Option<[Subscriber<()>; 2]>,
}

impl SampleReceiver {
    pub(super) fn open(session: &Session, key: &str, inbox: &Inbox) -> zenoh::Result<Self> {
        let shared = Arc::new(Shared { key: key.to_owned(), inbox: inbox.clone(), state: Mutex::default() });
        let subscribe = |key: String| {
            let (shared, messages) = (shared.clone(), session.declare_subscriber(key).allowed_origin(Locality::Remote));
            messages.callback(move |message| shared.on_message(&mut shared.lock(), Instant::now(), message)).wait()
        };
        Ok(Self { _messages: [subscribe(key.to_owned())?, subscribe(buffer_key(key))?], shared, sources: None })
    }

    /// Subscribes to the liveliness tokens and heartbeats with which latched publishers offer their history.
    fn watch_sources(&self, session: &Session) -> zenoh::Result<[Subscriber<()>; 2]> {
        let sources = history::all(&self.shared.key);
        let shared = self.shared.clone();
        let source = session.liveliness().declare_subscriber(sources.clone()).history(true);
        let source = source.callback(move |token| shared.on_token(&token)).wait()?;
        let shared = self.shared.clone();
        let heartbeat = session.declare_subscriber(sources).allowed_origin(Locality::Remote);
        Ok([source, heartbeat.callback(move |heartbeat| shared.on_heartbeat(&heartbeat)).wait()?])
    }

    /// From now on the messages of this publisher go to the domain.
    pub(super) fn add(&mut self, session: &Session, gid: Gid, target: &Target) {
        let (latched, key) = (memory::history(&target.proxy.lock().local.endpoint().qos) as usize, &self.shared.key);
        if latched > 0 && self.sources.is_none() {
            let sources = self.watch_sources(session);
            self.sources =
                sources.inspect_err(|reason| log::warn!("cannot look for the history of {key:?}: {reason}")).ok();
        }
        target.watermarks.lock().create_file();
        let origin = origin_of(&gid);
        let state = &mut *self.shared.lock();
        let mut order = ReorderBuffer::new(latched);
        if state.open_queries > 0 {
            order.wait();
        }
        let stream = RemotePublisher {
            target: target.clone(),
            transit: Transit::default(),
            origin,
            order,
            history_key: None,
            stream: stream_id(key, origin),
            earlier: None,
            last: None,
        };
        state.streams.insert(gid, stream);
        if let Some(history_key) = state.missed.remove(&gid) {
            self.shared.request_history(state, history_key);
        }
        // Handle all early messages again. Those of other publishers return to `early`.
        state.early_bytes = 0;
        let early =
            std::mem::take(&mut state.early).into_iter().filter(|(arrival, _)| arrival.elapsed() < EARLY_TIMEOUT);
        for (arrival, message) in early {
            self.shared.on_message(state, arrival, message);
        }
    }

    pub(super) fn remove(&self, gid: &Gid) {
        let state = &mut *self.shared.lock();
        let Some(mut stream) = state.streams.remove(gid) else { return };
        // The publisher's last messages may still wait for the history of another publisher.
        let held = stream.order.release();
        stream.publish(held, &self.shared.inbox);
        // The proxy counts the waiting messages as lost when it ends.
        stream.record_watermark_without(0);
        // Remember the key of the history, because the publisher may get a new proxy.
        if let Some(history_key) = stream.history_key {
            state.remember_history_key(*gid, history_key);
        }
    }

    /// Call this when subscriptions may have joined, or waiting messages were published.
    pub(super) fn record_watermarks(&self) {
        // Do not wait for the lock: its holder may be blocked on a slow subscription, and records a watermark itself.
        let Some(state) = self.shared.state.try_lock() else { return };
        for stream in state.streams.values() {
            stream.record_watermark();
        }
    }

    pub(super) fn fetch(&self, session: &Session, history_key: &str) {
        let shared = self.shared.clone();
        if let Err(reason) = query_all(session, history_key, move |messages| shared.on_history(messages)) {
            log::warn!("cannot ask for the latched messages of {:?}: {reason}", self.shared.key);
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Asks the main loop to query the history under the key `history_key`, and holds back the live messages of latched
    /// publishers until the answers have arrived.
    fn request_history(&self, state: &mut State, history_key: String) {
        state.open_queries += 1;
        for stream in state.streams.values_mut() {
            stream.order.wait();
        }
        self.inbox.send(Event::History { topic: self.key.clone(), history_key });
    }

    /// Handles the token with which a latched publisher offers its history.
    fn on_token(&self, token: &Sample) {
        if token.kind() == SampleKind::Put {
            self.request_history(&mut self.lock(), token.key_expr().to_string());
        }
    }

    /// Handles a heartbeat, in which a latched publisher reports the number of its last message, counted from 0.
    fn on_heartbeat(&self, heartbeat: &Sample) {
        let number: Option<[u8; 4]> = heartbeat.payload().to_bytes().as_ref().try_into().ok();
        let Some(number) = number.map(u32::from_le_bytes) else { return };
        let history_key = heartbeat.key_expr().to_string();
        let mut state = self.lock();
        let known = state.streams.values().find(|stream| stream.history_key.as_ref() == Some(&history_key));
        // An unknown publisher has delivered nothing yet. Sequence numbers start at 1, so its next one is `number + 2`.
        let is_behind = known.is_none_or(|stream| stream.order.needs_history(i64::from(number) + 2));
        if state.open_queries == 0 && is_behind {
            self.request_history(&mut state, history_key);
        }
    }

    fn on_message(&self, state: &mut State, arrival: Instant, message: Sample) {
        let Some(Attachment { sequence, source_timestamp, gid }) = Attachment::of(message.attachment()) else {
            log::debug!("a message of {} says nothing of its publisher", self.key);
            return;
        };
        let Some(stream) = state.streams.get_mut(&gid) else { return state.keep_early(arrival, message) };
        // Only the first message is checked for clock skew, because later messages may have waited for the link.
        let ahead = stream.order.is_new().then(|| source_timestamp as f64 / 1e9 - wall());
        if let Some(ahead) = ahead.filter(|ahead| ahead.abs() > MAX_SKEW_SECONDS) {
            static WARNED: Once = Once::new();
            WARNED.call_once(|| warn_of_skew(&format!("a publisher of {:?}", self.key), ahead));
        }
        if stream.order.needs_history(sequence) {
            self.request_history(state, history::all(&self.key));
        }
        let Some(stream) = state.streams.get_mut(&gid) else { return };
        stream.record_history_key(&self.key, &message);
        let next = stream.order.add_live(sequence, Message { source_timestamp, payload: message.payload().clone() });
        stream.publish(next, &self.inbox);
    }

    /// Handles the answers to a request for history. There may be none.
    fn on_history(&self, messages: Vec<Sample>) {
        let mut state = self.lock();
        for message in messages {
            let Some(attachment) = Attachment::of(message.attachment()) else { continue };
            let Some(stream) = state.streams.get_mut(&attachment.gid) else {
                let history_key = history_key_of(&self.key, &message).unwrap_or_else(|| history::all(&self.key));
                state.remember_history_key(attachment.gid, history_key);
                continue;
            };
            stream.record_history_key(&self.key, &message);
            let Attachment { sequence, source_timestamp, .. } = attachment;
            stream.order.add_history(sequence, Message { source_timestamp, payload: message.payload().clone() });
        }
        state.open_queries = state.open_queries.saturating_sub(1);
        if state.open_queries == 0 {
            for stream in state.streams.values_mut() {
                let next = stream.order.release();
                stream.publish(next, &self.inbox);
            }
        }
    }
}

/// Collects the replies to a query. Zenoh drops this value when the query ends for any reason.
struct Replies<F: FnOnce(Vec<Sample>)> {
    found: Mutex<Vec<Sample>>,
    done: Option<F>,
}

impl<F: FnOnce(Vec<Sample>)> Replies<F> {
    fn add(&self, reply: Reply) {
        if let Ok(sample) = reply.into_result() {
            self.found.lock().push(sample);
        }
    }
}

impl<F: FnOnce(Vec<Sample>)> Drop for Replies<F> {
    fn drop(&mut self) {
        let found = std::mem::take(self.found.get_mut());
        if let Some(done) = self.done.take() {
            done(found);
        }
    }
}

/// Queries all remote queryables under `selector`. `done` gets all replies, and there may be none.
fn query_all(
    session: &Session,
    selector: &str,
    done: impl FnOnce(Vec<Sample>) + Send + Sync + 'static,
) -> zenoh::Result<()> {
    let replies = Replies { found: Mutex::default(), done: Some(done) };
    session
        .get(selector)
        .target(QueryTarget::All)
        .consolidation(ConsolidationMode::None)
        .accept_replies(ReplyKeyExpr::Any)
        .allowed_destination(Locality::Remote)
        .timeout(REPLY_TIMEOUT)
        .callback(move |reply| replies.add(reply))
        .wait()
}
