//! What a node measures and reports: counts of messages, their latencies, and the delivery of parameter events.

use super::entities::Entities;
use crate::rmw_api::{Message, Result};
use shoal_bench_harness::clock::now;
use std::io::Write;
use std::path::Path;

#[derive(Default)]
pub struct Counts {
    pub sent: u64,
    pub received: u64,
    pub errors: u64,
}

/// Writes a whole line at once, so that the lines of several processes do not mix in their common pipe.
pub fn reply(index: usize, what: &str) {
    let line = format!("{index} {what}\n");
    // This fails if the process that started this one has ended. Then the input ends, too.
    let _ = std::io::stdout().lock().write_all(line.as_bytes()).and_then(|()| std::io::stdout().lock().flush());
}

/// How many digits the time at the beginning of a text has.
const DIGITS: usize = 20;

/// A text of `size` bytes that begins with the current time.
pub fn stamped(size: usize) -> Vec<u8> {
    let mut text = format!("{:0DIGITS$}", now()).into_bytes();
    text.resize(size.max(DIGITS), b'x');
    text
}

/// Collects the latencies of messages in ns. Each message contains the time at which it was sent.
#[derive(Default)]
pub struct Latencies(Vec<u64>);

impl Latencies {
    /// Adds the latency of a text that `stamped` has made.
    pub fn record(&mut self, text: &[u8]) {
        let stamp = text.get(..DIGITS).and_then(|digits| std::str::from_utf8(digits).ok()?.parse::<u64>().ok());
        self.0.extend(stamp.map(|sent| now().saturating_sub(sent)));
    }

    /// Writes the latencies that were added since the last call.
    pub fn write(&mut self, path: &Path) -> std::io::Result<()> {
        let bytes: Vec<u8> = self.0.drain(..).flat_map(u64::to_le_bytes).collect();
        std::fs::File::create(path)?.write_all(&bytes)
    }
}

/// The parameter events that a node publishes as it starts, and those that it receives.
///
/// An event contains the time just before it was published. A node whose subscription existed at that time has to
/// receive it. Earlier events do not count: whether they arrive is a matter of chance.
pub struct Events {
    message: Message,
    /// When the node's subscription had been created.
    joined: u64,
    /// When this node published each of its events.
    sent: Vec<u64>,
    /// How many events arrived that were published after this node had joined.
    received: u64,
}

impl Events {
    /// Begins to count. The node's entities have to exist.
    pub fn new(entities: &Entities<'_>, index: usize) -> Result<Events> {
        let mut message = Message::new(entities.standard.event_type)?;
        message.set_text(format!("/load/node_{index}").as_bytes());
        Ok(Events { message, joined: now(), sent: Vec::new(), received: 0 })
    }

    /// Publishes an event.
    pub fn publish(&mut self, entities: &Entities<'_>, counts: &mut Counts) {
        let at = now();
        self.message.set_stamp(at);
        match entities.standard.events_out.publish(&self.message) {
            Ok(()) => self.sent.push(at),
            Err(_) => counts.errors += 1,
        }
    }

    /// Takes all events that have arrived.
    pub fn take(&mut self, entities: &Entities<'_>) -> Result<()> {
        let mut taken = Message::new(entities.standard.event_type)?;
        while entities.standard.events_in.take(&mut taken)? {
            self.received += u64::from(taken.stamp() > self.joined);
        }
        Ok(())
    }

    /// The report `events JOINED GOT SENT…`, with times in ns.
    pub fn report(&self, index: usize) {
        let sent: String = self.sent.iter().map(|at| format!(" {at}")).collect();
        reply(index, &format!("events {} {}{sent}", self.joined, self.received));
    }
}
