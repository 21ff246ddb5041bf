//! The send queue of one link. It accepts every packet at once, and hands out higher priorities first.
//!
//! `rmw_zenoh_cpp` has no flow control, so the queue could grow without limit. The gateway therefore closes a link
//! whose queue exceeds a size that depends on the `message` quota.

use super::batch::{Batch, WHOLE_BATCH};
use super::pieces::Splitter;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use zenoh_protocol::core::Priority;

/// While the oldest packet of a priority has waited longer than this, new droppable packets of that priority are
/// dropped.
const MAX_QUEUE_DELAY: Duration = Duration::from_millis(250);

/// A waiting priority may send one piece after higher priorities have sent this many, so it never starves.
const STARVATION_LIMIT: usize = 8;

/// The priority of services. Its packets are bulk data if they have more than [`SHORT_CALL`] bytes, and so are all
/// packets of lower priorities. Bulk data goes out in pieces, and only as fast as the link takes it.
const SERVICES: usize = Priority::Data as usize;
const SHORT_CALL: usize = 1024;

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
        if is_droppable { Self::Allowed } else { Self::Never }
    }
}

/// A batch with one transport message.
pub(super) struct Packet {
    pub(super) batch: Batch,
    pub(super) priority: Priority,
    pub(super) loss: Loss,
    /// The packet contains only frames of feeds, which have their own flow control.
    pub(super) is_feed: bool,
    /// The packet may be sent over UDP.
    pub(super) is_datagram: bool,
}

impl Packet {
    pub(super) fn plain(batch: Batch, priority: Priority) -> Self {
        Self { batch, priority, loss: Loss::Never, is_feed: false, is_datagram: false }
    }
}

/// The queue of one priority.
#[derive(Default)]
struct Level {
    packets: VecDeque<(Instant, Packet)>,
    /// What is left of the last packet that was split.
    pieces: VecDeque<Batch>,
    splitter: Splitter,
    /// The bytes of the packets that belong to no feed.
    backlog: usize,
    /// The bytes that higher priorities have sent while this one waited.
    passed_by: usize,
    is_dropping: bool,
}

impl Level {
    fn is_empty(&self) -> bool {
        self.pieces.is_empty() && self.packets.is_empty()
    }

    /// Whether the next batch of this level, which has this priority, is bulk data.
    fn has_bulk(&self, priority: usize) -> bool {
        let is_bulk =
            |packet: &Packet| priority > SERVICES || (priority == SERVICES && packet.batch.bytes().len() > SHORT_CALL);
        !self.pieces.is_empty() || self.packets.front().is_some_and(|(_, packet)| is_bulk(packet))
    }
}

pub(super) struct Popped {
    pub(super) batch: Batch,
    pub(super) is_bulk: bool,
}

#[derive(Default)]
pub(super) struct Queue {
    levels: [Level; Priority::NUM],
    pub(super) bytes: usize,
    /// How many packets or long messages were dropped.
    pub(super) dropped: u64,
    /// The mask at which Zenoh's sequence numbers wrap on this link. `None`: packets cannot be split.
    pub(super) number_mask: Option<u32>,
}

impl Queue {
    pub(super) fn push(&mut self, now: Instant, packet: Packet) {
        let level = &mut self.levels[packet.priority as usize];
        if packet.loss != Loss::WithFirstFragment {
            let is_congested = level.packets.front().is_some_and(|(since, _)| now - *since > MAX_QUEUE_DELAY);
            level.is_dropping = is_congested && packet.loss == Loss::Allowed;
            self.dropped += u64::from(level.is_dropping);
        }
        if !level.is_dropping {
            let bytes = packet.batch.bytes().len();
            self.bytes += bytes;
            level.backlog += if packet.is_feed { 0 } else { bytes };
            level.packets.push_back((now, packet));
        }
    }

    /// Whether any priority would send bulk data next.
    pub(super) fn has_bulk(&self) -> bool {
        self.levels.iter().enumerate().any(|(priority, level)| level.has_bulk(priority))
    }

    /// Takes the next batch. `piece` is the size to which bulk data is split. `None`: bulk data has to wait.
    pub(super) fn pop(&mut self, piece: Option<usize>) -> Option<Popped> {
        let levels = self.levels.iter().enumerate();
        let mut ready =
            levels.filter(|(priority, level)| !level.is_empty() && (piece.is_some() || !level.has_bulk(*priority)));
        let size = piece.unwrap_or(WHOLE_BATCH);
        let (first, _) = ready.next()?;
        // A starved priority never overtakes control messages: those declare the keys to which later messages refer.
        let starved =
            ready.find(|(_, level)| level.passed_by >= STARVATION_LIMIT * size && first != Priority::Control as usize);
        let chosen = starved.map_or(first, |(priority, _)| priority);
        let level = &mut self.levels[chosen];
        let is_bulk = level.has_bulk(chosen);
        if level.pieces.is_empty() {
            let (_, Packet { batch, is_feed, .. }) = level.packets.pop_front()?;
            self.bytes -= batch.bytes().len();
            level.backlog -= if is_feed { 0 } else { batch.bytes().len() };
            match self.number_mask {
                Some(mask) if chosen >= SERVICES => level.pieces.extend(level.splitter.split(batch, size, mask)),
                _ => level.pieces.push_back(batch),
            }
        }
        let batch = level.pieces.pop_front()?;
        level.passed_by = 0;
        for lower in self.levels[chosen + 1..].iter_mut().filter(|level| !level.is_empty()) {
            lower.passed_by += batch.bytes().len();
        }
        Some(Popped { batch, is_bulk })
    }

    /// The bytes of a priority that wait, and belong to no feed.
    pub(super) fn backlog(&self, priority: Priority) -> usize {
        self.levels[priority as usize].backlog
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(priority: Priority, loss: Loss, byte: u8, length: usize) -> Packet {
        Packet { loss, ..Packet::plain(Batch::of([&vec![byte; length][..]]), priority) }
    }

    fn drained(queue: &mut Queue) -> Vec<u8> {
        std::iter::from_fn(|| queue.pop(Some(WHOLE_BATCH))).map(|next| next.batch.content()[0]).collect()
    }

    #[test]
    fn higher_priorities_go_first_and_lower_ones_are_not_starved() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        queue.push(now, packet(Priority::Background, Loss::Never, 7, 1));
        for _ in 0..10 {
            queue.push(now, packet(Priority::DataHigh, Loss::Never, 4, 60_000));
        }
        queue.push(now, packet(Priority::Control, Loss::Never, 0, 1));
        assert_eq!(queue.backlog(Priority::DataHigh), 600_020);
        assert_eq!(drained(&mut queue), [0, 4, 4, 4, 4, 4, 4, 4, 4, 4, 7, 4]);
        assert_eq!((queue.bytes, queue.backlog(Priority::DataHigh)), (0, 0));
    }

    #[test]
    fn short_messages_and_calls_pass_while_bulk_waits() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for (priority, length) in
            [(Priority::DataLow, 10), (Priority::Data, 10), (Priority::Data, 5000), (Priority::DataHigh, 10)]
        {
            queue.push(now, packet(priority, Loss::Never, priority as u8, length));
        }
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop(None)).map(|next| next.batch.content()[0])), [4, 5]);
        assert!(queue.has_bulk());
        assert_eq!(drained(&mut queue), [5, 6]);
    }

    #[test]
    fn a_congested_link_drops_whole_messages_that_allow_it() {
        let (mut queue, begun) = (Queue::default(), Instant::now());
        let later = begun + 2 * MAX_QUEUE_DELAY;
        let losses =
            [Loss::WithFirstFragment, Loss::Allowed, Loss::WithFirstFragment, Loss::Never, Loss::WithFirstFragment];
        queue.push(begun, packet(Priority::Data, Loss::Allowed, 0, 1));
        for (byte, loss) in (1..).zip(losses) {
            queue.push(later, packet(Priority::Data, loss, byte, 1));
        }
        assert_eq!((drained(&mut queue), queue.dropped), (vec![0, 1, 4, 5], 1));
    }
}
