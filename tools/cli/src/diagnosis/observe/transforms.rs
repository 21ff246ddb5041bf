//! Collects the transforms that the publishers of tf send. A publisher keeps only its newest messages, so they are read
//! often.

use super::decode::{TF_TYPE, Transform, parse_transforms};
use super::snapshot::Snapshot;
use shoal_client::peek::{Body, Peek};
use shoal_registry::{Detail, Durability, Kind, Observer, SlotId};
use shoal_rmw::Deadline;
use shoal_shm::ring;
use std::collections::{BTreeMap, HashMap};

/// The limits for one poll of a publisher: the number of messages, and the bytes of each.
const MAX_MESSAGES: u64 = 256;
const MAX_BYTES: usize = 1 << 20;
/// The maximum number of frames that are tracked for one publisher.
const MAX_FRAMES: usize = 10_000;
/// A transform that was not sent for this many ns has paused.
const PAUSE: u64 = 2_000_000_000;
/// A poll that comes this many ns after the previous one is late.
const LATE_POLL: u64 = 50_000_000;
/// The longest gap between two stamps is remembered for this many ns, and then replaced by the next gap.
const RECENT: u64 = 1_000_000_000;

/// The newest transform that a publisher has sent between two frames.
#[derive(Clone, Debug)]
pub struct SeenTransform {
    pub transform: Transform,
    /// Since when the publisher has sent such transforms without a pause, in ns of CLOCK_MONOTONIC.
    since: u64,
    /// When it was sent, in ns of CLOCK_MONOTONIC, and by the wall clock.
    pub sent_at: u64,
    pub wall_time: i64,
    /// When its stamp was sent for the first time. tf2 ignores a repeated stamp.
    pub updated_at: u64,
    /// The longest recent gap between two new stamps (0 if none), and the time at which that gap ended.
    pub gap: u64,
    pub gap_end: u64,
    /// How many of the messages that were read had such a transform.
    pub messages: u64,
}

impl SeenTransform {
    fn first(transform: Transform, body: &Body) -> SeenTransform {
        let (sent_at, wall_time) = (body.sent_at, body.sent_by_our_clock());
        SeenTransform {
            transform,
            since: sent_at,
            sent_at,
            wall_time,
            updated_at: sent_at,
            gap: 0,
            gap_end: sent_at,
            messages: 1,
        }
    }

    fn add(&mut self, transform: Transform, body: &Body) {
        if body.sent_at >= self.sent_at + PAUSE {
            self.since = body.sent_at;
        }
        if transform.stamp != self.transform.stamp {
            let gap = body.sent_at.saturating_sub(self.updated_at);
            if gap >= self.gap || body.sent_at >= self.gap_end + RECENT {
                self.gap = gap;
                self.gap_end = body.sent_at;
            }
            self.updated_at = body.sent_at;
        }
        self.transform = transform;
        self.sent_at = body.sent_at;
        self.wall_time = body.sent_by_our_clock();
        self.messages += 1;
    }
}

/// What was read of one publisher.
#[derive(Clone, Debug)]
pub struct SeenTransforms {
    publisher: Detail,
    /// By child and parent.
    pub frames: BTreeMap<(String, String), SeenTransform>,
    /// Why tf2 ignores other transforms, and when that was last read. Only a static one stays for longer than [`PAUSE`].
    pub rejected: BTreeMap<(String, String), (&'static str, u64)>,
    pub messages: u64,
    /// How many messages since the first poll were overwritten or could not be read.
    pub unread: u64,
    /// When the last poll was, in ns of CLOCK_MONOTONIC.
    pub read_at: u64,
    /// The number of the newest message at the last poll.
    head: Option<u64>,
}

#[derive(Default)]
pub struct Transforms {
    publishers: HashMap<SlotId, SeenTransforms>,
}

impl Transforms {
    /// Starts tracking new tf publishers, and drops those that are gone.
    pub fn open(&mut self, snapshot: &Snapshot) {
        let mut known = std::mem::take(&mut self.publishers);
        for publisher in snapshot.live.iter().filter(|it| it.kind == Kind::Publisher && it.type_name == TF_TYPE) {
            let new = || SeenTransforms {
                publisher: publisher.clone(),
                frames: BTreeMap::new(),
                rejected: BTreeMap::new(),
                messages: 0,
                unread: 0,
                read_at: 0,
                head: None,
            };
            self.publishers.insert(publisher.slot, known.remove(&publisher.slot).unwrap_or_else(new));
        }
    }

    pub fn poll(&mut self, observer: &Observer, peek: &Peek) {
        for seen in self.publishers.values_mut() {
            seen.poll(observer, peek);
        }
    }

    pub fn seen(&self) -> HashMap<SlotId, SeenTransforms> {
        self.publishers.clone()
    }
}

impl SeenTransforms {
    /// The transforms without those whose child the publisher has moved to another parent.
    pub fn current(&self) -> impl Iterator<Item = &SeenTransform> {
        self.frames.values().filter(|seen| {
            let child = &seen.transform.child;
            let from_child = self.frames.range((child.clone(), String::new())..);
            !from_child.take_while(|(key, _)| key.0 == *child).any(|(_, other)| other.since > seen.sent_at)
        })
    }

    fn poll(&mut self, observer: &Observer, peek: &Peek) {
        let Some(head) = observer.hot(self.publisher.slot.index).map(|hot| ring::newest(hot.head())) else { return };
        let previous_poll = std::mem::replace(&mut self.read_at, Deadline::now().nanos());
        if self.publisher.qos.durability != Durability::TransientLocal {
            self.rejected.retain(|_, (_, read_at)| self.read_at - *read_at < PAUSE);
        }
        let before = self.head.replace(head);
        if before >= Some(head) {
            return;
        }
        let first = before.unwrap_or(0).max(head.saturating_sub(MAX_MESSAGES)) + 1;
        let mut read = 0;
        let bodies = peek.bodies(observer, &self.publisher, first..=head, MAX_BYTES);
        // If this process was delayed, the overwritten messages may have had any transform. That time is no gap.
        let delay = self.read_at - previous_poll;
        if delay > LATE_POLL && before.is_some_and(|before| head - before > bodies.len() as u64) {
            for seen in self.frames.values_mut() {
                seen.updated_at += delay;
            }
        }
        for body in bodies.iter().rev() {
            let Some(transforms) = parse_transforms(&body.bytes) else { continue };
            read += 1;
            for transform in transforms {
                let key = (transform.child.clone(), transform.parent.clone());
                if let Some(reason) = transform.rejection {
                    if self.rejected.len() < MAX_FRAMES {
                        self.rejected.insert(key, (reason, self.read_at));
                    }
                    continue;
                }
                // A valid transform clears earlier rejections, because a corrected static one stays in the history.
                self.rejected.retain(|(child, _), _| *child != key.0);
                if let Some(seen) = self.frames.get_mut(&key) {
                    seen.add(transform, body);
                } else if self.frames.len() < MAX_FRAMES {
                    self.frames.insert(key, SeenTransform::first(transform, body));
                }
            }
        }
        self.messages += read;
        self.unread += before.map_or(0, |before| head - before - read);
    }
}
