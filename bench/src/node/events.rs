//! Parameter events that nodes publish as they start, and the check that they arrive.
//!
//! An event contains the time just before it was published. A node whose subscription existed at that time has to
//! receive it. Earlier events do not count: whether they arrive is a matter of chance.

use super::entities::Entities;
use super::report::{say, Counts};
use crate::rmw_api::{Message, Result};
use shoal_bench_harness::clock::now;

/// The parameter events of one node.
pub struct Events {
    message: Message,
    /// When the node's subscription had been created.
    joined: u64,
    /// When this node published each of its events.
    sent: Vec<u64>,
    /// How many events arrived that were published after this node had joined.
    got: u64,
}

impl Events {
    /// Begins to count. The node's entities have to exist.
    pub fn new(entities: &Entities<'_>, index: usize) -> Result<Events> {
        let mut message = Message::new(entities.usual.event_type)?;
        message.set_text(format!("/load/node_{index}").as_bytes());
        Ok(Events { message, joined: now(), sent: Vec::new(), got: 0 })
    }

    /// Publishes an event.
    pub fn publish(&mut self, entities: &Entities<'_>, counts: &mut Counts) {
        let at = now();
        self.message.set_stamp(at);
        match entities.usual.events_out.publish(&self.message) {
            Ok(()) => self.sent.push(at),
            Err(_) => counts.errors += 1,
        }
    }

    /// Takes all events that have arrived.
    pub fn take(&mut self, entities: &Entities<'_>) -> Result<()> {
        let mut taken = Message::new(entities.usual.event_type)?;
        while entities.usual.events_in.take(&mut taken)? {
            self.got += u64::from(taken.stamp() > self.joined);
        }
        Ok(())
    }

    /// The report `events JOINED GOT SENT…`, with times in ns.
    pub fn report(&self, index: usize) {
        let sent: String = self.sent.iter().map(|at| format!(" {at}")).collect();
        say(index, &format!("events {} {}{sent}", self.joined, self.got));
    }
}
