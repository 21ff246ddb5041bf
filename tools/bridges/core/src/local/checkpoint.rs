//! The open calls of a bridge, as a file in the domain's folder from which a restarted bridge continues them.
//!
//! A bridge takes the requests of local clients, and forwards them to remote services. A *group* is the remote services
//! that share one name; the bridge *offers* a group while it has proxies for it. `write` saves this bridge's state, and
//! `Checkpoints` reads what earlier bridges have left.
//!
//! The file is replaced atomically, right after requests were taken and sent. If the bridge crashes before that, the
//! file lacks those requests. But a client keeps its last request in its ring, so the next bridge reads that again and
//! forwards it unless the file lists it. Any earlier request that the file lacks is logged as lost. The next bridge
//! removes the file when it has taken everything over, or when the requests are too old.

use super::services::Call;
use crate::files::{self, LeftFile};
use crate::time::{Time, timestamp};
use serde::{Deserialize, Serialize};
use shoal_rmw::{Context, Gid, ServiceInfo};
use std::collections::{HashMap, HashSet};
use std::io;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// The requests in one file have at most this many bytes. Further ones are recorded without their bytes.
const MAX_REQUEST_BYTES: usize = 1 << 20;

/// The number by which a file knows a group of services.
pub(super) fn group_id(key: &str) -> u64 {
    xxh3_64(key.as_bytes())
}

/// Marks a call as possibly sent by an earlier bridge, and dates it back to the time at which the client sent it.
pub(super) fn inherit(now: Time, call: Call) -> Call {
    let age = timestamp().saturating_sub(call.info.source_timestamp);
    let sent = now - Duration::from_nanos(age.try_into().unwrap_or(0));
    Call { taken: sent, first_sent: Some(sent), ..call }
}

#[derive(Serialize, Deserialize)]
struct SavedCall {
    key: String,
    client: Gid,
    sequence: i64,
    source_timestamp: i64,
    /// Empty if the request was too long for the file.
    request: Vec<u8>,
}

/// How far an earlier bridge has taken the requests to a group of services.
pub(super) struct ResumePoint<'a> {
    /// Since when clients could call the group, as a [`timestamp`].
    pub(super) since: i64,
    /// The number of the last request that was taken of each client.
    taken: &'a HashMap<Gid, i64>,
}

impl ResumePoint<'_> {
    /// Keeps only the `calls` that the earlier bridge should have taken, but has not recorded. Warns if the sequence
    /// numbers show that further requests before them are gone.
    pub(super) fn keep_unknown(&self, calls: &mut Vec<Call>, service: &str) {
        let mut clients = HashSet::new();
        calls.retain(|Call { info, .. }| {
            let last = self.taken.get(&info.client).copied().unwrap_or(0);
            let is_unknown = info.source_timestamp >= self.since && info.sequence > last;
            let is_oldest = clients.insert(info.client);
            if is_oldest && is_unknown && info.sequence - 1 > last {
                log::warn!(
                    "{} requests to {service:?} may get no response: they were sent before this bridge started, and their \
                     client no longer has them. Another bridge of this domain may have carried them",
                    info.sequence - 1 - last
                );
            }
            is_unknown
        });
    }
}

/// How far a bridge has taken the requests of the domain.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    /// For each [group](group_id) of remote services: since when clients could call it, as a [`timestamp`].
    pub(super) offered: HashMap<u64, i64>,
    /// The bridge was adding proxies since this time, so it may have offered groups that `offered` lacks.
    pub(super) adding_since: Option<i64>,
    /// The number of the last request that was taken of each client.
    pub(super) taken: HashMap<Gid, i64>,
}

impl Progress {
    fn is_empty(&self) -> bool {
        self.offered.is_empty() && self.adding_since.is_none()
    }
}

/// Writes the file of this bridge. Removes it instead if there is nothing to continue.
///
/// # Errors
/// Usually there is no space. The outdated file is removed.
pub(super) fn write<'a>(
    context: &Context,
    name: &str,
    progress: &Progress,
    open: impl Iterator<Item = &'a Call>,
) -> io::Result<()> {
    let mut room = MAX_REQUEST_BYTES;
    let save = |call: &Call| {
        let ServiceInfo { client, sequence, source_timestamp, .. } = call.info;
        let request = if call.request.len() <= room { call.request.to_vec() } else { Vec::new() };
        room -= request.len();
        SavedCall { key: call.group.to_string(), client, sequence, source_timestamp, request }
    };
    let open: Vec<_> = open.map(save).collect();
    if progress.is_empty() && open.is_empty() {
        let _ = context.dir().unlink(name);
        return Ok(());
    }
    files::save(context, name, &(progress, open))
}

/// The contents of the file of a bridge that no longer runs.
struct Checkpoint {
    /// When the bridge last wrote its file.
    written: Time,
    progress: Progress,
    open: Vec<Call>,
    /// The groups that this bridge has taken over.
    resumed: HashSet<u64>,
}

fn read(context: &Context, now: Time, name: &str) -> Option<Checkpoint> {
    let (bytes, age) = files::read(context, name)?;
    let (progress, open): (Progress, Vec<SavedCall>) = postcard::from_bytes(&bytes).ok()?;
    let restore = |SavedCall { key, client, sequence, source_timestamp, request }| {
        let info = ServiceInfo { source_timestamp, received_timestamp: source_timestamp, client, sequence };
        inherit(now, Call { group: key.into(), info, request: request.into(), taken: now, first_sent: None })
    };
    let open = open.into_iter().map(restore).collect();
    Some(Checkpoint { written: now - age, progress, open, resumed: HashSet::new() })
}

/// The checkpoints of the bridges that have ended, by the names of their files.
#[derive(Default)]
pub(super) struct Checkpoints(HashMap<String, Checkpoint>);

impl Checkpoints {
    /// Reads the checkpoints that are new among these files.
    pub(super) fn find<'a>(&mut self, context: &Context, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        for LeftFile { name, .. } in files {
            if self.0.contains_key(name) {
                continue;
            }
            match read(context, now, name) {
                Some(checkpoint) => {
                    self.0.insert(name.to_owned(), checkpoint);
                }
                None => {
                    let _ = context.dir().unlink(name);
                }
            }
        }
    }

    /// Takes the open calls that `is_wanted` accepts.
    pub(super) fn take_calls(&mut self, is_wanted: impl Fn(&Call) -> bool) -> Vec<Call> {
        let mut taken = Vec::new();
        for checkpoint in self.0.values_mut() {
            taken.extend(checkpoint.open.iter().filter(|call| is_wanted(call)).cloned());
            checkpoint.open.retain(|call| !is_wanted(call));
        }
        taken
    }

    /// Takes a group over. If several bridges offered it, the earliest offer and the newest file's request numbers
    /// count. `None`: no earlier bridge offered the group, or it was taken over before.
    pub(super) fn take_group(&mut self, key: &str) -> Option<ResumePoint<'_>> {
        let group = group_id(key);
        let offering = self.0.values_mut().filter_map(|checkpoint| {
            let since = checkpoint.progress.offered.remove(&group).or(checkpoint.progress.adding_since)?;
            checkpoint.resumed.insert(group).then_some((since, &*checkpoint))
        });
        let offering: Vec<_> = offering.collect();
        let (_, newest) = offering.iter().max_by_key(|(_, checkpoint)| checkpoint.written)?;
        Some(ResumePoint { since: offering.iter().map(|(since, _)| *since).min()?, taken: &newest.progress.taken })
    }

    /// Removes the checkpoints of which everything was taken over. The caller has written that into its own file.
    pub(super) fn remove_used(&mut self, context: &Context) {
        self.remove(context, |checkpoint| checkpoint.progress.is_empty() && checkpoint.open.is_empty());
    }

    /// Removes the checkpoints that were written before `oldest`, and returns the calls that nobody has taken.
    pub(super) fn expire(&mut self, context: &Context, oldest: Time) -> Vec<Call> {
        self.remove(context, |checkpoint| checkpoint.written < oldest)
    }

    fn remove(&mut self, context: &Context, is_over: impl Fn(&Checkpoint) -> bool) -> Vec<Call> {
        let mut lost = Vec::new();
        self.0.retain(|file, checkpoint| {
            if !is_over(checkpoint) {
                return true;
            }
            let _ = context.dir().unlink(file);
            lost.append(&mut checkpoint.open);
            false
        });
        lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_fixtures::{context, domain};

    #[test]
    fn a_group_that_was_about_to_be_offered_is_taken_over_once() {
        let context = context(domain());
        let offered = HashMap::from([(group_id("old"), 3)]);
        let name = files::name("calls", context.id());
        write(&context, &name, &Progress { offered, adding_since: Some(5), ..Progress::default() }, [].iter())
            .expect("room");
        let mut checkpoints = Checkpoints::default();
        checkpoints.find(&context, Time(0), files::left_behind(&[name], &HashSet::new()));
        let since = ["old", "new", "old", "new"].map(|key| checkpoints.take_group(key).map(|point| point.since));
        assert_eq!(since, [Some(3), Some(5), None, None]);
    }
}
