//! The state of one topic that the main loop shares with the threads of Fast DDS.

use super::stand_in::StandIn;
use crate::entity::{Gid, Guid};
use crate::fast_dds::SampleInfo;
use crate::payload::Payload;
use shoal_rmw::Qos;
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

/// Limits for the messages that arrive before their writer has a stand-in: their number, their bytes and their age. A
/// single message may be larger.
const EARLY: usize = 16_384;
const EARLY_BYTES: usize = 256 << 20;
const LONGEST_EARLY: Duration = Duration::from_secs(30);

/// A history of this many bytes is large: it is not fetched again for a late joiner, if the stand-ins can repeat it.
const LARGE_HISTORY: usize = 1 << 20;

struct Early {
    arrived: Instant,
    reader: Gid,
    info: SampleInfo,
    message: Payload,
}

#[derive(Default)]
pub(super) struct Topic {
    stand_ins: HashMap<Guid, StandIn>,
    /// The local subscriptions, oldest first.
    readers: Vec<(Gid, Qos)>,
    /// The writers that get no stand-in.
    pub(super) ignored: HashSet<Guid>,
    early: VecDeque<Early>,
    early_bytes: usize,
}

impl Topic {
    pub(super) fn is_unused(&self) -> bool {
        self.stand_ins.is_empty() && self.readers.is_empty()
    }

    pub(super) fn add_reader(&mut self, reader: Gid, qos: Qos) {
        self.readers.push((reader, qos));
        for stand_in in self.stand_ins.values_mut() {
            stand_in.carriers.add_reader(reader, &qos);
            stand_in.choose_carriers(&self.readers);
        }
    }

    /// Publishes the history again for a latched subscription, if the history is large and the stand-ins know all of
    /// it. Returns whether they have.
    pub(super) fn repeat_large_history(&mut self, joiner: &Qos) -> bool {
        let mut matching: Vec<_> = self.stand_ins.values_mut().filter(|stand_in| stand_in.matches(joiner)).collect();
        let bytes: Option<usize> = matching.iter().map(|stand_in| stand_in.known_history(joiner)).sum();
        let is_repeated = self.early.is_empty() && bytes.is_some_and(|bytes| bytes >= LARGE_HISTORY);
        matching.iter_mut().filter(|_| is_repeated).for_each(|stand_in| stand_in.repeat_history());
        is_repeated
    }

    pub(super) fn remove_reader(&mut self, reader: &Gid) {
        self.readers.retain(|(gid, _)| gid != reader);
        self.stand_ins.values_mut().for_each(|stand_in| stand_in.choose_carriers(&self.readers));
    }

    /// Adds a stand-in, and publishes the messages that have waited for it.
    pub(super) fn add_stand_in(&mut self, writer: Guid, mut stand_in: StandIn) {
        stand_in.choose_carriers(&self.readers);
        for Early { reader, info, message, .. } in self.take_early(|early| early.info.writer == writer) {
            stand_in.receive(reader, info, message);
        }
        self.stand_ins.insert(writer, stand_in);
    }

    pub(super) fn outdated_writers(&self) -> Vec<Guid> {
        self.stand_ins.iter().filter(|(_, stand_in)| stand_in.is_outdated()).map(|(writer, _)| *writer).collect()
    }

    pub(super) fn remove_stand_in(&mut self, writer: &Guid) {
        self.stand_ins.remove(writer);
    }

    pub(super) fn receive(&mut self, reader: Gid, info: SampleInfo, message: Payload) {
        if let Some(stand_in) = self.stand_ins.get_mut(&info.writer) {
            return stand_in.receive(reader, info, message);
        }
        if !self.ignored.contains(&info.writer) {
            while self.early.len() >= EARLY || self.early_bytes > EARLY_BYTES {
                self.early_bytes -= self.early.pop_front().map_or(self.early_bytes, |oldest| oldest.message.0.len());
            }
            self.early_bytes += message.0.len();
            self.early.push_back(Early { arrived: Instant::now(), reader, info, message });
        }
    }

    /// The writers of the messages that have been waiting since before `time`, each with a reader that got one.
    pub(super) fn waiting_writers(&self, time: Instant) -> HashMap<Guid, Gid> {
        self.early.iter().filter(|early| early.arrived < time).map(|early| (early.info.writer, early.reader)).collect()
    }

    /// Drops the waiting messages that will get no stand-in.
    pub(super) fn expire(&mut self) {
        let ignored = std::mem::take(&mut self.ignored);
        self.take_early(|early| ignored.contains(&early.info.writer) || early.arrived.elapsed() > LONGEST_EARLY);
        self.ignored = ignored;
    }

    fn take_early(&mut self, is_wanted: impl Fn(&Early) -> bool) -> VecDeque<Early> {
        let (wanted, others) = std::mem::take(&mut self.early).into_iter().partition(is_wanted);
        self.early = others;
        self.early_bytes = self.early.iter().map(|early| early.message.0.len()).sum();
        wanted
    }
}
