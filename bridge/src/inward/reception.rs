//! The receiving end of a feed. `format::frame` describes the protocol.

use super::delivery::{Delivery, Nature};
use super::stand_in::{Parting, StandIn};
use crate::format::frame::{Accept, Entry, Id, Item, Offer, Receipt, Says, Site, READERS};
use crate::routes::exports::Reader;
use crate::routes::traffic::Counter;
use shoal_rmw::{is_lossless, qos_compatible, Qos, Reliability, Wish};
use std::time::{Duration, Instant};
use zenoh::bytes::ZBytes;

/// A receipt waits this long for more entries. The publisher of a lossless stream may be waiting, so it gets one sooner.
const GATHER: Duration = Duration::from_millis(20);
const GATHER_LOSSLESS: Duration = Duration::from_micros(250);

/// Subscriptions do not wake the bridge. It looks less and less often at one that is behind, but at least this often.
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// How often the receiver repeats that it wants an offer.
const ASK: Duration = Duration::from_secs(1);

/// The window of a work queue in the domain. The sender decides how many items are there.
const ITEMS: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// No subscription matches, or the sender has no feed.
    Idle,
    Asking,
    Open,
}

pub(super) struct Reception {
    pub(super) site: Site,
    /// The topic on the network.
    pub(super) key: String,
    pub(super) round: u32,
    /// When [`tick`](Self::tick) has something to do.
    pub(super) due: Option<Instant>,
    /// `None`: the publisher has left.
    stand_in: Option<StandIn>,
    qos: Qos,
    /// The subscriptions of the domain that match.
    readers: Vec<Reader>,
    state: State,
    delivery: Delivery,
    told: Option<Receipt>,
    pause: Duration,
    counter: Counter,
}

fn wishes(readers: &[Reader]) -> impl Iterator<Item = (Id, &Wish)> {
    readers.iter().filter_map(|reader| Some((reader.id, reader.wish.as_ref()?)))
}

impl Reception {
    pub(super) fn new(site: Site, key: String, stand_in: StandIn, counter: Counter) -> Self {
        let (qos, stand_in) = (stand_in.endpoint.qos, Some(stand_in));
        let (round, due, readers, delivery, told) = Default::default();
        Self {
            site,
            key,
            round,
            due,
            stand_in,
            qos,
            readers,
            state: State::Idle,
            delivery,
            told,
            pause: GATHER,
            counter,
        }
    }

    /// Takes the subscriptions of the topic.
    pub(super) fn follow(&mut self, all: &[Reader]) {
        let matching = all.iter().filter(|reader| qos_compatible(&self.qos, &reader.qos).is_ok());
        if self.stand_in.is_none() || matching.clone().eq(&self.readers) {
            return;
        }
        let readers = matching.cloned().collect();
        let before = std::mem::replace(&mut self.readers, readers);
        let goes_on = self.readers.iter().any(|reader| before.iter().any(|known| known.id == reader.id));
        if !goes_on {
            // The bridge does not hear of newer latched messages while no node of the domain reads the topic.
            self.renew(Nature::default());
        }
        if !goes_on || wishes(&before).ne(wishes(&self.readers)) {
            self.ask();
        }
    }

    fn renew(&mut self, nature: Nature) {
        let before = std::mem::replace(&mut self.delivery, Delivery::new(nature));
        let Some(stand_in) = &mut self.stand_in else { return };
        if before.position.is_some() || before.nature.lease.is_some() {
            stand_in.renew();
        }
        if self.qos.reliability == Reliability::Reliable {
            // So subscriptions tell their progress from the first message on.
            let _ = stand_in.publisher.stand_in().behind();
        }
        if let Some(Err(reason)) = nature.lease.map(|lease| stand_in.publisher.stream().make_queue(ITEMS, lease)) {
            log::warn!("cannot share the work of {}: {reason}", stand_in.endpoint.name);
            self.delivery.nature.lease = None;
        }
    }

    fn ask(&mut self) {
        if self.readers.is_empty() {
            self.state = State::Idle;
        } else if std::mem::replace(&mut self.state, State::Asking) != State::Asking {
            self.due = Some(Instant::now());
        }
    }

    /// The answer to an offer. `None`: the sender has to repeat it.
    pub(super) fn accept(&mut self, round: u32, offer: &Offer) -> Option<Says> {
        let is_repeated = std::mem::replace(&mut self.round, round) == round;
        if self.readers.is_empty() {
            return None;
        }
        if is_repeated && self.state != State::Open {
            // The sender may have got an earlier answer, which is outdated.
            return Some(Says::Ask);
        }
        let lease = offer.lease.filter(|_| wishes(&self.readers).any(|(_, wish)| *wish == Wish::Work));
        let nature = Nature { origin: offer.origin, lease };
        if nature != self.delivery.nature {
            self.renew(nature);
        }
        if nature != self.delivery.nature {
            return None;
        }
        (self.state, self.told) = (State::Open, self.receipt());
        self.look_soon();
        let readers = self.readers.iter().map(|reader| reader.id).take(READERS).collect();
        let wishes = wishes(&self.readers).map(|(reader, wish)| (reader, wish.clone())).collect();
        Some(Says::Accept(Accept { receipt: self.told.clone(), readers, wishes }))
    }

    /// Publishes entries, if they are next.
    pub(super) fn take(&mut self, round: u32, entries: &[Entry], payload: &ZBytes) {
        let mut at = 0usize;
        for entry in entries {
            if self.state != State::Open || round != self.round || !self.delivery.is_next(entry) {
                return self.ask();
            }
            let publisher = self.stand_in.as_ref().map(|stand_in| &stand_in.publisher);
            match publisher.map(|publisher| self.delivery.deliver(publisher, &self.readers, entry, (payload, at))) {
                Some(Ok(traffic)) => self.counter.add(traffic),
                // The next round brings it again.
                Some(Err(_)) => return (self.state, self.due) = (State::Asking, Some(Instant::now() + ASK)),
                None => self.delivery.position = Some(entry.position),
            }
            match entry.item {
                Item::Message { length, .. } => at = at.saturating_add(length),
                Item::Left => self.stand_in = None,
                _ => {}
            }
        }
        self.look_soon();
    }

    fn look_soon(&mut self) {
        self.pause = if is_lossless(&self.qos) { GATHER_LOSSLESS } else { GATHER };
        self.due = self.due.into_iter().chain([Instant::now() + self.pause]).min();
    }

    /// The sender has no such feed.
    pub(super) fn close(&mut self, round: u32) {
        if round == self.round {
            self.state = State::Idle;
        }
    }

    /// Whether the sender may still have entries, or miss a receipt. If not, it answers the next frame so.
    pub(super) fn expects_more(&mut self) -> bool {
        (self.told, self.due) = (None, Some(Instant::now()));
        if self.state == State::Open && self.delivery.position.is_none() {
            self.ask();
        }
        self.state != State::Idle
    }

    pub(super) fn part(&mut self, parting: Parting) {
        // A feed that has begun ends with an entry that says so.
        let is_broken = parting == Parting::CutOff || parting == Parting::Left && self.delivery.position.is_some();
        self.stand_in.take().filter(|_| is_broken).inspect(StandIn::break_off);
        self.state = State::Idle;
    }

    fn receipt(&mut self) -> Option<Receipt> {
        self.delivery.receipt(self.stand_in.as_ref().map(|stand_in| &*stand_in.publisher), &self.readers)
    }

    /// What the sender has to be told now.
    pub(super) fn tick(&mut self, now: Instant) -> Option<Says> {
        self.due.take_if(|due| *due <= now)?;
        if self.state == State::Asking {
            self.due = Some(now + ASK);
            return Some(Says::Ask);
        }
        let receipt = self.receipt().filter(|_| self.state == State::Open)?;
        let is_new = self.told.as_ref() != Some(&receipt);
        if !receipt.behind.is_empty() || !receipt.open.is_empty() {
            self.pause = if is_new { self.pause } else { LONGEST_PAUSE.min(self.pause * 5 / 4) };
            self.due = Some(now + self.pause);
        }
        is_new.then(|| Says::Receipt(self.told.insert(receipt).clone()))
    }
}
