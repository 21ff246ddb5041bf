//! The send queue of one link. It accepts every packet at once, and hands out higher priorities first.

use super::batch::Batch;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use zenoh_protocol::core::Priority;

/// While the oldest packet of a priority has waited longer than this, new droppable packets of that priority are
/// dropped.
const CONGESTED: Duration = Duration::from_millis(250);

/// A waiting priority may send one packet after higher priorities have sent this many bytes, so it never starves.
const TURN: usize = 512 << 10;

/// Whether a packet may be dropped on a congested link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    Never,
    Allowed,
    /// The packet is a later fragment of a message, and is dropped if the first fragment was dropped.
    WithFirstFragment,
}

impl Loss {
    pub(super) fn of_whole(is_droppable: bool) -> Self {
        if is_droppable {
            Self::Allowed
        } else {
            Self::Never
        }
    }
}

/// A batch (Zenoh's unit of transmission) with one transport message.
pub(super) struct Packet {
    pub(super) batch: Batch,
    pub(super) priority: Priority,
    pub(super) loss: Loss,
    /// The packet contains only frames of feeds (the streams between two bridges), which have their own flow control.
    pub(super) is_feed: bool,
    /// The packet may be sent over UDP.
    pub(super) is_datagram: bool,
}

impl Packet {
    pub(super) fn plain(batch: Batch, priority: Priority) -> Self {
        Self { batch, priority, loss: Loss::Never, is_feed: false, is_datagram: false }
    }
}

#[derive(Default)]
struct Line {
    packets: VecDeque<(Instant, Packet)>,
    /// The bytes of the packets that belong to no feed.
    backlog: usize,
    /// The bytes that higher priorities have sent while this one waited.
    passed_by: usize,
    is_dropping: bool,
}

#[derive(Default)]
pub(super) struct Queue {
    lines: [Line; Priority::NUM],
    pub(super) bytes: usize,
    /// How many packets or long messages were dropped.
    pub(super) dropped: u64,
}

impl Queue {
    pub(super) fn push(&mut self, now: Instant, packet: Packet) {
        let line = &mut self.lines[packet.priority as usize];
        if packet.loss != Loss::WithFirstFragment {
            let is_congested = line.packets.front().is_some_and(|(since, _)| now - *since > CONGESTED);
            line.is_dropping = is_congested && packet.loss == Loss::Allowed;
            self.dropped += u64::from(line.is_dropping);
        }
        if !line.is_dropping {
            let bytes = packet.batch.bytes().len();
            self.bytes += bytes;
            line.backlog += if packet.is_feed { 0 } else { bytes };
            line.packets.push_back((now, packet));
        }
    }

    pub(super) fn pop(&mut self) -> Option<Batch> {
        let first = self.lines.iter().position(|line| !line.packets.is_empty())?;
        // A starved priority never overtakes control messages: those declare the keys to which later messages refer.
        let starved = self.lines.iter().position(|line| line.passed_by >= TURN);
        let chosen = starved.filter(|_| first != Priority::Control as usize).unwrap_or(first);
        let line = &mut self.lines[chosen];
        let (_, Packet { batch, is_feed, .. }) = line.packets.pop_front()?;
        let bytes = batch.bytes().len();
        self.bytes -= bytes;
        line.backlog -= if is_feed { 0 } else { bytes };
        line.passed_by = 0;
        self.lines[chosen + 1..]
            .iter_mut()
            .filter(|line| !line.packets.is_empty())
            .for_each(|line| line.passed_by += bytes);
        Some(batch)
    }

    /// The bytes of a priority that wait, and belong to no feed.
    pub(super) fn backlog(&self, priority: Priority) -> usize {
        self.lines[priority as usize].backlog
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(priority: Priority, loss: Loss, byte: u8, length: usize) -> Packet {
        Packet { loss, ..Packet::plain(Batch::of([&vec![byte; length][..]]), priority) }
    }

    fn drained(queue: &mut Queue) -> Vec<u8> {
        std::iter::from_fn(|| queue.pop()).map(|batch| batch.content()[0]).collect()
    }

    #[test]
    fn higher_priorities_go_first_and_lower_ones_are_not_starved() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        queue.push(now, packet(Priority::Background, Loss::Never, 7, 1));
        (0..10).for_each(|_| queue.push(now, packet(Priority::DataHigh, Loss::Never, 4, 60_000)));
        queue.push(now, packet(Priority::Control, Loss::Never, 0, 1));
        assert_eq!(queue.backlog(Priority::DataHigh), 600_020);
        assert_eq!(drained(&mut queue), [0, 4, 4, 4, 4, 4, 4, 4, 4, 4, 7, 4]);
        assert_eq!((queue.bytes, queue.backlog(Priority::DataHigh)), (0, 0));
    }

    #[test]
    fn a_congested_link_drops_whole_messages_that_allow_it() {
        let (mut queue, begun) = (Queue::default(), Instant::now());
        let later = begun + 2 * CONGESTED;
        let losses =
            [Loss::WithFirstFragment, Loss::Allowed, Loss::WithFirstFragment, Loss::Never, Loss::WithFirstFragment];
        queue.push(begun, packet(Priority::Data, Loss::Allowed, 0, 1));
        (1..).zip(losses).for_each(|(byte, loss)| queue.push(later, packet(Priority::Data, loss, byte, 1)));
        assert_eq!((drained(&mut queue), queue.dropped), (vec![0, 1, 4, 5], 1));
    }
}
