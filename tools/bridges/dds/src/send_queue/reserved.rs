//! Keeps the messages that have waited in the bridge from the volatile readers that have matched meanwhile.
//!
//! Fast DDS addresses a message to all matched readers. So each datagram with a *reserved* message is replaced by a copy
//! for each reader that may get the message, and a GAP for the others. A reader that the bridge does not know yet gets
//! neither, and asks again if it is reliable.

use super::rtps;
use crate::entity::Guid;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A reservation ends, because a reader that never gets a proxy would ask forever. The other readers have their GAPs
/// by then, or have lost their leases.
pub(super) const RESERVATION_TIME: Duration = Duration::from_secs(40);

/// Which readers get a message.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Audience {
    pub(crate) included: Vec<Guid>,
    pub(crate) excluded: Vec<Guid>,
}

impl Audience {
    /// Cyclone DDS applies a message or a GAP to all readers of a participant, whichever of them is addressed.
    pub(crate) fn reaches(&self, reader: &Guid) -> bool {
        let participant = reader.participant();
        self.included.iter().any(|it| it == reader || participant.is_cyclone() && it.participant() == participant)
    }

    pub(crate) fn add(&mut self, reader: Guid, is_included: bool) {
        if !self.included.contains(&reader) && !self.excluded.contains(&reader) {
            let readers = if is_included { &mut self.included } else { &mut self.excluded };
            readers.push(reader);
        }
    }
}

struct Reservation {
    messages: RangeInclusive<u64>,
    audience: Audience,
    until: Time,
}

/// By the writers.
#[derive(Default)]
pub(crate) struct Reserved(HashMap<Guid, Vec<Reservation>>);

impl Reserved {
    /// Call this before the writer sends its message with this number.
    pub(crate) fn add(&mut self, writer: Guid, sequence: u64, audience: Audience, now: Time) {
        let reservations = self.0.entry(writer).or_default();
        // The second condition holds unless the writer has refused the message before.
        reservations.retain(|it| now < it.until && *it.messages.start() < sequence);
        let until = now + RESERVATION_TIME;
        match reservations.last_mut() {
            Some(last) if last.messages.end() + 1 >= sequence && last.audience == audience => {
                last.messages = *last.messages.start()..=sequence;
                last.until = until;
            }
            _ => reservations.push(Reservation { messages: sequence..=sequence, audience, until }),
        }
    }

    /// Decides for a reader that was not known when the writer's messages were reserved.
    pub(crate) fn add_reader(&mut self, writer: &Guid, reader: Guid, is_included: bool) {
        for reservation in self.0.get_mut(writer).into_iter().flatten() {
            reservation.audience.add(reader, is_included);
        }
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.0.remove(writer);
    }

    /// The datagrams to send in place of this one. `None`: it carries no reserved message.
    pub(super) fn replace(&self, writer: &Guid, datagram: &[u8], now: Time) -> Option<Vec<Vec<u8>>> {
        let reservations = self.0.get(writer)?;
        let find = |(sequence, address): (u64, Guid)| {
            Some((reservations.iter().rfind(|it| now < it.until && it.messages.contains(&sequence))?, address))
        };
        rtps::messages(datagram).into_iter().find_map(find)?;
        let mut replacements = Vec::new();
        for single in rtps::cut(datagram, 0) {
            let Some((Reservation { messages, audience, .. }, address)) = rtps::messages(&single).pop().and_then(find)
            else {
                replacements.push(single);
                continue;
            };
            let readers = audience.included.iter().chain(&audience.excluded);
            for reader in readers.filter(|reader| rtps::is_addressed(&address, reader)) {
                replacements.push(if audience.reaches(reader) {
                    rtps::addressed_to(&single, reader)
                } else {
                    rtps::gaps(&single, writer, &[*reader], messages)
                });
            }
        }
        Some(replacements)
    }
}
