//! Detects truncated copies (*short copies*) of a bag, by comparing its files with the counts in `metadata.yaml`.

use super::metadata::{Metadata, folder_of};
use super::numbered::{State, name_and_number, numbered, recording_of, state_of};
use crate::check::contents::{Contents, Ending};
use crate::check::summary;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

/// The message counts of `metadata.yaml`. The default has none.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    of_files: BTreeMap<PathBuf, u64>,
    /// The path that the user has named, and the least number of messages that its files have together.
    pub(super) total: Option<(PathBuf, u64)>,
}

impl Counts {
    /// rosbag2 has written wrong counts for single files, and users remove files and topics from the lists. The total
    /// is therefore the lowest of three: the bag's own count, the sum over its files, and the sum over its topics.
    pub(super) fn of_bag(metadata: &Metadata, folder: &Path) -> Counts {
        let of_files: BTreeMap<_, _> =
            metadata.totals_of_files(folder).into_iter().map(|(file, (_, count))| (file, count)).collect();
        let topics = metadata.at("topics_with_message_count").items().iter();
        let of_topics = topics.filter_map(|topic| topic.at("message_count").text().parse().ok());
        let totals = [
            metadata.messages(),
            of_files.values().copied().reduce(u64::saturating_add),
            of_topics.reduce(u64::saturating_add),
        ];
        let total = totals.into_iter().flatten().min().map(|total| (folder.to_owned(), total));
        Counts { of_files, total }
    }

    /// For a file that is named alone: what the `metadata.yaml` next to it counts of that file.
    pub(super) fn of_file(path: &Path) -> Option<Counts> {
        // A closed file that is not the first needs no count, so `BAG/*` does not read `metadata.yaml` for each file.
        let is_later_file = name_and_number(path).is_some_and(|(_, number)| number > 0);
        if !path.is_file() || (is_later_file && state_of(path) != State::Open) {
            return None;
        }
        let folder = folder_of(path);
        let metadata = Metadata::read(folder).ok()??;
        let Counts { of_files, total } = Counts::of_bag(&metadata, folder);
        let count = *of_files.get(&folder.join(path.file_name()?))?;
        let is_whole_bag = metadata.files(folder).len() == 1;
        let total = if is_whole_bag { total.map(|(_, total)| (path.to_owned(), total)) } else { None };
        Some(Counts { of_files: BTreeMap::from([(path.to_owned(), count)]), total })
    }

    /// A sentence if an unclosed file with `readable` messages is a short copy. A killed recorder also leaves an
    /// unclosed file. But it never counts more messages than it has written, and closes each file before writing to the
    /// next.
    pub(crate) fn short_copy(&self, file: &Path, readable: u64) -> Option<String> {
        let evidence = match self.of_files.get(file) {
            Some(listed) if *listed > readable => {
                format!("only {readable} of the {listed} messages that metadata.yaml lists can be read")
            }
            // The recorder may have closed the file since it was read.
            _ if is_continued(file) && state_of(file) == State::Open => "the recording goes on in later files".into(),
            _ => return None,
        };
        Some(format!(
            "{} has lost its end, as in a short copy: {evidence}. Copy or download the file again, if you can",
            file.display()
        ))
    }

    /// As [`short_copy`](Self::short_copy), for a file that has been read.
    pub(crate) fn short_copy_of(&self, file: &Contents) -> Option<String> {
        match file.ending {
            Ending::Open { .. } => self.short_copy(&file.path, file.messages()),
            Ending::Closed | Ending::Growing => None,
        }
    }

    /// A sentence if the files, which are all there and intact, have too few `messages` together.
    pub(crate) fn shortfall(&self, messages: u64) -> Option<String> {
        let (path, listed) = self.total.as_ref().filter(|(_, listed)| *listed > messages)?;
        Some(format!(
            "{} has only {messages} of the {listed} messages that metadata.yaml lists, as in a short copy. Copy the \
             bag again, with any -wal file of SQLite. If the messages were removed on purpose, delete metadata.yaml",
            path.display()
        ))
    }

    /// As [`shortfall`](Self::shortfall), for the bag's files that have been read. `None` if one of the `expected`
    /// number of files is missing or damaged, because that explains the difference.
    pub(crate) fn shortfall_of<'a>(
        &self,
        files: impl Iterator<Item = &'a Contents>,
        expected: usize,
    ) -> Option<String> {
        let counts: Vec<_> = files.filter(|file| file.is_whole()).map(Contents::messages).collect();
        if counts.len() != expected {
            return None;
        }
        self.shortfall(counts.iter().sum())
    }
}

/// Whether a later file of the same recording is closed, and has messages.
fn is_continued(file: &Path) -> bool {
    let mut later = std::iter::successors(numbered(file, 1), |file| numbered(file, 1))
        .take_while(|next| next.is_file() && recording_of(next) == recording_of(file));
    later.any(|next| {
        let index = File::open(&next).and_then(|file| summary::read(&file)).ok().flatten();
        index.is_some_and(|index| index.times.is_some())
    })
}
