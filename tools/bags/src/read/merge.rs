//! Merges the messages of several bags by log time. Messages with equal times keep the order of the bags.
//!
//! A *track* is a list of files that are read one after the other. A track is opened when its first message is due, so
//! only files that overlap in time are open together. `open` first *surveys* each file for its topics and times, and
//! `next` then returns the messages. A *packed* file is compressed as a whole.

use super::bag::{Bag, recordings_among};
use super::listing::Listing;
use super::lookback::Lookback;
use super::mcap_file::McapFile;
use super::message::{Message, Messages, ReadProblem, Survey};
use super::metadata::{self, Metadata};
use super::numbered::is_own;
use super::repeats::{Duplicates, Fingerprint, Repeats};
use super::store::Store;
use super::topics::{FileChannels, ReplacedBefore, Topics};
use crate::error::{Error, Result};
use crate::file::index::span;
use crate::file::items::TOO_LARGE;
use crate::file::packed;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Reads several bags as one sequence of messages.
pub(crate) struct Merge {
    pub(crate) topics: Topics,
    /// The log times of the first and the last message.
    pub(crate) times: Option<(u64, u64)>,
    pub(crate) timeline: Timeline,
    /// Whether all topics are known before the messages are read.
    pub(crate) is_described: bool,
    /// Damage found so far, because of which messages may be missing. The caller may drain this list.
    pub(crate) problems: Vec<ReadProblem>,
    tracks: Vec<Track>,
    /// The time of each track's next message, and the number of the track.
    due: BinaryHeap<Reverse<(u64, usize)>>,
    /// The track whose message was returned last. That track has no entry in `due` until its next message is read.
    taken: Option<usize>,
    /// The first file that is compressed as a whole, and its decompressed copy. Keeping the copy saves decompressing
    /// the file again when playback starts and at each loop.
    unpacked: Option<(PathBuf, Store)>,
    repeats: Repeats,
    duplicates: Duplicates,
}

/// How the log times run when the files are read in their order. If a clock was set back, the first message is not the
/// earliest one, and the last message is not the latest one.
#[derive(Clone, Copy, Default)]
pub(crate) struct Timeline {
    /// The log times at which reading begins and ends, whichever topics are selected.
    pub(crate) ends: Option<(u64, u64)>,
    /// The largest backward jump from the end of a file to the start of the next one, in ns.
    pub(crate) step_back: u64,
}

#[derive(Default)]
struct Track {
    /// Each file, with the edits that its bag's `metadata.yaml` makes to its topics.
    files: Vec<(PathBuf, Arc<Listing>)>,
    /// No message of the track has an earlier log time.
    first: u64,
    /// How many of the track's files have been opened.
    opened: usize,
    open: Option<Box<dyn Messages>>,
    next: Option<Message>,
    replaced_before: ReplacedBefore,
}

impl Track {
    /// Finds the latched messages that newer ones replaced before the start. Unreadable files are reported later.
    fn look_back(&self, topics: &mut Topics) -> Lookback {
        let mut lookback = Lookback::new(topics);
        for (path, listing) in self.files.iter().rev() {
            if lookback.is_done() {
                break;
            }
            if packed::is_packed(path) {
                continue;
            }
            let Ok(Store::Mcap(source)) = Store::open(path) else { continue };
            if let Ok(file) = McapFile::open(&source, topics, FileChannels::new(listing)) {
                file.look_back(topics, &mut lookback);
            }
        }
        lookback
    }

    /// Whether the files may name the publishers of their messages, as those of `shoal record` do.
    fn may_have_senders(&self) -> bool {
        self.files.iter().any(|(path, _)| is_own(path) || packed::is_packed(path))
    }
}

impl Merge {
    /// Finds the topics and the times of all files.
    ///
    /// # Errors
    /// One of the bags has no readable file, or a message or chunk is too large. Other unreadable files are reported
    /// when reading reaches them.
    pub(crate) fn open(bags: &[Bag], topics: Topics) -> Result<Merge> {
        let mut merge = Merge {
            topics,
            times: None,
            timeline: Timeline::default(),
            is_described: true,
            problems: Vec::new(),
            tracks: Vec::new(),
            due: BinaryHeap::new(),
            taken: None,
            unpacked: None,
            repeats: Repeats::default(),
            duplicates: Duplicates::default(),
        };
        // The channels may lack the QoS of some publishers, which `custom_data` has.
        for (_, custom_data) in recordings_among(bags) {
            merge.topics.custom_data.extend_from_slice(custom_data.entries());
        }
        // `BAG/*` names each file both directly and through `metadata.yaml`. The latter's edits apply to both.
        let mut listings = BTreeMap::new();
        for bag in bags.iter().filter(|bag| bag.folder.is_some()) {
            listings.extend(bag.files().map(|path| (real_path(path), bag.listing.clone())));
        }
        let mut known = BTreeSet::new();
        for bag in bags {
            merge.add(bag, &listings, &mut known)?;
        }
        merge.start_at(0, false);
        Ok(merge)
    }

    /// Adds the files of `bag`, except those that are already `known` from an earlier bag.
    fn add(
        &mut self,
        bag: &Bag,
        listings: &BTreeMap<PathBuf, Arc<Listing>>,
        known: &mut BTreeSet<PathBuf>,
    ) -> Result<()> {
        check_compression(bag)?;
        let mut failure = None;
        let mut is_readable = false;
        let mut counts = Vec::new();
        for files in &bag.tracks {
            let listing_of = |path: &Path| listings.get(&real_path(path)).unwrap_or(&bag.listing).clone();
            let new = files.iter().filter(|path| known.insert(real_path(path)));
            let files: Vec<_> = new.map(|path| (path.clone(), listing_of(path))).collect();
            // `times` covers all log times of the track. `ends` has the start of its first file and the end of its
            // last one. The two may differ if a clock was set back.
            let mut times = None;
            let mut ends: Option<(u64, u64)> = None;
            for (path, listing) in &files {
                let survey = self.survey(path, bag.metadata.as_ref(), listing);
                is_readable |= survey.is_ok();
                let survey = match survey {
                    Ok(survey) => survey,
                    Err(error) if matches!(&error, Error::File { source, .. } if source.kind() == TOO_LARGE) => {
                        return Err(error);
                    }
                    Err(error) => {
                        failure.get_or_insert(error);
                        Survey::default()
                    }
                };
                counts.extend(survey.messages);
                times = span(times, survey.times);
                self.is_described = self.is_described && survey.is_described;
                let Some((first, last)) = survey.times else { continue };
                if survey.is_described
                    && let Some((_, end)) = ends
                {
                    self.timeline.step_back = self.timeline.step_back.max(end.saturating_sub(first));
                }
                ends = Some((ends.map_or(first, |(begin, _)| begin), last));
            }
            self.timeline.ends = span(self.timeline.ends, ends);
            self.times = span(self.times, times);
            let first = times.map_or(0, |(first, _)| first);
            self.tracks.push(Track { files, first, ..Track::default() });
        }
        // If each file has a message count, report a total that is below the one in `metadata.yaml`.
        if counts.len() == bag.files().count() {
            let messages = counts.into_iter().fold(0, u64::saturating_add);
            self.topics.problems.extend(bag.listing.counts.shortfall(messages));
        }
        match failure {
            Some(error) if !is_readable => Err(error),
            _ => Ok(()),
        }
    }

    fn survey(&mut self, path: &Path, metadata: Option<&Metadata>, listing: &Arc<Listing>) -> Result<Survey> {
        let is_packed = packed::is_packed(path);
        // Decompressing every file of a long bag would delay playback, so the times come from `metadata.yaml`.
        if is_packed
            && self.unpacked.is_some()
            && let Some(times) = metadata.and_then(Metadata::times)
        {
            self.topics.has_repeats = true;
            return Ok(Survey { times: Some(times), is_described: false, messages: None });
        }
        let store = Store::open(path)?;
        if is_packed && self.unpacked.is_none() {
            self.unpacked = Some((path.to_owned(), store.clone()));
        }
        store.survey(&mut self.topics, listing)
    }

    /// Restarts reading at a log time. The latched messages from before that time come first. `has_episodes`: the
    /// recorder's clock was set back. A later log time then does not imply a later message, so no latched message can
    /// be skipped as replaced.
    pub(crate) fn start_at(&mut self, start: u64, has_episodes: bool) {
        self.topics.start = start;
        for track in &mut self.tracks {
            track.replaced_before.clear();
            track.opened = 0;
            track.open = None;
            track.next = None;
        }
        if !has_episodes {
            self.look_back();
        }
        self.due = self.tracks.iter().enumerate().map(|(number, track)| Reverse((track.first, number))).collect();
        self.taken = None;
        self.repeats = Repeats::default();
    }

    /// Finds the replaced latched messages of each track that begins before the start.
    fn look_back(&mut self) {
        let start = self.topics.start;
        let earlier = self.tracks.iter_mut().filter(|track| track.first < start);
        let mut searches: Vec<_> = earlier.map(|track| (track.look_back(&mut self.topics), track)).collect();
        // If the files do not identify publishers, the latched messages of different tracks replace each other.
        if searches.len() > 1 {
            let sharing = searches.iter_mut().filter(|(_, track)| !track.may_have_senders());
            Lookback::share(&mut sharing.map(|(search, _)| search).collect::<Vec<_>>(), &self.topics);
        }
        for (search, track) in searches {
            track.replaced_before = search.replaced_before;
        }
    }

    /// The next selected message, decompressed. `None`: all messages have been read.
    pub(crate) fn next(&mut self) -> Option<Message> {
        loop {
            if let Some(number) = self.taken.take() {
                let next = self.read(number);
                self.due.extend(next.as_ref().map(|message| Reverse((message.time, number))));
                self.tracks[number].next = next;
            }
            let Reverse((_, number)) = self.due.pop()?;
            self.taken = Some(number);
            let next = self.tracks[number].next.take().filter(|message| !self.is_repeated(number, message));
            if let Some(message) = next.and_then(|message| self.as_sent(message)) {
                return Some(message);
            }
        }
    }

    /// Whether this is a repeated copy of a latched message, which is skipped. Warns if two tracks share other
    /// messages.
    fn is_repeated(&mut self, track: usize, message: &Message) -> bool {
        let topic = &self.topics.list[message.topic];
        if message.sender.is_some() {
            self.repeats.mark_latched(&topic.name);
        }
        let fingerprint = Fingerprint::of(message.sequence, message.published, &message.data);
        if self.repeats.is_repeated(&topic.name, fingerprint, message.may_be_repeated, || topic.profiles.clone()) {
            return true;
        }
        if self.tracks.len() > 1 && self.duplicates.is_first_duplicate(&topic.name, message.time, track, fingerprint) {
            let warning = format!("two files have the same messages of {}, and both copies are read", topic.name);
            self.topics.problems.push(warning);
        }
        false
    }

    fn read(&mut self, number: usize) -> Option<Message> {
        let track = &mut self.tracks[number];
        loop {
            if let Some(message) = track.open.as_mut().and_then(|open| open.next(&mut self.topics, &mut self.problems))
            {
                return Some(message);
            }
            track.open = None;
            let (path, listing) = track.files.get(track.opened)?;
            track.opened += 1;
            let kept = self.unpacked.as_ref().filter(|(known, _)| known == path).map(|(_, store)| Ok(store.clone()));
            let store = kept.unwrap_or_else(|| Store::open(path));
            let mut known = FileChannels::new(listing);
            known.replaced_before.clone_from(&track.replaced_before);
            match store.and_then(|store| store.messages(&mut self.topics, known)) {
                Ok(open) => track.open = Some(open),
                Err(error) => self.problems.push(ReadProblem::Damage(error.to_string())),
            }
        }
    }

    /// Decompresses a message if it is compressed. `None`: the message is damaged.
    fn as_sent(&mut self, message: Message) -> Option<Message> {
        let topic = &self.topics.list[message.topic];
        if !packed::is_compressed(&message.data) || topic.encoding != "cdr" {
            return Some(message);
        }
        match packed::decompress(&message.data) {
            Ok(data) => Some(Message { data, ..message }),
            Err(error) => {
                let text = format!("a message of {} cannot be decompressed: {error}", topic.name);
                self.problems.push(ReadProblem::Damage(text));
                None
            }
        }
    }
}

fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Refuses a bag whose messages an unknown rosbag2 plugin has compressed. Nodes would receive the compressed bytes.
fn check_compression(bag: &Bag) -> Result<()> {
    match (bag.metadata.as_ref().and_then(Metadata::compression), &bag.folder) {
        (Some((mode, format)), Some(folder)) if mode == "message" && format != "zstd" => {
            let what = "the metadata of a bag whose messages are compressed with another format than zstd; \
                        `ros2 bag convert` with that plugin decompresses them";
            Err(Error::Foreign { path: folder.join(metadata::NAME), what })
        }
        _ => Ok(()),
    }
}
