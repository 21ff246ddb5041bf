//! How far the messages of each remote stream have been published or counted as lost in this domain.
//!
//! When this bridge restarts, a feed's sender goes back to its last receipt, and sends its history again. Subscriptions
//! skip duplicates by themselves. But if a resent message is lost, they cannot tell that they had already received it
//! or counted it as lost. The watermark lets the receiver ignore such losses. After a restart it also shows how many
//! messages of `rmw_zenoh_cpp`, which resends nothing, are missing.
//!
//! The watermarks are records of a file in the domain, for the next bridge. A record is overwritten after each frame.
//! If the bridge dies before that, the next one may count the messages of that frame as lost.

use shoal_bridge_core::files::{self, LeftFile};
use shoal_bridge_core::time::Time;
use shoal_bridge_feed::interface::Watermark;
use shoal_rmw::Context;
use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const KIND: &str = "tally";

/// The size of a record: stream ID, sequence number, time, and the two counts of losses. No record spans two pages.
const RECORD: usize = 32;

/// The watermark of a stream without a feed is kept for this long.
const RETENTION: Duration = Duration::from_mins(5);

pub(crate) type StreamId = u64;

/// `key` is the Zenoh key of the topic. Successive publishers of a journal have the same `origin`.
pub(super) fn stream_id(key: &str, origin: u32) -> StreamId {
    xxh3_64_with_seed(key.as_bytes(), origin.into())
}

struct Record {
    index: usize,
    watermark: Watermark,
    forget_at: Time,
}

pub(crate) struct Watermarks {
    context: Arc<Context>,
    file: Option<File>,
    records: HashMap<StreamId, Record>,
    /// The indices of the file's unused records.
    free: Vec<usize>,
}

impl Watermarks {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, file: None, records: HashMap::new(), free: Vec::new() }
    }

    pub(super) fn get(&self, stream: StreamId) -> Option<Watermark> {
        self.records.get(&stream).map(|record| record.watermark)
    }

    /// Records the watermark of a stream, unless the stream already has a higher one.
    pub(super) fn record(&mut self, now: Time, stream: StreamId, watermark: Watermark) {
        let count = self.records.len();
        let new = || Record { index: self.free.pop().unwrap_or(count), watermark, forget_at: now + RETENTION };
        let record = self.records.entry(stream).or_insert_with(new);
        if watermark.sequence >= record.watermark.sequence {
            record.watermark = watermark;
            let index = record.index;
            let losses = u64::from(watermark.lost_history) << 32 | u64::from(watermark.lost_live);
            self.write(index, [stream, watermark.sequence, watermark.at.0, losses]);
        }
    }

    /// Even an empty file makes the next bridge warn of the interruption. So call this before the first message.
    pub(super) fn create_file(&mut self) {
        if self.file.is_none() {
            self.file = self.context.dir().create_new(&files::name(KIND, self.context.id())).ok();
        }
    }

    fn write(&mut self, index: usize, words: [u64; RECORD / 8]) {
        self.create_file();
        if let Some(file) = &self.file {
            files::write_record(file, index as u64, words);
        }
    }

    /// Moves the records of the bridges that have ended into this bridge's file.
    pub(super) fn inherit<'a>(&mut self, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        for LeftFile { name, .. } in files.filter(|file| file.kind == KIND) {
            let (bytes, _) = files::read(&self.context, name).unwrap_or_default();
            for record in bytes.as_chunks::<RECORD>().0 {
                if let [stream, sequence @ 1..=u64::MAX, at, losses] = Vec::from_iter(files::words(record))[..] {
                    let lost_live = losses as u32;
                    let lost_history = (losses >> 32) as u32;
                    self.record(now, stream, Watermark { sequence, at: Time(at), lost_live, lost_history });
                }
            }
            if self.context.dir().unlink(name).is_ok() {
                log::warn!(
                    "this bridge continues the topics that another one has received. If a publisher on rmw_zenoh_cpp \
                     has begun or ended meanwhile, its messages of that time are lost, and are not counted"
                );
            }
        }
    }

    /// Forgets the streams that have been missing from `fed`, the live streams, for `RETENTION`.
    pub(super) fn tidy(&mut self, now: Time, fed: &HashSet<StreamId>) {
        for (_, record) in self.records.iter_mut().filter(|(stream, _)| fed.contains(stream)) {
            record.forget_at = now + RETENTION;
        }
        let expired = self.records.iter().filter(|(_, record)| record.forget_at <= now);
        let expired: Vec<_> = expired.map(|(stream, _)| *stream).collect();
        for stream in expired {
            self.forget(stream);
        }
    }

    pub(crate) fn forget(&mut self, stream: StreamId) {
        if let Some(Record { index, .. }) = self.records.remove(&stream) {
            self.write(index, [0; RECORD / 8]);
            self.free.push(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_fixtures::{context, domain};

    #[test]
    fn the_next_bridge_gets_the_highest_watermark_of_each_stream_that_is_not_forgotten() {
        let domain = domain();
        let [mut first, mut next] = [(); 2].map(|()| Watermarks::new(context(domain)));
        let watermark = |sequence| Watermark { sequence, at: Time(7), lost_live: 2, lost_history: 3 };
        for (stream, sequence) in [(1, 5), (2, 6), (3, 7), (2, 9), (2, 8)] {
            first.record(Time(0), stream, watermark(sequence));
        }
        first.tidy(Time(0) + RETENTION, &HashSet::from([2]));
        first.record(Time(0), 4, watermark(1));
        next.inherit(Time(0), files::left_behind(&[files::name(KIND, first.context.id())], &HashSet::new()));
        assert_eq!([1, 2, 3, 4].map(|stream| next.get(stream)), [None, Some(watermark(9)), None, Some(watermark(1))]);
    }
}
