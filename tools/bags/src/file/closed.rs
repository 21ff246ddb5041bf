//! Lists the closed files of a bag, and decides which of them are removed. A black box uses a [`Retention`] to keep
//! only the last seconds, and saves them after an *incident*, such as a node's death.

use super::fs::is_missing;
use super::writer::Written;
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Default)]
pub(crate) struct ClosedFiles {
    /// The closed files that have not been removed.
    pub(crate) files: VecDeque<Closed>,
    pub(crate) removed: usize,
    /// Which files stay. `None`: all.
    pub(crate) retention: Option<Retention>,
    /// The time from the first new message to the newest one. Files age by this time, so silence expires none.
    pub(crate) recorded: Duration,
    /// The files from this number on are not removed, because they are the parts of the newest snapshot.
    pub(crate) protected_from: Option<usize>,
    /// The first incident that has not been saved yet.
    incident: Option<Moment>,
    /// The `closed_at` of the last file that the byte limit has removed, and the other limits would have kept.
    cut_at: Option<Duration>,
}

/// A moment of the recording.
#[derive(Clone, Copy)]
struct Moment {
    /// The number of the file that was open.
    file: usize,
    /// The value of [`ClosedFiles::recorded`].
    recorded: Duration,
}

/// When the oldest file of a bag is removed.
#[derive(Clone, Copy)]
pub(crate) struct Retention {
    /// The most files, including the open one.
    pub(crate) files: usize,
    /// The longest time from a file's last new message to the newest message of the bag.
    pub(crate) age: Duration,
    /// The most bytes of the closed files. This limit never removes the newest of them.
    pub(crate) bytes: u64,
}

pub(crate) struct Closed {
    pub(super) path: PathBuf,
    pub(super) written: Written,
    /// The value of [`ClosedFiles::recorded`] when the file was closed.
    pub(super) closed_at: Duration,
    /// The message count of each channel. Empty unless the file may be removed later.
    pub(super) counts: BTreeMap<u16, u64>,
}

impl ClosedFiles {
    /// How many files were closed, including those that were removed.
    pub(crate) fn count(&self) -> usize {
        self.removed + self.files.len()
    }

    /// The paths of the files after the first `known` ones, and the number of files closed so far.
    pub(crate) fn since(&self, known: usize) -> (Vec<PathBuf>, usize) {
        let new = self.files.iter().skip(known.saturating_sub(self.removed));
        (new.map(|file| file.path.clone()).collect(), self.count())
    }

    /// Records whether an incident waits to be saved.
    pub(crate) fn set_has_incident(&mut self, has_incident: bool) {
        let now = Moment { file: self.count(), recorded: self.recorded };
        self.incident = has_incident.then(|| self.incident.unwrap_or(now));
    }

    /// Whether the files since the incident fill a third of the byte limit. More would displace what led up to it.
    pub(crate) fn is_aftermath_full(&self) -> bool {
        let Some((incident, limits)) = self.incident.zip(self.retention) else { return false };
        let later = self.files.iter().skip(incident.file.saturating_sub(self.removed));
        later.map(|file| file.written.bytes).sum::<u64>() >= limits.bytes / 3
    }

    /// The age of a file with this `closed_at`. It counts up to an unsaved incident, so that the messages after the
    /// incident do not displace those that led up to it.
    fn age(&self, closed_at: Duration) -> Duration {
        self.incident.map_or(self.recorded, |incident| incident.recorded).saturating_sub(closed_at)
    }

    /// Whether the bag lacks a file only because of the byte limit.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.cut_at.zip(self.retention).is_some_and(|(closed_at, limits)| self.age(closed_at) <= limits.age)
    }

    /// Takes the oldest files beyond the limits out of the list.
    pub(super) fn take_surplus(&mut self) -> Vec<Closed> {
        let Some(limits) = self.retention else { return Vec::new() };
        let mut bytes: u64 = self.files.iter().map(|file| file.written.bytes).sum();
        let mut surplus = Vec::new();
        while self.protected_from.is_none_or(|first| self.removed < first) {
            let Some(oldest) = self.files.front() else { break };
            let is_expired = self.age(oldest.closed_at) > limits.age;
            if self.files.len() < limits.files && !is_expired {
                if bytes <= limits.bytes || self.files.len() == 1 {
                    break;
                }
                self.cut_at = Some(oldest.closed_at);
            }
            bytes -= oldest.written.bytes;
            surplus.extend(self.files.pop_front());
            self.removed += 1;
        }
        surplus
    }

    /// Takes the files that no longer exist out of the list.
    pub(super) fn take_missing(&mut self) -> Vec<Closed> {
        let (missing, present): (Vec<_>, Vec<_>) = self.files.drain(..).partition(|file| is_missing(&file.path));
        self.files = present.into();
        self.removed += missing.len();
        missing
    }
}
