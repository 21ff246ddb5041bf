//! The publishers of other sites.
//!
//! Zenoh's threads publish entries into the domain themselves, so no message waits for the loop of the bridge. The loop
//! gets all other frames, and sends all answers.

use super::reception::Reception;
use super::stand_in::{Parting, StandIn};
use crate::error::{link, Result};
use crate::format::frame::{Frame, Id, Says, Site};
use crate::link::post::Post;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use crate::routes::sites::Sites;
use crate::routes::traffic::Counter;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;
use zenoh::pubsub::Subscriber;
use zenoh::sample::{Locality, Sample};
use zenoh::{Session, Wait};

/// By their publishers.
type All = Mutex<HashMap<Id, Arc<Mutex<Reception>>>>;

pub(crate) struct Receptions {
    all: Arc<All>,
    /// When they have something to do.
    due: HashMap<Id, Instant>,
    _frames: Subscriber<()>,
}

fn receive(all: &All, inbox: &Inbox, sample: &Sample) {
    let Some(frame) = Frame::of(sample.attachment()) else { return };
    let known = all.lock().get(&frame.feed).cloned();
    let (Says::Entries(entries), Some(reception)) = (&frame.says, known) else {
        return inbox.tell(Event::Frame(frame));
    };
    let mut reception = reception.lock();
    let before = reception.due;
    reception.take(frame.round, entries, sample.payload());
    if reception.due != before {
        drop(reception);
        inbox.tell(Event::Received(frame.feed));
    }
}

impl Receptions {
    /// Begins to get the frames for this address.
    pub(crate) fn new(session: &Session, address: String, inbox: &Inbox) -> Result<Self> {
        let all = Arc::<All>::default();
        let (shared, inbox) = (all.clone(), inbox.clone());
        let frames = session.declare_subscriber(address).allowed_origin(Locality::Remote);
        let frames = frames.callback(move |sample| receive(&shared, &inbox, &sample)).wait();
        Ok(Self { all, due: HashMap::new(), _frames: frames.map_err(link("cannot listen to other bridges"))? })
    }

    /// Changes a reception, and notes when it is due then. `None`: there is none of this publisher.
    fn with<R>(&mut self, feed: Id, change: impl FnOnce(&mut Reception) -> R) -> Option<R> {
        self.due.remove(&feed);
        let reception = self.all.lock().get(&feed)?.clone();
        let mut reception = reception.lock();
        let result = change(&mut reception);
        self.due.extend(reception.due.map(|due| (feed, due)));
        Some(result)
    }

    pub(crate) fn add(
        &mut self,
        site: Site,
        publisher: &Entity,
        stand_in: StandIn,
        counter: Counter,
        exports: &Exports,
    ) {
        let reception = Reception::new(site, publisher.topic.clone(), stand_in, counter);
        self.all.lock().insert(publisher.id(), Arc::new(Mutex::new(reception)));
        self.with(publisher.id(), |reception| reception.follow(exports.readers(&publisher.topic)));
    }

    pub(crate) fn remove(&mut self, feed: Id, parting: Parting) {
        self.with(feed, |reception| reception.part(parting));
        self.all.lock().remove(&feed);
    }

    /// Tells each which subscriptions the domain has. Returns the keys of their topics.
    pub(crate) fn follow(&mut self, exports: &Exports) -> HashSet<String> {
        let feeds: Vec<_> = self.all.lock().keys().copied().collect();
        let follow = |reception: &mut Reception| {
            reception.follow(exports.readers(&reception.key));
            reception.key.clone()
        };
        feeds.into_iter().filter_map(|feed| self.with(feed, follow)).collect()
    }

    /// Takes what the sender of a feed says, but for entries that were published.
    pub(crate) fn hear(&mut self, Frame { from, feed, round, says }: Frame, post: &mut Post) {
        let answer = match says {
            Says::Offer(offer) => self.with(feed, |reception| reception.accept(round, &offer)).flatten(),
            Says::Closed => self.with(feed, |reception| reception.close(round)).and(None),
            _ => Some(Says::Ask),
        };
        answer.into_iter().for_each(|answer| post.answer(from, feed, round, answer));
    }

    /// Entries of a feed have come.
    pub(crate) fn note(&mut self, feed: Id) {
        self.with(feed, |_| ());
    }

    /// Whether entries may still come of a publisher whose token has gone.
    pub(crate) fn expects_more(&mut self, feed: Id) -> bool {
        self.with(feed, Reception::expects_more).unwrap_or(false)
    }

    /// Sends the answers that are due, and says when there is more to do.
    pub(crate) fn tick(&mut self, post: &mut Post, sites: &Sites) -> Option<Instant> {
        let now = Instant::now();
        let due: Vec<_> = self.due.iter().filter(|(_, due)| **due <= now).map(|(feed, _)| *feed).collect();
        for feed in due {
            let said = self.with(feed, |reception| Some((reception.site, reception.round, reception.tick(now)?)));
            if let Some((site, round, says)) = said.flatten().filter(|(site, ..)| sites.name(*site).is_some()) {
                post.answer(site, feed, round, says);
            }
        }
        self.due.values().copied().min()
    }
}
