//! Receives the feeds of the publishers on other computers, each with a `FeedReceiver` that publishes through a proxy.
//!
//! A sending bridge begins with an `Offer` frame. Once that is accepted, its `Entries` frames carry the messages, and
//! its `Alive` frames the publisher's liveliness. A stream's watermark here is how far its messages were published or
//! counted as lost. The watermark outlives the proxy, so that the next proxy counts no loss twice.
//!
//! Zenoh's threads handle the `Entries` and `Alive` frames of known feeds themselves, so no message waits for the
//! bridge's main loop. That loop gets all other frames, and sends all answers to the sending bridges.

use super::watermarks::{StreamId, Watermarks, stream_id};
use crate::domain::{Proxy, RemovalCause};
use crate::error::{Result, link};
use crate::format::frame::{Frame, FrameBody, Id, Site};
use crate::link::outbox::{Outbox, Priorities};
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use crate::routes::sites::Sites;
use parking_lot::Mutex;
use shoal_bridge_core::files::LeftFile;
use shoal_bridge_core::time::{Time, now};
use shoal_bridge_core::traffic::Counter;
use shoal_bridge_feed::interface::{Lane, Sink, Transmit};
use shoal_bridge_feed::receiver::FeedReceiver;
use shoal_rmw::Context;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use zenoh::pubsub::Subscriber;
use zenoh::qos::Priority;
use zenoh::sample::{Locality, Sample};
use zenoh::{Session, Wait};

struct Feed {
    site: Site,
    /// The Zenoh key of the topic.
    key: String,
    counter: Counter,
    receiver: FeedReceiver<Proxy>,
    /// The stream of the last offer.
    stream: Option<StreamId>,
}

impl Feed {
    /// Records that the current subscriptions have received, or counted as lost, everything that has arrived.
    fn record_watermark(&self, now: Time, watermarks: &Mutex<Watermarks>) {
        if let (Some(stream), Some(watermark)) = (self.stream, self.receiver.watermark(now)) {
            watermarks.lock().record(now, stream, watermark);
        }
    }
}

/// The feeds, by the IDs of their publishers.
type Feeds = Mutex<HashMap<Id, Arc<Mutex<Feed>>>>;

pub(crate) struct FeedReceivers {
    context: Arc<Context>,
    all: Arc<Feeds>,
    pub(crate) watermarks: Arc<Mutex<Watermarks>>,
    /// When each feed has to be polled next.
    due: HashMap<Id, Time>,
    _frames: Subscriber<()>,
}

/// Handles a frame in a thread of Zenoh. The frame is the sample's attachment, and its messages are the payload.
fn receive(all: &Feeds, watermarks: &Mutex<Watermarks>, inbox: &Inbox, sample: &Sample) {
    let Some(frame) = sample.attachment().and_then(|attached| Frame::parse(&attached.to_bytes())) else { return };
    let known = all.lock().get(&frame.feed).cloned();
    if let (FrameBody::Offer(_) | FrameBody::Entries(..), Some(feed)) = (&frame.body, &known) {
        let is_datagram = sample.priority() == Priority::RealTime;
        feed.lock().receiver.answer_lane = if is_datagram { Lane::Datagram } else { Lane::Urgent };
    }
    match (&frame.body, known) {
        (FrameBody::Entries(entries, timing), Some(feed)) => {
            let feed = &mut *feed.lock();
            let (now, before) = (now(), feed.receiver.due());
            feed.counter.add(feed.receiver.take(now, frame.round, (entries, timing.as_ref()), sample.payload()));
            feed.record_watermark(now, watermarks);
            // The main loop has to learn the new time at which to poll this feed.
            if feed.receiver.due() != before {
                inbox.send(Event::Received(frame.feed));
            }
        }
        (FrameBody::Alive(at), Some(feed)) => feed.lock().receiver.assert_liveliness(now(), *at),
        _ => inbox.send(Event::Frame(frame)),
    }
}

fn answer(outbox: &Outbox, to: Site, feed: Id, transmit: Transmit) {
    outbox.send(to, feed, transmit, Priorities::fixed(Priority::InteractiveHigh));
}

impl FeedReceivers {
    /// Starts receiving the frames that are sent to this address.
    pub(crate) fn new(context: Arc<Context>, session: &Session, address: String, inbox: &Inbox) -> Result<Self> {
        let all = Arc::<Feeds>::default();
        let watermarks = Arc::new(Mutex::new(Watermarks::new(context.clone())));
        let (shared, shared_watermarks, inbox) = (all.clone(), watermarks.clone(), inbox.clone());
        let frames = session.declare_subscriber(address).allowed_origin(Locality::Remote);
        let frames = frames.callback(move |sample| receive(&shared, &shared_watermarks, &inbox, &sample)).wait();
        let frames = frames.map_err(link("cannot listen to other bridges"))?;
        Ok(Self { context, all, watermarks, due: HashMap::new(), _frames: frames })
    }

    /// Calls `change` on a feed, and updates the time at which the feed is due. `None`: there is no feed with this ID.
    fn with<R>(&mut self, id: Id, change: impl FnOnce(&mut Feed) -> R) -> Option<R> {
        self.due.remove(&id);
        let feed = self.all.lock().get(&id)?.clone();
        let mut feed = feed.lock();
        let result = change(&mut feed);
        self.due.extend(feed.receiver.due().map(|due| (id, due)));
        Some(result)
    }

    pub(crate) fn add(
        &mut self,
        (site, publisher): (Site, &Entity),
        receiver: FeedReceiver<Proxy>,
        counter: Counter,
        exports: &Exports,
    ) {
        let feed = Feed { site, key: publisher.topic.clone(), counter, receiver, stream: None };
        self.all.lock().insert(publisher.id(), Arc::new(Mutex::new(feed)));
        self.with(publisher.id(), |feed| feed.receiver.set_subscriptions(exports.readers(&publisher.topic)));
    }

    pub(crate) fn remove(&mut self, id: Id, cause: RemovalCause) {
        self.with(id, |Feed { receiver, .. }| {
            let is_broken = cause == RemovalCause::CutOff || (cause == RemovalCause::Left && receiver.has_begun());
            if let Some(mut proxy) = receiver.end()
                && is_broken
            {
                proxy.mark_broken();
            }
        });
        self.all.lock().remove(&id);
    }

    /// Passes the local subscriptions to each feed. Returns the keys of the topics that have feeds.
    pub(crate) fn update(&mut self, exports: &Exports) -> HashSet<String> {
        let feeds: Vec<_> = self.all.lock().keys().copied().collect();
        let watermarks = self.watermarks.clone();
        let update = |feed: &mut Feed| {
            if feed.receiver.set_subscriptions(exports.readers(&feed.key)) {
                feed.record_watermark(now(), &watermarks);
            }
            feed.key.clone()
        };
        feeds.into_iter().filter_map(|feed| self.with(feed, update)).collect()
    }

    /// Handles a sender's frame that Zenoh's threads have passed on to the main loop.
    pub(crate) fn on_frame(&mut self, Frame { from, feed: id, round, body }: Frame, outbox: &Outbox) {
        let transmit = match body {
            FrameBody::Offer(offer) => {
                let (context, watermarks) = (self.context.clone(), self.watermarks.clone());
                self.with(id, |feed| {
                    let answer = feed.receiver.accept(now(), round, &offer);
                    // The proxy looks the keys up at its first message, and so does a feed that passes it on.
                    if let (Some(_), Some(keys)) = (&answer, &offer.keys)
                        && let Err(reason) = context.describe_keys(keys)
                    {
                        log::warn!("{}", reason.to_string().escape_debug());
                    }
                    // No entry has arrived yet, so continue from the watermark of an earlier proxy.
                    if feed.receiver.sequence().is_none() {
                        let stream = feed.stream.insert(stream_id(&feed.key, offer.origin));
                        feed.receiver.resume(watermarks.lock().get(*stream).unwrap_or_default());
                    }
                    answer
                })
            }
            FrameBody::Closed => self.with(id, |feed| feed.receiver.close(round)).and(None),
            // Entries or a heartbeat of an unknown feed: ask the sender for an offer.
            _ => Some(Some(Transmit::urgent(round, FrameBody::Ask))),
        };
        if let Some(transmit) = transmit.flatten() {
            answer(outbox, from, id, transmit);
        }
    }

    /// Loads the watermarks that earlier bridges have left behind.
    pub(crate) fn inherit<'a>(&mut self, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        self.watermarks.lock().inherit(now, files);
    }

    /// Forgets the watermarks of streams that ended long ago. `others` are the live streams that have no feed.
    pub(crate) fn tidy(&mut self, now: Time, others: impl Iterator<Item = StreamId>) {
        let feeds: Vec<_> = self.all.lock().values().cloned().collect();
        // Skip a locked feed: it may be blocked on a slow subscription. A later call will include its stream.
        let fed = feeds.iter().filter_map(|feed| feed.try_lock()?.stream).chain(others).collect();
        self.watermarks.lock().tidy(now, &fed);
    }

    /// Updates the time at which a feed is due, after entries have arrived.
    pub(crate) fn on_entries(&mut self, id: Id) {
        self.with(id, |_| ());
    }

    /// Reports to a feed that the Zenoh liveliness token of its publisher is still present.
    pub(crate) fn on_token_present(&mut self, id: Id) {
        self.with(id, |feed| feed.receiver.on_token_present());
    }

    /// Whether more entries may arrive from a publisher whose token has been withdrawn.
    pub(crate) fn expects_more(&mut self, id: Id) -> bool {
        self.with(id, |feed| feed.receiver.expects_more()).unwrap_or(false)
    }

    /// Sends the answers that are due, and returns the time at which to call again.
    pub(crate) fn poll(&mut self, outbox: &Outbox, sites: &Sites) -> Option<Time> {
        let begun = now();
        let due: Vec<_> = self.due.iter().filter(|(_, due)| **due <= begun).map(|(feed, _)| *feed).collect();
        for id in due {
            let polled = self.with(id, |feed| Some((feed.site, feed.receiver.poll(now())?)));
            if let Some((site, transmit)) = polled.flatten().filter(|(site, _)| sites.name(*site).is_some()) {
                answer(outbox, site, id, transmit);
            }
        }
        self.due.values().copied().min()
    }
}
