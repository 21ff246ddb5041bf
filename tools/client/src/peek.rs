//! Observing a domain from outside: samples, and how far readers have read. An observer writes nothing to shared
//! memory.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::sync::Arc;

use shoal_registry::{Detail, HotCell, Observer};
use shoal_rmw::Deadline;
use shoal_rmw::tools::{AllViews, PeerMemory, Peers, is_lossless, wall_at};
use shoal_shm::credit::read_by;
use shoal_shm::responses::find_head;
use shoal_shm::segment::DomainDir;
use shoal_shm::{ring, unread};

/// How often an observer tries to read the newest sample. A fast data writer may overwrite that sample during a try.
const TRIES: usize = 8;

/// The most samples whose times are read.
const MAX_TIMES: usize = 256;

/// How far a reader is behind a data writer. A larger lag compares as greater.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Lag {
    /// The reader has read everything.
    None,
    /// The reader has unread samples from this data writer, or from another one that shares its bit in the reader's
    /// 64-bit mask of unread samples. Only the reader knows how many.
    Some,
    /// The reader has this many unread samples. Only reliable KEEP_ALL readers report the number.
    Samples(u64),
}

/// What an observer can see of a sample.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct SamplePreview {
    /// The size of the sample's body in bytes.
    pub size: u32,
    /// When the sample was sent, in ns of CLOCK_MONOTONIC.
    pub sent_at: u64,
    /// When the sample was sent by the publisher's wall clock, in ns since 1970.
    pub source_timestamp: i64,
    /// The time between the previous sample and this one, in ns. `None` if the previous sample is gone.
    pub gap: Option<u64>,
    /// The first 8 bytes of the body, if the body has as many and is still kept. If the type begins with a
    /// `std_msgs/Header`, these bytes are the header's stamp.
    pub start: Option<[u8; 8]>,
}

impl SamplePreview {
    /// How long ago the sample was sent, in ns.
    pub fn age(&self) -> u64 {
        Deadline::now().nanos().saturating_sub(self.sent_at)
    }

    /// The rate in Hz, from the time between the last two samples. `None` if the next sample is overdue.
    pub fn pace(&self) -> Option<f64> {
        let gap = self.gap.filter(|gap| *gap > 0 && self.age() / 2 < *gap)?;
        Some(1e9 / gap as f64)
    }

    /// When the sample was sent by the wall clock of this process, in ns since 1970.
    pub fn sent_by_our_clock(&self) -> i64 {
        wall_at(self.sent_at)
    }
}

/// The send times of consecutive samples.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SendTimes {
    /// The sequence number of the sample that has the first time.
    pub newest: u64,
    /// In ns of CLOCK_MONOTONIC, from the newest sample backwards.
    pub times: Vec<u64>,
}

/// The responses of a service to one client.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Responses {
    /// How many the service has sent.
    pub count: u64,
    /// When the newest one was sent, in ns of CLOCK_MONOTONIC. `None` if it is no longer kept.
    pub newest: Option<u64>,
    /// Its first 8 bytes, if it has as many.
    pub start: Option<[u8; 8]>,
    /// When the response after the `taken` ones was sent. `None` if there is none, or it is no longer kept.
    pub next: Option<u64>,
}

/// The beginning of a sample.
#[derive(Clone, Debug)]
pub struct Body {
    /// The data writer's number for the sample.
    pub sequence: u64,
    /// When the sample was sent, in ns of CLOCK_MONOTONIC.
    pub sent_at: u64,
    /// The first bytes of the sample.
    pub bytes: Vec<u8>,
}

impl Body {
    /// When the sample was sent by the wall clock of this process, in ns since 1970.
    pub fn sent_by_our_clock(&self) -> i64 {
        wall_at(self.sent_at)
    }
}

/// Reads the memory of a domain's contexts. It keeps its mappings, because making them costs more than the reads.
/// They hold no more memory than those of a stopped subscriber: a reaper releases the pages before it removes a file.
pub struct Peek {
    peers: Peers,
    views: RefCell<AllViews>,
}

impl Peek {
    /// Creates a value that reads the domain in this directory.
    pub fn new(dir: &Arc<DomainDir>) -> Peek {
        Peek { peers: Peers::new(dir.clone()), views: RefCell::default() }
    }

    /// Takes over the mappings that `earlier` has of the contexts that still exist.
    pub fn inherit(&self, earlier: &Peek, exists: impl Fn(u64) -> bool) {
        self.views.swap(&earlier.views);
        self.views.borrow_mut().retain(exists);
    }

    fn read<R>(&self, context: u64, read: impl FnOnce(&PeerMemory<'_>) -> R) -> R {
        read(&self.views.borrow_mut().memory(context, &self.peers))
    }

    /// How far `reader` is behind the matching `data_writer`. `None` if one of the two is gone.
    pub fn lag(&self, domain: &Observer, reader: &Detail, data_writer: &Detail) -> Option<Lag> {
        let (from, to) = (cell_of(domain, data_writer)?, cell_of(domain, reader)?);
        if is_lossless(&data_writer.qos) && is_lossless(&reader.qos) {
            let head = ring::newest(from.head());
            let table = domain.reader(reader.slot.index)?.ack_table();
            let read = self.read(reader.ctx_id, |memory| read_by(memory, table, data_writer.slot.word()))?;
            return Some(if head > read { Lag::Samples(head - read) } else { Lag::None });
        }
        let drained = unread::is_drained(to.pending(), to.draining(), unread::class_of(data_writer.slot.index));
        Some(if drained { Lag::None } else { Lag::Some })
    }

    /// The newest sample of a data writer; `None` when there is none.
    pub fn newest(&self, domain: &Observer, data_writer: &Detail) -> Option<SamplePreview> {
        let hot = cell_of(domain, data_writer)?;
        self.read(data_writer.ctx_id, |memory| {
            let mut heads = (0..TRIES).map(|_| ring::newest(hot.head()));
            let (head, seen) = heads.find_map(|head| Some((head, ring::preview(memory, hot.ring(), head)?)))?;
            let before = ring::preview(memory, hot.ring(), head.saturating_sub(1));
            let (sent_at, source_timestamp) = (seen.meta.sent_at, seen.meta.source_timestamp);
            let gap = before.map(|before| sent_at.saturating_sub(before.meta.sent_at));
            Some(SamplePreview { size: seen.size, sent_at, source_timestamp, gap, start: seen.start })
        })
    }

    /// The send times of the samples whose headers are still in the data writer's ring. A ring has at least four slots.
    pub fn send_times(&self, domain: &Observer, data_writer: &Detail) -> SendTimes {
        let Some(hot) = cell_of(domain, data_writer) else { return SendTimes::default() };
        self.read(data_writer.ctx_id, |memory| {
            let sent_at = |sequence| Some(ring::preview(memory, hot.ring(), sequence)?.meta.sent_at);
            let mut sent = SendTimes::default();
            for _ in 0..TRIES {
                sent.newest = ring::newest(hot.head());
                sent.times = (1..=sent.newest).rev().take(MAX_TIMES).map_while(sent_at).collect();
                if sent.newest == 0 || !sent.times.is_empty() {
                    break;
                }
            }
            sent
        })
    }

    /// The responses of `service` to `client`, which has already taken `taken` of them.
    pub fn responses(&self, domain: &Observer, service: &Detail, client: &Detail, taken: u64) -> Responses {
        let Some(hot) = cell_of(domain, service) else { return Responses::default() };
        self.read(service.ctx_id, |memory| {
            let Some((entry, count)) = find_head(memory, hot.ring(), client.gid.0, &mut 0) else {
                return Responses::default();
            };
            let newest = if count > 0 { ring::preview(memory, entry.ring(), count) } else { None };
            let next = if taken < count { ring::preview(memory, entry.ring(), taken + 1) } else { None };
            Responses {
                count,
                newest: newest.map(|it| it.meta.sent_at),
                start: newest.and_then(|it| it.start),
                next: next.map(|it| it.meta.sent_at),
            }
        })
    }

    /// The first `limit` bytes of each sample in `sequences` that the data writer still has, the newest first.
    pub fn bodies(
        &self,
        domain: &Observer,
        data_writer: &Detail,
        sequences: RangeInclusive<u64>,
        limit: usize,
    ) -> Vec<Body> {
        let Some(hot) = cell_of(domain, data_writer) else { return Vec::new() };
        self.read(data_writer.ctx_id, |memory| {
            let body = |sequence| {
                let sent_at = ring::preview(memory, hot.ring(), sequence)?.meta.sent_at;
                Some(Body { sequence, sent_at, bytes: ring::copy_start(memory, hot.ring(), sequence, limit)? })
            };
            let last = ring::newest(hot.head()).min(*sequences.end());
            ((*sequences.start()).max(1)..=last).rev().filter_map(body).collect()
        })
    }
}

/// The hot cell of an endpoint. `None`: its slot has another owner by now.
fn cell_of<'a>(domain: &'a Observer, endpoint: &Detail) -> Option<&'a HotCell> {
    domain.hot(endpoint.slot.index).filter(|hot| hot.ctx_id() == endpoint.ctx_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_regular_sender_has_a_pace_until_its_next_sample_is_late() {
        let second = 1_000_000_000;
        let sent = |ago: u64, gap| SamplePreview {
            size: 0,
            sent_at: Deadline::now().nanos() - ago,
            source_timestamp: 0,
            gap,
            start: None,
        };
        assert_eq!(sent(0, Some(4 * second)).pace(), Some(0.25));
        assert_eq!(sent(9 * second, Some(4 * second)).pace(), None, "late");
        assert_eq!(sent(0, None).pace(), None, "the first one");
    }
}
