//! Publishes the entries of a feed in the domain, and finds out how far the subscriptions have taken them.

use crate::domain::message::Arrived;
use crate::format::frame::{Entry, Id, Item, Position, Receipt};
use crate::routes::exports::Reader;
use crate::routes::traffic::Traffic;
use shoal_rmw::{is_lossless, Error, Publisher, Qos, Relayed, Reliability, Result, Wish};
use std::collections::VecDeque;
use std::time::Duration;
use zenoh::bytes::ZBytes;

/// How many jumps of the numbers are remembered for subscriptions that are behind.
const JUMPS: usize = 4096;

/// What a stand-in is made for. It has to be renewed for anything else.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Nature {
    /// As [`Relayed::origin`].
    pub(super) origin: u32,
    /// It carries a work queue with this lease.
    pub(super) lease: Option<Duration>,
}

/// What one stand-in has published.
#[derive(Default)]
pub(super) struct Delivery {
    pub(super) nature: Nature,
    /// `None`: no entry has come.
    pub(super) position: Option<Position>,
    /// The stand-in has its own numbers. From each of these on, the publisher's are larger by so much.
    jumps: VecDeque<(u64, u64)>,
    /// The items of a work queue that are not acknowledged: the stand-in's number, and the publisher's.
    open: Vec<(u64, u64)>,
    /// A subscription that may lose nothing has lost a message. So the stream cannot end well.
    has_hole: bool,
}

impl Delivery {
    pub(super) fn new(nature: Nature) -> Self {
        Self { nature, ..Self::default() }
    }

    pub(super) fn is_next(&self, entry: &Entry) -> bool {
        entry.position.number == self.position.map_or(0, |position| position.number).wrapping_add(1)
    }

    /// Publishes an entry, whose message begins at byte `at` of the payload.
    ///
    /// # Errors
    /// It may not be lost, and there is no room for it now.
    pub(super) fn deliver(
        &mut self,
        publisher: &Publisher,
        readers: &[Reader],
        entry: &Entry,
        (payload, at): (&ZBytes, usize),
    ) -> Result<Traffic> {
        let may_lose = !is_lossless(publisher.qos()) || !readers.iter().any(|reader| is_lossless(&reader.qos));
        let mut traffic = Traffic::dropped(entry.dropped);
        if let Item::Message { length, source_timestamp, is_history } = entry.item {
            let (origin, sequence) = self.identity(publisher, entry.position);
            let relayed = Relayed { origin, sequence, is_history, source_timestamp };
            traffic += match Arrived::part(payload, at, length, Some(relayed)) {
                Some(message) => self.publish(publisher, entry.position.sequence, &message, may_lose)?,
                None => Traffic::dropped(1),
            };
        }
        self.has_hole |= traffic.dropped > 0 && !may_lose && publisher.qos().lifespan == Qos::INFINITE;
        // A new round repeats the end of a stream, which does nothing then.
        let _ = match entry.item {
            Item::EndOfDay => publisher.stream().end_of_day(),
            Item::Finished if !self.has_hole => publisher.stream().finish(),
            Item::Finished | Item::Broken => publisher.stand_in().break_off(),
            Item::Nothing | Item::Message { .. } | Item::Left => Ok(()),
        };
        self.position = Some(entry.position);
        Ok(traffic)
    }

    /// By this, subscriptions know a message again. The items of a queue come in any order, and are never left out.
    fn identity(&self, publisher: &Publisher, position: Position) -> (u32, u32) {
        match self.nature.lease {
            Some(_) => (xxhash_rust::xxh3::xxh3_64(&publisher.gid()) as u32, position.number as u32),
            None => (self.nature.origin, position.sequence as u32),
        }
    }

    fn publish(
        &mut self,
        publisher: &Publisher,
        sequence: u64,
        message: &Arrived<'_>,
        may_lose: bool,
    ) -> Result<Traffic> {
        // The successor of a killed bridge claims its items again.
        if self.open.iter().any(|(_, item)| *item == sequence) {
            return Ok(Traffic::default());
        }
        match publisher.publish(message) {
            Ok(own) if self.nature.lease.is_some() => self.open.push((own, sequence)),
            Ok(own) => self.note_numbers(own, sequence.wrapping_sub(own)),
            Err(reason @ (Error::Timeout(_) | Error::Alloc { .. })) if !may_lose => {
                log::warn!("a message from the network has to wait: {reason}");
                return Err(reason);
            }
            Err(reason) if self.nature.lease.is_some() => return Err(reason),
            Err(reason) => {
                log::warn!("a message from the network is lost: {reason}");
                return Ok(Traffic::dropped(1));
            }
        }
        Ok(Traffic::message(message.length()))
    }

    fn note_numbers(&mut self, own: u64, larger: u64) {
        if self.jumps.back().is_none_or(|(_, before)| *before != larger) {
            self.jumps.drain(..(self.jumps.len() + 1).saturating_sub(JUMPS));
            self.jumps.push_back((own, larger));
        }
    }

    /// `None`: no entry has come. Without a publisher, which has left, no subscription is waited for.
    pub(super) fn receipt(&mut self, publisher: Option<&Publisher>, readers: &[Reader]) -> Option<Receipt> {
        let position = self.position?;
        self.open.retain(|(own, _)| publisher.is_some_and(|publisher| !publisher.stand_in().is_acknowledged(*own)));
        let asked = publisher.filter(|publisher| publisher.qos().reliability == Reliability::Reliable);
        let behind = asked.filter(|_| !self.jumps.is_empty()).and_then(|publisher| publisher.stand_in().behind().ok());
        let behind = behind.into_iter().flatten().filter_map(|(gid, own)| -> Option<(Id, u64)> {
            let reader = readers.iter().find(|reader| reader.gid == gid && reader.wish != Some(Wish::Work))?;
            // It has everything before the next message that has crossed.
            let jump = self.jumps.partition_point(|(from, _)| *from <= own + 1).saturating_sub(1);
            Some((reader.id, own.wrapping_add(self.jumps[jump].1)))
        });
        Some(Receipt { position, behind: behind.collect(), open: self.open.iter().map(|(_, item)| *item).collect() })
    }
}
