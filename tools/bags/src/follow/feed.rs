//! Reads any input that the player accepts: a file or bag that may still grow, or several bags merged by time.
//!
//! A growing bag is followed from file to file. Each file begins by repeating the latched messages of earlier files,
//! and those are skipped. `shoal record` locks the file that it writes, and a follower then `knows_its_writer`. At the
//! end of the data, the outcome is `EndOfStream` (complete), `Broken` (incomplete) or `TimedOut` (more may come).

use super::follower::{McapFollower, Next, wait_for};
use super::messages::channel;
use crate::error::{Error, Result, at};
use crate::file::format::{self, Storage};
use crate::file::index::Schema;
use crate::file::packed;
use crate::read::bag::Bag;
use crate::read::gaps;
use crate::read::listing::Listing;
use crate::read::merge::Merge;
use crate::read::message::ReadProblem;
use crate::read::metadata::folder_of;
use crate::read::numbered::{is_own, numbered};
use crate::read::repeats::{Fingerprint, Repeats};
use crate::read::topics::Topics;
use crate::topic::selection::Selection;
use crate::topic::{full_topic, offer};
use mcap::records::{self, SchemaHeader};
use mcap::{Channel, Message};
use shoal_message::msg::full_type_name;
use shoal_rmw::Outcome;
use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Reads bags as a [`McapFollower`] reads a file. ROS messages come as nodes read them: decompressed, and with the full
/// names of their topic and type.
pub struct Feed {
    paths: Vec<PathBuf>,
    from: Input,
    messages: u64,
}

enum Input {
    Files(Box<FileSequence>),
    /// With the channel that is returned for each topic of the merge.
    Merged(Box<Merge>, BTreeMap<usize, Arc<Channel<'static>>>),
}

impl Input {
    fn merged(bags: &[Bag]) -> Result<Input> {
        let merge = Merge::open(bags, Topics::new(Selection::everything(), false))?;
        Ok(Input::Merged(Box::new(merge), BTreeMap::new()))
    }
}

/// MCAP files that follow each other. The last one may still be written.
struct FileSequence {
    follower: McapFollower,
    path: PathBuf,
    later: VecDeque<PathBuf>,
    /// The recorder may add files: the input is a folder, and the user has not removed the next file from its list.
    may_go_on: bool,
    /// The edits that `metadata.yaml` makes to the topics. They apply only to the files that it lists.
    listing: Arc<Listing>,
    /// The channel that is returned for each channel ID of the open file. `None`: the topic is left out.
    channels: BTreeMap<u16, Option<Arc<Channel<'static>>>>,
    /// The warnings so far, and how many of them the caller has taken.
    warnings: Vec<String>,
    taken_warnings: usize,
    repeats: Repeats,
    /// An earlier file was incomplete.
    is_broken: bool,
    /// How many messages the earlier files have had.
    earlier_messages: u64,
}

impl Feed {
    /// Begins with the first message. One MCAP file, or one bag of such files, is read in the order of the files and is
    /// followed while it grows. Everything else is read as it is now, in the order of time.
    ///
    /// # Errors
    /// One of the paths is not a bag, or cannot be read.
    pub fn open(paths: &[PathBuf]) -> Result<Feed> {
        let bags = paths.iter().map(|path| Bag::find(path)).collect::<Result<Vec<_>>>()?;
        let from = match &bags[..] {
            // A track is a list of files that are read one after the other. `numbered(last, 1)` names the next file.
            [bag] if bag.tracks.len() == 1 && bag.files().all(|path| is_followed(path, bag)) => {
                let mut later: VecDeque<_> = bag.files().cloned().collect();
                let path = later.pop_front().unwrap_or_default();
                let follower = McapFollower::open(&path)?;
                let successor = bag.files().last().and_then(|last| numbered(last, 1));
                let may_go_on = bag.folder.is_some() && successor.is_none_or(|next| !bag.unlisted.contains(&next));
                Input::Files(Box::new(FileSequence {
                    follower,
                    path,
                    later,
                    may_go_on,
                    listing: bag.listing.clone(),
                    channels: BTreeMap::new(),
                    warnings: Vec::new(),
                    taken_warnings: 0,
                    repeats: Repeats::default(),
                    is_broken: false,
                    earlier_messages: 0,
                }))
            }
            _ => Input::merged(&bags)?,
        };
        Ok(Feed { paths: paths.to_vec(), from, messages: 0 })
    }

    /// Reads a bag as it is now, in the order of time, whatever its format and however it is split into files. The
    /// files of `shoal record` keep their order, because the recorder's clock may have been set back between them.
    ///
    /// # Errors
    /// The path is not a bag, or cannot be read.
    pub fn in_time_order(path: &Path) -> Result<Feed> {
        let mut bag = Bag::find(path)?;
        // The files that other tools split a bag into may overlap in time, so each is merged with the others.
        if !bag.has_clock_resets() && !bag.files().any(|file| is_own(file)) {
            bag.tracks = bag.files().map(|file| vec![file.clone()]).collect();
        }
        // `metadata.yaml` gives every compressed file the start time of the bag, so all would be decompressed at once.
        if bag.files().any(|file| packed::is_packed(file)) {
            bag.metadata = None;
        }
        Ok(Feed { paths: vec![path.to_owned()], from: Input::merged(&[bag])?, messages: 0 })
    }

    /// Whether messages that are written after [`open`](Self::open) are read, too.
    pub fn follows(&self) -> bool {
        matches!(self.from, Input::Files(_))
    }

    /// Removes and returns the warnings about messages that are left out or arrived twice.
    pub fn take_warnings(&mut self) -> Vec<String> {
        match &mut self.from {
            Input::Merged(merge, _) => std::mem::take(&mut merge.topics.problems),
            Input::Files(files) => {
                let taken = std::mem::replace(&mut files.taken_warnings, files.warnings.len());
                files.warnings[taken..].to_vec()
            }
        }
    }

    /// Warnings of what the bags lack of the selected topics, as far as their recorders have counted it by now.
    pub fn gaps(&self, is_selected: impl Fn(&str) -> bool) -> Vec<String> {
        let bags: Vec<_> = self.paths.iter().filter_map(|path| Bag::find(path).ok()).collect();
        gaps::of_bags(&bags, is_selected)
    }

    /// As [`McapFollower::next`].
    ///
    /// # Errors
    /// A file cannot be read, or is damaged.
    pub fn next(&mut self, budget: Option<Duration>) -> Result<Next> {
        wait_for(budget, || self.try_next())
    }

    /// As [`McapFollower::try_next`].
    ///
    /// # Errors
    /// A file cannot be read, or is damaged.
    pub fn try_next(&mut self) -> Result<Next> {
        let next = match &mut self.from {
            Input::Files(files) => files.next()?,
            Input::Merged(merge, channels) => next_merged(merge, channels)?,
        };
        self.messages += u64::from(matches!(next, Next::Message(_)));
        Ok(next)
    }

    /// How many messages were read.
    pub fn messages(&self) -> u64 {
        self.messages
    }

    /// As [`McapFollower::knows_its_writer`].
    pub fn knows_its_writer(&self) -> bool {
        matches!(&self.from, Input::Files(files) if files.follower.knows_its_writer())
    }
}

/// Whether a file is read by a [`McapFollower`]. That includes a single file of unknown format, because its first bytes
/// might not have been written yet.
fn is_followed(path: &Path, bag: &Bag) -> bool {
    let found = std::fs::File::open(path).ok().and_then(|file| format::of(path, &file).ok());
    found.map_or(bag.folder.is_none(), |(storage, _)| storage == Storage::Mcap)
}

impl FileSequence {
    fn next(&mut self) -> Result<Next> {
        loop {
            let outcome = match self.follower.try_next()? {
                Next::Message(message) if self.is_repeated(&message) => continue,
                Next::Message(message) => match self.for_nodes(message)? {
                    Some(message) => return Ok(Next::Message(message)),
                    None => continue,
                },
                Next::Nothing(outcome) => self.check_for_short_copy(outcome),
            };
            let messages = self.earlier_messages + self.follower.messages();
            // Go on to the next file if this one is over. Recorders other than `shoal record` hold no lock, but a file
            // that has a successor is no longer being written.
            let is_over = outcome != Outcome::TimedOut || (!self.follower.knows_its_writer() && !self.later.is_empty());
            let next_file = if is_over { self.later.front().cloned().or_else(|| self.unlisted_file()) } else { None };
            let Some(path) = next_file else {
                if outcome == Outcome::EndOfStream && !self.is_broken {
                    self.warn(self.listing.counts.shortfall(messages));
                }
                let is_broken = self.is_broken && outcome == Outcome::EndOfStream;
                return Ok(Next::Nothing(if is_broken { Outcome::Broken } else { outcome }));
            };
            self.follower = McapFollower::open(&path)?;
            if self.later.pop_front().is_none() {
                self.listing = Arc::default();
            }
            self.path = path;
            self.earlier_messages = messages;
            self.is_broken |= outcome != Outcome::EndOfStream;
            self.channels.clear();
        }
    }

    /// Turns the outcome into `Broken` if the file is a truncated copy, even if its writer never locked it.
    fn check_for_short_copy(&mut self, outcome: Outcome) -> Outcome {
        if outcome == Outcome::EndOfStream || (outcome == Outcome::TimedOut && self.follower.knows_its_writer()) {
            return outcome;
        }
        let Some(warning) = self.listing.counts.short_copy(&self.path, self.follower.messages()) else {
            return outcome;
        };
        self.warn(Some(warning));
        Outcome::Broken
    }

    fn warn(&mut self, warning: Option<String>) {
        self.warnings.extend(warning.filter(|warning| !self.warnings.contains(warning)));
    }

    fn is_repeated(&mut self, message: &Message<'_>) -> bool {
        let Channel { topic, metadata, .. } = &*message.channel;
        if self.follower.had_sender() {
            self.repeats.mark_latched(topic);
        }
        let fingerprint = Fingerprint::of(message.sequence, message.publish_time, &message.data);
        let profiles = || metadata.get("offered_qos_profiles").map(|text| offer::read(text)).unwrap_or_default();
        self.repeats.is_repeated(topic, fingerprint, self.follower.may_have_repeated(), profiles)
    }

    /// The next file of a running recording, if `shoal record` has written it (`is_own`) or the bag has a later one.
    /// The recorder creates it before closing the current file.
    fn unlisted_file(&self) -> Option<PathBuf> {
        let is_recording = self.may_go_on && self.follower.knows_its_writer();
        numbered(&self.path, 1).filter(|next| is_recording && (is_own(next) || self.is_left_behind()))
    }

    /// Whether the bag has a later file than the open one. The files in between may be deleted already.
    fn is_left_behind(&self) -> bool {
        let order = |path: &Path| path.file_name().map(|name| (name.len(), name.to_owned()));
        Bag::find(folder_of(&self.path))
            .is_ok_and(|bag| bag.files().last().is_some_and(|last| order(last) > order(&self.path)))
    }

    /// Converts a message to the form in which nodes read it. `None`: `metadata.yaml` excludes its topic.
    fn for_nodes(&mut self, mut message: Message<'static>) -> Result<Option<Message<'static>>> {
        let id = message.channel.id;
        if !self.channels.contains_key(&id) {
            let listed = self.listed(&message.channel);
            self.channels.insert(id, listed);
        }
        let Some(listed) = &self.channels[&id] else { return Ok(None) };
        message.channel = listed.clone();
        if listed.message_encoding == "cdr" && packed::is_compressed(&message.data) {
            message.data = packed::decompress(&message.data).map_err(at("decompress a message of", &self.path))?.into();
        }
        Ok(Some(message))
    }

    /// The channel as `metadata.yaml` lists it. A ROS channel gets the full names of its topic and type.
    fn listed(&mut self, stored: &Channel<'static>) -> Option<Arc<Channel<'static>>> {
        let mut schema: Option<Schema> = stored.schema.as_deref().map(|schema| {
            let header = SchemaHeader { id: schema.id, name: schema.name.clone(), encoding: schema.encoding.clone() };
            (header, Arc::from(&*schema.data))
        });
        let Channel { id, topic, message_encoding, metadata, .. } = stored.clone();
        let mut record = records::Channel { id, schema_id: 0, topic, message_encoding, metadata };
        let edit = self.listing.apply(&mut record, &mut schema);
        self.warn(edit.warning);
        if record.message_encoding == "cdr" {
            record.topic = full_topic(&record.topic);
            if let Some((header, _)) = &mut schema {
                header.name = full_type_name(&header.name);
            }
        }
        (!edit.is_removed).then(|| channel(&record, schema.as_ref()))
    }
}

/// The next merged message. Damage is reported only after all readable messages have been returned.
fn next_merged(merge: &mut Merge, channels: &mut BTreeMap<usize, Arc<Channel<'static>>>) -> Result<Next> {
    let Some(message) = merge.next() else {
        return match merge.problems.iter().find(|problem| matches!(problem, ReadProblem::Damage(_))) {
            Some(damage) => Err(Error::Incomplete(damage.to_string())),
            None => Ok(Next::Nothing(if merge.problems.is_empty() { Outcome::EndOfStream } else { Outcome::Broken })),
        };
    };
    let topic = &merge.topics.list[message.topic];
    let channel = channels.entry(message.topic).or_insert_with(|| channel(&topic.channel(), topic.schema.as_ref()));
    let (sequence, log_time, publish_time) = (message.sequence, message.time, message.published);
    Ok(Next::Message(Message { channel: channel.clone(), sequence, log_time, publish_time, data: message.data.into() }))
}
