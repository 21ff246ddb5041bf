//! The open calls of a bridge, as a file in the domain's folder from which the next bridge continues them.
//!
//! The file is replaced atomically, and may be a moment out of date. That loses no request, because a client keeps its
//! last requests: the next bridge reads them again, and takes those that the file does not know. It repeats no request
//! either, because the remote bridge recognizes them. The next bridge removes the file when its requests are too old.

use serde::{Deserialize, Serialize};
use shoal_bridge_core::local::services::Call;
use shoal_bridge_core::time::{wall, Time};
use shoal_rmw::{Context, Gid, ServiceInfo};
use std::collections::{HashMap, HashSet};
use std::io::Read;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const PREFIX: &str = "calls.";

/// The requests in one file have at most this many bytes. Further ones are recorded without their bytes.
const MAX_REQUEST_BYTES: usize = 1 << 20;

/// Longer files are not read.
const MAX_FILE_BYTES: u64 = 64 << 20;

/// The time in nanoseconds since 1970, as requests have it.
pub(super) fn timestamp() -> i64 {
    (wall() * 1e9) as i64
}

/// The number by which a file knows the services with this Zenoh key.
pub(super) fn group_id(key: &str) -> u64 {
    xxh3_64(key.as_bytes())
}

/// Marks a call as one that an earlier bridge may have sent, as early as the client has.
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

/// How far a bridge has taken the requests of the domain.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    /// For each [group](group_id) of remote services: since when clients could call it, as a [`timestamp`].
    pub(super) offered: HashMap<u64, i64>,
    /// The number of the last request that was taken of each client.
    pub(super) taken: HashMap<Gid, i64>,
}

fn name(context: u64) -> String {
    format!("{PREFIX}{context:016x}")
}

/// Writes the file of this bridge. Removes it instead if there is nothing to continue, or no space.
pub(super) fn write<'a>(context: &Context, progress: &Progress, open: impl Iterator<Item = &'a Call>) {
    let mut room = MAX_REQUEST_BYTES;
    let save = |call: &Call| {
        let ServiceInfo { client, sequence, source_timestamp, .. } = call.info;
        let request = if call.request.len() <= room { call.request.to_vec() } else { Vec::new() };
        room -= request.len();
        SavedCall { key: call.group.to_string(), client, sequence, source_timestamp, request }
    };
    let open: Vec<_> = open.map(save).collect();
    let is_needed = !progress.offered.is_empty() || !open.is_empty();
    let bytes = postcard::to_extend(&(progress, open), Vec::new()).ok().filter(|_| is_needed);
    if bytes.is_none_or(|bytes| context.dir().replace(&name(context.id()), &bytes).is_err()) {
        let _ = context.dir().unlink(&name(context.id()));
    }
}

/// What a bridge that has ended has left to this one.
pub(super) struct Checkpoint {
    /// When the bridge last wrote its file.
    pub(super) written: Time,
    pub(super) progress: Progress,
    pub(super) open: Vec<Call>,
}

fn read(context: &Context, now: Time, name: &str) -> Option<Checkpoint> {
    let file = context.dir().open_to_read(name).ok()?;
    let age = file.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
    let mut bytes = Vec::new();
    file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
    let (progress, open): (Progress, Vec<SavedCall>) = postcard::from_bytes(&bytes).ok()?;
    let restore = |SavedCall { key, client, sequence, source_timestamp, request }| {
        let info = ServiceInfo { source_timestamp, received_timestamp: source_timestamp, client, sequence };
        inherit(now, Call { group: key.into(), info, request: request.into(), taken: now, first_sent: None })
    };
    Some(Checkpoint { written: now - age, progress, open: open.into_iter().map(restore).collect() })
}

/// The checkpoints of the bridges that have ended, by the names of their files.
#[derive(Default)]
pub(super) struct Checkpoints(HashMap<String, Checkpoint>);

impl Checkpoints {
    /// Reads the new files of contexts that are not among the `living`.
    pub(super) fn find(&mut self, context: &Context, now: Time, living: &HashSet<u64>) {
        for file in context.dir().names().unwrap_or_default() {
            let owner = file.strip_prefix(PREFIX).and_then(|rest| u64::from_str_radix(rest.get(..16)?, 16).ok());
            if owner.is_none_or(|owner| living.contains(&owner)) || self.0.contains_key(&file) {
                continue;
            }
            match read(context, now, &file) {
                Some(checkpoint) => drop(self.0.insert(file, checkpoint)),
                None => drop(context.dir().unlink(&file)),
            }
        }
    }

    /// Takes the open calls that `is_wanted` accepts.
    pub(super) fn take_calls(&mut self, is_wanted: impl Fn(&Call) -> bool) -> Vec<Call> {
        self.0.values_mut().flat_map(|it| it.open.extract_if(.., |call| is_wanted(call)).collect::<Vec<_>>()).collect()
    }

    /// Takes a group of services over. Returns since when it was offered, and the last request that was taken of each
    /// client. `None`: no earlier bridge has offered the group.
    pub(super) fn take_group(&mut self, key: &str) -> Option<(i64, &HashMap<Gid, i64>)> {
        let offering = self.0.values_mut().filter_map(|it| Some((it.progress.offered.remove(&group_id(key))?, &*it)));
        let (since, newest) = offering.max_by_key(|(_, checkpoint)| checkpoint.written)?;
        Some((since, &newest.progress.taken))
    }

    /// Removes the checkpoints that were written before `oldest`, and returns the calls that nobody has taken.
    pub(super) fn expire(&mut self, context: &Context, oldest: Time) -> Vec<Call> {
        let mut lost = Vec::new();
        for (file, checkpoint) in self.0.extract_if(|_, checkpoint| checkpoint.written < oldest) {
            let _ = context.dir().unlink(&file);
            lost.extend(checkpoint.open);
        }
        lost
    }
}
